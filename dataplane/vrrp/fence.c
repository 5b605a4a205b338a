// Keeps a standby out of the election while an upgrade moves its ports. A predecessor of an older
// release does not do that itself.
//
// The supervisor rewrites the priority file only when the number in the updates changes. The
// successor therefore overwrites the file behind its back. A child process undoes that when the
// successor has the ports or has died: it sends an update with the same number, so that the next
// update of either data plane is a change.
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/number.h"
#include "base/os/interface.h"
#include "base/os/reap.h"
#include "dataplane/vrrp/vrrp_priv.h"

struct vrrp_fence {
    int directory_fd;
    int pipe_fd; // a byte tells the child that the fence is up
    pid_t child;
};

static _Noreturn void guard(int pipe_fd, int supervisor_fd, const struct config *config)
{
    dup2(pipe_fd, STDIN_FILENO);
    dup2(supervisor_fd, STDOUT_FILENO);
    closefrom(STDERR_FILENO);
    bool is_up = false;
    for (char byte; TEMP_FAILURE_RETRY(read(STDIN_FILENO, &byte, 1)) == 1;)
        is_up = true;
    if (is_up)
        vrrp_send_update(STDOUT_FILENO, config, VRRP_LEAVE, true);
    _exit(EXIT_SUCCESS);
}

struct vrrp_fence *vrrp_fence_create(const struct config *config, const char *directory,
                                     int supervisor_fd)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return NULL;
    pid_t child = fork();
    if (child == 0)
        guard(ends[0], supervisor_fd, config);
    close(ends[0]);
    if (child < 0) {
        close(ends[1]);
        return NULL;
    }
    struct vrrp_fence *fence = memory_need(sizeof(*fence));
    *fence = (struct vrrp_fence){vrrp_open_directory(directory), ends[1], child};
    return fence;
}

// The supervisor's reports still go to the predecessor, but the placeholder shows the role.
static bool may_be_active(void)
{
    static const char *const placeholders[] = {VRRP_PLACEHOLDER_V4 "0/24",
                                               VRRP_PLACEHOLDER_V6 "0/112"};
    struct ifaddrs *entries;
    if (getifaddrs(&entries) != 0)
        return true;
    bool has_placeholder = false;
    for (size_t i = 0; i < COUNT_OF(placeholders); i++) {
        struct ip_prefix prefix;
        has_placeholder |= ip_prefix_parse(placeholders[i], &prefix) == ERROR_NONE &&
                           interface_any_in(entries, &prefix);
    }
    freeifaddrs(entries);
    return has_placeholder;
}

void vrrp_fence_raise(const struct vrrp_fence *fence)
{
    if (!fence || may_be_active() || write(fence->pipe_fd, "", 1) != 1)
        return;
    int fd = openat(fence->directory_fd, "fence", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    if (dprintf(fd, "%d\n", -VRRP_LEAVE) > 0)
        (void)renameat(fence->directory_fd, "fence", fence->directory_fd, VRRP_PRIORITY_FILE);
    close(fd);
}

void vrrp_fence_destroy(struct vrrp_fence *fence)
{
    if (!fence)
        return;
    close(fence->pipe_fd);
    (void)reap_child(fence->child);
    if (fence->directory_fd >= 0)
        close(fence->directory_fd);
    free(fence);
}
