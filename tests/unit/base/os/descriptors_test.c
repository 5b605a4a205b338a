#include "base/os/descriptors.h"

#include <sys/resource.h>

#include "base/hash/random.h"
#include "tests/test.h"

#define ACCOUNTS 64U
#define MS       1000000ULL

static struct descriptor_usage set_limit(rlim_t files)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = files;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return descriptors_measure();
}

static void any_number_of_accounts_gets_the_budget_and_spares_the_reserve(void **unused)
{
    struct random random = random_from_seed(1);
    for (uint32_t count = 1; count <= ACCOUNTS; count *= 2) {
        struct descriptor_account accounts[ACCOUNTS];
        for (uint32_t i = 0; i < count; i++)
            descriptor_account_init(&accounts[i]);
        const uint32_t others = set_limit(1024).open;
        uint32_t total = 0, peak = 0;
        for (uint32_t step = 0; step < 20000; step++) {
            struct descriptor_account *account = &accounts[random_below(&random, count)];
            const int32_t change = random_below(&random, 3) == 0
                                       ? -(account->held > 0)
                                       : descriptors_room(account, DESCRIPTORS_ALL) > 0;
            descriptor_account_set(account, (uint32_t)(account->held + change), 0);
            total += (uint32_t)change;
            peak = total > peak ? total : peak;
        }
        assert_in_range(others + peak, 750, 1024 - 60);
        for (uint32_t i = 0; i < count; i++)
            descriptor_account_fini(&accounts[i]);
    }
}

static void idle_connections_keep_no_client_out(void **unused)
{
    struct descriptor_account busy, other;
    descriptor_account_init(&busy);
    descriptor_account_init(&other);
    set_limit(1024);
    const uint32_t share = descriptors_room(&other, DESCRIPTORS_CLIENT);
    descriptor_account_set(&busy, share, 0);
    assert_int_equal(descriptors_room(&other, DESCRIPTORS_CLIENT), 0);
    assert_true(descriptors_room(&other, DESCRIPTORS_WORK) > share / 5);
    descriptor_account_set(&busy, share, 100);
    assert_int_equal(descriptors_room(&other, DESCRIPTORS_CLIENT), 100);
    descriptor_account_fini(&busy);
    descriptor_account_fini(&other);
}

static void the_longest_wait_goes_first(void **unused)
{
    static const struct {
        uint64_t now_ms, since_ms;
        bool has_room, proceeds;
    } steps[] = {
        {1000, 1000, false, false}, {1010, 1010, true, true},  // a short wait holds nobody up
        {1200, 1000, false, false}, {1210, 1210, true, false}, // a long one does,
        {1220, 1000, true, true},   {1221, 1210, true, true},  // until it is served,
        {2200, 2000, false, false}, {2300, 2300, true, true},  // or has left
    };
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
        assert_int_equal(descriptors_take_turn(DESCRIPTORS_WORK, steps[i].has_room,
                                               steps[i].since_ms * MS, steps[i].now_ms * MS),
                         steps[i].proceeds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_number_of_accounts_gets_the_budget_and_spares_the_reserve),
        cmocka_unit_test(idle_connections_keep_no_client_out),
        cmocka_unit_test(the_longest_wait_goes_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
