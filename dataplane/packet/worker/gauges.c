// What the main thread samples each second: the states of ports and servers as the views show them,
// and the totals from which the percentiles of the recent past start.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "dataplane/packet/worker/plane_priv.h"

struct member_gauges {
    const char *state;
    uint64_t period;
    // The totals of handshakes when the last period began, and when the current one did.
    uint32_t handshakes[2][HANDSHAKE_BUCKETS];
};

struct sampling {
    struct plane *plane;
    uint64_t now_s;
};

static uint64_t *gauge(const struct plane *plane, enum counter family, uint32_t instance)
{
    return stats_slot(plane->stats, family, plane->worker_count, instance);
}

static void begin_period(const struct plane *plane, uint32_t slot, struct member_gauges *gauges)
{
    uint64_t counts[HANDSHAKE_BUCKETS] = {0};
    for (uint32_t i = 0; i < plane->worker_count; i++)
        handshakes_add(&plane->workers[i]->stage.handshakes, slot, counts);
    uint64_t total = 0;
    for (uint32_t i = 0; i < HANDSHAKE_BUCKETS; i++) {
        gauges->handshakes[0][i] = gauges->handshakes[1][i];
        gauges->handshakes[1][i] = (uint32_t)counts[i];
        total += counts[i];
    }
    stats_set(gauge(plane, COUNTER_MEMBER_HANDSHAKES, slot), total);
}

static void sample_member(void *context, const struct plane_member_view *view)
{
    const struct sampling *sampling = context;
    struct plane *plane = sampling->plane;
    struct member_gauges **at = &plane->member_gauges[view->slot];
    if (!*at && !(*at = calloc(1, sizeof(**at))))
        return;
    struct member_gauges *gauges = *at;
    // The slot staggers the periods, so that each second has a part of the work.
    const uint64_t period = (sampling->now_s + view->slot) / PLANE_RECENT_PERIOD_S;
    if (gauges->state && period != gauges->period)
        begin_period(plane, view->slot, gauges);
    gauges->period = period;
    if (gauges->state && strcmp(gauges->state, view->state) == 0)
        return;
    stats_add(gauge(plane, COUNTER_MEMBER_CHANGES, view->slot), gauges->state != NULL);
    gauges->state = view->state;
    char label[STATS_LABEL_SIZE];
    (void)snprintf(label, sizeof(label), "pool=\"%s\",member=\"%s\",state=\"%s\"", view->pool,
                   view->name, view->state);
    stats_set(gauge(plane, COUNTER_MEMBER_STATE, view->slot), 1);
    stats_set_label(plane->stats, COUNTER_MEMBER_STATE, view->slot,
                    plane->tables->members[view->slot].removed ? "" : label);
}

// The VLANs of a device share its counters.
static void sample_device(struct plane *plane, const struct port *device)
{
    struct port_counters counters;
    port_read_counters(device, &counters);
    for (uint32_t i = 0; i < plane->shared.port_count; i++) {
        if (plane->shared.ports[i] != device && plane->shared.ports[i]->carrier != device)
            continue;
        stats_set(gauge(plane, COUNTER_PORT_RX_MISSED, i), counters.rx_missed);
        stats_set(gauge(plane, COUNTER_PORT_RX_ERRORS, i), counters.rx_errors);
    }
}

// The first four reasons refuse a new flow. With NAT, the others also hit replies to spoofed
// sources, and a SYN without a path counts as one without a reply.
static void sample_vip(struct plane *plane, uint32_t slot)
{
    static const enum drop_reason reasons[] = {
        DROP_NO_MEMBER, DROP_FLOW_TABLE_FULL,  DROP_FLOW_CONFLICT, DROP_LOCAL_PORTS_FULL,
        DROP_NO_ROUTE,  DROP_NEIGHBOUR_FAILED, DROP_HEADROOM};
    const struct tables_service *service = &plane->tables->services[slot];
    if (!service->used || !service->pool)
        return;
    const size_t count = config_forward_two_way(service->pool->forward) ? 4 : RTE_DIM(reasons);
    uint64_t sum = 0;
    for (uint32_t w = 0; w < plane->worker_count; w++) {
        for (size_t i = 0; i < count; i++)
            sum += drops_of_service(&plane->workers[w]->stage.drops, slot, reasons[i]);
    }
    stats_set(gauge(plane, COUNTER_VIP_UNDELIVERABLE, slot), sum);
}

void plane_update_gauges(struct plane *plane, uint64_t now_ns)
{
    for (uint32_t i = 0; i < plane->shared.port_count; i++) {
        const struct port *port = plane->shared.ports[i];
        stats_set(gauge(plane, COUNTER_PORT_LINK_UP, i), !port->link_down);
        if (!port->carrier)
            sample_device(plane, port);
    }
    for (uint32_t slot = 1; slot < plane->tables->service_limit; slot++)
        sample_vip(plane, slot);
    plane_walk_members(plane, sample_member,
                       &(struct sampling){plane, now_ns / NANOSECONDS_PER_SECOND});
}

void plane_forget_member(struct plane *plane, uint32_t slot)
{
    if (!plane->member_gauges[slot])
        return;
    free(plane->member_gauges[slot]);
    plane->member_gauges[slot] = NULL;
    stats_set_label(plane->stats, COUNTER_MEMBER_STATE, slot, "");
}

void plane_keep_recent_handshakes(const struct plane *plane, uint32_t slot,
                                  uint64_t counts[static HANDSHAKE_BUCKETS])
{
    const struct member_gauges *gauges = plane->member_gauges[slot];
    for (uint32_t i = 0; gauges && i < HANDSHAKE_BUCKETS; i++)
        counts[i] = (uint32_t)counts[i] - gauges->handshakes[0][i];
}
