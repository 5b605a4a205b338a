// TLS passthrough: routes a connection by the SNI name in its ClientHello.
#include "base/transport/tls/client_hello.h"
#include "dataplane/stream/proxy/protocol.h"

// `name` is NULL for a client without TLS.
static void route_by_name(struct preread *preread, const char *name)
{
    struct proxy_listener *listener = preread->listener;
    uint16_t port;
    const struct ip_address client = transport_address_ip(&preread->peer, &port);
    const struct config_http_route *route;
    uint32_t backend = tcp_route_by_name(listener, name, &client, NULL, &route);
    if (backend == CONFIG_NONE) {
        preread_refuse(preread, route ? REFUSAL_DENIED : REFUSAL_NO_ROUTE, name);
        return;
    }
    preread_unread(preread, 0);
    tunnel_open(listener, preread->connection, &preread->peer, &preread->destination, backend,
                name);
    preread_free(preread);
}

static bool takes_other_protocols(const struct preread *preread)
{
    const struct config_listener *config = preread->listener->config;
    return config->protocol == CONFIG_STREAM_TLS && config->other_protocols == CONFIG_ON;
}

// A handshake that cannot be read may hide a name that a route denies, so it is never relayed.
static void read_hello(struct preread *preread)
{
    char name[CLIENT_HELLO_NAME_MAX + 1] = "";
    enum client_hello_verdict verdict = client_hello_read(piece_span(&preread->received), name);
    if (verdict == CLIENT_HELLO_NAMED || verdict == CLIENT_HELLO_UNNAMED)
        route_by_name(preread, name);
    else if (verdict == CLIENT_HELLO_NOT_TLS && takes_other_protocols(preread))
        route_by_name(preread, NULL);
    else if (verdict != CLIENT_HELLO_MORE)
        preread_refuse(preread, REFUSAL_TLS, NULL);
}

// In another protocol, the server may send first.
static bool expired(struct preread *preread)
{
    if (preread->received.buffer || !takes_other_protocols(preread))
        return false;
    route_by_name(preread, NULL);
    return true;
}

const struct tcp_protocol tcp_tls_passthrough = {
    .read = read_hello,
    .route = tcp_route_by_name,
    .expired = expired,
};
