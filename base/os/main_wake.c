#include "base/os/main_wake.h"

#include <sys/eventfd.h>

static int wake_fd = -1;

int main_wake_open(void)
{
    return wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

void main_wake_clear(void)
{
    eventfd_t count;
    (void)eventfd_read(wake_fd, &count);
}

void main_wake(void)
{
    if (wake_fd >= 0)
        (void)eventfd_write(wake_fd, 1);
}
