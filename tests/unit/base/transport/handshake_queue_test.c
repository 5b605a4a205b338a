// The share of an event-loop iteration that handshakes get, and their order.
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/tls/handshake_queue.h"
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

static struct handshake_step queued[3];
static char order[4];

static void note_order(struct handshake_step *step)
{
    order[strlen(order)] = (char)('a' + (step - queued));
}

static void the_newest_client_goes_first_while_the_oldest_is_overdue(void **unused)
{
    const struct {
        uint64_t overdue_ns[3];
        bool is_first;
        const char *order;
    } cases[] = {
        {{11, 12, 13}, true, "abc"},
        {{10, 12, 13}, true, "cba"},
        {{0, 10, 13}, true, "acb"},
        {{10, 12, 13}, false, "abc"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct handshake_queue queue;
        handshake_queue_init(&queue);
        memset(order, 0, sizeof(order));
        for (size_t j = 0; j < 3; j++) {
            queued[j] =
                (struct handshake_step){.run = note_order, .overdue_ns = cases[i].overdue_ns[j]};
            handshake_queue_add(&queue, &queued[j], cases[i].is_first);
        }
        handshake_queue_run(&queue, 10);
        assert_string_equal(order, cases[i].order);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_iteration_does_not_starve_handshakes),
        cmocka_unit_test(the_newest_client_goes_first_while_the_oldest_is_overdue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
