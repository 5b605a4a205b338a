#include "base/os/scheduling.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "base/os/clock.h"
#include "tests/test.h"

static atomic_bool stop;

static void *report_policy(void *policy)
{
    scheduling_become_background("weir-test");
    *(int *)policy = sched_getscheduler(0);
    return NULL;
}

static void a_background_thread_is_a_batch_thread(void **state)
{
    pthread_t thread;
    int policy = -1;
    assert_int_equal(pthread_create(&thread, NULL, report_policy, &policy), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(policy, SCHED_BATCH);
}

static void *spin(void *unused)
{
    while (!atomic_load(&stop))
        ;
    return NULL;
}

// The spinning thread inherits the only CPU, and keeps it for a whole time slice after a yield.
static void a_batch_stops_yielding_on_a_saturated_core(void **state)
{
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    CPU_SET((size_t)sched_getcpu(), &cpus);
    assert_int_equal(sched_setaffinity(0, sizeof(cpus), &cpus), 0);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, spin, NULL), 0);
    struct scheduling_batch batch = scheduling_batch_begin();
    uint64_t deadline_ns = clock_monotonic_ns() + (20ULL * NANOSECONDS_PER_SECOND);
    while (batch.slice_end_ns != UINT64_MAX && clock_monotonic_ns() < deadline_ns)
        scheduling_batch_yield(&batch);
    atomic_store(&stop, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(batch.slice_end_ns == UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_background_thread_is_a_batch_thread),
        cmocka_unit_test(a_batch_stops_yielding_on_a_saturated_core),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
