// The ACME state machine and its schedule.
#include "tests/test.h"

#include <string.h>

#include "base/hash/random.h"
#include "base/ipc/json_get.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/acme/state.h"
#include "tests/controlplane/methods.h"

#define HOUR_MS  UINT64_C(3600000)
#define DAY_MS   (24 * HOUR_MS)
#define START_MS UINT64_C(1767225600000) // 2026-01-01

static struct acme_state acme;
static struct machine_time now;

// Applies a command to a state that has been saved and loaded. Returns false if it is refused.
static bool apply(const char *name, json_t *arguments)
{
    json_t *saved = acme_machine.save(&acme);
    assert_int_equal(acme_machine.load(&acme, saved), ERROR_NONE);
    json_decref(saved);
    const struct machine_method *method = find_method(acme_machine.methods, name);
    struct ipc_reply reply = {.fd = -1};
    now.index++;
    acme_machine.advance(&acme, now);
    machine_call(method, &acme, now, arguments, &reply);
    json_decref(arguments);
    json_decref(reply.result);
    return !reply.code;
}

static void want(const char *id)
{
    assert_true(apply("acme.want",
                      json_pack("{s:s, s:{s:{s:s}}}", "node", "n", "wanted", "site", "id", id)));
}

// Returns the token, or 0.
static json_int_t begin(void)
{
    bool has_begun = apply("acme.begin", json_pack("{s:s, s:s}", "node", "n", "id", "a"));
    return has_begun ? get_integer(acme.job, "token") : 0;
}

static json_t *issued(uint64_t serial)
{
    return json_pack("{s:o, s:I, s:I}", "serial", json_sprintf("%jx", (uintmax_t)serial),
                     "not_before_ms", (json_int_t)START_MS, "not_after_ms",
                     (json_int_t)(START_MS + (90 * DAY_MS)));
}

static bool succeed(json_int_t token)
{
    return apply("acme.finish", json_pack("{s:I, s:o}", "token", token, "issued", issued(1)));
}

static int set_up(void **state)
{
    acme_state_init(&acme);
    now = (struct machine_time){.ms = START_MS};
    want("a");
    return 0;
}

static int tear_down(void **state)
{
    acme_state_fini(&acme);
    return 0;
}

static void a_crash_loop_gets_five_orders_in_an_hour(void **state)
{
    int orders = 0;
    for (; now.ms < START_MS + HOUR_MS; now.ms += 10000)
        orders += begin() != 0;
    assert_int_equal(orders, 5);
}

static void only_the_holder_of_the_lease_finishes(void **state)
{
    json_int_t first = begin();
    now.ms += ACME_LEASE_MS - 1;
    assert_true(apply("acme.progress", json_pack("{s:I}", "token", first)));
    now.ms += ACME_LEASE_MS - 1;
    assert_false(begin());
    now.ms++;
    json_int_t second = begin();
    assert_false(succeed(first));
    assert_true(succeed(second));
}

static void retry_after_outlasts_operators_edits_and_clock_steps(void **state)
{
    assert_true(apply("acme.finish", json_pack("{s:I, s:s, s:I}", "token", begin(), "error", "no",
                                               "retry_after_ms", (json_int_t)DAY_MS)));
    want("b");
    want("a");
    acme_machine.rewind(&acme, HOUR_MS);
    now.ms += DAY_MS - HOUR_MS - 1;
    assert_false(apply("acme.renew", json_pack("{s:s}", "name", "site")));
    assert_false(begin());
    now.ms++;
    assert_true(begin());
}

static void a_certificate_is_renewed_when_due_but_not_in_a_loop(void **state)
{
    assert_true(succeed(begin()));
    now.ms += 53 * DAY_MS;
    assert_false(begin());
    now.ms += 7 * DAY_MS;
    assert_true(succeed(begin())); // with the same dates, so it is due again
    now.ms += 5 * HOUR_MS;
    assert_false(begin());
}

static void an_unwanted_certificate_stays_until_it_expires(void **state)
{
    assert_true(succeed(begin()));
    now.ms += 89 * DAY_MS;
    want("b");
    assert_non_null(json_object_get(acme.certificates, "a"));
    now.ms += DAY_MS;
    want("b");
    assert_null(json_object_get(acme.certificates, "a"));
}

// Orders as a node does while the CA is down. Returns the time of the last attempt before `end_ms`.
static uint64_t fail_until(uint64_t end_ms, uint64_t *gap_min_ms)
{
    uint64_t last_ms = now.ms;
    for (uint64_t attempts = 1;; attempts++) {
        const json_t *entry = json_object_get(acme.certificates, "a");
        now.ms = acme_due_ms(NULL, entry);
        if (now.ms >= end_ms)
            return last_ms;
        assert_int_equal(acme_attempts(entry), attempts - 1);
        if (attempts > 4 && now.ms - last_ms < *gap_min_ms)
            *gap_min_ms = now.ms - last_ms;
        last_ms = now.ms;
        if (now.ms < acme_next_order_ms(entry))
            assert_true(apply("acme.renew", json_pack("{s:s}", "name", "site")));
        json_int_t token = begin();
        assert_true(apply("acme.progress", json_pack("{s:I, s:{s:I}}", "token", token, "order",
                                                     "attempts", (json_int_t)attempts)));
        assert_int_equal(acme_is_failing(json_object_get(acme.certificates, "a")), attempts > 1);
        assert_true(apply("acme.finish", json_pack("{s:I, s:s}", "token", token, "error", "no")));
    }
}

static void attempts_get_closer_before_the_expiry(void **state)
{
    static const uint64_t lifetimes_ms[] = {DAY_MS, 6 * DAY_MS, 90 * DAY_MS};
    for (size_t i = 0; i < COUNT_OF(lifetimes_ms); i++) {
        tear_down(state);
        set_up(state);
        uint64_t end_ms = START_MS + lifetimes_ms[i], gap_min_ms = UINT64_MAX;
        json_t *certificate = issued(1);
        json_object_set_new(certificate, "not_after_ms", json_integer((json_int_t)end_ms));
        assert_true(
            apply("acme.finish", json_pack("{s:I, s:o}", "token", begin(), "issued", certificate)));
        assert_in_range(end_ms - fail_until(end_ms, &gap_min_ms), 1, HOUR_MS / 4);
        assert_true(gap_min_ms >= HOUR_MS / 5);
    }
}

static void the_served_certificate_limits_the_backoff_but_not_retry_after(void **state)
{
    json_t *wish = json_pack("{s:{s:I, s:I}}", "served", "not_before_ms", (json_int_t)0,
                             "not_after_ms", (json_int_t)(START_MS + (8 * HOUR_MS)));
    json_t *entry =
        json_pack("{s:i, s:I}", "attempts", 9, "retry_ms", (json_int_t)(START_MS + (6 * HOUR_MS)));
    assert_int_equal(acme_due_ms(NULL, entry), START_MS + (6 * HOUR_MS));
    assert_int_equal(acme_due_ms(wish, entry), START_MS + HOUR_MS);
    json_object_set_new(entry, "hold_ms", json_integer((json_int_t)(START_MS + DAY_MS)));
    assert_int_equal(acme_due_ms(wish, entry), START_MS + DAY_MS);
    json_decref(entry);
    json_decref(wish);
}

static void an_account_is_followed_by_its_replacement(void **state)
{
    json_int_t token = begin();
    static const char *const slots[] = {"ca", "first", "second", "third"};
    assert_null(acme_state_account(&acme, "ca"));
    for (size_t i = 0; i < 3; i++) {
        assert_true(
            apply("acme.progress", json_pack("{s:I, s:{s:{s:s}}}", "token", token, "accounts",
                                             slots[i], "thumbprint", slots[i + 1])));
        assert_string_equal(get_text(acme_state_account(&acme, "ca"), "thumbprint"), slots[i + 1]);
    }
}

static void renewals_spread_over_their_window(void **state)
{
    struct random random = random_from_seed(1);
    unsigned days = 0;
    for (int i = 0; i < 200; i++) {
        json_t *certificate = issued(random_next(&random));
        uint64_t day = (acme_renewal_ms(certificate) - START_MS) / DAY_MS;
        assert_in_range(day, 54, 59);
        days |= 1U << (day - 54);
        json_decref(certificate);
    }
    assert_int_equal(days, 0x3f);
}

static void suggested_windows_are_checked(void **state)
{
    static const struct {
        const char *start, *end;
        uint64_t ms;
    } cases[] = {
        {"2026-01-02T00:00:00Z", "2026-01-02T00:00:01Z", START_MS + DAY_MS},
        {"2026-01-02T02:00:00.25+02:00", "2026-01-01T23:00:01-01:00", START_MS + DAY_MS},
        {"2027-01-01T00:00:00Z", "2027-01-02T00:00:00Z", START_MS + (81 * DAY_MS)},
        {"2026-01-02T00:00:00Z", "2026-01-02T00:00:00Z", 0},
        {"2026-01-02T00:00:00", "2026-01-03T00:00:00Z", 0},
        {"tomorrow", "2026-01-03T00:00:00Z", 0},
    };
    json_t *certificate = issued(1);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_t *info = json_pack("{s:{s:s, s:s}}", "suggestedWindow", "start", cases[i].start,
                                 "end", cases[i].end);
        assert_int_equal(acme_suggested_renewal_ms(certificate, info) / 1000, cases[i].ms / 1000);
        json_decref(info);
    }
    json_decref(certificate);
}

#define STATE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STATE_TEST(a_crash_loop_gets_five_orders_in_an_hour),
        STATE_TEST(only_the_holder_of_the_lease_finishes),
        STATE_TEST(retry_after_outlasts_operators_edits_and_clock_steps),
        STATE_TEST(a_certificate_is_renewed_when_due_but_not_in_a_loop),
        STATE_TEST(an_unwanted_certificate_stays_until_it_expires),
        STATE_TEST(attempts_get_closer_before_the_expiry),
        STATE_TEST(an_account_is_followed_by_its_replacement),
        cmocka_unit_test(the_served_certificate_limits_the_backoff_but_not_retry_after),
        cmocka_unit_test(renewals_spread_over_their_window),
        cmocka_unit_test(suggested_windows_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
