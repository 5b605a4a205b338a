// Which server gets a request.
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/call.h"

#define SERVERS 8u

// All by one address, so that statistics alone tell them apart.
static void be_many(struct stream_rig *rig)
{
    char text[1024] = RIG_HEAD "listeners: [{name: web, address: %/web, backend: app}]\n"
                               "backends: [{name: app, connections: {max-idle: 0}, servers: [\n";
    size_t size = strlen(text);
    for (uint32_t i = 0; i < SERVERS; i++)
        size +=
            (size_t)snprintf(text + size, sizeof(text) - size, " {name: s%u, address: %%/a},\n", i);
    snprintf(text + size, sizeof(text) - size, " ]}]\n");
    rig_change_to(rig, text);
}

// Returns which server was asked; b answers so.
static uint32_t ask_and_hear(const struct stream_rig *rig, const char *answer_of_b)
{
    struct call call = call_begin(rig, GET);
    call_finish(call, call.which ? answer_of_b : OK);
    return call.which;
}

static void requests_of_one_client_are_spread(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    be_many(&rig);
    for (uint32_t i = 0; i < 20 * SERVERS; i++)
        call_serve(&rig, GET, OK);
    for (uint32_t i = 0; i < SERVERS; i++) {
        uint32_t slot = streams_slot(rig.streams, LEDGER_SERVER, i);
        assert_true(rig_sum(&rig, STREAM_SERVER_CONNECTIONS, slot) > 0);
    }
    rig_close(&rig);
}

// Of 64 requests, those that server b gets. In turn it would be half of them.
static uint32_t share_of_b(const struct stream_rig *rig)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < 64; i++)
        count += call_serve(rig, GET, OK);
    return count;
}

// Slow start gives b a random share of about six. Chance never reaches this one.
#define SLOW_SHARE_MAX 24

#define IN_TURN "balancer: round-robin, connections: {max-idle: 0}, "

static void a_server_that_returns_begins_with_less(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, IN_TURN "slow-start: 1h,");
    assert_int_equal(share_of_b(&rig), 32); // all began together
    // From weight 0, which is `alone`.
    rig.alone = true;
    rig_change(&rig, NULL, IN_TURN "slow-start: 1h,");
    assert_int_equal(share_of_b(&rig), 0);
    rig.alone = false;
    rig_change(&rig, NULL, IN_TURN "slow-start: 1h,");
    assert_in_range(share_of_b(&rig), 0, SLOW_SHARE_MAX);
    assert_string_equal(rig_server_view(&rig, 1).state, "slow-start");
    // A change that does not concern it does not warm it.
    rig_change(&rig, NULL, IN_TURN "slow-start: 1h, panic: 10,");
    assert_in_range(share_of_b(&rig), 0, SLOW_SHARE_MAX);
    rig_change(&rig, NULL, IN_TURN);
    assert_string_equal(rig_server_view(&rig, 1).state, "active");
    assert_int_equal(share_of_b(&rig), 32);
    // From being drained.
    rig_change(&rig, NULL, IN_TURN "slow-start: 1s,");
    char why[ERRBUF_SIZE];
    bool changed;
    assert_int_equal(streams_drain(rig.streams, "app", "b", true, &changed, why), ERROR_NONE);
    assert_int_equal(share_of_b(&rig), 0);
    assert_int_equal(streams_drain(rig.streams, "app", "b", false, &changed, why), ERROR_NONE);
    call_serve(&rig, GET, OK);
    call_serve(&rig, GET, OK);
    assert_string_equal(rig_server_view(&rig, 1).state, "slow-start");
    rig_outlast_ms(&rig, 1000);
    assert_int_equal(share_of_b(&rig), 32);
    assert_string_equal(rig_server_view(&rig, 1).state, "active");
    rig_close(&rig);
}

static void a_server_that_is_well_again_begins_with_less(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL,
             IN_TURN "slow-start: 1h, breaker: {consecutive-errors: 2, open-duration: 10ms},");
    for (uint32_t failures = 0; failures < 2;)
        failures += ask_and_hear(&rig, UNAVAILABLE);
    assert_string_equal(rig_server_view(&rig, 1).state, "breaker-open");
    rig_outlast_ms(&rig, 20);
    for (uint32_t trials = 0; trials < 3;)
        trials += call_serve(&rig, GET, OK);
    assert_string_equal(rig_server_view(&rig, 1).state, "slow-start");
    assert_in_range(share_of_b(&rig), 0, SLOW_SHARE_MAX);
    rig_close(&rig);
}

static void a_server_that_is_ejected_stays_so_over_a_change(void **state)
{
    static const char backend[] = IN_TURN "breaker: {consecutive-errors: 0, error-percent: 0},";
    struct stream_rig rig;
    rig_open(&rig, NULL, backend);
    for (uint32_t failures = 0; failures < 5;)
        failures += ask_and_hear(&rig, UNAVAILABLE);
    assert_string_equal(rig_server_view(&rig, 1).state, "ejected");
    rig_change(&rig, NULL, backend);
    assert_string_equal(rig_server_view(&rig, 1).state, "ejected");
    assert_int_equal(share_of_b(&rig), 0);
    rig_close(&rig);
}

// Of two whose requests go by a hash one is drained. The other has more than its share by far.
static void a_server_alone_gets_all(void **state)
{
    static const char *const balancers[] = {"balancer: maglev,", "balancer: ring,"};
    for (size_t i = 0; i < 2; i++) {
        struct stream_rig rig;
        rig_open(&rig, NULL, balancers[i]);
        char why[ERRBUF_SIZE];
        bool changed;
        assert_int_equal(streams_drain(rig.streams, "app", "b", true, &changed, why), ERROR_NONE);
        int clients[8], servers[8];
        for (size_t j = 0; j < 8; j++) {
            uint32_t which;
            clients[j] = rig_request(&rig, GET);
            servers[j] = rig_accept(&rig, &which);
            assert_int_equal(which, 0);
        }
        for (size_t j = 0; j < 8; j++) {
            rig_relay(servers[j], clients[j], OK);
            close(clients[j]);
            close(servers[j]);
        }
        rig_close(&rig);
    }
}

static void a_cold_server_is_better_than_none(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, IN_TURN "slow-start: 1h,");
    char why[ERRBUF_SIZE];
    bool changed;
    rig.alone = false;
    rig_change(&rig, NULL, IN_TURN "slow-start: 1h,");
    assert_int_equal(streams_drain(rig.streams, "app", "a", true, &changed, why), ERROR_NONE);
    assert_int_equal(share_of_b(&rig), 64);
    rig_close(&rig);
}

// Returns which server a request for `path` comes to, with `key`.
static uint32_t ask_with(const struct stream_rig *rig, const char *path, int key)
{
    char request[128];
    snprintf(request, sizeof(request), "GET %s HTTP/1.1\r\nHost: h\r\nX-Key: %d\r\n\r\n", path,
             key);
    return call_serve(rig, request, OK);
}

static void a_fallback_goes_by_its_own_hash(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    rig_change_to(&rig,
                  RIG_HEAD "listeners: [{name: web, address: %/web, backend: none}]\n"
                           "routes: [{name: spare, paths: [/spare], backend: spare}]\n"
                           "backends: [{name: none, fallback: spare},\n"
                           " {name: spare, balancer: maglev, hash-by: header, hash-name: X-Key,\n"
                           "  connections: {max-idle: 0}, servers: [{name: a, address: %/a},\n"
                           "   {name: b, address: %/b}]}]\n");
    for (int key = 0; key < 16; key++)
        assert_int_equal(ask_with(&rig, "/", key), ask_with(&rig, "/spare", key));
    rig_close(&rig);
}

static void a_server_of_any_priority_is_asked(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    rig_change_to(&rig, RIG_HEAD "listeners: [{name: web, address: %/web, backend: app}]\n"
                                 "backends: [{name: app, connections: {max-idle: 0},\n"
                                 "  servers: [{name: b, address: %/b, priority: 15}]}]\n");
    assert_int_equal(call_serve(&rig, GET, OK), 1);
    rig_close(&rig);
}

// Without the drained servers, the first group is half down, and passes 30 % on.
static void drained_servers_do_not_count_for_their_priority_group(void **state)
{
    struct stream_rig rig;
    rig_open(&rig, NULL, NULL);
    rig_change_to(&rig, RIG_HEAD
                  "listeners: [{name: web, address: %/web, backend: app}]\n"
                  "backends: [{name: app, " IN_TURN
                  "breaker: {consecutive-errors: 1, open-duration: 1h}, servers: [\n"
                  "  {name: a, address: %/a}, {name: gone, address: %/gone},\n"
                  "  {name: c, address: %/c, state: drain}, {name: d, address: %/d, weight: 0},\n"
                  "  {name: b, address: %/b, priority: 1}]}]\n");
    assert_in_range(share_of_b(&rig) + share_of_b(&rig), 10, 70);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_of_one_client_are_spread),
        cmocka_unit_test(a_server_that_returns_begins_with_less),
        cmocka_unit_test(a_server_that_is_well_again_begins_with_less),
        cmocka_unit_test(a_server_that_is_ejected_stays_so_over_a_change),
        cmocka_unit_test(a_server_alone_gets_all),
        cmocka_unit_test(a_cold_server_is_better_than_none),
        cmocka_unit_test(a_fallback_goes_by_its_own_hash),
        cmocka_unit_test(drained_servers_do_not_count_for_their_priority_group),
        cmocka_unit_test(a_server_of_any_priority_is_asked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
