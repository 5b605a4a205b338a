// Finds out which VIPs and listeners can serve clients. It runs ten times per second, so it
// examines each pool and backend once, and only up to the first server that works.
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/config/model/listeners.h"
#include "base/transport/transport.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/packet/worker/readiness.h"

// Ejections and circuit breakers are ignored. Only traffic ends them, and a withdrawn address gets
// none.
static enum bgp_state server_state(const struct streams *streams,
                                   const struct config_server *server, uint32_t slot)
{
    const struct health_table *health = streams_health(streams);
    if (server->weight == 0 || health_is_down(health, slot) || health->members[slot].unresolved)
        return BGP_NO_SERVERS;
    struct streams_server_view view;
    streams_server_view(streams, server, slot, &view);
    if (strcmp(view.state, "drained") == 0)
        return BGP_NO_SERVERS;
    return health_awaits_verdict(health, slot) ? BGP_UNCHECKED : BGP_READY;
}

static void examine_backends(const struct daemon *daemon, enum bgp_state *states)
{
    uint32_t first_server = 0;
    for (uint32_t b = 0; b < daemon->config->backend_count; b++) {
        const struct config_backend *backend = &daemon->config->backends[b];
        states[b] = BGP_NO_SERVERS;
        for (uint32_t i = 0; i < backend->server_count && states[b] != BGP_READY; i++) {
            uint32_t slot = streams_slot(daemon->streams, LEDGER_SERVER, first_server + i);
            states[b] = bgp_state_best(states[b],
                                       server_state(daemon->streams, &backend->servers[i], slot));
        }
        first_server += backend->server_count;
    }
}

// The best of the backends that a listener can reach.
struct reach {
    const struct config *config;
    const enum bgp_state *backends;
    enum bgp_state state;
    bool has_backend;
};

static void add_backend(struct reach *reach, uint32_t index)
{
    // Validation refuses a cycle of fallbacks.
    for (; index != CONFIG_NONE; index = reach->config->backends[index].fallback) {
        reach->state = bgp_state_best(reach->state, reach->backends[index]);
        reach->has_backend = true;
    }
}

// A listening socket outlives its address, but gets no traffic without it.
static bool is_local_address(const struct ip_address *address)
{
    struct transport_address own = transport_address_of(address, 0);
    int fd = socket(own.socket.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return true; // a shortage of descriptors is no reason to withdraw
    int result = bind(fd, &own.socket.any, own.size);
    bool is_local = result == 0 || errno != EADDRNOTAVAIL;
    close(fd);
    return is_local;
}

static enum bgp_state listener_state(const struct config *config, uint32_t index,
                                     const enum bgp_state *backends)
{
    if (!is_local_address(&config->listeners[index].address.address))
        return BGP_NO_ADDRESS;
    struct reach reach = {.config = config, .backends = backends, .state = BGP_NO_SERVERS};
    add_backend(&reach, config->listeners[index].backend);
    for (uint32_t r = 0; r < config->http_route_count && reach.state != BGP_READY; r++) {
        const struct config_http_route *route = &config->http_routes[r];
        if (!config_route_applies(config, route, index))
            continue;
        add_backend(&reach, route->backend);
        for (uint32_t i = 0; i < route->split_count; i++) {
            if (route->split[i].weight > 0)
                add_backend(&reach, route->split[i].backend);
        }
    }
    return reach.has_backend ? reach.state : BGP_READY;
}

uint32_t announce_collect_services(const struct daemon *daemon, struct bgp_service *services)
{
    const struct config *config = daemon->config;
    enum bgp_state vips[CONFIG_VIPS_MAX], backends[CONFIG_BACKENDS_MAX];
    uint32_t count = 0;
    if (daemon->plane)
        readiness_of_vips(daemon->plane, vips);
    for (uint32_t i = 0; daemon->plane && i < config->vip_count; i++) {
        const struct config_vip *vip = &config->vips[i];
        bool has_link = readiness_has_client_link(daemon->plane, &vip->address);
        services[count++] = (struct bgp_service){
            .name = vip->name, .address = vip->address, .state = has_link ? vips[i] : BGP_NO_LINK};
    }
    if (config->bgp.listener_count > 0)
        examine_backends(daemon, backends);
    for (uint32_t i = 0; i < config->bgp.listener_count; i++) {
        uint32_t index = config->bgp.listeners[i];
        services[count++] =
            (struct bgp_service){.name = config->listeners[index].name,
                                 .address = config->listeners[index].address.address,
                                 .state = listener_state(config, index, backends)};
    }
    return count;
}
