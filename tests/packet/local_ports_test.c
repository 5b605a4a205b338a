// Local ports under pressure: floods that want them all, members that remember who had one before,
// and a long mixture of everything that begins and ends flows, after which none may be missing.
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/hash/random.h"
#include "tests/packet/one_rig.h"
#include "tests/test.h"

static const uint8_t other_mac[6] = {2, 0, 0, 0, 1, 1};

// `members` of the pool; `forward` of it; what is local on each port; the vips.
#define CONFIGURATION(cores, front, back, forward, members, vips)                          \
    "node: {name: test, cores: " cores ", flows: {per-worker: 262144, tcp-opening: 10s,\n" \
    "       tcp-established: 900s, tcp-closing: 30s, udp: 60s}}\n"                         \
    "ports:\n"                                                                             \
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/16],\n"                     \
    "     local-addresses: " front "}\n"                                                   \
    "  - {name: back, device: net_null1, addresses: [10.2.0.1/24],\n"                      \
    "     local-addresses: " back "}\n"                                                    \
    "pools: [{name: p, forward: " forward ", members: " members "}]\n"                     \
    "vips: " vips "\n"

#define MEMBERS "[{name: a, address: 10.2.0.11}, {name: b, address: 10.2.0.12}]"
#define TCP_VIP "{name: t, address: 10.1.0.100, port: 80, protocol: tcp, pool: p}"
#define UDP_VIP "{name: u, address: 10.1.0.100, port: 53, protocol: udp, pool: p}"
#define VIPS    "[" TCP_VIP ", " UDP_VIP "]"
#define LOCAL   "[10.2.0.200]"
#define ONE     "[{name: a, address: 10.2.0.11}]"

static const char four_workers[] =
    CONFIGURATION("[0-3]", "[]", LOCAL, "fullnat", ONE, "[" TCP_VIP ", " UDP_VIP "]");

// What a site may make of it, one after the other.
static const char *const configurations[] = {
    CONFIGURATION("[0]", "[]", LOCAL, "fullnat", MEMBERS, VIPS),
    CONFIGURATION("[0]", "[]", "[10.2.0.200, 10.2.0.201]", "fullnat", MEMBERS, VIPS),
    CONFIGURATION("[0]", "[]", "[10.2.0.201]", "fullnat", MEMBERS, VIPS),
    CONFIGURATION("[0]", "[]", LOCAL, "fullnat", ONE, VIPS),
    CONFIGURATION("[0]", "[]", LOCAL, "nat", MEMBERS, VIPS),
    CONFIGURATION("[0]", "[]", "[]", "direct", MEMBERS, VIPS),
    CONFIGURATION("[0]", "[10.1.0.200]", LOCAL, "fullnat", MEMBERS, "[" TCP_VIP "]"),
};
#define CONFIGURATIONS (sizeof(configurations) / sizeof(configurations[0]))

static struct random random_source;

static uint32_t below(uint32_t bound)
{
    return (uint32_t)random_below(&random_source, bound);
}

static void open_with(const char *yaml)
{
    rig_open(&rig, yaml);
    random_source = random_from_seed(20);
    rig_neighbour(&rig, FRONT, "10.1.0.10", other_mac);
    rig_neighbours(&rig, BACK, other_mac, "10.2.0.11", "10.2.0.12");
}

static int open_one(void **state)
{
    open_with(configurations[0]);
    return 0;
}

static int open_introduced(void **state)
{
    open_with(CONFIGURATION("[0]", "[]", LOCAL, "fullnat, client-address: proxy-v2", ONE, VIPS));
    return 0;
}

static int open_four(void **state)
{
    open_with(four_workers);
    return 0;
}

// A packet that belongs to this worker, whoever received it.
static const struct outcome *put(uint16_t port, struct frame_spec spec)
{
    static struct frame frame;
    static struct outcome outcome;
    spec.destination_mac = port == FRONT ? front_mac : back_mac;
    frame_build(&frame, &spec);
    rig_handed(&rig, HANDOFF_PROCESS, 0, port, &frame, &outcome);
    return &outcome;
}

static const struct outcome *from_client(const char *client, uint16_t port, uint8_t flags)
{
    return put(FRONT, (struct frame_spec){.source = client,
                                          .destination = "10.1.0.100",
                                          .protocol = flags ? IPPROTO_TCP : IPPROTO_UDP,
                                          .source_port = port,
                                          .destination_port = flags ? 80 : 53,
                                          .tcp_flags = flags});
}

// Whom the member sees: where a request went, and from where.
struct seen {
    char member[IP_TEXT_SIZE], local[IP_TEXT_SIZE];
    uint16_t port;
};

static struct seen seen_in(const struct outcome *outcome)
{
    struct seen seen;
    const uint8_t *ip = outcome->frame.bytes + FRAME_IP_AT;
    struct ip_address member = ip_from_v4(ip + 16), local = ip_from_v4(ip + 12);
    assert_int_equal(outcome->kind, OUTCOME_SENT);
    ip_format(&member, seen.member);
    ip_format(&local, seen.local);
    seen.port = load_be16(outcome->frame.bytes + FRAME_IPV4_L4);
    return seen;
}

static const struct outcome *from_member(const struct seen *seen, uint8_t flags)
{
    return put(BACK, (struct frame_spec){.source = seen->member,
                                         .destination = seen->local,
                                         .protocol = flags ? IPPROTO_TCP : IPPROTO_UDP,
                                         .source_port = flags ? 80 : 53,
                                         .destination_port = seen->port,
                                         .tcp_flags = flags});
}

// What is refused is asked for again, as clients do.
static struct seen establish(const char *client, uint16_t port)
{
    const struct outcome *begun = from_client(client, port, SYN);
    for (uint32_t repeats = 0; begun->kind == OUTCOME_DROPPED && repeats < 64; repeats++)
        begun = from_client(client, port, SYN);
    struct seen seen = seen_in(begun);
    assert_int_equal(from_member(&seen, SYN | ACK)->kind, OUTCOME_SENT);
    assert_int_equal(from_client(client, port, ACK)->kind, OUTCOME_SENT);
    return seen;
}

static void assert_goes_on(const char *client, uint16_t port, const struct seen *seen)
{
    struct seen now = seen_in(from_client(client, port, ACK));
    assert_string_equal(now.local, seen->local);
    assert_int_equal(now.port, seen->port);
    assert_int_equal(from_member(seen, ACK)->kind, OUTCOME_SENT);
}

// SYNs that nobody goes on from, from addresses that do not exist.
static void flood(uint32_t syns)
{
    for (uint32_t i = 0; i < syns; i++) {
        char client[IP_TEXT_SIZE];
        snprintf(client, sizeof(client), "10.1.%u.%u", below(200) + 1, below(250) + 1);
        from_client(client, (uint16_t)(1024 + below(60000)), SYN);
    }
}

// A flood takes no more than it may: handshakes find ports, and established flows keep theirs.
static void a_flood_of_syns_leaves_ports_for_handshakes(void **state)
{
    struct seen old[64];
    uint32_t all = local_ports_of_worker(rig.tables->locals[1].ports, 0);
    for (uint16_t i = 0; i < 64; i++)
        old[i] = establish("10.1.0.10", (uint16_t)(1000 + i));
    flood(2 * all);
    // Refused is who comes where the turn is at more that serve than are asked: fewer than serve.
    assert_true(rig_drops(&rig, DROP_LOCAL_PORTS_FULL) < 64);
    assert_true(*rig.stage.counters.local_evictions > all / 2);
    for (uint16_t i = 0; i < 64; i++) {
        assert_goes_on("10.1.0.10", (uint16_t)(1000 + i), &old[i]);
        struct seen fresh = establish("10.1.0.10", (uint16_t)(2000 + i));
        flood(100);
        assert_goes_on("10.1.0.10", (uint16_t)(2000 + i), &fresh);
    }
    assert_in_range(rig.stage.counters.local_ports[1], 128, all);
}

#define BEGUN 64u

// The client has heard the member, and to both they are connected: what he says next reaches that
// member from the port that it answered, though a flood has taken the flow's place meanwhile.
static void a_handshake_outlives_a_flood(void **state)
{
    struct seen begun[BEGUN];
    for (uint16_t i = 0; i < BEGUN; i++) {
        begun[i] = seen_in(from_client("10.1.0.10", (uint16_t)(1000 + i), SYN));
        assert_int_equal(from_member(&begun[i], SYN | ACK)->kind, OUTCOME_SENT);
    }
    // As many as there are ports: then theirs are still free.
    flood(local_ports_all(rig.tables->locals[1].ports) - 2 * BEGUN);
    uint64_t created = rig.stage.counters.vips[1].flows_created;
    for (uint16_t i = 0; i < BEGUN; i++)
        assert_goes_on("10.1.0.10", (uint16_t)(1000 + i), &begun[i]);
    assert_true(rig.stage.counters.vips[1].flows_created > created + BEGUN / 2);
    // Who goes on has earned his place.
    flood(8 * rig.stage.probations[PROBATION_TCP].limit);
    created = rig.stage.counters.vips[1].flows_created;
    for (uint16_t i = 0; i < BEGUN; i++)
        assert_goes_on("10.1.0.10", (uint16_t)(1000 + i), &begun[i]);
    assert_int_equal(rig.stage.counters.vips[1].flows_created, created);
}

#define POOLS(p, t)                                                                               \
    "node: {name: test, cores: [0], flows: {per-worker: 262144}}\n"                               \
    "ports:\n"                                                                                    \
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/16]}\n"                            \
    "  - {name: back, device: net_null1, addresses: [10.2.0.1/24], local-addresses: " LOCAL "}\n" \
    "pools: [{name: p, forward: " p ", members: " ONE "},\n"                                      \
    "        {name: q, forward: fullnat, members: [{name: b, address: 10.2.0.12}]}]\n"            \
    "vips: [{name: u, address: 10.1.0.100, port: 53, protocol: udp, pool: p}" t "]\n"
#define TCP_TO(pool) ", {name: t, address: 10.1.0.100, port: 80, protocol: tcp, pool: " pool "}"

static void the_client_speaks(struct stage_rig *of)
{
    from_client("10.1.0.10", 1000, ACK);
}

// The flow leaves as one does whose place a flood takes.
static void push_out(const char *client, uint16_t port)
{
    struct flow_key key = {.port = __builtin_bswap16(port), .endpoint = 1};
    assert_int_equal(ip_parse(client, &key.peer), ERROR_NONE);
    struct flow *flow = flow_entry(rig.stage.flows, &key);
    assert_non_null(flow);
    flow_remove(rig.stage.flows, flow);
}

// Nobody sweeps those that wait: the clock of 32 bits comes by their time again after 49.7 days,
// and for half of that they would seem to have some left.
static void nor_weeks_later(void **state)
{
    struct seen begun = seen_in(from_client("10.1.0.10", 1000, SYN));
    assert_int_equal(from_member(&begun, SYN | ACK)->kind, OUTCOME_SENT);
    push_out("10.1.0.10", 1000);
    rig_at(&rig, 1u << 31 | 60 * 1000);
    assert_int_not_equal(seen_in(from_client("10.1.0.10", 1000, ACK)).port, begun.port);
}

// What has left the configuration goes with its last flow: none may begin there while tables are
// made in which it is no more.
static void but_not_where_the_last_flow_has_ended(void **state)
{
    static const char *const changes[] = {
        CONFIGURATION("[0]", "[]", "[10.2.0.201]", "fullnat", ONE, VIPS),
        CONFIGURATION("[0]", "[]", LOCAL, "fullnat", "[{name: b, address: 10.2.0.12}]", VIPS),
        CONFIGURATION("[0]", "[]", LOCAL, "nat", ONE, VIPS),
        CONFIGURATION("[0]", "[]", LOCAL, "fullnat", ONE, "[" UDP_VIP "]"),
        POOLS("fullnat", TCP_TO("q")),
    };
    for (size_t c = 0; c < sizeof(changes) / sizeof(changes[0]); c++) {
        open_with(CONFIGURATION("[0]", "[]", LOCAL, "fullnat", ONE, VIPS));
        struct seen begun = seen_in(from_client("10.1.0.10", 1000, SYN));
        assert_int_equal(from_member(&begun, SYN | ACK)->kind, OUTCOME_SENT);
        push_out("10.1.0.10", 1000);
        rig_reload(&rig, changes[c]);
        rig.meanwhile = the_client_speaks;
        rig_reload(&rig, changes[c]);
        rig.meanwhile = NULL;
        from_client("10.1.0.10", 1000, ACK);
        from_member(&begun, ACK);
        rig_reload(&rig, changes[c]);
        rig_at(&rig, 3600 * 1000);
        rig_sweep(&rig);
        assert_int_equal(flow_table_used(rig.stage.flows), 0);
        rig_close(&rig);
    }
}

// Its member still learns from whom it is.
static void and_its_client_is_introduced(void **state)
{
    struct seen begun = seen_in(from_client("10.1.0.10", 1000, SYN));
    assert_int_equal(from_member(&begun, SYN | ACK)->kind, OUTCOME_SENT);
    flood(local_ports_all(rig.tables->locals[1].ports) - 2 * BEGUN);
    assert_int_equal(*rig.stage.counters.introductions, 0);
    const struct outcome *sent = put(FRONT, (struct frame_spec){.source = "10.1.0.10",
                                                                .destination = "10.1.0.100",
                                                                .source_port = 1000,
                                                                .destination_port = 80,
                                                                .tcp_flags = ACK,
                                                                .tcp_numbers = true,
                                                                .tcp_sequence = 0x01020305,
                                                                .tcp_acknowledged = 0x01020305});
    assert_int_equal(seen_in(sent).port, begun.port);
    assert_int_equal(*rig.stage.counters.introductions, 1);
}

// All ports are with flows that are over, and wait for their time.
static void flows_that_are_over_give_their_ports(void **state)
{
    uint32_t all = local_ports_of_worker(rig.tables->locals[1].ports, 0);
    for (uint32_t i = 0; i < all + 100; i++) {
        uint16_t port = (uint16_t)(1024 + i);
        struct seen seen = establish("10.1.0.10", port);
        from_client("10.1.0.10", port, FIN | ACK);
        from_member(&seen, FIN | ACK);
        from_client("10.1.0.10", port, ACK);
    }
    assert_int_equal(rig_drops(&rig, DROP_LOCAL_PORTS_FULL), 0);
    assert_int_equal(rig.stage.counters.local_ports[1], all);
}

// None of those that serve is taken from: who comes is refused, by name.
static void flows_that_serve_keep_their_ports(void **state)
{
    uint32_t all = local_ports_of_worker(rig.tables->locals[1].ports, 0);
    struct seen first = establish("10.1.0.10", 1024);
    for (uint32_t i = 1; i < all; i++)
        establish("10.1.0.10", (uint16_t)(1024 + i));
    // One has seen a RST, which anybody may have made up.
    put(FRONT, (struct frame_spec){.source = "10.1.0.10",
                                   .destination = "10.1.0.100",
                                   .source_port = 1024,
                                   .destination_port = 80,
                                   .tcp_flags = RST,
                                   .tcp_numbers = true,
                                   .tcp_sequence = 0x80000000});
    for (uint32_t i = 0; i < all; i++)
        assert_int_equal(from_client("10.1.0.11", (uint16_t)(1024 + i), SYN)->reason,
                         DROP_LOCAL_PORTS_FULL);
    assert_goes_on("10.1.0.10", 1024, &first);
}

// A member that remembers a port's last connection (TIME-WAIT, or one that only it still has)
// answers a SYN with an ACK of that one. It is reset (RFC 9293 section 3.5.1), and the client sends
// its SYN again, from the same port of ours.
static void a_member_is_talked_out_of_an_old_connection(void **state)
{
    struct seen seen = seen_in(from_client("10.1.0.10", 1024, SYN));
    const struct outcome *refused = from_member(&seen, ACK);
    assert_int_equal(refused->kind, OUTCOME_DROPPED);
    assert_true(refused->answered);
    rig_at(&rig, 1000);
    struct seen again = seen_in(from_client("10.1.0.10", 1024, SYN));
    assert_int_equal(again.port, seen.port);
    assert_int_equal(from_member(&seen, SYN | ACK)->kind, OUTCOME_SENT);
    assert_goes_on("10.1.0.10", 1024, &seen);
    rig_at(&rig, 60000);
    assert_goes_on("10.1.0.10", 1024, &seen);
}

// Whatever becomes of the pool, its vips and the addresses, established flows go on. Only UDP
// flows leave a server that was removed.
static void flows_go_on_however_the_file_changes(void **state)
{
    struct seen tcp[16], udp[16];
    for (size_t c = 1; c < CONFIGURATIONS; c++) {
        rig_reload(&rig, configurations[0]);
        for (uint16_t i = 0; i < 16; i++) {
            uint16_t port = (uint16_t)(3000 + 16 * c + i);
            tcp[i] = establish("10.1.0.10", port);
            udp[i] = seen_in(from_client("10.1.0.10", port, 0));
        }
        uint64_t moved = *rig.stage.counters.flows_moved;
        for (int again = 0; again < 3; again++) {
            rig_reload(&rig, configurations[c]);
            for (uint16_t i = 0; i < 16; i++) {
                uint16_t port = (uint16_t)(3000 + 16 * c + i);
                assert_goes_on("10.1.0.10", port, &tcp[i]);
                struct seen now = seen_in(from_client("10.1.0.10", port, 0));
                if (*rig.stage.counters.flows_moved != moved) {
                    assert_true(rig.tables->has_removed_members);
                    continue;
                }
                assert_int_equal(now.port, udp[i].port);
                assert_string_equal(now.local, udp[i].local);
                const struct outcome *reply = from_member(&udp[i], 0);
                assert_int_equal(reply->kind, OUTCOME_SENT);
                assert_int_equal(reply->port, FRONT);
                assert_true(frame_checksums_are_right(reply->frame.bytes, reply->frame.size));
            }
        }
    }
}

static uint64_t ports_in_use(void)
{
    uint64_t sum = 0;
    for (uint32_t slot = 1; slot < rig.tables->local_limit; slot++)
        sum += rig.stage.counters.local_ports[slot];
    return sum;
}

// A step of the mixture below.
static void step(struct seen *seen, uint32_t now_ms)
{
    static const uint8_t flags[] = {SYN,       SYN,       SYN | ACK, ACK, ACK, ACK,
                                    FIN | ACK, FIN | ACK, RST,       0,   0};
    uint32_t index = below(64);
    uint8_t flag = flags[below(sizeof(flags))];
    uint32_t what = below(2000);
    if (what == 0) {
        rig_reload(&rig, configurations[below(CONFIGURATIONS)]);
    } else if (what == 1) {
        rig_drain(&rig, below(2) ? "p/a" : NULL);
    } else if (what == 2) {
        rig_at(&rig, now_ms + 5000 * below(20));
    } else if (what < 20) {
        flow_sweep(rig.stage.flows, 64, rig.stage.now_ms);
    } else if (what < 1000 && seen[index].port != 0) {
        from_member(&seen[index], flag);
    } else {
        const struct outcome *outcome = from_client("10.1.0.10", (uint16_t)(5000 + index), flag);
        if (outcome->kind == OUTCOME_SENT && outcome->port == BACK)
            seen[index] = seen_in(outcome);
    }
}

static void no_port_is_lost(void **state)
{
    struct seen seen[64] = {0};
    uint64_t most = 0;
    for (uint32_t i = 0; i < 200000; i++) {
        step(seen, rig.stage.now_ms);
        most = most < ports_in_use() ? ports_in_use() : most;
    }
    assert_true(most > 20);
    rig_reload(&rig, configurations[1]);
    rig_at(&rig, rig.stage.now_ms + 3600 * 1000);
    rig_sweep(&rig);
    assert_int_equal(flow_table_used(rig.stage.flows), 0);
    for (uint32_t slot = 1; slot < rig.tables->local_limit; slot++) {
        assert_int_equal(rig.stage.counters.local_ports[slot], 0);
        struct local_ports *ports = rig.tables->locals[slot].ports;
        for (uint16_t bank = 0; ports && bank < LOCAL_BANKS; bank++) {
            uint32_t number;
            for (uint32_t i = 0; i < local_ports_of_worker(ports, 0); i++)
                assert_true(local_ports_take(ports, 0, bank, &number));
        }
    }
    for (uint32_t slot = 0; slot < rig.tables->member_limit; slot++)
        assert_int_equal(rig.stage.counters.members[slot].flows, 0);
    for (uint32_t slot = 0; slot < rig.tables->service_limit; slot++)
        assert_int_equal(rig.stage.counters.vips[slot].flows, 0);
}

// Two services with a member each, between which the members of a third have their numbers.
static const char apart[] =
    "node: {name: test, cores: [0-3], flows: {per-worker: 262144}}\n"
    "ports:\n"
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/16]}\n"
    "  - {name: back, device: net_null1, addresses: [10.2.0.1/24], local-addresses: [10.2.0.200]}\n"
    "pools:\n"
    "  - {name: p, forward: fullnat, members: [{name: a, address: 10.2.0.11}]}\n"
    "  - {name: n, forward: %s, members: [%s]}\n"
    "  - {name: q, forward: fullnat, members: [{name: b, address: 10.2.0.12}]}\n"
    "vips:\n"
    "  - {name: t, address: 10.1.0.100, port: 80, protocol: tcp, pool: p}\n"
    "  - {name: n, address: 10.1.0.101, port: 80, protocol: tcp, pool: n}\n"
    "  - {name: u, address: 10.1.0.100, port: 53, protocol: udp, pool: q}\n";

static void open_apart_with(const char *forward)
{
    char members[1024], yaml[2048];
    size_t size = 0;
    for (uint32_t i = 1; i < LOCAL_BANKS; i++)
        size += (size_t)snprintf(members + size, sizeof(members) - size,
                                 "%s{name: n%u, address: 10.2.0.%u}", i > 1 ? ", " : "", i, 20 + i);
    snprintf(yaml, sizeof(yaml), apart, forward, members);
    open_with(yaml);
}

static int open_apart(void **state)
{
    open_apart_with("nat");
    return 0;
}

static int open_crowded(void **state)
{
    open_apart_with("fullnat");
    return 0;
}

static void services_do_not_meet_while_there_is_room(void **state)
{
    uint32_t all = local_ports_of_worker(rig.tables->locals[1].ports, 0);
    for (uint32_t i = 0; i < all; i++)
        establish("10.1.0.10", (uint16_t)(1024 + i));
    assert_int_equal(from_client("10.1.0.11", 1024, SYN)->reason, DROP_LOCAL_PORTS_FULL);
    uint32_t begun = 0;
    for (uint32_t i = 0; i < all; i++)
        begun += from_client("10.1.0.10", (uint16_t)(1024 + i), 0)->kind == OUTCOME_SENT;
    print_message("beside %u flows of one service, %u of another found a port\n", all, begun);
    assert_int_equal(begun, all);
}

// There are more endpoints than bitmaps, and made-up datagrams have taken all ports that they can:
// their flows have earned them, as the members answered and somebody spoke on.
static void datagrams_take_no_port_of_connections(void **state)
{
    uint32_t all = local_ports_of_worker(rig.tables->locals[1].ports, 0), taken = 0;
    for (uint32_t i = 0; i < all + 100; i++) {
        char client[IP_TEXT_SIZE];
        snprintf(client, sizeof(client), "10.1.%u.%u", 1 + i / 200, 1 + i % 200);
        const struct outcome *begun = from_client(client, 2000, 0);
        if (begun->kind != OUTCOME_SENT)
            continue;
        struct seen seen = seen_in(begun);
        from_member(&seen, 0);
        from_client(client, 2000, 0);
        taken++;
    }
    assert_int_equal(taken, all);
    for (uint16_t i = 0; i < 400; i++)
        establish("10.1.0.10", (uint16_t)(1024 + i));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flood_of_syns_leaves_ports_for_handshakes, open_four,
                                        close_rig),
        cmocka_unit_test_setup_teardown(a_handshake_outlives_a_flood, open_one, close_rig),
        cmocka_unit_test(but_not_where_the_last_flow_has_ended),
        cmocka_unit_test_setup_teardown(nor_weeks_later, open_one, close_rig),
        cmocka_unit_test_setup_teardown(and_its_client_is_introduced, open_introduced, close_rig),
        cmocka_unit_test_setup_teardown(flows_that_are_over_give_their_ports, open_four, close_rig),
        cmocka_unit_test_setup_teardown(flows_that_serve_keep_their_ports, open_four, close_rig),
        cmocka_unit_test_setup_teardown(a_member_is_talked_out_of_an_old_connection, open_one,
                                        close_rig),
        cmocka_unit_test_setup_teardown(flows_go_on_however_the_file_changes, open_one, close_rig),
        cmocka_unit_test_setup_teardown(no_port_is_lost, open_one, close_rig),
        cmocka_unit_test_setup_teardown(services_do_not_meet_while_there_is_room, open_apart,
                                        close_rig),
        cmocka_unit_test_setup_teardown(datagrams_take_no_port_of_connections, open_crowded,
                                        close_rig),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
