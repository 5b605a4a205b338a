// With `via-vip`, each VIP address has its own servers, and the replies to checks their own budget.
#include <stdio.h>

#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"

#define FIRST  "10.1.0.100"
#define SECOND "10.1.0.101"

enum {
    A = 1,
    B = 2,
};

static void open_with(const char *pool)
{
    char yaml[1024];
    (void)snprintf(yaml, sizeof(yaml),
                   "node: {name: t, cores: [0], flows: {per-worker: 4096}}\n"
                   "ports:\n"
                   "- {name: front, device: net_null0, addresses: [10.1.0.1/24],\n"
                   "   punt: {interface: t, rate: 10/s}}\n"
                   "- {name: back, device: net_null1, addresses: [10.2.0.1/24]}\n"
                   "pools: [{name: p, forward: direct, health: {check: tcp, via-vip: on}, %s,\n"
                   "  members: [{name: a, address: 10.2.0.11}, {name: b, address: 10.2.0.12}]}]\n"
                   "vips:\n"
                   "- {name: v, address: 10.1.0.100, port: 80, protocol: udp, pool: p}\n"
                   "- {name: w, address: 10.1.0.101, port: 80, protocol: udp, pool: p}\n",
                   pool);
    rig_open(&rig, yaml);
    rig_neighbour(&rig, BACK, "10.2.0.11", (const uint8_t[]){2, 0, 0, 0, 3, A});
    rig_neighbour(&rig, BACK, "10.2.0.12", (const uint8_t[]){2, 0, 0, 0, 3, B});
}

// Returns the set of servers that 40 clients reach.
static uint32_t servers_of(const char *vip, uint16_t port)
{
    uint32_t servers = 0;
    for (uint32_t i = 0; i < 40; i++) {
        char source[IP_TEXT_SIZE];
        (void)snprintf(source, sizeof(source), "198.18.%u.1", i);
        const struct outcome outcome = rig_put(&rig, FRONT, to_front(source, port, vip, 80, UDP));
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        servers |= outcome.frame.bytes[5];
    }
    return servers;
}

static void a_server_loses_only_the_address_that_it_fails(void **state)
{
    static const char *const pools[] = {"balancer: maglev", "balancer: round-robin",
                                        "affinity: {timeout: 1m}"};
    for (size_t i = 0; i < RTE_DIM(pools); i++) {
        open_with(pools[i]);
        assert_int_equal(servers_of(SECOND, 1000), A | B);
        rig_down(&rig, "p/a@1 ");
        assert_int_equal(servers_of(FIRST, 1000), A | B);
        assert_int_equal(servers_of(SECOND, 1000), B);
        rig_down(&rig, "p/a@1 p/b@0 ");
        assert_int_equal(servers_of(FIRST, 1001), A);
        assert_int_equal(servers_of(SECOND, 1001), B);
        rig_down(&rig, "");
        assert_null(rig.tables->variants);
        rig_close(&rig);
    }
}

static void each_address_fails_over_alone(void **state)
{
    open_with("balancer: failover, failback: off");
    rig_down(&rig, "p/a@1 ");
    rig_down(&rig, "");
    assert_int_equal(servers_of(FIRST, 1000), A);
    assert_int_equal(servers_of(SECOND, 1000), B);
    rig_close(&rig);
}

static uint32_t count_punted(const char *source, uint16_t port, uint8_t flags, uint32_t count)
{
    uint32_t punted = 0;
    while (count-- > 0)
        punted += rig_put(&rig, FRONT, to_front(source, 80, "10.1.0.1", port, flags)).kind ==
                  OUTCOME_PUNTED;
    return punted;
}

static void only_replies_to_checks_use_their_budget(void **state)
{
    open_with("balancer: maglev");
    assert_int_equal(count_punted("10.1.0.7", VIA_VIP_PORT_MIN + B, ACK, 40), 32);
    assert_int_equal(count_punted(FIRST, B, ACK, 1), 0);
    assert_int_equal(count_punted(FIRST, VIA_VIP_PORT_MIN + 3, ACK, 1), 0);
    assert_int_equal(count_punted(FIRST, VIA_VIP_PORT_MIN + B, SYN, 1), 0);
    assert_int_equal(count_punted(FIRST, VIA_VIP_PORT_MIN + B, SYN | ACK, 2003), 2000);
    assert_int_equal(rig.stage.counters.check_drops[A], 0);
    assert_int_equal(rig.stage.counters.check_drops[B], 3);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_loses_only_the_address_that_it_fails),
        cmocka_unit_test(each_address_fails_over_alone),
        cmocka_unit_test(only_replies_to_checks_use_their_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
