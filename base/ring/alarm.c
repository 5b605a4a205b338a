#include <errno.h>

#include "base/containers/container.h"
#include "base/os/clock.h"
#include "base/ring/alarm_priv.h"

// A short wait is often not needed to its end, and an alarm would then wake the thread in vain.
#define WAIT_MIN_NS (5 * NANOSECONDS_PER_MILLISECOND)

static void rang(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct alarm *alarm = CONTAINER_OF(operation, struct alarm, ringing);
    alarm->due_ns = 0;
    alarm->has_failed = result != -ETIME;
}

// Either the timer has just expired, or it still runs to its old time.
static void not_moved(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct alarm *alarm = CONTAINER_OF(operation, struct alarm, moving);
    alarm->due_ns = alarm->due_ns ? UINT64_MAX : 0;
    alarm->has_failed = true;
}

bool alarm_set(struct alarm *alarm, struct io_uring *uring, uint64_t wait_ns)
{
    uint64_t due_ns;
    if (__builtin_add_overflow(clock_kernel_ns(), wait_ns, &due_ns))
        return false;
    if (alarm->due_ns && alarm->due_ns <= due_ns)
        return true;
    struct io_uring_sqe *entry =
        alarm->has_failed || wait_ns < WAIT_MIN_NS ? NULL : io_uring_get_sqe(uring);
    alarm->has_failed = false;
    if (!entry)
        return false;
    alarm->ringing.done = rang;
    alarm->moving.done = not_moved;
    alarm->delay = (struct __kernel_timespec){(int64_t)(wait_ns / NANOSECONDS_PER_SECOND),
                                              (int64_t)(wait_ns % NANOSECONDS_PER_SECOND)};
    if (alarm->due_ns) {
        io_uring_prep_timeout_update(entry, &alarm->delay, (uintptr_t)&alarm->ringing, 0);
        entry->flags |= IOSQE_CQE_SKIP_SUCCESS;
    } else {
        io_uring_prep_timeout(entry, &alarm->delay, 0, 0);
    }
    io_uring_sqe_set_data(entry, alarm->due_ns ? &alarm->moving : &alarm->ringing);
    alarm->due_ns = due_ns;
    return true;
}
