#include "base/placement/upgrade.h"

#include "tests/test.h"
#include "tests/unit/base/placement/site.h"

#define KEPT    ERROR_NONE
#define REFUSED ERROR_UNSUPPORTED
#define FOUR    MEMBERS("weight: 1")
#define NODES   "nodes: {a: {}, b: {}}\n"
#define SYNC    "flow-sync: {peers: ['192.0.2.1:7470'], secret-file: /etc/weir/secret}\n"
#define CLUSTER "revision: 7\n"

static void an_upgrade_that_would_move_clients_is_refused(void **state)
{
    static const struct {
        const char *text;
        enum error verdict;
    } rows[] = {
        {POOL("forward: direct", FOUR), KEPT},
        {POOL("balancer: source-hash", FOUR), REFUSED},
        {POOL("forward: direct, stateless: on", FOUR), REFUSED},
        {POOL("forward: gue, balancer: ring, second-chance: 1", FOUR), REFUSED},
        {POOL("forward: direct, stateless: on", "{address: 10.2.0.1}"), KEPT},
        {POOL("forward: direct, stateless: on, balancer: failover", FOUR), KEPT},
        {PLACEMENT_1 POOL("forward: direct, stateless: on", FOUR), KEPT},
        {"x-placement: 2\n" POOL("forward: direct, stateless: on", FOUR), KEPT},
        {NODES POOL("forward: direct", FOUR), REFUSED},
        {NODES POOL("forward: nat", FOUR), KEPT},
        {NODES POOL("balancer: source-hash", FOUR), REFUSED},
        {NODES POOL("forward: direct, balancer: round-robin", FOUR), KEPT},
        {SYNC POOL("forward: nat", FOUR), REFUSED},
        {CLUSTER POOL("forward: direct", FOUR), KEPT},
        {BACKEND("balancer: ring", SERVERS), REFUSED},
        {CLUSTER BACKEND("balancer: ring", SERVERS), REFUSED},
        {CLUSTER BACKEND("balancer: maglev", "{address: 'a.example:80'}"), REFUSED},
        {CLUSTER BACKEND("balancer: two-choices", SERVERS), KEPT},
        {"nodes: {a: {x-placement: 1}, b: {}}\n" BACKEND("balancer: ring", SERVERS), KEPT},
        {SPLIT(19, 1), REFUSED},
        {CLUSTER SPLIT(19, 1), REFUSED},
        {CLUSTER SPLIT(19, 0), KEPT},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct config *config = read_node_config(rows[i].text, "a");
        error_buffer why;
        if (placement_check_upgrade(config, 1, why) != rows[i].verdict)
            fail_msg("row %zu", i);
        if (rows[i].verdict == REFUSED)
            assert_non_null(strstr(why, "`x-placement: 1`"));
        assert_int_equal(placement_check_upgrade(config, 2, why), KEPT);
        config_destroy(config);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_upgrade_that_would_move_clients_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
