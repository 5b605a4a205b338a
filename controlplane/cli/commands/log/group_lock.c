// The lock is one byte of the directory that contains the data plane's socket. Every client of the
// log can reach that directory, and it outlasts an upgrade. A directory takes only shared locks,
// so a command sets one, and gives it up again if another command has one too.
#include "controlplane/cli/commands/log/group_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/hash/siphash.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/request.h"

#define WAIT_NS (5 * NANOSECONDS_PER_SECOND)

// Returns 0, EAGAIN if another command has the lock, or another errno.
static int try_lock(int directory, off_t byte)
{
    struct flock own = {.l_type = F_RDLCK, .l_start = byte, .l_len = 1};
    struct flock other = {.l_type = F_WRLCK, .l_start = byte, .l_len = 1};
    if (fcntl(directory, F_OFD_SETLK, &own) || fcntl(directory, F_OFD_GETLK, &other))
        return errno;
    if (other.l_type == F_UNLCK)
        return 0;
    own.l_type = F_UNLCK;
    return fcntl(directory, F_OFD_SETLK, &own) ? errno : EAGAIN;
}

static int lock_beside(char *socket, const char *group, int *fd)
{
    const char *name = strrchr(socket, '/');
    struct siphash_key key = {.k0 = siphash24((struct siphash_key){0, 0}, name, strlen(name))};
    off_t byte = (off_t)(siphash24(key, group, strlen(group)) >> 2);
    *fd = open(dirname(socket), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0)
        return errno;
    uint64_t until_ns = clock_monotonic_ns() + WAIT_NS;
    int error;
    while ((error = try_lock(*fd, byte)) == EAGAIN && clock_monotonic_ns() < until_ns) {
        uint16_t pause_us; // random, or two commands could keep giving way to each other
        random_os_bytes(&pause_us, sizeof(pause_us));
        usleep(pause_us);
    }
    if (error)
        close(*fd);
    return error;
}

enum cli_exit group_lock(const struct options *options, const char *group, int *fd)
{
    struct ipc_client *client;
    enum cli_exit result = request_open(options, &client); // explains a missing data plane
    if (result != CLI_OK)
        return result;
    ipc_client_close(client);
    char socket[PATH_MAX];
    int error = realpath(request_socket(options), socket) ? lock_beside(socket, group, fd) : errno;
    if (error == EAGAIN)
        return CLI_FAIL(CLI_REFUSED,
                        "group %s: another weirctl is moving its offsets\n"
                        "  run this command again when that one has ended\n",
                        group);
    if (error)
        fprintf(stderr, "weirctl: group %s: cannot lock the directory of %s: %s\n", group,
                request_socket(options), strerror(error));
    return error ? CLI_LOCAL : CLI_OK;
}
