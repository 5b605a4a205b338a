#include "dataplane/packet/flow/probation.h"

#include "tests/packet/flow_keys.h"
#include "tests/test.h"
#include "tests/unit/dataplane/packet/flow/flow_keys.h"

#define TIMEOUT_MS 1000u
#define CAPACITY   16384u
#define LIMIT      2048u

static struct flow_table *table;
static struct probation tcp, udp;

static int set_up(void **state)
{
    assert_int_equal(flow_table_create(CAPACITY, test_secrets, &table), ERROR_NONE);
    probation_init(&tcp, PROBATION_TCP, LIMIT);
    probation_init(&udp, PROBATION_UDP, LIMIT);
    return 0;
}

static int tear_down(void **state)
{
    flow_table_destroy(table);
    return 0;
}

static struct flow *look(uint32_t number, uint32_t now_ms)
{
    struct flow_key key = key_of(number);
    return flow_find(table, &key, flow_hash(table, &key), now_ms);
}

// Even numbers are IPv4 and odd ones IPv6. Every third flow is two-way, and half of those cross
// the IP versions.
static bool is_two_way(uint32_t number)
{
    return number % 3 == 0;
}

static uint32_t reply_of(uint32_t number)
{
    return 4000000 + 2 * number + number / 6 % 2;
}

// Returns the number of live flows that the new one evicted.
static uint32_t begin(struct probation *probation, uint32_t number, uint32_t now_ms)
{
    uint32_t evicted = probation_make_room(probation, table, 1, TIMEOUT_MS, now_ms);
    struct flow_key key = key_of(number);
    struct flow_pair pair = pair_of(number, reply_of(number), now_ms + TIMEOUT_MS);
    struct flow value = {.expires_ms = now_ms + TIMEOUT_MS, .member = 1}, *flow;
    uint64_t hash = flow_hash(table, &key);
    assert_int_equal(is_two_way(number) ? flow_insert_two_way(table, &pair, hash, now_ms, &flow)
                                        : flow_insert(table, &key, hash, now_ms, value, &flow),
                     ERROR_NONE);
    flow_begin_probation(table, flow, ip_is_v4(&key.peer), probation->set);
    return evicted;
}

static uint32_t flood(uint32_t first, uint32_t count, uint32_t now_ms)
{
    uint32_t evicted = 0;
    for (uint32_t i = first; i < first + count; i++)
        evicted += begin(&tcp, i, now_ms);
    return evicted;
}

static uint32_t flows(void)
{
    return flow_table_used(table) - flow_table_two_way(table);
}

// Also checks that a two-way flow has both of its entries, or neither.
static uint32_t survivors(uint32_t first, uint32_t count, uint32_t now_ms)
{
    uint32_t found = 0;
    for (uint32_t i = first; i < first + count; i++) {
        found += look(i, now_ms) != NULL;
        if (is_two_way(i))
            assert_int_equal(look(i, now_ms) != NULL, look(reply_of(i), now_ms) != NULL);
    }
    return found;
}

static void embryonic_flows_never_exceed_the_limit(void **state)
{
    static const uint32_t limits[] = {0, 100, LIMIT};
    uint32_t first = 0, evicted = 0;
    for (size_t l = 0; l < sizeof(limits) / sizeof(limits[0]); l++, first += 10000) {
        probation_init(&tcp, PROBATION_TCP, limits[l]);
        for (uint32_t i = first; i < first + 10000; i++) {
            evicted += begin(&tcp, i, 0);
            assert_in_range(flows(), 1, tcp.limit);
            assert_int_equal(flow_table_on_probation(table, PROBATION_TCP), flows());
        }
    }
    assert_in_range(flows(), LIMIT * 9 / 10, LIMIT);
    assert_int_equal(survivors(0, first, 0), flows());
    assert_int_equal(evicted, first - flows());
}

static void a_flood_evicts_no_confirmed_flow_and_none_of_the_other_protocol(void **state)
{
    for (uint32_t i = 0; i < 1000; i++) {
        begin(&tcp, i, 0);
        flow_end_probation(table, look(is_two_way(i) && i % 4 < 2 ? reply_of(i) : i, 0));
        flow_end_probation(table, look(i % 5 ? 0 : i, 0)); // a second call changes nothing
        begin(&udp, 1000 + i, 0);
    }
    assert_int_equal(flow_table_on_probation(table, PROBATION_TCP), 0);
    flood(2000, 30000, 0);
    assert_int_equal(survivors(0, 2000, 0), 2000);
    assert_int_equal(flow_table_on_probation(table, PROBATION_UDP), 1000);
    assert_int_equal(udp.evictions, 0);
}

static void every_kind_of_removal_ends_probation(void **state)
{
    flood(0, 1000, 0);
    for (uint32_t i = 0; i < 100; i++)
        flow_remove(table, look(i, 0));
    assert_int_equal(flow_table_on_probation(table, PROBATION_TCP), 900);
    flow_sweep(table, flow_table_buckets(table), TIMEOUT_MS);
    assert_int_equal(flow_table_on_probation(table, PROBATION_TCP), 0);
    assert_int_equal(flow_table_used(table), 0);
}

// Half of the limit is live at any time. The sweep is too slow to free the others, or absent.
static void expired_flows_make_room_before_live_ones(void **state)
{
    for (uint32_t ms = 0; ms < 60 * TIMEOUT_MS; ms++) {
        assert_int_equal(begin(&tcp, ms, ms), 0);
        if (ms > 30 * TIMEOUT_MS && ms % 2000 == 0)
            flow_sweep(table, flow_table_buckets(table) / 7, ms);
    }
    assert_false(probation_is_pressed(&tcp, 60 * TIMEOUT_MS));
}

static void the_chance_of_eviction_grows_with_the_flows_that_follow(void **state)
{
    flood(0, 10 * LIMIT, 0);
    assert_in_range(survivors(9 * LIMIT, LIMIT, 0), LIMIT * 60 / 100, LIMIT * 75 / 100);
    assert_in_range(survivors(8 * LIMIT, LIMIT, 0), LIMIT * 15 / 100, LIMIT * 30 / 100);
}

// Each sender is confirmed if its flow is still there when its turn comes again.
static void periodic_senders_beyond_the_limit_are_all_confirmed(void **state)
{
    const uint32_t senders = 4 * LIMIT;
    uint32_t rounds = 0;
    do {
        assert_true(++rounds < 40);
        for (uint32_t i = 0; i < senders; i++) {
            if (look(i, 0))
                flow_end_probation(table, look(i, 0));
            else
                begin(&udp, i, 0);
        }
    } while (flow_table_on_probation(table, PROBATION_UDP) > 0);
    assert_int_equal(flows(), senders);
}

static void a_set_is_pressed_for_a_while_after_an_eviction(void **state)
{
    flood(0, LIMIT, 5);
    assert_false(probation_is_pressed(&tcp, 5));
    uint32_t evicted = flood(LIMIT, LIMIT, 5);
    assert_int_equal(tcp.evictions, evicted);
    assert_true(probation_is_pressed(&tcp, 5 + PROBATION_PRESSED_MS - 1));
    assert_false(probation_is_pressed(&tcp, 5 + PROBATION_PRESSED_MS));
    // The clock reaches the time of the eviction again after 49.7 days.
    probation_age(&tcp, 5 + PROBATION_PRESSED_MS);
    assert_false(probation_is_pressed(&tcp, 5));
}

#define WITH_TABLE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_TABLE(embryonic_flows_never_exceed_the_limit),
        WITH_TABLE(a_flood_evicts_no_confirmed_flow_and_none_of_the_other_protocol),
        WITH_TABLE(every_kind_of_removal_ends_probation),
        WITH_TABLE(expired_flows_make_room_before_live_ones),
        WITH_TABLE(the_chance_of_eviction_grows_with_the_flows_that_follow),
        WITH_TABLE(periodic_senders_beyond_the_limit_are_all_confirmed),
        WITH_TABLE(a_set_is_pressed_for_a_while_after_an_eviction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
