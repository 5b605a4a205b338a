// The packet pipeline. stage_fast_path() runs the batched passes. stage_walk() is the general path,
// which takes the packets that those passes defer, and carries out their verdicts.
// docs/design/packet-plane.md#batched-passes
//
// Traced packets take the general path, because the fast path has no verdicts, and a check there
// would slow all traffic. A trace misses frames that the main thread sends.
#include "dataplane/packet/parts/ban/ban.h"
#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/fragment/follow.h"
#include "dataplane/packet/parts/host/host.h"
#include "dataplane/packet/parts/icmp/icmp.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/observe/observe.h"
#include "dataplane/packet/parts/quic/quic.h"
#include "dataplane/packet/stage/stage_priv.h"

// `metered` are the packets that the limits of their VIPs have counted.
static __attribute__((noinline)) void walk_deferred(const struct fast_burst *burst,
                                                    uint32_t metered)
{
    struct burst general;
    general.count = 0;
    general.tap = NULL;
    for (uint32_t left = burst->deferred; left;) {
        const size_t i = bitset_pop(&left);
        burst_add(&general, burst->mbufs[i], burst->port, burst->handed);
        if (metered >> i & 1)
            general.packets[general.count - 1].metered = (uint16_t)burst->keys.endpoints[i];
    }
    stage_walk(burst->stage, &general);
}

uint64_t stage_fast_path(struct stage *stage, uint16_t port, struct rte_mbuf **packets,
                         uint32_t count, bool handed)
{
    if (count == 0)
        return 0;
    struct fast_burst burst;
    burst.stage = stage;
    burst.port = port;
    burst.handed = handed;
    const uint64_t bytes = fast_parse(&burst, packets, count);
    fast_find_keys(&burst);
    // No client's packet passes here unless the bans have seen it, whatever kind of VIP it is for.
    if (unlikely(stage->bans->has_suspects))
        ban_defer_refused(&burst, burst.pending & ~burst.replies);
    const uint32_t metered = burst.pending & ~burst.replies;
    if (stage->tables->limits)
        limit_fast(&burst);
    if (stage->tables->quic_vips)
        quic_send_fast(&burst);
    if (burst.pending & burst.static_replies)
        fast_send_static_replies(&burst, burst.pending & burst.static_replies);
    if (burst.pending & burst.flowless)
        fast_admit(&burst, burst.pending & burst.flowless);
    DCHECK(!(burst.pending & burst.flowless));
    while (burst.pending) {
        const uint32_t unknown = fast_forward_known(&burst);
        if (unknown)
            fast_admit(&burst, unknown);
    }
    if (burst.deferred)
        walk_deferred(&burst, metered);
    return bytes;
}

static void follow_fragment(struct stage *stage, const struct packet *packet)
{
    const struct fragments_packet first = fragment_follow(stage, packet);
    if (!first.packet)
        return;
    struct burst burst;
    burst.count = 0;
    burst.tap = NULL;
    burst_add(&burst, first.packet, first.port, first.handed);
    stage_walk(stage, &burst);
}

static void dispatch_packet(struct stage *stage, const struct packet *packet)
{
    if (packet->verdict == VERDICT_FOLLOW)
        follow_fragment(stage, packet);
    else if (packet->verdict == VERDICT_AWAIT)
        fragment_await(stage, packet);
    else if (packet->verdict == VERDICT_DELIVER)
        http3_link_deliver(stage, packet);
    else
        forward_dispatch(stage, packet);
}

// What follows a first fragment goes right behind it.
static void dispatch(struct stage *stage, struct burst *burst)
{
    for (uint32_t i = 0; i < burst->count; i++) {
        struct packet *packet = &burst->packets[i];
        if (burst->tap)
            observe_leaving(stage, burst, i);
        dispatch_packet(stage, packet);
        if (burst->tap)
            observe_left(stage, burst, i);
        if (__builtin_expect(packet->followed, 0))
            fragment_decided(stage, packet);
    }
}

// A stage is done with a burst: its cost is counted, and of packets that are watched its verdict is
// written down.
static void stage_ended(struct stage *stage, struct burst *burst, enum meter_stage ended,
                        uint32_t packets)
{
    meter_lap(&stage->meter, ended, 1, packets);
    if (burst->tap)
        observe_stage_ended(stage, burst, ended);
}

void stage_walk(struct stage *stage, struct burst *burst)
{
    meter_lap(&stage->meter, METER_SHORT_PATH, 0, 0);
    burst->key_count = 0;
    stage_classify(stage, burst);
    if (stage->tables->limits)
        limit_classified(stage, burst);
    stage_ended(stage, burst, METER_CLASSIFY, burst->count);
    if (stage->tables->quic_vips)
        stage_quic(stage, burst);
    stage_established(stage, burst);
    stage_ended(stage, burst, METER_ESTABLISHED, burst->key_count);
    stage_icmp_errors(stage, burst);
    stage_ended(stage, burst, METER_ICMP_ERRORS, burst->count);
    stage_local(stage, burst);
    stage_ended(stage, burst, METER_LOCAL, burst->count);
    stage_admit(stage, burst);
    stage_ended(stage, burst, METER_ADMIT, burst->key_count);
    stage_unclaimed(stage, burst);
    dispatch(stage, burst);
    meter_lap(&stage->meter, METER_DISPATCH, 1, burst->count);
    burst->count = 0;
}
