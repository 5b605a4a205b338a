#include "dataplane/stream/proxy/terms.h"

#include "dataplane/listen/admission.h"

struct terms terms_of(const struct proxy_listener *listener)
{
    return (struct terms){
        .verdict = listener->retired_ns ? TERMS_PENDING : TERMS_MET,
        .protocol = listener->config->protocol & 0x7fU,
        .has_tls = proxy_listener_tls(listener) != NULL,
    };
}

// The time limit is that of an upgrade.
void terms_set_verdict(const struct proxy *proxy, struct terms *terms, enum terms_verdict verdict)
{
    const struct config_stream *config = &proxy->generation->config->stream;
    if (terms->verdict < TERMS_DRAINING && verdict >= TERMS_DRAINING && config->drain_timeout_ns) {
        uint64_t end_ns =
            transport_now_ns(proxy->transport) + config->drain_timeout_ns + config->stop_timeout_ns;
        terms->end_s = (uint32_t)(end_ns / NANOSECONDS_PER_SECOND) + 1;
    }
    if (terms->verdict < TERMS_DRAINING || verdict > terms->verdict)
        terms->verdict = (uint8_t)verdict;
}

void terms_follow_listener(struct proxy_listener **listener, struct terms *terms,
                           const struct config_peer *local)
{
    struct proxy_listener *old = *listener;
    const struct proxy *proxy = old->proxy;
    if (!old->retired_ns)
        return;
    struct proxy_listener *heir = proxy_listener_at(proxy, local);
    bool is_late = transport_now_ns(proxy->transport) >= old->retired_ns + LISTENER_GRACE_NS;
    terms_set_verdict(proxy, terms, !heir && is_late ? TERMS_BROKEN : TERMS_DRAINING);
    if (!heir)
        return;
    *listener = heir;
    proxy_listener_add_client(heir);
    proxy_listener_remove_client(old);
}

// Repeats what the listener checks when it accepts a socket.
static bool admits_peer(const struct proxy_listener *listener, struct destination *destination,
                        struct connection *connection)
{
    const struct config *config = listener->generation->config;
    const struct config_listener *own = listener->config;
    if (config->access_rule_count + own->proxy_sender_count + own->proxy_count == 0)
        return !destination->has_proxy_header;
    const struct transport_address peer = transport_peer_address(connection);
    uint16_t port;
    const struct ip_address sender = transport_address_ip(&peer, &port);
    if (destination->has_proxy_header && !destination->socket)
        destination->via_trusted = trust_is_proxy(own, &sender);
    return proxy_listener_expects_header(own, &sender) == destination->has_proxy_header &&
           !admission_denies(config, &own->address, connection, &peer);
}

static enum terms_verdict judge(const struct proxy_listener *listener, const struct terms *terms,
                                struct destination *destination, struct connection *connection)
{
    const struct tls_context *tls = proxy_listener_tls(listener);
    if (terms->protocol != listener->config->protocol || terms->has_tls != (tls != NULL) ||
        !admits_peer(listener, destination, connection))
        return TERMS_BROKEN;
    const char *version = tls_version(connection);
    if (version && !*version)
        return TERMS_PENDING;
    return !version || tls_still_admits(tls, connection) ? TERMS_MET : TERMS_BROKEN;
}

void terms_review(struct proxy_listener **listener, struct terms *terms,
                  struct destination *destination, struct connection *connection)
{
    if ((*listener)->retired_ns) {
        const struct config_peer local = proxy_local_peer(connection);
        terms_follow_listener(listener, terms, &local);
    }
    if (terms->verdict != TERMS_BROKEN)
        terms_set_verdict((*listener)->proxy, terms,
                          judge(*listener, terms, destination, connection));
}
