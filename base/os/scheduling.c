#include "base/os/scheduling.h"

#include <pthread.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/os/clock.h"

#define URGENT_SLICE_NS (100ULL * NANOSECONDS_PER_MICROSECOND) // the kernel's minimum
#define BATCH_SLICE_NS  (15ULL * NANOSECONDS_PER_MICROSECOND)
// Each yield can cost a thread a whole time slice. After one that took this long, more of them
// would starve it.
#define SATURATED_NS NANOSECONDS_PER_MILLISECOND

#define FLAG_RESET_ON_FORK 1U

// struct sched_attr of sched_setattr(2), which older C libraries do not declare.
struct attributes {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

void scheduling_become_urgent(void)
{
    struct attributes attributes = {0};
    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0) != 0 ||
        attributes.policy != SCHED_OTHER)
        return;
    attributes.runtime_ns = URGENT_SLICE_NS;
    attributes.flags = FLAG_RESET_ON_FORK; // the helper threads that it starts are not urgent
    (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
}

void scheduling_become_background(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name);
    (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
}

struct scheduling_batch scheduling_batch_begin(void)
{
    return (struct scheduling_batch){clock_monotonic_ns() + BATCH_SLICE_NS};
}

void scheduling_batch_yield(struct scheduling_batch *batch)
{
    uint64_t before_ns = batch->slice_end_ns == UINT64_MAX ? 0 : clock_monotonic_ns();
    if (before_ns < batch->slice_end_ns)
        return;
    (void)sched_yield();
    uint64_t now_ns = clock_monotonic_ns();
    batch->slice_end_ns = now_ns - before_ns > SATURATED_NS ? UINT64_MAX : now_ns + BATCH_SLICE_NS;
}
