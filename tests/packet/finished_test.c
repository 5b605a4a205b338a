// Closed connections and answered datagrams: they are no load, they give way when the table needs
// the room, and a SYN on their ports is a new connection.
#include <netinet/in.h>
#include <stdio.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"

#define CAPACITY   4096U
#define CLIENT_ISN 0x7000fff0U
#define SERVER_ISN 5000U
#define FAR_AWAY   0x10000000U // from the sequence number that Weir knows

static const char *const modes[] = {"nat", "fullnat", "direct"};
static bool two_way;

static void open_with(const char *forward, const char *balancer, uint32_t capacity,
                      const char *limit)
{
    char yaml[1024];
    snprintf(yaml, sizeof(yaml),
             "node: {name: t, cores: [0], flows: {per-worker: %u}}\n"
             "ports:\n"
             "- {name: front, device: net_null0, addresses: [10.1.0.1/24], gateway: [10.1.0.2]}\n"
             "- {name: back, device: net_null1, addresses: [10.2.0.1/24],\n"
             "   local-addresses: [10.2.0.200]}\n"
             "%s"
             "pools: [{name: p, forward: %s, balancer: %s, members: [\n"
             "         {name: a, address: 10.2.0.11}, {name: b, address: 10.2.0.12}]}]\n"
             "vips:\n"
             "- {name: t, address: 10.1.0.100, port: 80, protocol: tcp, pool: p%s}\n"
             "- {name: u, address: 10.1.0.100, port: 80, protocol: udp, pool: p}\n",
             capacity, limit, forward, balancer, limit[0] ? ", rate-limits: [l]" : "");
    rig_open(&rig, yaml);
    two_way = strcmp(forward, "direct") != 0;
    rig_neighbour(&rig, FRONT, "10.1.0.2", client_mac);
    rig_neighbour(&rig, BACK, "10.2.0.11", (const uint8_t[]){2, 0, 0, 0, 3, 1});
    rig_neighbour(&rig, BACK, "10.2.0.12", (const uint8_t[]){2, 0, 0, 0, 3, 2});
}

// A client's flow, as its server sees it.
struct seen {
    uint32_t client;
    int server; // 1 or 2; 0: the packet was dropped
    struct ip_address peer;
    uint16_t port;
};

static struct seen client_sends_at(uint32_t client, uint8_t flags, uint32_t sequence)
{
    char source[IP_TEXT_SIZE];
    snprintf(source, sizeof(source), "198.18.%u.%u", client >> 8 & 255, client & 255);
    struct frame_spec spec =
        to_front(source, (uint16_t)(2000 + (client >> 16)), "10.1.0.100", 80, flags);
    const struct outcome outcome =
        rig_put(&rig, FRONT, with_tcp(spec, flags, sequence, SERVER_ISN + 1));
    if (outcome.kind != OUTCOME_SENT)
        return (struct seen){.client = client};
    const uint8_t *frame = outcome.frame.bytes;
    return (struct seen){client, frame[5], ip_from_v4(frame + FRAME_IP_AT + 12),
                         load_be16(frame + FRAME_IPV4_L4)};
}

static struct seen client_sends(uint32_t client, uint8_t flags)
{
    return client_sends_at(client, flags, flags == SYN ? CLIENT_ISN : CLIENT_ISN + 100);
}

// Returns true if the packet reaches the client.
static bool server_sends(const struct seen *seen, uint8_t flags)
{
    char peer[IP_TEXT_SIZE];
    return !two_way ||
           rig_put(&rig, BACK,
                   (struct frame_spec){.destination_mac = back_mac,
                                       .source = seen->server == 1 ? "10.2.0.11" : "10.2.0.12",
                                       .destination = ip_format(&seen->peer, peer),
                                       .protocol = flags == UDP ? IPPROTO_UDP : IPPROTO_TCP,
                                       .source_port = 80,
                                       .destination_port = seen->port,
                                       .tcp_flags = flags,
                                       .tcp_numbers = true,
                                       .tcp_sequence = flags & SYN ? SERVER_ISN : SERVER_ISN + 1,
                                       .tcp_acknowledged = CLIENT_ISN + 1})
                   .kind == OUTCOME_SENT;
}

static void assert_continues(const struct seen *seen, uint8_t flags)
{
    const struct seen now = client_sends(seen->client, flags);
    assert_int_equal(now.server, seen->server);
    assert_int_equal(now.port, seen->port);
}

static struct seen establish(uint32_t client)
{
    const struct seen seen = client_sends(client, SYN);
    assert_int_not_equal(seen.server, 0);
    assert_true(server_sends(&seen, SYN | ACK));
    assert_continues(&seen, ACK);
    return seen;
}

enum ending {
    BY_FINS,
    BY_CLIENT_RESET,
    BY_SERVER_RESET,
    ENDINGS,
};

static void end(const struct seen *seen, enum ending ending)
{
    if (ending == BY_CLIENT_RESET || (ending == BY_SERVER_RESET && !two_way)) {
        assert_continues(seen, RST);
    } else if (ending == BY_SERVER_RESET) {
        assert_true(server_sends(seen, RST));
    } else {
        assert_continues(seen, FIN | ACK);
        assert_true(server_sends(seen, FIN | ACK));
        assert_continues(seen, ACK);
    }
}

static void assert_counts(uint64_t active, uint64_t finished)
{
    const struct counters *counters = &rig.stage.counters;
    assert_int_equal(counters->members[1].flows + counters->members[2].flows, active);
    assert_int_equal(counters->vips[1].flows + counters->vips[2].flows, active);
    assert_int_equal(counters->member_finished[1] + counters->member_finished[2], finished);
    assert_int_equal(counters->vip_finished[1] + counters->vip_finished[2], finished);
    assert_int_equal(rig.stage.finished->entries, finished * (two_way ? 2 : 1));
}

static void closed_connections_give_way_only_in_a_crowded_table(void **state)
{
    static const char *const balancers[] = {"maglev", "round-robin"}; // in batches, and one by one
    for (uint32_t i = 0; i < RTE_DIM(modes) * RTE_DIM(balancers); i++) {
        open_with(modes[i / 2], balancers[i % 2], CAPACITY, "");
        struct seen open[200];
        for (uint32_t k = 0; k < RTE_DIM(open); k++)
            open[k] = establish(k);
        const struct seen waiting = client_sends(999, SYN);
        for (uint32_t k = 0; k < 2 * CAPACITY; k++) {
            const struct seen seen = establish(1000 + k);
            end(&seen, k % ENDINGS);
            if (k == 1200)
                assert_counts(RTE_DIM(open) + 1, k + 1);
            rig_advance_ms(&rig, k % 8 == 0);
        }
        assert_int_equal(*rig.stage.counters.untracked, 0);
        assert_int_equal(rig.stage.counters.vip_stateless[1], 0);
        assert_true(server_sends(&waiting, SYN | ACK));
        for (uint32_t k = 0; k < RTE_DIM(open); k++)
            assert_continues(&open[k], ACK);
        rig_advance_ms(&rig, 30000);
        rig_sweep(&rig);
        assert_counts(RTE_DIM(open), 0);
        rig_close(&rig);
    }
}

static void old_closed_connections_go_before_recent_ones(void **state)
{
    for (uint32_t i = 0; i < RTE_DIM(modes); i++) {
        open_with(modes[i], "maglev", CAPACITY, "");
        struct seen recent[200]; // closed in the last second
        for (uint32_t k = 0; k < CAPACITY + 2048; k++) {
            struct seen *seen = &recent[k % RTE_DIM(recent)];
            *seen = establish(k);
            end(seen, BY_FINS);
            rig_advance_ms(&rig, k < CAPACITY ? 0 : 5);
        }
        assert_in_range(flow_table_used(rig.stage.flows), CAPACITY / 4 * 3,
                        FINISHED_CROWDED(CAPACITY));
        for (uint32_t k = 0; k < RTE_DIM(recent); k++)
            assert_continues(&recent[k], ACK); // without its entry, this would create a flow
        assert_counts(0, flow_table_used(rig.stage.flows) / (two_way ? 2 : 1));
        rig_close(&rig);
    }
}

// Weir cannot tell a half-closed one-way connection from a closed one, except by its age.
static void only_the_oldest_closed_flows_go(void **state)
{
    static const struct {
        uint32_t active, later, per_ms;
    } rows[] = {{0, 2000, 1}, {0, 2000, 16}, {2500, 400, 1}};
    for (size_t i = 0; i < RTE_DIM(rows); i++) {
        open_with("direct", "maglev", CAPACITY, "");
        const uint32_t first = 2 * CAPACITY, waiting = 200;
        for (uint32_t k = 0; k < first + waiting + rows[i].later; k++) {
            const struct seen seen = establish(k);
            if (k >= rows[i].active)
                end(&seen, BY_FINS);
            rig_advance_ms(&rig, k == first + waiting && i == 0 ? 6000 : k % rows[i].per_ms == 0);
        }
        for (uint32_t k = first; k < first + waiting; k++)
            client_sends(k, ACK); // an evicted flow is picked up again
        assert_int_equal(flow_table_on_probation(rig.stage.flows, PROBATION_TCP), 0);
        assert_int_equal(*rig.stage.counters.untracked, 0);
        rig_close(&rig);
    }
}

static void half_closed_downloads_outlast_closed_flows(void **state)
{
    const uint32_t downloads = CAPACITY / 3;
    open_with("direct", "maglev", CAPACITY, "");
    for (uint32_t k = 0; k < 2 * CAPACITY; k++) {
        const struct seen seen = establish(k);
        end(&seen, BY_FINS);
        for (uint32_t i = 0; k >= downloads && i < 4; i++)
            client_sends((4 * k + i) % downloads, ACK);
        rig_advance_ms(&rig, 1);
    }
    assert_int_equal(rig.stage.counters.vips[1].flows_created, 2 * CAPACITY);
    rig_close(&rig);
}

static void the_last_closed_connection_of_a_full_table_gives_way(void **state)
{
    open_with("nat", "maglev", 1024, "");
    for (uint32_t i = 0; i < 511; i++)
        establish(i);
    const struct seen last = establish(511);
    // A RST that may be forged frees nothing at first.
    client_sends_at(last.client, RST, CLIENT_ISN + FAR_AWAY);
    assert_int_equal(client_sends(600, SYN).server, 0);
    rig_advance_ms(&rig, 1000);
    establish(600);
    assert_counts(512, 0);
    rig_close(&rig);

    open_with("nat", "maglev", 16384, "");
    for (uint32_t i = 0; i < 8300; i++) {
        const struct seen seen = establish(i);
        if (i >= 8190)
            end(&seen, i % ENDINGS);
    }
    assert_counts(8190, 2);
    rig_close(&rig);
}

// 4000 queries a second. One in four is answered after 300 ms, and one in twenty never.
static void slow_answers_arrive_at_a_busy_service(void **state)
{
    static struct seen slow[1200];
    static const struct {
        const char *forward;
        uint32_t capacity, queries;
    } runs[] = {{"nat", 16384, 60000}, {"fullnat", 262144, 80000}}; // the last runs out of ports
    for (size_t i = 0; i < RTE_DIM(runs); i++) {
        open_with(runs[i].forward, "failover", runs[i].capacity, "");
        for (uint32_t k = 0; k < runs[i].queries; k++) {
            struct seen *seen = &slow[k % RTE_DIM(slow)];
            if (k >= RTE_DIM(slow) && k % 4 == 0)
                assert_true(server_sends(seen, UDP));
            *seen = client_sends(k, UDP);
            assert_int_not_equal(seen->server, 0);
            if (k % 4 != 0 && k % 20 != 1)
                assert_true(server_sends(seen, UDP));
            rig_advance_ms(&rig, k % 4 == 0);
        }
        rig_close(&rig);
    }
}

static void load_based_balancers_avoid_a_stuck_server(void **state)
{
    static const char *const balancers[] = {"least-connections", "two-choices"};
    for (uint32_t i = 0; i < RTE_DIM(modes) * RTE_DIM(balancers); i++) {
        open_with(modes[i / 2], balancers[i % 2], CAPACITY, "");
        uint32_t stuck = 0;
        for (uint32_t k = 0; k < 200; k++) {
            bool query = two_way && k % 2;
            const struct seen seen = query ? client_sends(k, UDP) : establish(k);
            if (seen.server == 2)
                stuck++;
            else if (query)
                assert_true(server_sends(&seen, UDP));
            else
                end(&seen, k % ENDINGS);
        }
        assert_in_range(stuck, 0, 2);
        assert_counts(stuck, 200 - stuck);
        rig_close(&rig);
    }
}

static void a_drained_server_gets_no_connection_on_reused_ports(void **state)
{
    for (uint32_t i = 0; i < RTE_DIM(modes) * ENDINGS; i++) {
        open_with(modes[i / ENDINGS], "failover", CAPACITY, "");
        const struct seen old = establish(1);
        end(&old, i % ENDINGS);
        rig_drain(&rig, "p/a");
        if (!two_way) {
            assert_int_equal(client_sends(1, SYN).server, 0);
            assert_int_equal(rig_drops(&rig, DROP_PORT_REUSED), 1);
            rig_advance_ms(&rig, 1000);
        }
        assert_int_equal(establish(1).server, 2);
        assert_int_equal(rig.stage.counters.vips[1].flows_created, 2);
        assert_counts(1, 0);
        rig_close(&rig);
    }
}

static void a_handshake_that_is_reset_is_closed(void **state)
{
    for (uint32_t i = 0; i < 4; i++) {
        open_with(modes[i / 2], "round-robin", CAPACITY, "");
        const struct seen seen = client_sends(1, SYN);
        assert_true(server_sends(&seen, i % 2 ? RST | ACK : SYN | ACK));
        if (i % 2 == 0)
            assert_continues(&seen, RST);
        assert_counts(0, 1);
        assert_int_equal(flow_table_on_probation(rig.stage.flows, PROBATION_TCP), 0);
        // If it continues after all, it is embryonic again.
        assert_true(server_sends(&seen, SYN | ACK));
        assert_counts(1, 0);
        assert_int_equal(flow_table_on_probation(rig.stage.flows, PROBATION_TCP), 1);
        assert_continues(&seen, RST);
        assert_int_not_equal(establish(1).server, seen.server);
        rig_close(&rig);
    }
}

static void a_forged_reset_and_syn_move_no_connection(void **state)
{
    for (uint32_t i = 0; i < 2 * RTE_DIM(modes); i++) {
        open_with(modes[i / 2], "round-robin", CAPACITY, "");
        const struct seen seen = establish(1);
        if (i % 2)
            rig_drain(&rig, seen.server == 1 ? "p/a" : "p/b");
        client_sends_at(1, RST, CLIENT_ISN + FAR_AWAY);
        assert_int_equal(client_sends(1, SYN).server, i % 2 ? 0 : seen.server);
        assert_true(server_sends(&seen, ACK));
        rig_advance_ms(&rig, 1000);
        assert_continues(&seen, ACK);
        assert_counts(1, 0);
        rig_close(&rig);
    }
}

static void reused_ports_escape_no_limit(void **state)
{
    for (uint32_t i = 0; i < 2 * RTE_DIM(modes); i++) {
        open_with(modes[i / 2], "maglev", CAPACITY,
                  "rate-limits: [{name: l, unit: connections, key: address, rate: 3/h}]\n");
        for (int k = 0; k < 3; k++) {
            const struct seen seen = establish(1);
            assert_counts(1, 0);
            if (i % 2)
                client_sends_at(1, RST, CLIENT_ISN + FAR_AWAY);
            else
                end(&seen, BY_FINS);
        }
        assert_int_equal(client_sends(1, SYN).server, 0);
        assert_int_equal(rig.stage.counters.vips[1].flows_created, 3);
        rig_close(&rig);
    }
}

static void reset_connections_give_up_their_local_ports(void **state)
{
    open_with("fullnat", "failover", 262144, "");
    for (uint32_t i = 0; i < 66000; i++) {
        const struct seen seen = establish(i);
        if (i >= 100)
            end(&seen, BY_CLIENT_RESET);
    }
    assert_counts(100, 64448 - 100);
    rig_close(&rig);
}

// A worker that was not scheduled for a while finds a queue full of SYNs before the clients' ACKs.
// A handshake that it forgets would continue from another local port, and be reset by the server.
static void a_handshake_survives_a_backlog_of_a_flood(void **state)
{
    open_with("fullnat", "maglev", CAPACITY, "");
    struct seen honest[100];
    for (uint32_t i = 0; i < RTE_DIM(honest) + 2048; i++) {
        const struct seen seen = client_sends(i, SYN);
        assert_true(server_sends(&seen, SYN | ACK));
        if (i < RTE_DIM(honest))
            honest[i] = seen;
    }
    for (uint32_t i = 0; i < RTE_DIM(honest); i++)
        assert_continues(&honest[i], ACK);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(closed_connections_give_way_only_in_a_crowded_table),
        cmocka_unit_test(old_closed_connections_go_before_recent_ones),
        cmocka_unit_test(only_the_oldest_closed_flows_go),
        cmocka_unit_test(half_closed_downloads_outlast_closed_flows),
        cmocka_unit_test(the_last_closed_connection_of_a_full_table_gives_way),
        cmocka_unit_test(slow_answers_arrive_at_a_busy_service),
        cmocka_unit_test(load_based_balancers_avoid_a_stuck_server),
        cmocka_unit_test(a_drained_server_gets_no_connection_on_reused_ports),
        cmocka_unit_test(a_handshake_that_is_reset_is_closed),
        cmocka_unit_test(a_forged_reset_and_syn_move_no_connection),
        cmocka_unit_test(reused_ports_escape_no_limit),
        cmocka_unit_test(reset_connections_give_up_their_local_ports),
        cmocka_unit_test(a_handshake_survives_a_backlog_of_a_flood),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
