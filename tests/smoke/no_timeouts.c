// For LD_PRELOAD: removes the timeout of every long wait in base/os/wakeup.c, so that only an event
// can end it.
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static bool is_long(struct timespec end, struct timespec start)
{
    return ((end.tv_sec - start.tv_sec) * 1000) + ((end.tv_nsec - start.tv_nsec) / 1000000) > 300;
}

static int untimed_ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout,
                         const sigset_t *mask)
{
    struct timespec left = timeout ? *timeout : (struct timespec){.tv_sec = 1};
    return (int)syscall(SYS_ppoll, fds, count, is_long(left, (struct timespec){0}) ? NULL : &left,
                        mask, _NSIG / 8);
}

static int untimed_sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *until)
{
    struct timespec now, real;
    clock_gettime(clock, &now);
    if (is_long(*until, now))
        return sem_wait(semaphore);
    clock_gettime(CLOCK_REALTIME, &real);
    const long nanoseconds = real.tv_nsec + until->tv_nsec - now.tv_nsec + 1000000000;
    real.tv_sec += until->tv_sec - now.tv_sec - 1 + (nanoseconds / 1000000000);
    real.tv_nsec = nanoseconds % 1000000000;
    return sem_timedwait(semaphore, &real);
}

#define REPLACE(name)                                         \
    __typeof__(untimed_##name) exported_##name __asm__(#name) \
        __attribute__((alias("untimed_" #name), visibility("default")))

REPLACE(ppoll);
REPLACE(sem_clockwait);
