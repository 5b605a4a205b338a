#include "base/placement/upgrade.h"

#include "tests/test.h"
#include "tests/unit/base/placement/site.h"

#define FOUR    MEMBERS("weight: 1")
#define NODES   "nodes: {a: {}, b: {}}\n"
#define SYNC    "flow-sync: {peers: ['192.0.2.1:7470'], secret-file: /etc/weir/secret}\n"
#define CLUSTER "revision: 7\n"

static void only_broken_connections_and_disagreeing_nodes_refuse_an_upgrade(void **state)
{
    static const struct {
        const char *text;
        enum placement_upgrade verdict;
    } rows[] = {
        {POOL("forward: direct", FOUR), PLACEMENT_KEPT},
        {POOL("balancer: source-hash", FOUR), PLACEMENT_MOVES},
        {POOL("forward: direct, stateless: on", FOUR), PLACEMENT_REFUSED},
        {POOL("forward: gue, balancer: ring, second-chance: 1", FOUR), PLACEMENT_REFUSED},
        {POOL("forward: direct, stateless: on", "{address: 10.2.0.1}"), PLACEMENT_KEPT},
        {POOL("forward: direct, stateless: on, balancer: failover", FOUR), PLACEMENT_KEPT},
        {PLACEMENT_1 POOL("forward: direct, stateless: on", FOUR), PLACEMENT_KEPT},
        {"x-placement: 2\n" POOL("forward: direct, stateless: on", FOUR), PLACEMENT_KEPT},
        {NODES POOL("forward: direct", FOUR), PLACEMENT_REFUSED},
        {NODES POOL("forward: nat", FOUR), PLACEMENT_KEPT},
        {NODES POOL("balancer: source-hash", FOUR), PLACEMENT_REFUSED},
        {NODES POOL("forward: direct, balancer: round-robin", FOUR), PLACEMENT_KEPT},
        {SYNC POOL("forward: nat", FOUR), PLACEMENT_REFUSED},
        {CLUSTER POOL("forward: direct", FOUR), PLACEMENT_KEPT},
        {BACKEND("balancer: ring", SERVERS), PLACEMENT_MOVES},
        {CLUSTER BACKEND("balancer: ring", SERVERS), PLACEMENT_REFUSED},
        {CLUSTER BACKEND("balancer: maglev", "{address: 'a.example:80'}"), PLACEMENT_REFUSED},
        {CLUSTER BACKEND("balancer: two-choices", SERVERS), PLACEMENT_KEPT},
        {"nodes: {a: {x-placement: 1}, b: {}}\n" BACKEND("balancer: ring", SERVERS),
         PLACEMENT_KEPT},
        {SPLIT(19, 1), PLACEMENT_MOVES},
        {CLUSTER SPLIT(19, 1), PLACEMENT_REFUSED},
        {CLUSTER SPLIT(19, 0), PLACEMENT_KEPT},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct config *config = read_node_config(rows[i].text, "a");
        struct placement_objection objection;
        if (placement_check_upgrade(config, 1, &objection) != rows[i].verdict)
            fail_msg("row %zu", i);
        if (rows[i].verdict != PLACEMENT_KEPT)
            assert_non_null(strstr(objection.remedy, "`x-placement: 1`"));
        assert_int_equal(placement_check_upgrade(config, 2, &objection), PLACEMENT_KEPT);
        config_destroy(config);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_broken_connections_and_disagreeing_nodes_refuse_an_upgrade)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
