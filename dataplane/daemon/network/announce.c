#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/packet/worker/readiness.h"

#define UPDATE_INTERVAL_NS (100 * NANOSECONDS_PER_MILLISECOND)

enum error announce_start(struct daemon *daemon, int inherited_fd, char *why)
{
    struct daemon_announce *announce = &daemon->announce;
    if (!daemon->config->bgp.interface[0])
        return ERROR_NONE;
    enum error error =
        bgp_create(&daemon->config->bgp, inherited_fd, &announce->bgp, why, ERRBUF_SIZE);
    if (error)
        return error;
    announce->services = memory_need(BGP_SERVICES_MAX * sizeof(*announce->services));
    return ERROR_NONE;
}

void announce_stop(struct daemon *daemon)
{
    bgp_destroy(daemon->announce.bgp);
    free(daemon->announce.services);
    daemon->announce = (struct daemon_announce){.stopping = daemon->announce.stopping};
}

uint64_t announce_stall_ns(struct daemon *daemon, uint64_t now_ns)
{
    uint64_t packet_ns =
        daemon->plane ? readiness_stall_ns(daemon->plane, &daemon->announce.progress, now_ns) : 0;
    uint64_t stream_ns = daemon->streams ? streams_stall_ns(daemon->streams, now_ns) : 0;
    return MAX(packet_ns, stream_ns);
}

static enum bgp_state node_state(struct daemon *daemon, uint64_t now_ns)
{
    struct daemon_announce *announce = &daemon->announce;
    uint64_t stall_ns = announce_stall_ns(daemon, now_ns);
    const bool waits = sync_delays_withdrawal(daemon, now_ns);
    if (announce->stopping && !waits)
        return BGP_STOPPING;
    if (announce->drained && !waits && !sync_holds_drain(daemon))
        return BGP_DRAINED;
    if (sync_is_fetching(daemon))
        return BGP_SYNCING;
    return stall_ns > daemon->config->bgp.hang_timeout_ns ? BGP_STALLED : BGP_READY;
}

void announce_update(struct daemon *daemon)
{
    struct daemon_announce *announce = &daemon->announce;
    CHECK(announce->bgp);
    uint64_t now_ns = clock_monotonic_ns();
    enum bgp_state node = node_state(daemon, now_ns);
    announce->updated_ns = now_ns;
    announce->service_count = announce_collect_services(daemon, announce->services);
    bgp_update(announce->bgp, &daemon->config->bgp, node, announce->drained, announce->services,
               announce->service_count, now_ns);
}

uint64_t announce_turn(struct daemon *daemon, uint64_t now_ns)
{
    if (!daemon->announce.bgp)
        return UINT64_MAX;
    if (now_ns >= daemon->announce.updated_ns + UPDATE_INTERVAL_NS)
        announce_update(daemon);
    return daemon->announce.updated_ns + UPDATE_INTERVAL_NS;
}

void announce_begin_stop(struct daemon *daemon)
{
    daemon->announce.stopping = true;
    if (!daemon->announce.bgp)
        return;
    announce_update(daemon);
    if (!announce_may_stop(daemon, clock_monotonic_ns()))
        log_info("forwarding until the routers have converged; a second signal stops at once",
                 LOG_UINT("stop-delay-ms",
                          daemon->config->bgp.stop_delay_ns / NANOSECONDS_PER_MILLISECOND));
}

bool announce_may_stop(const struct daemon *daemon, uint64_t now_ns)
{
    const struct daemon_announce *announce = &daemon->announce;
    uint64_t announced_ns = announce->bgp ? bgp_last_announced_ns(announce->bgp) : 0;
    return announced_ns == 0 || now_ns >= announced_ns + daemon->config->bgp.stop_delay_ns;
}

static json_t *address_object(const struct bgp *bgp, const struct ip_address *address,
                              const char *text)
{
    struct bgp_address_view view = bgp_address_view(bgp, address);
    error_buffer why;
    bool has_error = view.state == BGP_KERNEL_ERROR;
    snprintf(why, sizeof(why), "%s%s%s", bgp_state_explanation(view.state), has_error ? ": " : "",
             has_error ? strerror(view.error) : "");
    return json_pack("{s:s, s:b, s:s, s:s, s:I, s:I, s:[]}", "address", text, "announced",
                     view.announced, "state", bgp_state_name(view.state), "why", why, "since_ms",
                     (json_int_t)view.since_ms, "withdrawals", (json_int_t)view.withdrawals,
                     "services");
}

void announce_show(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    const struct daemon_announce *announce = &daemon->announce;
    if (!announce->bgp)
        return ipc_reply_error(reply, "no-bgp", "docs/topics/bgp.md has an example",
                               "this data plane announces nothing: the configuration has no `bgp`");
    announce_update(daemon); // a reload may have freed the names of the services
    json_t *addresses = json_array(), *by_text = json_object();
    for (uint32_t i = 0; i < announce->service_count; i++) {
        const struct bgp_service *service = &announce->services[i];
        char text[IP_TEXT_SIZE];
        json_t *address = json_object_get(by_text, ip_format(&service->address, text));
        if (!address) {
            address = address_object(announce->bgp, &service->address, text);
            json_object_set(by_text, text, address);
            json_array_append_new(addresses, address);
        }
        json_array_append_new(json_object_get(address, "services"),
                              json_pack("{s:s, s:s, s:s}", "name", service->name, "kind",
                                        i < daemon->config->vip_count ? "vip" : "listener", "state",
                                        bgp_state_name(service->state)));
    }
    json_decref(by_text);
    reply->result =
        json_pack("{s:b, s:b, s:s, s:I, s:o}", "drained", announce->drained, "stopping",
                  announce->stopping, "interface", daemon->config->bgp.interface, "table",
                  (json_int_t)daemon->config->bgp.table, "addresses", addresses);
}
