// One worker is held in the middle of a lookup, while the other finishes the body that it found.
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "dataplane/cache/slices.h"
#include "tests/stream/cache_body.h"
#include "tests/test.h"

#define BEGINNING (3 * MIB) // the head takes the first 2 MiB

static _Atomic enum {
    PAUSE_NONE,
    PAUSE_WANTED,
    PAUSE_REACHED
} pause_state;
static sem_t may_continue;

// The linker's --wrap prescribes these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
typeof(cache_slice_hold_secure) __real_cache_slice_hold_secure, __wrap_cache_slice_hold_secure;

bool __wrap_cache_slice_hold_secure(struct cache_thread *thread, struct cache_slice_hold *hold,
                                    bool is_last_resort, struct cache_slice_gap *gap)
{
    if (pause_state == PAUSE_WANTED) {
        pause_state = PAUSE_REACHED;
        sem_wait(&may_continue);
    }
    return __real_cache_slice_hold_secure(thread, hold, is_last_resort, gap);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static int set_up(void **unused)
{
    static const struct cache_trace trace = {.cache = "{memory: 16MiB}"};
    trace_open(&trace, 2);
    pause_state = PAUSE_NONE;
    return sem_init(&may_continue, 0, 0);
}

static int tear_down(void **unused)
{
    sem_post(&may_continue);
    trace_close();
    return sem_destroy(&may_continue);
}

static void finish_during_a_lookup(const char *response, uint64_t size)
{
    struct sender sender;
    if (streams_workers(rig.streams) < 2)
        skip();
    PLAY("1+ GET /a HTTP/1.0\r\nHost: h\r\n\r\n", "a< GET /a", response, "1( 200");
    for (uint64_t at = 0; at < BEGINNING; at += CACHE_SLICE_SIZE / 8) {
        const uint64_t end = at + (CACHE_SLICE_SIZE / 8);
        send_range(trace_socket('a'), at, end);
        assert_int_equal(read_bytes('1', at, end), end);
    }
    pause_state = PAUSE_WANTED;
    PLAY("2> GET /a");
    RIG_AWAIT(pause_state == PAUSE_REACHED);
    start_sending(&sender, 'a', BEGINNING, size);
    assert_int_equal(read_bytes('1', BEGINNING, size), size);
    pthread_join(sender.thread, NULL);
    PLAY("1!");
    sem_post(&may_continue);
    PLAY("2( 200\nCache-Status: weir; hit*");
    assert_int_equal(read_bytes('2', 0, size), size);
}

static void a_body_that_gets_its_size_during_a_lookup_is_a_hit(void **unused)
{
    finish_during_a_lookup("a( 200\nCache-Control: max-age=600\nETag: \"1\"", BEGINNING + 5);
}

static void so_is_one_that_could_not_be_fetched_in_ranges(void **unused)
{
    finish_during_a_lookup("a( 200\nCache-Control: max-age=600", BEGINNING + MIB);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_body_that_gets_its_size_during_a_lookup_is_a_hit),
        TEST(so_is_one_that_could_not_be_fetched_in_ranges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
