// The table of bans, automatic bans, and readers on other threads. The test owns the clock.
#include <pthread.h>
#include <sched.h>

#include "base/config/config.h"
#include "base/os/clock.h"
#include "tests/ban.h"
#include "tests/read_config.h"

#define SECOND NANOSECONDS_PER_SECOND
#define START  (1000 * SECOND)

static const char yaml[] =
    "node: {name: test}\nstream: {cores: [0]}\nbans: {exempt: [10.1.0.0/16]}\n"
    "rate-limits:\n"
    "  - {name: a, key: address, rate: 1/s, ban-after: 3/m, ban-for: 1m, exempt: 10.2.0.1}\n"
    "  - {name: p, key: prefix, rate: 1/s, ban-after: 1/m}\n"
    "backends: [{name: b, servers: [{name: s, address: '10.3.0.1:80'}]}]\n"
    "listeners: [{name: l, address: ':80', backend: b, rate-limits: [a, p],\n"
    "             trusted-proxies: [10.4.0.0/30], accept-proxy-protocol: [10.5.0.1]}]\n";

enum {
    BY_ADDRESS,
    BY_PREFIX
};

static struct bans *bans;
static struct ban_reader *reader;
static struct config *config;

static int open_bans(void **state)
{
    config = read_config(yaml);
    assert_int_equal(bans_create(&bans), ERROR_NONE);
    bans_configure(bans, config, NULL, 0);
    reader = bans_add_reader(bans);
    return 0;
}

static int close_bans(void **state)
{
    bans_destroy(bans);
    config_destroy(config);
    return 0;
}

static bool is_refused(const char *text)
{
    const struct ip_prefix client = test_prefix(text);
    return ban_reader_refresh(reader) && ban_reader_check(reader, &client.address);
}

static void refuse(int limit, const char *text, uint64_t now_ns)
{
    const struct ip_prefix client = test_prefix(text);
    bans_count_refusal(bans, &config->rate_limits[limit], &client.address, now_ns);
}

static struct ip_prefix numbered(uint32_t number)
{
    struct ip_prefix prefix = test_prefix("11.0.0.0");
    store_be32(prefix.address.bytes + 12, 0x0b000000U + (number << 8));
    return prefix;
}

static void prefixes_nest_and_versions_stay_apart(void **state)
{
    static const char *const prefixes[] = {"192.0.2.0/24", "192.0.2.7", "::/8", "2001:db8::/64",
                                           "2001:db9::100/120"};
    assert_false(ban_reader_refresh(reader));
    for (size_t i = 0; i < 5; i++)
        test_ban(bans, prefixes[i]);
    assert_true(is_refused("192.0.2.255") && is_refused("::1") && is_refused("2001:db8::f:f"));
    assert_true(is_refused("2001:db9::1ff"));
    assert_false(is_refused("192.0.3.0") || is_refused("2001:db8:0:1::"));
    assert_false(is_refused("2001:db9::200"));
    test_unban(bans, prefixes[0]);
    assert_true(is_refused("192.0.2.7") && !is_refused("192.0.2.8"));
    for (size_t i = 1; i < 5; i++)
        test_unban(bans, prefixes[i]);
    assert_false(ban_reader_refresh(reader));
}

static void a_full_table_keeps_its_bans_until_each_expires(void **state)
{
    const uint32_t all = BAN_MANUAL_MAX + BAN_AUTOMATIC_MAX;
    for (uint32_t i = 0; i < all + 2; i++) {
        const struct ban ban = {.prefix = numbered(i),
                                .automatic = i < BAN_AUTOMATIC_MAX || i == all,
                                .expires_ns = START + (i % 2 * SECOND)};
        assert_int_equal(bans_add(bans, &ban), i < all ? BAN_ADDED : BAN_FULL);
    }
    bans_turn(bans, START);
    for (uint32_t i = 0; i < all + 2; i++) {
        const struct ip_prefix client = numbered(i);
        assert_int_equal(ban_reader_check(reader, &client.address), i < all && i % 2);
    }
    bans_turn(bans, START + SECOND);
    assert_false(ban_reader_refresh(reader));
}

static void repeated_refusals_ban_for_the_configured_time(void **state)
{
    for (uint64_t i = 0; i < 10; i++)
        refuse(BY_ADDRESS, "192.0.2.1", START + (i * 120 * SECOND));
    assert_false(is_refused("192.0.2.1"));
    for (int i = 0; i < 3; i++) {
        assert_false(is_refused("2001:db8::1"));
        refuse(BY_ADDRESS, "2001:db8::1", 3 * START);
    }
    bans_turn(bans, (3 * START) + (59 * SECOND));
    assert_true(is_refused("2001:db8::2") && !is_refused("2001:db8:0:1::2"));
    bans_turn(bans, (3 * START) + (60 * SECOND));
    assert_false(is_refused("2001:db8::1"));
}

static void protected_addresses_are_not_banned_as_part_of_a_prefix(void **state)
{
    static const char *const rows[] = {"10.1.2.3", "10.2.0.1", "10.3.0.1", "10.4.0.2", "10.5.0.1"};
    for (size_t i = 0; i < 5; i++)
        refuse(BY_PREFIX, rows[i], START);
    assert_false(ban_reader_refresh(reader));
    assert_int_equal(bans_count(bans).results[BAN_PROTECTED], 5);

    refuse(BY_PREFIX, "10.3.0.2", START);
    assert_true(is_refused("10.3.0.2") && !is_refused("10.3.0.1"));
    const struct ban remote = {.prefix = test_prefix("10.0.0.0/8"), .automatic = true};
    assert_int_equal(bans_add(bans, &remote), BAN_PROTECTED);

    refuse(BY_PREFIX, "10.9.0.2", START);
    assert_true(is_refused("10.9.0.1"));
    test_ban(bans, "10.1.0.1");
    const struct ip_prefix resolved = test_prefix("10.9.0.1");
    bans_configure(bans, config, &resolved, 1);
    assert_true(is_refused("10.1.0.1") && !is_refused("10.9.0.1"));
}

static void the_rate_of_automatic_bans_is_bounded(void **state)
{
    for (uint32_t i = 0; i < 3 * BAN_AUTOMATIC_PER_SECOND; i++) {
        const struct ip_prefix client = numbered(i);
        bans_count_refusal(bans, &config->rate_limits[BY_PREFIX], &client.address, START);
    }
    assert_int_equal(bans_count(bans).automatic, BAN_AUTOMATIC_PER_SECOND);
    refuse(BY_PREFIX, "192.0.2.1", START + SECOND);
    assert_true(is_refused("192.0.2.1"));
}

static _Atomic uint32_t lookups, misses;
static _Atomic bool stops;

static void *look_up(void *unused)
{
    while (!stops) {
        misses += !is_refused("192.0.2.1") + !is_refused("198.51.100.1");
        lookups++;
        sched_yield();
    }
    return NULL;
}

static void a_reader_misses_nothing_during_changes(void **state)
{
    pthread_t thread;
    test_ban(bans, "192.0.2.1");
    test_block(bans, "198.51.100.0/24");
    assert_int_equal(pthread_create(&thread, NULL, look_up, NULL), 0);
    for (uint32_t i = 0; i < 200 || lookups < 50; i++) {
        test_block(bans, "198.51.100.0/24");
        test_ban(bans, "192.0.3.0/24");
        bans_turn(bans, START);
        test_unban(bans, "192.0.3.0/24");
    }
    stops = true;
    pthread_join(thread, NULL);
    assert_int_equal(misses, 0);
}

#define WITH_BANS(test) cmocka_unit_test_setup_teardown(test, open_bans, close_bans)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_BANS(prefixes_nest_and_versions_stay_apart),
        WITH_BANS(a_full_table_keeps_its_bans_until_each_expires),
        WITH_BANS(repeated_refusals_ban_for_the_configured_time),
        WITH_BANS(protected_addresses_are_not_banned_as_part_of_a_prefix),
        WITH_BANS(the_rate_of_automatic_bans_is_bounded),
        WITH_BANS(a_reader_misses_nothing_during_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
