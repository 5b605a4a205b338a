// How packets come to the workers that own their flows: found out once, when the ports have
// started. Main thread.

#include "base/log.h"
#include "dataplane/packet/worker/plane_priv.h"

_Static_assert(PORT_RSS_KEY_BYTES == STEER_KEY_BYTES, "a key is for the longest device");
_Static_assert(CONFIG_WORKERS_MAX <= STEER_WORKERS_MAX, "every worker has ports");

// Of all tables the smallest counts, so that a hash is the same worker's at every port.
static uint32_t common_entries(struct plane *plane, uint32_t *of_ports)
{
    uint32_t common = STEER_ENTRIES_MAX;
    bool any = false;
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        struct port *port = plane->shared.ports[p];
        of_ports[p] = port->carrier ? 0 : port_spread_entries(port, plane->worker_count);
        if (of_ports[p] == 0)
            continue;
        common = RTE_MIN(common, of_ports[p]);
        any = true;
    }
    return any ? common : 0;
}

static void start_steering(struct plane *plane, uint32_t entries)
{
    plane->steers = true;
    plane->rss_entries = entries;
    steer_init(&plane->steer, plane->keys.rss, entries, plane->worker_count);
}

// A wrong prediction only costs speed, because a worker hands off the packets of other workers.
void plane_predict_steering(struct plane *plane, const struct port_handover *devices)
{
    uint32_t workers = plane->worker_count, common = UINT32_MAX;
    for (uint32_t p = 0; p < devices->port_count && workers > 1; p++) {
        const struct port_handover_port *port = &devices->ports[p];
        uint32_t wanted = plane->config->ports[p].queues;
        if (RTE_MIN(port->rss_entries, port->rx_queues_max) >= workers &&
            (wanted == 0 || wanted >= workers))
            common = RTE_MIN(common, port->rss_entries);
    }
    if (common != UINT32_MAX)
        start_steering(plane, RTE_MIN(common, STEER_ENTRIES_MAX));
}

void plane_choose_steering(struct plane *plane)
{
    uint32_t of_ports[CONFIG_PORTS_MAX];
    uint32_t entries = common_entries(plane, of_ports);
    if (plane->tables)
        entries = plane->rss_entries;
    bool spreads = false;
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        struct port *port = plane->shared.ports[p];
        if (port->carrier)
            port_spread_as_carrier(port);
        else if (of_ports[p] > 0 && entries == 0)
            snprintf(port->steering_why, sizeof(port->steering_why),
                     "RSS was not usable before the upgrade: a restart tries it again");
        else if (of_ports[p] > 0)
            spreads |= port_spread(port, plane->keys.rss, entries, plane->worker_count);
        log_info("port steering mode", LOG_STRING("port", port->name),
                 LOG_STRING("steering", port_steering_text(port->steering)),
                 LOG_STRING("why", port->steering_why));
    }
    if (spreads && !plane->tables)
        start_steering(plane, entries);
}

void plane_restore_steering(struct plane *plane, struct port *port)
{
    if (port->steering != PORT_STEERING_RSS ||
        port_spread(port, plane->keys.rss, plane->rss_entries, plane->worker_count))
        return;
    port->steering = PORT_STEERING_HANDOFF;
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        if (plane->shared.ports[p]->carrier == port)
            port_spread_as_carrier(plane->shared.ports[p]);
    }
    log_warning("cannot restore RSS after a device reset: workers hand packets off instead",
                LOG_STRING("port", port->name), LOG_STRING("why", port->steering_why));
}
