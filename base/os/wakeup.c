#include "base/os/wakeup.h"

#include <sys/eventfd.h>
#include <time.h>

#include "base/number.h"

static int wake_fd = -1;

static uint64_t wait_ns_until(uint64_t due_ns)
{
    return min_u64(due_ns - min_u64(due_ns, clock_monotonic_ns()), SLEEP_MAX_NS);
}

void wakeup_await(sem_t *semaphore, uint64_t due_ns)
{
    const struct timespec due = timespec_of(clock_kernel_ns() + wait_ns_until(due_ns));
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
