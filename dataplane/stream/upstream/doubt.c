// Keeps new requests off pooled connections that may be dead.
//
// A firewall that has forgotten one connection has probably forgotten the others. So a request that
// gets no acknowledgement casts doubt on all of the server's connections, on all workers, that have
// received nothing since it was sent. A wrong doubt costs handshakes.
//
// A sidecar acknowledges data for a server that may be gone. So requests without any reply make
// Weir send an HTTP/2 PING, but only one between two responses, which gRPC servers tolerate.
#include "base/containers/container.h"
#include "dataplane/stream/upstream/upstream_priv.h"

#define CHECK_NS (LIVENESS_QUIET_NS / 2)

bool server_doubts(const struct server *server, struct connection *connection)
{
    return connection_received_ns(connection) < server->shared->doubted_ns ||
           connection_is_in_doubt(connection);
}

// Returns the attempt's connection if nothing has arrived on it since the attempt began, or NULL.
static struct connection *silent_connection(const struct upstream *upstream)
{
    struct connection *connection = upstream_carrier(upstream);
    return connection && connection_received_ns(connection) < upstream->doubt_since_ns ? connection
                                                                                       : NULL;
}

static void cast_doubt(const struct upstream *upstream)
{
    const struct server *server = upstream->dispatch.attempt.server;
    // Of two workers that race, either time will do.
    if (server && server->shared->doubted_ns < upstream->doubt_since_ns)
        server->shared->doubted_ns = upstream->doubt_since_ns;
}

static void check(struct timer *timer, uint64_t now_ns, void *transport)
{
    struct upstream *upstream = CONTAINER_OF(timer, struct upstream, doubt_timer);
    struct connection *connection = silent_connection(upstream);
    if (connection && connection_is_in_doubt(connection))
        cast_doubt(upstream);
    else if (connection && connection_unacknowledged(connection) > 0)
        timer_start(transport_timers(transport), timer,
                    now_ns + MAX(CHECK_NS, (now_ns - upstream->doubt_since_ns) / 8));
}

void doubt_watch(struct upstream *upstream)
{
    struct transport *transport = upstream->pool->transport;
    const uint64_t now_ns = transport_now_ns(transport);
    struct connection *connection = upstream_carrier(upstream);
    if (!connection || now_ns - connection_received_ns(connection) < CHECK_NS)
        return;
    upstream->doubt_since_ns = now_ns;
    timer_init(&upstream->doubt_timer, check);
    timer_start(transport_timers(transport), &upstream->doubt_timer, now_ns + LIVENESS_QUIET_NS);
}

// The attempt cannot wait for a second retransmission timeout, so the first has to suffice. A reset
// counts too, because some firewalls reject what they have forgotten.
void doubt_conclude(struct upstream *upstream)
{
    struct connection *connection = silent_connection(upstream);
    if (connection && connection_unanswered(connection) > 0)
        cast_doubt(upstream);
    upstream->doubt_since_ns = 0;
    timer_cancel(transport_timers(upstream->pool->transport), &upstream->doubt_timer);
}
