// Flows that are admitted in a batch must be the same as those that are admitted one by one.
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "base/hash/random.h"
#include "dataplane/packet/wire/parse.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/stage_rig.h"
#include "tests/packet/stations.h"

#define SERVERS 3u // of each IP version
#define VIPS    6u
#define ROUNDS  200u

#define NAME_SIZE 8u

static const char *const forwards[] = {"direct", "ipip", "gre", "gue", "nat", "fullnat"};

static void open_rig(struct stage_rig *rig, const char *forward, uint32_t capacity)
{
    // Tunnels and FullNAT reach an IPv4 server from an IPv6 VIP.
    const bool same_version = strcmp(forward, "direct") == 0 || strcmp(forward, "nat") == 0;
    char yaml[2048];
    snprintf(yaml, sizeof(yaml),
             "node: {name: test, cores: [0], flows: {per-worker: %u}}\n"
             "ports:\n"
             "  - {name: front, device: net_null0, addresses: [10.1.0.1/16, 'fd00:1::1/64']}\n"
             "  - {name: back, device: net_null1, addresses: [10.2.0.1/24, 'fd00:2::1/64']%s}\n"
             "pools: [{name: p, forward: %s, members:\n"
             "  [{address: 10.2.0.11}, {address: 10.2.0.12}, {address: 10.2.0.13}]},\n"
             "  {name: q, forward: %s, balancer: ring, members: [{address: 10.2.0.11}]},\n"
             "  {name: p6, forward: %s, members:\n"
             "  [{address: 'fd00:2::11'}, {address: 'fd00:2::12'}, {address: '%s'}]},\n"
             "  {name: q6, forward: %s, balancer: ring, members: [{address: 'fd00:2::11'}]}]\n"
             "vips:\n"
             "  - {name: other6, address: 'fd00:1::100', port: 81, protocol: tcp, pool: q6}\n"
             "  - {name: tcp6, address: 'fd00:1::100', port: 80, protocol: tcp, pool: p6}\n"
             "  - {name: udp6, address: 'fd00:1::100', port: 80, protocol: udp, pool: p6}\n"
             "  - {name: other, address: 10.1.0.100, port: 81, protocol: tcp, pool: q}\n"
             "  - {name: tcp, address: 10.1.0.100, port: 80, protocol: tcp, pool: p}\n"
             "  - {name: udp, address: 10.1.0.100, port: 80, protocol: udp, pool: p}\n",
             capacity,
             strcmp(forward, "fullnat") == 0 ? ", local-addresses: [10.2.0.200, 'fd00:2::200']"
                                             : "",
             forward, forward, forward, same_version ? "fd00:2::13" : "10.2.0.14", forward);
    rig_open(rig, yaml);
    for (uint8_t i = 1; i <= SERVERS; i++) {
        char address[IP_TEXT_SIZE];
        snprintf(address, sizeof(address), "10.2.0.%u", 10 + i);
        rig_neighbour(rig, BACK, address, (const uint8_t[]){2, 0, 0, 0, 1, i});
        snprintf(address, sizeof(address), "fd00:2::%u", 10 + i);
        rig_neighbour(rig, BACK, address, (const uint8_t[]){2, 0, 0, 0, 2, i});
    }
    rig_neighbour(rig, BACK, "10.2.0.14", member_mac);
}

// Builds a burst of mostly first packets. Its clients use so few ports that keys repeat.
static void build_burst(struct frame *frames, uint32_t round, struct random *random)
{
    static const uint8_t others[] = {WIRE_TCP_ACK, WIRE_TCP_RST, WIRE_TCP_FIN | WIRE_TCP_ACK};
    static const char *const clients[2][2] = {{"fd00:1::10", "2001:db8:1:2:3:4:5:6"},
                                              {"10.1.0.10", "192.0.2.1"}};
    static const char *const own[] = {"fd00:1::1", "10.1.0.1"};
    static const uint8_t mss[] = {2, 4, 5, 180};
    for (uint32_t i = 0; i < STAGE_BURST; i++) {
        // A burst has IPv6, IPv4 or both.
        const bool v4 = round % 3 == 2 ? random_below(random, 2) : round % 3;
        const uint16_t client = random_below(random, 8) == 0;
        struct frame_spec spec = {
            .destination_mac = front_mac,
            .source = random_below(random, 20) ? clients[v4][client] : own[v4],
            .destination = v4 ? "10.1.0.100" : "fd00:1::100",
            .protocol = random_below(random, 4) ? IPPROTO_TCP : IPPROTO_UDP,
            .source_port = (uint16_t)(1024 + 16 * round + random_below(random, 24)),
            .destination_port = 80,
            .tcp_flags = random_below(random, 4) ? WIRE_TCP_SYN : others[random_below(random, 3)],
            .payload_size = 32,
            .dont_fragment = v4,
        };
        // The servers of pool p have an endpoint for each of two VIPs; that of q has a sole one.
        if (spec.protocol == IPPROTO_TCP && random_below(random, 3) == 0)
            spec.destination_port = 81;
        if (spec.protocol == IPPROTO_TCP && random_below(random, 2))
            spec.tcp_options = span_of(mss, sizeof(mss));
        if (v4 && random_below(random, 50) == 0)
            spec.ipv4_options = span_of("\x01\x01\x01\x01", 4); // takes the general path
        frame_build(&frames[i], &spec);
        // The payload ends with the flow's name, which no forwarding mode changes.
        const uint16_t name[] = {spec.source_port, spec.destination_port, spec.protocol,
                                 (uint16_t)(2 * client + v4)};
        memcpy(frames[i].bytes + frames[i].size - NAME_SIZE, name, NAME_SIZE);
    }
}

static bool expect_right_endpoint(void *context, const struct flow_view *view)
{
    const struct stage *stage = context;
    const struct flow_key key = {
        .peer = view->client, .port = view->client_port, .endpoint = view->service};
    const struct flow_pair *pair = flow_pair_of(stage->flows, flow_entry(stage->flows, &key));
    const struct tables_service *vip = &stage->tables->services[view->service];
    if (pair && !pair->local) {
        assert_true(ip_equal(&pair->answered, &view->client));
        assert_int_equal(pair->answered_port, view->client_port);
    }
    if (pair) {
        const struct flow_key reply = flow_member_key(pair);
        assert_ptr_equal(flow_pair_of(stage->flows, flow_entry(stage->flows, &reply)), pair);
        if (pair->local)
            assert_true(ip_equal(&pair->answered, &stage->tables->locals[pair->local].address));
        assert_int_equal(pair->member_endpoint,
                         endpoint_number(stage->tables->endpoints, ENDPOINT_MEMBER,
                                         &stage->tables->members[view->member].address, vip->port,
                                         vip->protocol));
    }
    return true;
}

static void expect_same_state(struct stage *batched, struct stage *single)
{
    assert_same_flows(batched, single);
    for (uint32_t position = 0; flow_walk(batched->flows, &position, UINT32_MAX, batched->now_ms,
                                          expect_right_endpoint, batched);)
        continue;
    assert_memory_equal(batched->counters.vips, single->counters.vips,
                        (VIPS + 1) * sizeof(struct tally));
    assert_memory_equal(batched->counters.members, single->counters.members,
                        (2 * SERVERS + 3) * sizeof(struct tally));
    assert_memory_equal(batched->counters.drops, single->counters.drops,
                        DROP_REASONS * sizeof(uint64_t));
    assert_memory_equal(batched->counters.local_ports, single->counters.local_ports,
                        3 * sizeof(uint64_t));
}

// A batch may overtake the packets of other flows. Each flow's own packets keep their order.
static void expect_next_of_flow(struct sent *sent, const struct frame *expected)
{
    for (uint32_t i = 0; i < sent->count; i++) {
        struct frame *frame = &sent->packets[i].frame;
        if (frame->size == 0 ||
            memcmp(frame->bytes + frame->size - NAME_SIZE,
                   expected->bytes + expected->size - NAME_SIZE, NAME_SIZE) != 0)
            continue;
        assert_frames_equal(frame, expected);
        frame->size = 0;
        return;
    }
    fail_msg("a packet was not sent");
}

static void a_batch_creates_the_same_flows_as_single_admission(void **state)
{
    static struct frame frames[STAGE_BURST];
    static struct sent sent, expected, one;
    static struct stage_rig batched, single;
    struct random random = random_from_seed(5);
    for (size_t f = 0; f < RTE_DIM(forwards); f++) {
        open_rig(&batched, forwards[f], 262144);
        open_rig(&single, forwards[f], 262144);
        // The order in which flows get their local ports may differ.
        bool same_bytes = strcmp(forwards[f], "fullnat") != 0;
        for (uint32_t round = 0; round < ROUNDS; round++) {
            build_burst(frames, round, &random);
            rig_burst(&batched, FRONT, frames, STAGE_BURST, &sent);
            expected.count = 0;
            for (uint32_t i = 0; i < STAGE_BURST; i++) {
                rig_burst(&single, FRONT, &frames[i], 1, &one);
                for (uint32_t k = 0; k < one.count; k++)
                    expected.packets[expected.count++] = one.packets[k];
            }
            assert_int_equal(sent.count, expected.count);
            for (uint32_t i = 0; same_bytes && i < sent.count; i++)
                expect_next_of_flow(&sent, &expected.packets[i].frame);
        }
        assert_true(flow_table_used(batched.stage.flows) > 10 * ROUNDS);
        expect_same_state(&batched.stage, &single.stage);
        rig_close(&batched);
        rig_close(&single);
    }
}

// With a limit of one burst, each batch evicts the flows of the one before it.
static void evictions_within_a_burst_leak_no_entry_and_no_port(void **state)
{
    static struct frame frames[STAGE_BURST];
    static struct sent sent;
    static struct stage_rig rig;
    struct random random = random_from_seed(7);
    open_rig(&rig, "fullnat", 1024);
    struct stage *stage = &rig.stage;
    for (enum probation_set set = 0; set < PROBATION_SETS; set++)
        probation_init(&stage->probations[set], set, STAGE_BURST);
    for (uint32_t round = 0; round < 10 * ROUNDS; round++) {
        build_burst(frames, round, &random);
        rig_burst(&rig, FRONT, frames, STAGE_BURST, &sent);
        uint32_t flows = flow_table_two_way(stage->flows);
        assert_in_range(flows, 1, PROBATION_SETS * STAGE_BURST);
        assert_int_equal(flow_table_used(stage->flows), 2 * flows);
        assert_int_equal(stage->counters.local_ports[1] + stage->counters.local_ports[2], flows);
        for (uint32_t vip = 1; vip <= VIPS; vip++)
            flows -= (uint32_t)stage->counters.vips[vip].flows;
        assert_int_equal(flows, 0);
    }
    assert_true(*stage->counters.probation_evictions > 10 * ROUNDS);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_creates_the_same_flows_as_single_admission),
        cmocka_unit_test(evictions_within_a_burst_leak_no_entry_and_no_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
