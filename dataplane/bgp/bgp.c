#include "dataplane/bgp/bgp.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/containers/registry.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/stats/stats.h"
#include "dataplane/bgp/kernel_priv.h"
#include "dataplane/bgp/watchdog_priv.h"

// The addresses of two configurations, and the unused slot 0.
#define SLOTS (2 * BGP_SERVICES_MAX + 1)
// Each update adds one route in this many again, in case another program has deleted it.
#define REFRESH_UPDATES 50u

enum metric {
    METRIC_ANNOUNCED,
    METRIC_WITHDRAWALS,
    METRIC_DRAINED,
    METRICS,
};

static const struct stats_family families[METRICS] = {
    [METRIC_ANNOUNCED] = {"weir_bgp_announced", "1 if the address is offered to BIRD, otherwise 0.",
                          STATS_GAUGE, SLOTS, false},
    [METRIC_WITHDRAWALS] = {"weir_bgp_withdrawals_total", "Withdrawals of the address.",
                            STATS_COUNTER, SLOTS, false},
    [METRIC_DRAINED] = {"weir_node_drained", "1 if the node is drained, otherwise 0.", STATS_GAUGE,
                        1, false},
};

struct route {
    uint64_t update;         // the last one in which a service had the address; 0: a free slot
    enum bgp_state services; // the combined state of those services
    struct bgp_policy policy;
    struct bgp_address_view view;
};

struct bgp {
    struct bgp_kernel kernel;
    struct bgp_watchdog watchdog;
    struct registry *addresses; // owned; gives each address its slot
    struct stats *stats;        // owned
    uint64_t updates;
    uint64_t announced_ns;
    struct route routes[SLOTS];
};

static const char *remedy_for(int error)
{
    switch (error) {
    case EBUSY:
        return "another interface has this name; stop its owner, or change `bgp.interface`";
    case EPERM:
    case EACCES:
        return "run weir-dataplane as root, or with CAP_NET_ADMIN and access to /dev/net/tun";
    case ENOENT:
    case ENODEV:
        return "load the driver with `modprobe tun`, and make /dev/net/tun available";
    default:
        return "see the kernel's log";
    }
}

static enum error start(struct bgp *bgp, const struct config_bgp *config, int inherited_fd,
                        char *why, size_t size)
{
    enum error error = registry_create(SLOTS - 1, &bgp->addresses);
    if (!error)
        error = stats_create(families, METRICS, 1, &bgp->stats);
    if (error)
        return error_explain(why, size, error, "cannot allocate the state of `bgp`: %s",
                             error_text(error));
    stats_set_label(bgp->stats, METRIC_DRAINED, 0, "plane=\"bgp\"");
    // Before the interface exists, so that the child never holds it open.
    int result = bgp_watchdog_start(&bgp->watchdog, config->interface);
    if (result != 0)
        return error_explain(why, size, ERROR_SYSTEM,
                             "cannot start the BGP watchdog: %s; check the limit on processes",
                             strerror(result));
    result = inherited_fd < 0 ? bgp_kernel_open(&bgp->kernel, config)
                              : bgp_kernel_inherit(&bgp->kernel, config, inherited_fd);
    if (result != 0)
        return error_explain(why, size, ERROR_SYSTEM,
                             "cannot create interface %s for `bgp`: %s; %s", config->interface,
                             strerror(result), remedy_for(result));
    return ERROR_NONE;
}

enum error bgp_create(const struct config_bgp *config, int inherited_fd, struct bgp **bgp,
                      char *why, size_t size)
{
    struct bgp *created = calloc(1, sizeof(*created));
    if (!created)
        return error_explain(why, size, ERROR_NO_MEMORY,
                             "cannot allocate the state of `bgp`: out of memory");
    created->kernel.fd = -1;
    enum error error = start(created, config, inherited_fd, why, size);
    if (error)
        bgp_destroy(created);
    else
        *bgp = created;
    return error;
}

void bgp_destroy(struct bgp *bgp)
{
    if (!bgp)
        return;
    bgp_watchdog_stop(&bgp->watchdog);
    fd_close(&bgp->kernel.fd);
    stats_destroy(bgp->stats);
    registry_destroy(bgp->addresses);
    free(bgp);
}

static void publish_metrics(struct bgp *bgp, uint32_t slot)
{
    const struct bgp_address_view *view = &bgp->routes[slot].view;
    stats_set(stats_slot(bgp->stats, METRIC_ANNOUNCED, 0, slot), view->announced);
    stats_set(stats_slot(bgp->stats, METRIC_WITHDRAWALS, 0, slot), view->withdrawals);
}

static void set_label(struct bgp *bgp, uint32_t slot, const char *label)
{
    stats_set_label(bgp->stats, METRIC_ANNOUNCED, slot, label);
    stats_set_label(bgp->stats, METRIC_WITHDRAWALS, slot, label);
}

static void add_service(struct bgp *bgp, const struct bgp_service *service)
{
    uint32_t slot;
    if (registry_acquire(bgp->addresses, &service->address, sizeof(service->address), &slot))
        return; // the next update tries again
    struct route *route = &bgp->routes[slot];
    if (route->update == 0) {
        char text[IP_TEXT_SIZE], label[STATS_LABEL_SIZE];
        snprintf(label, sizeof(label), "address=\"%s\"", ip_format(&service->address, text));
        route->view.since_ms = clock_realtime_ms();
        publish_metrics(bgp, slot);
        set_label(bgp, slot, label);
    }
    route->services = route->update == bgp->updates
                          ? bgp_state_shared(route->services, service->state)
                          : service->state;
    route->update = bgp->updates;
}

void bgp_export(const struct bgp *bgp, struct bgp_handover *handover)
{
    *handover = (struct bgp_handover){.fd = bgp->kernel.fd,
                                      .announced = memory_need(SLOTS * sizeof(struct ip_address))};
    for (uint32_t slot = 1; slot < SLOTS; slot++) {
        if (bgp->routes[slot].view.announced)
            memcpy(&handover->announced[handover->announced_count++],
                   registry_identity(bgp->addresses, slot), sizeof(struct ip_address));
    }
}

void bgp_inherit_route(struct bgp *bgp, const struct ip_address *address)
{
    bgp->updates = 1; // as if an update had made the route; the next one may delete it
    add_service(bgp, &(struct bgp_service){.address = *address});
    uint32_t slot = registry_find(bgp->addresses, address, sizeof(*address));
    if (slot == REGISTRY_NONE)
        return;
    bgp->routes[slot].view.announced = bgp->routes[slot].policy.announces = true;
    publish_metrics(bgp, slot);
}

// Records and logs that a route was added or deleted.
static void record_change(struct bgp *bgp, uint32_t slot, bool announced, const char *why)
{
    static struct log_limit limit = LOG_LIMIT(100, 10 * NANOSECONDS_PER_SECOND);
    struct bgp_address_view *view = &bgp->routes[slot].view;
    char text[IP_TEXT_SIZE];
    if (view->announced == announced)
        return;
    view->announced = announced;
    view->withdrawals += !announced;
    view->since_ms = clock_realtime_ms();
    publish_metrics(bgp, slot);
    ip_format(registry_identity(bgp->addresses, slot), text);
    if (announced)
        log_limited(&limit, LOG_INFO, "address announced", LOG_STRING("address", text));
    else
        log_limited(&limit, bgp->routes[slot].policy.has_failed ? LOG_WARNING : LOG_INFO,
                    "address withdrawn", LOG_STRING("address", text), LOG_STRING("why", why));
}

// Adds or deletes a route. Returns false if the kernel refuses; the next update then tries again.
static bool set_route(struct bgp *bgp, uint32_t slot, bool announce, const char *why)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    const struct ip_address *address = registry_identity(bgp->addresses, slot);
    struct bgp_address_view *view = &bgp->routes[slot].view;
    bool refreshes = announce && (slot + bgp->updates) % REFRESH_UPDATES == 0;
    if (view->announced == announce && !refreshes)
        return true;
    view->error = bgp_kernel_set_route(&bgp->kernel, address, announce);
    if (view->error == 0) {
        record_change(bgp, slot, announce, why);
        return true;
    }
    char text[IP_TEXT_SIZE];
    log_limited(&limit, LOG_ERROR, "cannot change the route that announces an address",
                LOG_STRING("address", ip_format(address, text)),
                LOG_STRING("why", strerror(view->error)));
    return false;
}

static void update_route(struct bgp *bgp, uint32_t slot, const struct config_bgp *config,
                         enum bgp_state node, uint64_t now_ns)
{
    struct route *route = &bgp->routes[slot];
    if (route->update != bgp->updates) {
        if (!set_route(bgp, slot, false, "it is no longer configured"))
            return;
        set_label(bgp, slot, "");
        *route = (struct route){.update = 0};
        publish_metrics(bgp, slot);
        registry_release(bgp->addresses, slot);
        return;
    }
    enum bgp_state state =
        bgp_policy_step(&route->policy, node, route->services, config->hold_down_ns, now_ns);
    bool is_set = set_route(bgp, slot, state == BGP_READY, bgp_state_explanation(state));
    route->view.state = is_set ? state : BGP_KERNEL_ERROR;
}

// The watchdog or an operator has taken the interface down, and all routes with it.
static void replace_interface(struct bgp *bgp, const struct config_bgp *config, uint64_t now_ns)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    for (uint32_t slot = 1; slot < SLOTS; slot++) {
        struct route *route = &bgp->routes[slot];
        if (!route->view.announced)
            continue;
        bgp_policy_step(&route->policy, BGP_STALLED, route->services, 0, now_ns);
        record_change(bgp, slot, false, "the data plane stalled, or `bgp.interface` was set down");
    }
    fd_close(&bgp->kernel.fd);
    int error = bgp_kernel_open(&bgp->kernel, config);
    if (error)
        log_limited(&limit, LOG_ERROR, "cannot create the interface for `bgp` again",
                    LOG_STRING("interface", config->interface), LOG_STRING("why", strerror(error)),
                    LOG_STRING("remedy", remedy_for(error)));
}

void bgp_update(struct bgp *bgp, const struct config_bgp *config, enum bgp_state node, bool drained,
                const struct bgp_service *services, uint32_t count, uint64_t now_ns)
{
    CHECK(count <= BGP_SERVICES_MAX);
    bgp_watchdog_feed(&bgp->watchdog, config->hang_timeout_ns);
    if (!bgp_kernel_is_up(&bgp->kernel))
        replace_interface(bgp, config, now_ns);
    stats_set(stats_slot(bgp->stats, METRIC_DRAINED, 0, 0), drained);
    bgp->updates++;
    for (uint32_t i = 0; i < count; i++)
        add_service(bgp, &services[i]);
    for (uint32_t slot = 1; slot < SLOTS; slot++) {
        const struct route *route = &bgp->routes[slot];
        if (route->view.announced)
            bgp->announced_ns = now_ns;
        if (route->update != 0)
            update_route(bgp, slot, config, node, now_ns);
    }
}

uint64_t bgp_last_announced_ns(const struct bgp *bgp)
{
    return bgp->announced_ns;
}

struct bgp_address_view bgp_address_view(const struct bgp *bgp, const struct ip_address *address)
{
    uint32_t slot = registry_find(bgp->addresses, address, sizeof(*address));
    if (slot == REGISTRY_NONE)
        return (struct bgp_address_view){.state = BGP_KERNEL_ERROR, .error = ENOMEM};
    return bgp->routes[slot].view;
}

int bgp_stats_fd(const struct bgp *bgp)
{
    return stats_fd(bgp->stats);
}
