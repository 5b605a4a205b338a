// How long tokens wait after wrong ones, by a clock that the test owns.
#include "tests/test.h"

#include <stdlib.h>

#include "base/os/clock.h"
#include "controlplane/api/brake_priv.h"
#include "tests/addresses.h"

#define MS (uint64_t)NANOSECONDS_PER_MILLISECOND

static void each_wrong_one_doubles_the_time_up_to_a_limit(void **state)
{
    struct brake *brake = calloc(1, sizeof(*brake));
    const struct ip_address here = address_of("192.0.2.1"), there = address_of("192.0.2.2");
    static const uint64_t waits_ms[] = {50, 100, 200, 400, 800, 1600, 3200, 3200, 3200};
    uint64_t now_ns = 1000 * MS;
    assert_int_equal(brake_until(brake, &here), 0);
    for (size_t i = 0; i < sizeof(waits_ms) / sizeof(waits_ms[0]); i++) {
        brake_press(brake, &here, now_ns);
        assert_int_equal(brake_until(brake, &here), now_ns + waits_ms[i] * MS);
        now_ns += waits_ms[i] * MS;
    }
    assert_int_equal(brake_until(brake, &there), 0);
    now_ns += 59000ull * MS;
    brake_press(brake, &here, now_ns);
    assert_int_equal(brake_until(brake, &here), now_ns + 3200 * MS);
    now_ns += 63300ull * MS;
    brake_press(brake, &here, now_ns);
    assert_int_equal(brake_until(brake, &here), now_ns + 50 * MS);
    free(brake);
}

static void a_network_of_ipv6_is_one_client(void **state)
{
    struct brake *brake = calloc(1, sizeof(*brake));
    const struct ip_address one = address_of("2001:db8::1"), same = address_of("2001:db8::2:3"),
                            other = address_of("2001:db8:0:1::1");
    brake_press(brake, &one, 0);
    brake_press(brake, &same, 0);
    assert_int_equal(brake_until(brake, &one), 100 * MS);
    assert_int_equal(brake_until(brake, &other), 0);
    free(brake);
}

static void many_addresses_take_no_more_room(void **state)
{
    struct brake *brake = calloc(1, sizeof(*brake));
    const struct ip_address last = address_of("198.51.100.1");
    for (uint32_t i = 0; i < 10 * BRAKE_PLACES; i++) {
        const struct ip_address address = ip_from_v4(&i);
        brake_press(brake, &address, 0);
    }
    brake_press(brake, &last, 0);
    assert_int_equal(brake_until(brake, &last), 50 * MS);
    free(brake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_wrong_one_doubles_the_time_up_to_a_limit),
        cmocka_unit_test(a_network_of_ipv6_is_one_client),
        cmocka_unit_test(many_addresses_take_no_more_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
