#include "base/os/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"

#define STATUS_SIZE    1024
#define SEND_TIMEOUT_S 5 // the queue of a stalled service manager fills up

// Returns 0 or an errno value.
static int send_datagram(const char *path, const char *message)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t length = strlen(path);
    if (length >= sizeof(address.sun_path))
        return ENAMETOOLONG;
    memcpy(address.sun_path, path, length);
    if (path[0] == '@') // the abstract namespace
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){.tv_sec = SEND_TIMEOUT_S},
               sizeof(struct timeval));
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
    ssize_t sent = sendto(fd, message, strlen(message), 0, (struct sockaddr *)&address, size);
    int error = sent < 0 ? errno : 0;
    close(fd);
    return error;
}

static void notify(const char *message)
{
    const char *path = getenv("NOTIFY_SOCKET");
    int error = path && *path ? send_datagram(path, message) : 0;
    if (error)
        log_warning("cannot notify systemd", LOG_STRING("socket", path),
                    LOG_STRING("why", strerror(error)));
}

void notify_ready(void)
{
    notify("READY=1");
}

void notify_stopping(void)
{
    notify("STOPPING=1");
}

void notify_extend_timeout(uint64_t duration_ns)
{
    char message[48];
    snprintf(message, sizeof(message), "EXTEND_TIMEOUT_USEC=%llu",
             (unsigned long long)(duration_ns / NANOSECONDS_PER_MICROSECOND));
    notify(message);
}

void notify_main_pid(int pid)
{
    char message[32];
    snprintf(message, sizeof(message), "MAINPID=%d", pid);
    notify(message);
}

void notify_upgrading(bool is_upgrading)
{
    notify(is_upgrading ? NOTIFY_UPGRADING "1" : NOTIFY_UPGRADING "0");
}

void notify_status(const char *text)
{
    char message[STATUS_SIZE];
    // A second line would be read as another assignment.
    snprintf(message, sizeof(message), "STATUS=%.*s", (int)strcspn(text, "\n"), text);
    notify(message);
}
