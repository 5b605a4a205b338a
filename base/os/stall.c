#include "base/os/stall.h"

#include <time.h>

#define STALL_SECONDS 7

bool stall_await(sem_t *semaphore, pthread_t thread, const _Atomic bool *is_blocked)
{
    struct timespec before = {0};
    for (int idle = 0; idle < STALL_SECONDS && !(is_blocked && *is_blocked);) {
        struct timespec until, used = before;
        clockid_t clock;
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec++;
        // The thread sanitizer does not know sem_clockwait(), so the semaphore is taken again.
        if (sem_clockwait(semaphore, CLOCK_MONOTONIC, &until) == 0)
            return sem_post(semaphore) == 0 && sem_trywait(semaphore) == 0;
        if (pthread_getcpuclockid(thread, &clock) == 0)
            clock_gettime(clock, &used);
        idle = used.tv_sec == before.tv_sec && used.tv_nsec == before.tv_nsec ? idle + 1 : 0;
        before = used;
    }
    return false;
}
