// What can be asked of a running data plane over its local socket.
#include <string.h>

#include "base/check.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/packet/worker/rate_limits.h"
#include "dataplane/stream/worker/services.h"

// Whether a plane runs: else the reply is an error.
static bool has_plane(const struct daemon *daemon, bool stream, struct ipc_reply *reply)
{
    if (stream ? daemon->streams != NULL : daemon->plane != NULL)
        return true;
    if (stream)
        ipc_reply_error(reply, "no-stream-plane",
                        "add listeners, then restart weir-dataplane; for the "
                        "packet plane use weirctl show ports, vips or pools",
                        "the stream plane is not running: the configuration has no listeners");
    else
        ipc_reply_error(reply, "no-packet-plane",
                        "add node.cores and ports, then restart weir-dataplane; for the stream "
                        "plane use weirctl show listeners, routes or servers",
                        "the packet plane is not running: the configuration has no `ports`");
    return false;
}

// Postpones a change during an upgrade, because the new process would miss it.
static bool may_change(const struct daemon *daemon, struct ipc_reply *reply)
{
    reply->postponed = upgrade_is_active(daemon);
    return !reply->postponed;
}

static bool has_log(const struct daemon *daemon, struct ipc_reply *reply)
{
    if (!daemon->log && !may_change(daemon, reply))
        return false;
    if (!daemon->log && daemon->config->log.path)
        ipc_reply_error(reply, "no-log", "see the messages of weir-dataplane",
                        "the log is not running: it could not be opened after a failed upgrade");
    else if (!daemon->log)
        ipc_reply_error(reply, "no-log", "docs/topics/storage_log.md has an example",
                        "the log is not running: the configuration has no `log`");
    return daemon->log;
}

static bool has_cache(const struct daemon *daemon, struct ipc_reply *reply)
{
    if (daemon->streams && streams_cache(daemon->streams))
        return true;
    ipc_reply_error(reply, "no-cache", "docs/topics/cache.md has an example",
                    "this data plane has no cache: the configuration has no `cache`");
    return false;
}

static void reload(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    daemon_reload(context, reply);
}

// Each plane has a segment of its own.
static void statistics(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    const char *which = get_text(arguments, "plane");
    bool stream = which ? strcmp(which, "stream") == 0 : !daemon->plane;
    if (which && strcmp(which, "log") == 0 && daemon->log) {
        reply->result = json_object();
        reply->fd = log_worker_stats_fd(daemon->log);
        return;
    }
    if (which && strcmp(which, "bgp") == 0 && daemon->announce.bgp) {
        reply->result = json_object();
        reply->fd = bgp_stats_fd(daemon->announce.bgp);
        return;
    }
    if (which && strcmp(which, "vrrp") == 0 && daemon->role.vrrp) {
        reply->result = json_object();
        reply->fd = vrrp_stats_fd(daemon->role.vrrp);
        return;
    }
    if (!has_plane(daemon, stream, reply))
        return;
    reply->result = json_object();
    reply->fd = stream ? streams_stats_fd(daemon->streams) : plane_stats_fd(daemon->plane);
}

// Which plane a request is about. It is refused where that does not run, so that whoever answers
// it need not look.
#define OF_PACKETS(X)                     \
    X("show.ports", show_ports)           \
    X("show.vips", show_vips)             \
    X("show.pools", show_pools)           \
    X("show.flows", show_flows)           \
    X("show.drops", show_drops)           \
    X("show.balance", show_balance)       \
    X("show.access", show_access)         \
    X("show.locals", show_locals)         \
    X("show.stages", show_stages)         \
    X("show.talkers", show_talkers)       \
    X("show.handshakes", show_handshakes) \
    X("show.syn-proxy", show_syn_proxy)   \
    X("show.neighbours", show_neighbours) \
    X("flows.end", daemon_end_flows)      \
    X("trace.start", trace_start)         \
    X("trace.read", trace_read)           \
    X("trace.stop", trace_stop)

#define OF_STREAMS(X)                            \
    X("show.listeners", show_listeners)          \
    X("show.certificates", show_certificates)    \
    X("show.routes", show_routes)                \
    X("show.backends", show_backends)            \
    X("show.servers", show_servers)              \
    X("connections.end", daemon_end_connections) \
    X("show.connections", show_connections)

#define OF_CACHE(X)                         \
    X("cache.show", cache_show)             \
    X("cache.confirm", cache_purge_confirm) \
    X("cache.top", cache_top)               \
    X("cache.explain", cache_explain)

#define OF_PURGES(X)                  \
    X("cache.purge", cache_purge_one) \
    X("cache.follow", cache_purge_follow)

#define OF_CHANGES(X)                    \
    X("drain", drains_drain)             \
    X("undrain", drains_undrain)         \
    X("drains", drains_follow)           \
    X("node.drain", node_drain)          \
    X("node.undrain", node_undrain)      \
    X("acme.follow", daemon_acme_follow) \
    X("ban.add", daemon_ban_add)         \
    X("ban.remove", daemon_ban_remove)   \
    X("bans.follow", daemon_bans_follow)

#define OF_LOG(X)                             \
    X("show.topics", show_topics)             \
    X("show.topic", show_topic)               \
    X("show.groups", show_groups)             \
    X("show.group", show_group)               \
    X("show.transactions", show_transactions) \
    X("transaction.abort", abort_transaction) \
    X("show.forwarding", show_forwarding)     \
    X("show.delays", show_delays)             \
    X("delay.begin", delay_request_begin)     \
    X("delay.poll", delay_request_poll)       \
    X("log.connect", log_connect)             \
    X("verify.start", verify_start)           \
    X("verify.read", verify_read)

#define IF_THERE(function, is_there)                                       \
    static void function##_if_there(void *daemon, const json_t *arguments, \
                                    struct ipc_reply *reply)               \
    {                                                                      \
        if (is_there)                                                      \
            function(daemon, arguments, reply);                            \
    }
#define IF_PACKETS(method, function) IF_THERE(function, has_plane(daemon, false, reply))
#define IF_STREAMS(method, function) IF_THERE(function, has_plane(daemon, true, reply))
#define IF_CACHE(method, function)   IF_THERE(function, has_cache(daemon, reply))
#define IF_LOG(method, function)     IF_THERE(function, has_log(daemon, reply))
#define IF_PURGES(method, function) \
    IF_THERE(function, has_cache(daemon, reply) && may_change(daemon, reply))
#define IF_CHANGES(method, function) IF_THERE(function, may_change(daemon, reply))
OF_PACKETS(IF_PACKETS)
OF_STREAMS(IF_STREAMS)
OF_CACHE(IF_CACHE)
OF_LOG(IF_LOG)
OF_PURGES(IF_PURGES)
OF_CHANGES(IF_CHANGES)

#define OF_ALL(X)                      \
    X("show.status", show_status)      \
    X("node.status", node_show_status) \
    X("show.config", show_config)      \
    X("show.checked", show_checked)    \
    X("show.counters", show_counters)  \
    X("show.workers", show_workers)    \
    X("reload", reload)                \
    X("rehearse", daemon_rehearse)     \
    X("source", daemon_tell_source)    \
    X("upgrade", upgrade_request)      \
    X("show.bgp", announce_show)       \
    X("show.flow-sync", sync_show)     \
    X("show.vrrp", role_show)          \
    X("show.bans", show_bans)          \
    X("health", hear_health)           \
    X("statistics", statistics)

static const struct ipc_method own_methods[] = {
#define METHOD(method, function)          {method, function},
#define METHOD_IF_THERE(method, function) {method, function##_if_there},
    OF_PACKETS(METHOD_IF_THERE) OF_STREAMS(METHOD_IF_THERE) OF_CACHE(METHOD_IF_THERE)
        OF_LOG(METHOD_IF_THERE) OF_PURGES(METHOD_IF_THERE) OF_CHANGES(METHOD_IF_THERE)
            OF_ALL(METHOD)
#undef METHOD_IF_THERE
#undef METHOD
};

#define OWN_METHODS (sizeof(own_methods) / sizeof(own_methods[0]))
#define VIEWS_MAX   32U

// The views of filters and TCP protocols follow the daemon's own methods.
static struct ipc_method methods[OWN_METHODS + VIEWS_MAX + 1];

static void show_view(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    uint32_t index = (uint32_t)(reply->method - (methods + OWN_METHODS));
    bool is_shown = daemon->plane && filter_services_view_at(index)->is_always_shown;
    if (is_shown || has_plane(daemon, true, reply))
        filter_services_show(daemon->streams, daemon->config, plane_limit_viewer(daemon->plane),
                             index, arguments, reply);
}

const struct ipc_method *daemon_methods(void)
{
    memcpy(methods, own_methods, sizeof(own_methods));
    for (uint32_t i = 0; filter_services_view_at(i); i++) {
        CHECK(i < VIEWS_MAX);
        methods[OWN_METHODS + i] =
            (struct ipc_method){filter_services_view_at(i)->method, show_view};
    }
    return methods;
}
