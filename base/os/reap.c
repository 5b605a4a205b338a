#include "base/os/reap.h"

#include <poll.h>
#include <sys/wait.h>

#include "base/os/clock.h"

bool reap_child(pid_t child)
{
    const uint64_t deadline_ns = clock_monotonic_ns() + NANOSECONDS_PER_SECOND;
    while (waitpid(child, NULL, WNOHANG) == 0) {
        if (clock_monotonic_ns() >= deadline_ns)
            return false;
        (void)poll(NULL, 0, 1);
    }
    return true;
}
