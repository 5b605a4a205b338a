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

static uint64_t wait_ns_until(uint64_t due_ns)
{
    return min_u64(due_ns - min_u64(due_ns, clock_monotonic_ns()), SLEEP_MAX_NS);
}

// The deadline is by the kernel's clock, which a test's clock may be far ahead of.
void wakeup_await(sem_t *semaphore, uint64_t due_ns)
{
    struct timespec due;
    clock_gettime(CLOCK_MONOTONIC, &due);
    due = timespec_of(((uint64_t)due.tv_sec * NANOSECONDS_PER_SECOND) + (uint64_t)due.tv_nsec +
                      wait_ns_until(due_ns));
    (void)sem_clockwait(semaphore, CLOCK_MONOTONIC, &due);
    while (sem_trywait(semaphore) == 0)
        continue;
}

int wakeup_poll(struct pollfd *fds, nfds_t count, uint64_t due_ns)
{
    const struct timespec wait = timespec_of(wait_ns_until(due_ns));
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
