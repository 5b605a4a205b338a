#include "base/os/wakeup.h"

#include <sys/eventfd.h>
#include <time.h>

#include "base/number.h"

static int wake_fd = -1;

static struct timespec timespec_of(uint64_t time_ns)
{
    return (struct timespec){(time_t)(time_ns / NANOSECONDS_PER_SECOND),
                             (long)(time_ns % NANOSECONDS_PER_SECOND)};
}

void wakeup_await(sem_t *semaphore, uint64_t due_ns)
{
    const struct timespec due = timespec_of(min_u64(due_ns, clock_monotonic_ns() + SLEEP_MAX_NS));
    (void)sem_clockwait(semaphore, CLOCK_MONOTONIC, &due);
    while (sem_trywait(semaphore) == 0)
        continue;
}

int wakeup_poll(struct pollfd *fds, nfds_t count, uint64_t due_ns)
{
    const uint64_t left_ns = due_ns - min_u64(due_ns, clock_monotonic_ns());
    const struct timespec wait = timespec_of(min_u64(left_ns, SLEEP_MAX_NS));
    return ppoll(fds, count, &wait, NULL);
}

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
