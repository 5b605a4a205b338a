// The share of an event-loop iteration that handshakes get.
#include <unistd.h>

#include "base/clock.h"
#include "base/transport/handshake_queue.h"
#include "tests/test.h"

static void take_a_millisecond(struct handshake_step *step)
{
    usleep(1000);
}

static void a_long_iteration_does_not_starve_handshakes(void **unused)
{
    struct handshake_queue queue;
    struct handshake_step steps[10];
    handshake_queue_init(&queue);
    for (size_t i = 0; i < 10; i++) {
        steps[i] = (struct handshake_step){.run = take_a_millisecond};
        handshake_queue_add(&queue, &steps[i], true);
    }
    handshake_queue_run(&queue, clock_monotonic_ns() - 60 * NANOSECONDS_PER_SECOND);
    assert_int_equal(queue.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_iteration_does_not_starve_handshakes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
