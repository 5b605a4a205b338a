// A worker's tables when they are full: a million flows by NAT to a thousand members. Each flow
// stays with its member, also over a change of the configuration, and the tables take no more
// memory than they said when they were made. Prints what they took.
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/byteorder.h"
#include "dataplane/packet/wire/parse.h"
#include "tests/packet/one_rig.h"
#include "tests/test.h"

#define FLOWS          1000000u
#define MEMBERS        1000u
#define ENTRIES        "4000000"   // two a flow: half full
#define CLIENTS        0x64400000u // 100.64.0.0, and on from there
#define VIP            0x0a010064u // 10.1.0.100
#define SAMPLE         997u        // one of so many flows is looked at again
#define GROWTH_MIB_MAX 256u        // what all flows may take
#define MIB            (1024u * 1024)
#define SOURCE_AT      (FRAME_IP_AT + 12)
#define DESTINATION_AT (FRAME_IP_AT + 16)

// Members from 10.2.1.0 on.
static const char *configuration(uint32_t members)
{
    static char text[MEMBERS * 64 + 1024];
    int used = snprintf(text, sizeof(text),
                        "node: {name: test, cores: [0], flows: {per-worker: " ENTRIES "}}\n"
                        "ports:\n"
                        "  - {name: front, device: net_null0, addresses: [10.1.0.1/24],\n"
                        "     gateway: [10.1.0.2]}\n"
                        "  - {name: back, device: net_null1, addresses: [10.2.0.1/16]}\n"
                        "vips: [{name: v, address: 10.1.0.100, port: 80, protocol: tcp, pool: p}]\n"
                        "pools:\n  - name: p\n    members:\n");
    for (uint32_t i = 0; i < members; i++)
        used += snprintf(text + used, sizeof(text) - (size_t)used,
                         "      - {address: 10.2.%u.%u}\n", 1 + i / 250, 1 + i % 250);
    return text;
}

static uint64_t resident_bytes(void)
{
    FILE *file = fopen("/proc/self/statm", "r");
    assert_non_null(file);
    unsigned long all, resident;
    assert_int_equal(fscanf(file, "%lu %lu", &all, &resident), 2);
    fclose(file);
    return (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

static struct frame template_of(uint16_t port, uint8_t flags)
{
    bool client = port == FRONT;
    struct frame frame;
    frame_build(&frame, &(struct frame_spec){.destination_mac = client ? front_mac : back_mac,
                                             .source_mac = client ? client_mac : member_mac,
                                             .source_port = client ? 40000 : 80,
                                             .destination_port = client ? 80 : 40000,
                                             .tcp_flags = flags});
    return frame;
}

// One packet from each source to its destination comes by `port`; all leave by the other.
// `receivers`: the addresses that they go to.
static void put(uint16_t port, uint8_t flags, const uint32_t *sources, const uint32_t *destinations,
                uint32_t count, uint32_t *receivers)
{
    struct frame frame = template_of(port, flags);
    struct rte_mbuf *mbufs[STAGE_BURST];
    for (uint32_t i = 0; i < count; i++) {
        store_be32(frame.bytes + SOURCE_AT, sources[i]);
        store_be32(frame.bytes + DESTINATION_AT, destinations[i]);
        frame_fix_checksums(&frame);
        mbufs[i] = rig_mbuf(&rig, &frame);
    }
    stage_receive(&rig.stage, port, mbufs, count);
    struct outbox *box = &rig.stage.outboxes[port == FRONT ? BACK : FRONT];
    assert_int_equal(box->count, count);
    for (uint32_t i = 0; i < count; i++)
        receivers[i] =
            load_be32(rte_pktmbuf_mtod_offset(box->packets[i], uint8_t *, DESTINATION_AT));
    rte_pktmbuf_free_bulk(box->packets, box->count);
    box->count = 0;
}

// Whole handshakes: what is half open has a share of the table only.
static void begin_flows(uint32_t *member_of)
{
    uint32_t clients[STAGE_BURST], vips[STAGE_BURST], receivers[STAGE_BURST];
    for (uint32_t flow = 0; flow < FLOWS; flow += STAGE_BURST) {
        uint32_t *members = &member_of[flow];
        for (uint32_t i = 0; i < STAGE_BURST; i++) {
            clients[i] = CLIENTS + flow + i;
            vips[i] = VIP;
        }
        put(FRONT, WIRE_TCP_SYN, clients, vips, STAGE_BURST, members);
        put(BACK, WIRE_TCP_SYN | WIRE_TCP_ACK, members, clients, STAGE_BURST, receivers);
        assert_memory_equal(receivers, clients, sizeof(clients));
        put(FRONT, WIRE_TCP_ACK, clients, vips, STAGE_BURST, receivers);
        assert_memory_equal(receivers, members, sizeof(receivers));
    }
}

static void assert_flows_go_on(const uint32_t *member_of)
{
    for (uint32_t flow = 0; flow < FLOWS; flow += SAMPLE) {
        uint32_t client = CLIENTS + flow, vip = VIP, member;
        put(FRONT, WIRE_TCP_ACK, &client, &vip, 1, &member);
        assert_int_equal(member, member_of[flow]);
    }
}

static void a_million_flows_to_a_thousand_members_fit_together(void **state)
{
    rig_open(&rig, configuration(MEMBERS));
    rig_neighbour(&rig, FRONT, "10.1.0.2", client_mac);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        char address[IP_TEXT_SIZE];
        snprintf(address, sizeof(address), "10.2.%u.%u", 1 + i / 250, 1 + i % 250);
        rig_neighbour(&rig, BACK, address, member_mac);
    }
    uint32_t *member_of = calloc(FLOWS, sizeof(*member_of));
    assert_non_null(member_of);
    uint64_t table_bytes = flow_table_bytes(rig.stage.flows), before = resident_bytes();
    begin_flows(member_of);
    uint64_t after = resident_bytes();
    assert_int_equal(flow_table_used(rig.stage.flows), 2 * FLOWS);

    uint32_t least = FLOWS, most = 0;
    for (uint32_t slot = 1; slot < rig.tables->member_limit; slot++) {
        uint32_t flows = (uint32_t)rig.stage.counters.members[slot].flows;
        least = RTE_MIN(least, flows);
        most = RTE_MAX(most, flows);
    }
    assert_true(least > FLOWS / MEMBERS / 2 && most < FLOWS / MEMBERS * 2);

    assert_flows_go_on(member_of);
    rig_reload(&rig, configuration(MEMBERS / 2)); // the others are kept for their flows
    assert_flows_go_on(member_of);
    assert_int_equal(flow_table_used(rig.stage.flows), 2 * FLOWS);

    printf("%u flows, %u members: flow table %llu MiB, resident %llu MiB before and %llu after; "
           "%u to %u flows a member\n",
           FLOWS, MEMBERS, (unsigned long long)table_bytes / MIB, (unsigned long long)before / MIB,
           (unsigned long long)after / MIB, least, most);
    assert_true(after - before < (uint64_t)GROWTH_MIB_MAX * MIB);
    free(member_of);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_million_flows_to_a_thousand_members_fit_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
