// The data plane's own requests to its monitor. This runs as root, in the monitor.
#include <errno.h>
#include <string.h>

#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/upgrade/launcher.h"
#include "dataplane/packet/port/privileged.h"

// `daemon` is as it was at the fork.
static int commit(struct monitor *monitor, const struct daemon *daemon)
{
    if (daemon->config->port_count == 0 && !daemon->role.vrrp) // a reload changes neither
        return 0;
    const struct config *running = monitor_running(monitor);
    if (!running)
        return EINVAL;
    port_find_punt_table(running);
    return daemon->role.vrrp ? role_write_trusted_conf(daemon, running) : 0;
}

static bool has_service_at(const struct config *config, const struct ip_address *address)
{
    for (uint32_t i = 0; i < config->vip_count; i++) {
        if (ip_equal(&config->vips[i].address, address))
            return true;
    }
    for (uint32_t i = 0; i < config->listener_count; i++) {
        if (ip_equal(&config->listeners[i].address.address, address))
            return true;
    }
    return false;
}

// Any route of `bgp.interface` may be deleted: its address may have left the configuration.
static int serve_route(const struct config *running, const struct monitor_message *message)
{
    struct ip_address address;
    bool adds = message->type == MONITOR_BGP_ADD_ROUTE;
    if (!running->bgp.interface[0] || message->data.size != sizeof(address))
        return EACCES;
    memcpy(&address, message->data.data, sizeof(address));
    if (adds && !has_service_at(running, &address))
        return EACCES;
    return bgp_serve_route(&running->bgp, &address, adds);
}

static int serve_network(struct monitor *monitor, const struct monitor_message *message,
                         struct monitor_reply *reply)
{
    const struct config *running = monitor_running(monitor);
    if (!running)
        return EACCES;
    switch (message->type) {
    case MONITOR_BGP_OPEN:
        return running->bgp.interface[0] ? bgp_serve_open(&running->bgp, &reply->fd) : EACCES;
    case MONITOR_BGP_ADD_ROUTE:
    case MONITOR_BGP_DELETE_ROUTE:
        return serve_route(running, message);
    case MONITOR_PUNT_PREPARE:
    case MONITOR_PUNT_COMMIT:
    case MONITOR_PUNT_CANCEL:
        return monitor_prepared(monitor)
                   ? port_serve_punt(running, monitor_prepared(monitor), message->type,
                                     message->number, reply->text)
                   : EACCES;
    case MONITOR_PORTS_CLOSED:
        port_clean_kernel(running);
        return 0;
    default:
        return EACCES;
    }
}

static int start_successor(struct monitor *monitor, const struct daemon *daemon, bool is_rollback)
{
    const struct config *running = is_rollback ? monitor_running(monitor) : NULL;
    if (is_rollback && !running)
        return EINVAL;
    return launcher_start(&(struct launch){
        .argv = daemon->upgrade.argv,
        .is_rollback = is_rollback,
        .running_text = running ? config_source(running) : span_of(NULL, 0),
        .user = &daemon->user,
    });
}

int monitor_requests_serve(struct monitor *monitor, const struct monitor_message *message,
                           struct monitor_reply *reply)
{
    const struct daemon *daemon = monitor_options(monitor)->context;
    switch (message->type) {
    case MONITOR_COMMIT:
        return commit(monitor, daemon);
    case MONITOR_UPGRADE_PASS:
        return launcher_pass(message->number, message->fd);
    case MONITOR_UPGRADE_START:
        return start_successor(monitor, daemon, message->number != 0);
    case MONITOR_UPGRADE_POLL:
        return launcher_poll(&reply->value);
    case MONITOR_UPGRADE_KILL:
        launcher_kill((pid_t)message->number);
        return 0;
    case MONITOR_UPGRADE_RELOAD:
        launcher_reload((pid_t)message->number);
        return 0;
    case MONITOR_UPGRADE_RELEASE:
        launcher_release();
        return 0;
    default:
        return serve_network(monitor, message, reply);
    }
}
