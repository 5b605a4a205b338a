// Fills and flushes a worker's outboxes.

#include <rte_ethdev.h>

#include "dataplane/packet/context/check_replies.h"
#include "dataplane/packet/context/handoff.h"
#include "dataplane/packet/wire/vlan.h"

#define PUNT_BURST_MIN 32
#define CHECK_RATE_MIN (10ULL * VIA_VIP_PROBES_PER_SECOND) // packets a second

// Adds the port's VLAN tag, and drops the packets that have no room for it.
static void vlan_tag(struct stage *stage, const struct port *port, struct outbox *box)
{
    uint32_t tagged = 0;
    for (uint32_t i = 0; i < box->count; i++) {
        struct rte_mbuf *mbuf = box->packets[i];
        uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
        if (__builtin_expect(!rte_pktmbuf_prepend(mbuf, WIRE_VLAN_TAG_SIZE), 0)) {
            stage_drop(stage, mbuf, DROP_HEADROOM);
            continue;
        }
        wire_vlan_insert(frame, port->vlan);
        box->packets[tagged++] = mbuf;
    }
    box->count = tagged;
}

void stage_drop_of(struct stage *stage, struct rte_mbuf *packet, enum drop_reason reason,
                   uint16_t service)
{
    stage->last_drop = reason;
    stats_add(&stage->counters.drops[reason], 1);
    drops_count(&stage->drops, service, reason);
    rte_pktmbuf_free(packet);
}

void stage_drop(struct stage *stage, struct rte_mbuf *packet, enum drop_reason reason)
{
    stage_drop_of(stage, packet, reason, 0);
}

static void send_to_worker(struct stage *stage, uint16_t worker,
                           const struct handoff_message *message)
{
    if (!mailbox_put(stage->handoff[worker], message)) {
        if (message->type == HANDOFF_PUNT)
            check_note_drop(stage, message->packet);
        stage_drop(stage, message->packet, DROP_HANDOFF_FULL);
        return;
    }
    stage->handoff_unpublished |= 1ull << worker;
    stage->handoff_messages++;
    stats_add(stage->counters.handoffs, 1);
}

void stage_hand_off(struct stage *stage, struct rte_mbuf *packet, uint16_t worker, uint16_t port,
                    enum handoff_type type)
{
    struct handoff_message message = {.packet = packet, .port = port, .type = (uint16_t)type};
    send_to_worker(stage, worker, &message);
}

static uint64_t bytes_of(struct rte_mbuf *const *packets, uint32_t count)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        bytes += rte_pktmbuf_pkt_len(packets[i]);
        __asm__("" : "+r"(bytes)); // keeps gcc from using gathers, which are slower than loads
    }
    return bytes;
}

// A device may have fewer queues than there are workers: then another one's queue sends for us.
static void hand_over_box(struct stage *stage, struct outbox *box, uint16_t port, uint16_t queues,
                          enum handoff_type type)
{
    uint16_t sender = (uint16_t)(stage->worker % queues);
    for (uint32_t i = 0; i < box->count; i++)
        stage_hand_off(stage, box->packets[i], sender, port, type);
    box->count = 0;
}

static enum drop_reason why_refused(const struct port *port)
{
    bool down = atomic_load_explicit(&port->link_down, memory_order_relaxed);
    return down ? DROP_LINK_DOWN : DROP_TX_FULL;
}

void stage_flush_port(struct stage *stage, uint16_t index)
{
    struct outbox *box = &stage->outboxes[index];
    const struct port *port = stage->ports[index];
    if (stage->worker >= port->tx_queues) {
        hand_over_box(stage, box, index, port->tx_queues, HANDOFF_TRANSMIT);
        return;
    }
    if (__builtin_expect(atomic_load_explicit(&port->paused, memory_order_acquire), 0)) {
        for (uint32_t i = 0; i < box->count; i++)
            stage_drop(stage, box->packets[i], DROP_LINK_DOWN);
        box->count = 0;
        return;
    }
    uint32_t tag_size = port->vlan ? RTE_VLAN_HLEN : 0;
    if (port->vlan)
        vlan_tag(stage, port, box);
    // Sent packets are the device's: their bytes are counted before, and tags not at all.
    uint64_t bytes = bytes_of(box->packets, box->count);
    uint32_t sent =
        rte_eth_tx_burst(port->id, (uint16_t)stage->worker, box->packets, (uint16_t)box->count);
    bytes -= bytes_of(box->packets + sent, box->count - sent) + (uint64_t)sent * tag_size;
    stats_add(&stage->counters.port_tx_packets[index], sent);
    stats_add(&stage->counters.port_tx_bytes[index], bytes);
    for (uint32_t i = sent; i < box->count; i++)
        stage_drop(stage, box->packets[i], why_refused(port));
    box->count = 0;
}

static void flush_punt(struct stage *stage, uint16_t index)
{
    struct outbox *box = &stage->punts[index];
    const struct port *port = stage->ports[index];
    if (stage->worker >= port->punt_queues) {
        hand_over_box(stage, box, index, port->punt_queues, HANDOFF_PUNT);
        return;
    }
    uint32_t sent =
        port_punt_send(port, (uint16_t)stage->worker, box->packets, (uint16_t)box->count);
    stats_add(&stage->counters.port_punted[index], sent);
    for (uint32_t i = sent; i < box->count; i++) {
        check_note_drop(stage, box->packets[i]);
        stage_drop(stage, box->packets[i], DROP_PUNT_FULL);
    }
    box->count = 0;
}

void stage_flush(struct stage *stage)
{
    for (uint32_t p = 0; p < stage->tables->port_count; p++) {
        uint32_t to_send = stage->outboxes[p].count, to_punt = stage->punts[p].count;
        if (to_send) {
            stage_flush_port(stage, (uint16_t)p);
            meter_lap(&stage->meter, METER_TX, 1, to_send);
        }
        if (to_punt) {
            flush_punt(stage, (uint16_t)p);
            meter_lap(&stage->meter, METER_PUNT, 1, to_punt);
        }
    }
    if (stage->handoff_unpublished &&
        (!stage->backlog || ++stage->handoff_turns == HANDOFF_BACKLOG_TURNS ||
         stage->handoff_messages >= HANDOFF_BACKLOG_MESSAGES))
        handoff_publish(stage);
}

void stage_transmit(struct stage *stage, uint16_t port, struct rte_mbuf *packet)
{
    outbox_add(stage, port, packet);
}

// A tenth of a second's worth fits at once.
static bool punt_allowed(const struct stage *stage, uint16_t port, struct rate_budget *budget)
{
    uint64_t rate = stage->tables->ports[port].punt_rate;
    uint64_t burst = RTE_MAX(rate / 10, (uint64_t)PUNT_BURST_MIN);
    return budget_take(budget, rate, burst, stage->now_ms);
}

void output_punt(struct stage *stage, uint16_t port, struct rte_mbuf *packet)
{
    struct outbox *box = &stage->punts[port];
    box->packets[box->count++] = packet;
    if (box->count == RTE_DIM(box->packets))
        flush_punt(stage, port);
}

// What stations say to everybody is no loss, whoever sends it to us alone may miss an answer.
static enum drop_reason why_not_punted(const struct packet *packet)
{
    return is_group_mac(packet->frame) ? DROP_MULTICAST_UNJOINED : DROP_PUNT_DISABLED;
}

static void punt(struct stage *stage, const struct packet *packet, struct rate_budget *budgets)
{
    uint16_t port = packet->in_port;
    if (!stage->ports[port]->punts)
        stage_drop(stage, packet->mbuf, why_not_punted(packet));
    else if (!punt_allowed(stage, port, &budgets[port]))
        stage_drop(stage, packet->mbuf, DROP_PUNT_RATE);
    else
        output_punt(stage, port, packet->mbuf);
}

// The reply enters the kernel where its check left, so it passes a strict reverse-path filter.
static void punt_check(struct stage *stage, const struct packet *packet)
{
    const uint16_t port = packet->out_port;
    const uint64_t rate = RTE_MAX(stage->tables->ports[port].punt_rate, CHECK_RATE_MIN);
    if (!budget_take(&stage->check_budget, rate, rate / 10, stage->now_ms)) {
        check_note_drop(stage, packet->mbuf);
        stage_drop(stage, packet->mbuf, DROP_PUNT_RATE);
        return;
    }
    memcpy(packet->frame, stage->ports[port]->mac.addr_bytes, WIRE_MAC_SIZE);
    output_punt(stage, port, packet->mbuf);
}

static void hold(struct stage *stage, const struct packet *packet)
{
    struct hold_message message = {
        .packet = packet->mbuf,
        .port = packet->out_port,
        .address = packet->next_hop,
    };
    if (!mailbox_send(stage->held, &message))
        stage_drop_of(stage, packet->mbuf, DROP_CONTROL_FULL, packet->service);
}

static void hand_off(struct stage *stage, const struct packet *packet)
{
    struct handoff_message message = {
        .packet = packet->mbuf,
        .port = packet->in_port,
        .type = packet->searched ? HANDOFF_SEARCH : HANDOFF_PROCESS,
        .origin = packet->origin,
    };
    send_to_worker(stage, packet->owner, &message);
}

void output_dispatch(struct stage *stage, const struct packet *packet)
{
    switch ((enum verdict)packet->verdict) {
    case VERDICT_SEND:
        stage_transmit(stage, packet->out_port, packet->mbuf);
        break;
    case VERDICT_HOLD:
        hold(stage, packet);
        break;
    case VERDICT_FOLLOW:
    case VERDICT_AWAIT:
    case VERDICT_SPLIT:
    case VERDICT_DELIVER:
        CHECK(false); // a part carries these out
        break;
    case VERDICT_HANDOFF:
        hand_off(stage, packet);
        break;
    case VERDICT_DROP:
        stage_drop_of(stage, packet->mbuf, (enum drop_reason)packet->reason, packet->service);
        break;
    case VERDICT_CONSUMED:
        rte_pktmbuf_free(packet->mbuf);
        break;
    case VERDICT_PUNT_NEIGHBOUR:
        punt(stage, packet, stage->neighbour_budgets);
        break;
    case VERDICT_PUNT_CHECK:
        punt_check(stage, packet);
        break;
    case VERDICT_NONE: // no stage claimed it: not ours
    case VERDICT_PUNT:
        punt(stage, packet, stage->punt_budgets);
        break;
    }
}

void forward_send(struct stage *stage, struct packet *packet, uint16_t out_port,
                  struct neighbour_view next_hop)
{
    const struct port *port = stage->ports[out_port];
    packet->out_port = out_port;
    switch (next_hop.state) {
    case NEIGHBOUR_REACHABLE:
        wire_set_macs(packet->frame, next_hop.mac, port->mac.addr_bytes);
        packet->verdict = VERDICT_SEND;
        return;
    case NEIGHBOUR_FAILED:
        packet_drop(packet, DROP_NEIGHBOUR_FAILED);
        return;
    default:
        packet->verdict = VERDICT_HOLD;
    }
}
