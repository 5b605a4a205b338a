#include "dataplane/stream/worker/expiry.h"

#include "base/os/clock.h"
#include "tests/test.h"

#define DAY INT64_C(86400)

static void the_warning_follows_the_clock(void **state)
{
    static const struct tls_validity validity = {.not_before = 10 * DAY, .not_after = 100 * DAY};
    static const struct {
        int64_t now;
        const char *event, *date;
    } rows[] = {
        {10 * DAY - 1, "certificate is not valid yet", "1970-01-11T00:00:00Z"},
        {10 * DAY, NULL, NULL},
        {86 * DAY, NULL, NULL},
        {86 * DAY + 1, "certificate expires soon", "1970-04-11T00:00:00Z"},
        {100 * DAY + 1, "certificate has expired", "1970-04-11T00:00:00Z"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct expiry_warning warning;
        bool warns =
            expiry_check(validity, (uint64_t)rows[i].now * NANOSECONDS_PER_SECOND, &warning);
        assert_int_equal(warns, rows[i].event != NULL);
        if (!warns)
            continue;
        assert_string_equal(warning.event, rows[i].event);
        assert_string_equal(warning.date, rows[i].date);
    }
}

static void a_short_certificate_is_expiring_only_when_overdue(void **state)
{
    static const struct tls_validity validity = {.not_before = 10 * DAY, .not_after = 16 * DAY};
    static const struct {
        int64_t now;
        const char *state;
    } rows[] = {
        {9 * DAY, "not-yet-valid"},     {11 * DAY, "valid"},       {29 * DAY / 2, "valid"},
        {29 * DAY / 2 + 1, "expiring"}, {16 * DAY + 1, "expired"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        assert_string_equal(expiry_state(validity, (uint64_t)rows[i].now * NANOSECONDS_PER_SECOND),
                            rows[i].state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_warning_follows_the_clock),
        cmocka_unit_test(a_short_certificate_is_expiring_only_when_overdue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
