// Names the cause of a failed connection to a server, for requests and tunnels alike.
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/stream/upstream/pool.h"

static void report_tls(struct server *server, const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(20, 10 * NANOSECONDS_PER_SECOND);
    tls_session_cache_clear(server->tls_sessions); // the server may have failed to resume it
    // One busy server must not use up the lines of the others.
    uint64_t now_ns = clock_monotonic_ns();
    if (now_ns < server->tls_quiet_until_ns)
        return;
    server->tls_quiet_until_ns = now_ns + limit.interval_ns;
    log_limited(&limit, LOG_WARNING, "TLS handshake with a server failed",
                LOG_STRING("backend", server->backend->config->name),
                LOG_STRING("server", server->config->name), LOG_STRING("why", reason));
}

static struct ending report_shortage(const struct server *server, enum cause cause,
                                     const char *remedy)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "cannot open a connection to a server",
                LOG_STRING("backend", server->backend->config->name),
                LOG_STRING("server", server->config->name), LOG_STRING("why", cause_help(cause)),
                LOG_STRING("remedy", remedy));
    return (struct ending){.cause = (uint8_t)cause};
}

struct ending server_judge_failure(struct server *server, struct connection_failure failure)
{
    struct ending ending = {.detail = failure.detail, .phase = PHASE_CONNECT};
    switch (failure.fault) {
    case CONNECTION_REFUSED:
        ending.cause = CAUSE_REFUSED;
        break;
    case CONNECTION_NO_PORTS:
        if (!transport_lacks_source(&server->address))
            return report_shortage(server, CAUSE_NO_PORTS,
                                   "widen the sysctl net.ipv4.ip_local_port_range");
        __attribute__((fallthrough));
    case CONNECTION_UNREACHABLE:
        ending.cause = CAUSE_UNREACHABLE;
        break;
    case CONNECTION_RESET:
    case CONNECTION_BROKEN:
        ending.phase = PHASE_HANDSHAKE;
        ending.cause =
            failure.in_handshake || failure.fault == CONNECTION_BROKEN ? CAUSE_TLS : CAUSE_RESET;
        if (failure.in_handshake)
            report_tls(server, failure.detail ? failure.detail : "unknown");
        break;
    case CONNECTION_NO_DESCRIPTORS:
        return report_shortage(server, CAUSE_NO_DESCRIPTORS, DESCRIPTORS_REMEDY);
    case CONNECTION_NO_RESOURCES:
        ending.cause = CAUSE_NO_MEMORY;
        break;
    }
    return ending;
}

struct ending server_judge_timeout(struct connection *connection)
{
    if (connection && connection_is_connecting(connection))
        return (struct ending){.cause = CAUSE_CONNECT_TIMEOUT, .phase = PHASE_CONNECT};
    return (struct ending){.cause = CAUSE_HANDSHAKE_TIMEOUT, .phase = PHASE_HANDSHAKE};
}
