#include "tests/test.h"

#include "base/hash/random.h"
#include "controlplane/health/share.h"

#define SERVERS 3000u

static void spreads_servers_evenly_and_moves_only_who_must(void **state)
{
    struct random random = random_from_seed(1);
    uint64_t members[SHARE_MEMBERS_MAX];
    uint32_t shares[SHARE_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < SHARE_MEMBERS_MAX; i++)
        members[i] = random_next(&random);
    const uint32_t there = 0x1f0; // five members
    for (uint32_t i = 0; i < SERVERS; i++) {
        uint64_t server = random_next(&random);
        uint32_t checkers = share_checkers(server, members, there);
        assert_int_equal(__builtin_popcount(checkers), SHARE_CHECKERS);
        assert_int_equal(checkers & ~there, 0);
        for (uint32_t j = 0; j < SHARE_MEMBERS_MAX; j++)
            shares[j] += checkers >> j & 1;
        uint32_t without = share_checkers(server, members, there & ~0x10u);
        assert_int_equal(checkers & ~0x10u & ~without, 0);
        if (!(checkers & 0x10))
            assert_int_equal(without, checkers);
    }
    for (uint32_t j = 4; j < 9; j++)
        assert_in_range(shares[j], SERVERS * 3 / 5 * 9 / 10, SERVERS * 3 / 5 * 11 / 10);
}

static void takes_all_where_they_are_few(void **state)
{
    const uint64_t members[SHARE_MEMBERS_MAX] = {1, 2, 3, 4};
    assert_int_equal(share_checkers(7, members, 0), 0);
    assert_int_equal(share_checkers(7, members, 4), 4);
    assert_int_equal(share_checkers(7, members, 9), 9);
    assert_int_equal(share_checkers(7, members, 7), 7);
}

static void goes_by_what_most_checkers_found(void **state)
{
    enum {
        N = HEALTH_UNKNOWN,
        U = HEALTH_UP,
        D = HEALTH_DOWN
    };
    static const struct {
        uint8_t states[3], verdict;
    } rows[] = {{{N, N, N}, N}, {{U, N, N}, U}, {{D, N, N}, D}, {{D, U, N}, U},
                {{D, D, N}, D}, {{D, D, U}, D}, {{D, U, U}, U}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint8_t states[SHARE_MEMBERS_MAX] = {[8] = D, [9] = D}; // of others, who do not count
        for (uint32_t j = 0; j < 3; j++)
            states[2 + j] = rows[i].states[j];
        assert_int_equal(share_verdict(states, 7u << 2), rows[i].verdict);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spreads_servers_evenly_and_moves_only_who_must),
        cmocka_unit_test(takes_all_where_they_are_few),
        cmocka_unit_test(goes_by_what_most_checkers_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
