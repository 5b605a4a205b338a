// The waiting room's queue, cookie, page and records, with the test's own clock.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/waiting_room/page.h"
#include "dataplane/stream/filter/waiting_room/state_file.h"
#include "dataplane/stream/filter/waiting_room/ticket.h"
#include "tests/test.h"

#define SECOND   NANOSECONDS_PER_SECOND
#define START    (1800000000 * SECOND)
#define NO_LIMIT (UINT64_C(1) << 62)
#define SEEDS    100U
#define VISITORS 300U
#define THREADS  4U
#define JOINS    20000U // of each thread

static struct queue_place join(struct visitor_queue *queue, uint32_t burst, uint64_t now_ns)
{
    struct queue_place place;
    assert_true(visitor_queue_join(queue, burst, NO_LIMIT, now_ns, &place));
    return place;
}

// Crowds arrive at once, with gaps that may or may not empty the queue.
static uint64_t random_gap(struct random *random, uint64_t interval_ns)
{
    uint64_t kind = random_below(random, 40);
    return kind < 28 ? 0 : random_below(random, interval_ns * (kind < 39 ? 3 : 200));
}

static void turns_keep_the_order_and_the_rate(void **state)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random = random_from_seed(seed);
        uint64_t interval_ns = 1000 + random_below(&random, SECOND), now_ns = START;
        uint32_t burst = 1 + (uint32_t)random_below(&random, 20);
        struct visitor_queue queue = {0};
        visitor_queue_set_rate(&queue, interval_ns, now_ns);
        uint64_t turns[VISITORS];
        for (uint32_t i = 0; i < VISITORS; i++) {
            now_ns += random_gap(&random, interval_ns);
            turns[i] = join(&queue, burst, now_ns).turn_ns;
            uint64_t last_ns = i > 0 ? turns[i - 1] : 0;
            bool is_idle = now_ns >= last_ns + interval_ns;
            if (turns[i] < now_ns || turns[i] < last_ns ||
                turns[i] > (is_idle ? now_ns : last_ns + interval_ns))
                fail_msg("seed %lu: visitor %u is out of order, or waits in vain", seed, i);
            for (uint32_t j = 0; j < i; j++) {
                if (i - j + 1 > burst + ((turns[i] - turns[j] + interval_ns - 1) / interval_ns))
                    fail_msg("seed %lu: visitors %u to %u exceed the rate", seed, j, i);
            }
        }
    }
}

static void a_new_rate_applies_to_waiting_visitors(void **state)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random = random_from_seed(seed);
        struct visitor_queue queue = {0};
        struct queue_place places[VISITORS];
        uint64_t interval_ns = SECOND, now_ns = START;
        visitor_queue_set_rate(&queue, interval_ns, now_ns);
        join(&queue, 1, now_ns);
        for (uint32_t i = 0; i < VISITORS; i++)
            places[i] = join(&queue, 1, now_ns);
        for (uint32_t called = 0; called + 30 < VISITORS;) {
            uint32_t more = (uint32_t)random_below(&random, 30);
            called += more;
            now_ns += more * interval_ns;
            interval_ns = 1000 + random_below(&random, 10 * SECOND);
            visitor_queue_set_rate(&queue, interval_ns, now_ns);
            assert_int_equal(visitor_queue_length(&queue, now_ns), VISITORS - called);
            for (uint32_t i = 0; i < VISITORS; i++) {
                uint64_t turn_ns = visitor_queue_turn_ns(&queue, places[i]);
                if (i < called ? turn_ns > now_ns
                               : turn_ns != now_ns + ((i - called + 1) * interval_ns))
                    fail_msg("seed %lu: visitor %u has the wrong turn", seed, i);
            }
        }
    }
}

static void an_idle_queue_saves_only_its_burst(void **state)
{
    struct visitor_queue queue = {0};
    visitor_queue_set_rate(&queue, SECOND, START);
    uint64_t now_ns = START + (86400 * SECOND);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(join(&queue, 3, now_ns).turn_ns, now_ns);
    assert_int_equal(join(&queue, 3, now_ns).turn_ns, now_ns + SECOND);

    struct queue_place place;
    assert_false(visitor_queue_join(&queue, 3, (2 * SECOND) - 1, now_ns, &place));
    assert_int_equal(visitor_queue_length(&queue, now_ns), 1);
    assert_true(visitor_queue_join(&queue, 3, 2 * SECOND, now_ns, &place));
}

static void *join_often(void *queue)
{
    struct queue_place place;
    for (uint32_t i = 0; i < JOINS; i++)
        visitor_queue_join(queue, 1, NO_LIMIT, START, &place);
    return NULL;
}

static void threads_never_take_the_same_place(void **state)
{
    struct visitor_queue queue = {0};
    visitor_queue_set_rate(&queue, SECOND, START);
    pthread_t threads[THREADS];
    for (uint32_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, join_often, &queue), 0);
    for (uint32_t i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(visitor_queue_length(&queue, START), (THREADS * JOINS) - 1);
}

static void a_changed_cookie_is_refused(void **state)
{
    struct ticket_signer signer = {.room = span_of_string("sale"),
                                   .secret = span_of_string("0123456789abcdef")};
    const struct ticket ticket = {UINT64_MAX, {0x0123456789abcdef, START}};
    uint8_t text[TICKET_SIZE_MAX] = {0};
    struct byte_writer out = {.data = text, .capacity = sizeof(text)};
    ticket_write(&signer, &ticket, &out);
    struct ticket result;
    assert_true(ticket_read(&signer, span_of(text, out.size), &result));
    assert_memory_equal(&result, &ticket, sizeof(ticket));
    for (size_t i = 0; i < out.size; i++) {
        text[i] ^= 1;
        assert_false(ticket_read(&signer, span_of(text, out.size), &result));
        text[i] ^= 1;
        assert_false(ticket_read(&signer, span_of(text, i), &result));
    }
    assert_false(ticket_read(&signer, span_of(text, out.size + 1), &result));
    signer.room = span_of_string("other");
    assert_false(ticket_read(&signer, span_of(text, out.size), &result));
}

static void a_page_gets_its_values(void **state)
{
    static const struct {
        const char *page;
        uint64_t wait_s;
        const char *result;
    } rows[] = {
        {"a { b } {{other}} {{{position}}} {{", 1, "a { b } {{other}} {42} {{"},
        {"{{wait}}", 1, "1 second"},
        {"{{wait}}", 119, "119 seconds"},
        {"{{wait}}, {{wait-seconds}}", 170, "3 minutes, 170"},
        {"{{wait}}", 7200, "2 hours"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char text[64] = "";
        struct byte_writer out = {.data = (uint8_t *)text, .capacity = sizeof(text) - 1};
        waiting_page_render(span_of_string(rows[i].page), 42, rows[i].wait_s, &out);
        assert_string_equal(text, rows[i].result);
    }
}

static void a_configured_room_keeps_its_record(void **state)
{
    struct room_state *rooms = room_state_open(NULL);
    uint64_t id = room_state_find(rooms, "kept")->queue_id;
    for (uint32_t reload = 0; reload < 5; reload++) {
        for (uint32_t i = 1; i < CONFIG_WAITING_ROOMS_MAX; i++) {
            char name[32];
            snprintf(name, sizeof(name), "room-%u-%u", reload, i);
            assert_true(room_state_find(rooms, name)->queue_id != id);
        }
        assert_int_equal(room_state_find(rooms, "kept")->queue_id, id);
    }
    room_state_close(rooms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(turns_keep_the_order_and_the_rate),
        cmocka_unit_test(a_new_rate_applies_to_waiting_visitors),
        cmocka_unit_test(an_idle_queue_saves_only_its_burst),
        cmocka_unit_test(threads_never_take_the_same_place),
        cmocka_unit_test(a_changed_cookie_is_refused),
        cmocka_unit_test(a_page_gets_its_values),
        cmocka_unit_test(a_configured_room_keeps_its_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
