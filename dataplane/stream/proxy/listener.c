// The listeners of one worker: admits connections, and starts the protocol of each.
#include <stdlib.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/config/model/listeners.h"
#include "base/containers/link.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/listen/admission.h"
#include "dataplane/stream/exchange/date.h"
#include "dataplane/stream/proxy/protocol.h"
#include "dataplane/stream/proxy/spread.h"

// The connections of a worker share the text, which has the date of the latest one.
static const char *plaintext_reply(uint64_t now_ns)
{
    static _Thread_local char reply[] =
        "HTTP/1.1 400 Bad Request\r\nDate: Thu, 01 Jan 1970 00:00:00 GMT\r\n"
        "Content-Type: text/plain; charset=utf-8\r\nContent-Length: 48\r\nConnection: close\r\n\r\n"
        "A plain HTTP request was sent to an HTTPS port.\n";
    memcpy(strchr(reply, '\n') + 1, current_date(now_ns)->line, DATE_VALUE_AT + HTTP_DATE_SIZE);
    return reply;
}

static void free_if_unused(struct proxy_listener *listener)
{
    if (listener->socket_count > 0 || listener->clients > 0)
        return;
    LINK_FIND_AND_REMOVE(listener, &listener->proxy->listeners);
    generation_release_for(listener->generation, HOLDER_LISTENER);
    free(listener);
}

static void count_clients(struct proxy_listener *listener, int change)
{
    listener->clients += (uint32_t)change;
    if (listener->proxy->spread)
        spread_count(listener->proxy->spread, listener->id, change);
    stats_add(&listener->counts->connections, (uint64_t)change); // a retired one may share it
}

void proxy_listener_add_client(struct proxy_listener *listener)
{
    count_clients(listener, 1);
}

void proxy_listener_remove_client(struct proxy_listener *listener)
{
    count_clients(listener, -1);
    free_if_unused(listener);
}

void proxy_listener_count_refused(struct proxy_listener *listener)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    stats_add(&listener->counts->refused, 1);
    log_limited(&limit, LOG_WARNING, "client connections refused: connection limit reached",
                LOG_STRING("listener", listener->config->name),
                LOG_STRING("remedy", "raise stream.connections, or lower idle-timeout"));
}

void proxy_listener_refuse(struct proxy_listener *listener, struct connection *connection)
{
    proxy_listener_count_refused(listener);
    connection_close(connection, true);
}

// Closes a connection of `protocol: tcp` that a route denies. Returns true if it did.
static bool deny(struct proxy_listener *listener, struct connection *connection,
                 const struct transport_address *peer)
{
    const struct generation *generation = listener->generation;
    struct connection_record record = {.refusal = REFUSAL_DENIED,
                                       .terms = terms_of(listener),
                                       .began_ns = transport_now_ns(listener->proxy->transport)};
    record.client = transport_address_ip(peer, &record.port);
    record.route = route_name(router_find_connection(
        generation->router, NULL, proxy_listener_index(listener), &record.client));
    if (!record.route)
        return false;
    observe_connection(listener, &record);
    connection_close(connection, true);
    return true;
}

void proxy_listener_start_protocol(struct proxy_listener *listener, struct connection *connection,
                                   const struct transport_address *peer,
                                   const struct destination *destination)
{
    if (listener->config->protocol == CONFIG_STREAM_TCP && deny(listener, connection, peer))
        return;
    uint16_t port;
    const struct ip_address address = transport_address_ip(peer, &port);
    const uint16_t cell = shares_cell(listener, &address);
    if (shares_refuse(listener, cell)) {
        connection_close(connection, true);
        return;
    }
    shares_note_wait(listener->proxy, connection, cell);
    holding_assign(listener->proxy->claims.holdings, connection_holding(connection), cell);
    const struct tcp_protocol *protocol = tcp_protocol_of(listener->config->protocol);
    if (protocol->read) {
        preread_start(protocol, listener, connection, peer, destination);
        return;
    }
    struct tls_context *tls = proxy_listener_tls(listener);
    struct transport *transport = listener->proxy->transport;
    uint64_t until_ns = transport_now_ns(transport) + listener->config->limits.head_timeout_ns;
    struct connection *plain = tls ? tls_accept(transport, tls, connection, until_ns) : connection;
    if (plain && tls && listener->config->protocol == CONFIG_STREAM_HTTP)
        tls_set_plaintext_reply(plain, plaintext_reply(transport_now_ns(transport)));
    if (tls && !plain)
        proxy_listener_refuse(listener, connection);
    else if (listener->config->protocol == CONFIG_STREAM_TCP)
        tunnel_open(listener, plain, peer, destination, listener->config->backend, NULL);
    else
        proxy_client_open(listener, plain, peer, destination);
}

bool proxy_listener_expects_header(const struct config_listener *listener,
                                   const struct ip_address *address)
{
    return ip_prefixes_contain(listener->proxy_senders, listener->proxy_sender_count, address);
}

struct config_peer proxy_local_peer(struct connection *connection)
{
    const struct transport_address address = transport_local_address(connection);
    struct config_peer local;
    local.address = transport_address_ip(&address, &local.port);
    return local;
}

// Like the kernel, this prefers the exact address, then 0.0.0.0, and then ::.
struct proxy_listener *proxy_listener_at(const struct proxy *proxy, const struct config_peer *local)
{
    const struct ip_address any = {.bytes = {0}};
    const struct ip_address choices[] = {
        local->address, ip_is_v4(&local->address) ? ip_from_v4(any.bytes) : any, any};
    const struct generation *generation = proxy->generation;
    for (size_t choice = 0; local->port != 0 && choice < COUNT_OF(choices); choice++) {
        for (uint32_t i = 0; i < generation->config->listener_count; i++) {
            const struct config_endpoint *address = &generation->config->listeners[i].address;
            if (address->port == local->port && ip_equal(&address->address, &choices[choice]))
                return generation->listeners[i];
        }
    }
    return NULL;
}

static void accepted(struct listener *acceptor, void *context, struct connection *connection,
                     const struct transport_address *peer)
{
    struct proxy_listener *listener = context;
    if (listener->retired_ns || listener->shares_port) { // it may have connected before a reload
        const struct config_peer local = proxy_local_peer(connection);
        struct proxy_listener *heir = proxy_listener_at(listener->proxy, &local);
        if (!heir && listener->lingers) {
            connection_close(connection, true);
            return;
        }
        listener = heir ? heir : listener;
    }
    upstream_pool_make_room(&listener->proxy->upstream);
    if (ban_refuse_connection(listener, connection, peer))
        return;
    if (admission_denies(listener->generation->config, &listener->config->address, connection,
                         peer)) {
        stats_add(&listener->counts->denied, 1);
        connection_close(connection, true);
        return;
    }
    stats_add(&listener->counts->accepted, 1);
    uint16_t port;
    const struct ip_address address = transport_address_ip(peer, &port);
    const struct destination destination = {
        .socket = connection,
        .has_proxy_header = proxy_listener_expects_header(listener->config, &address)};
    if (destination.has_proxy_header)
        preread_start(&tcp_proxy_header, listener, connection, peer, &destination);
    else
        proxy_listener_start_protocol(listener, connection, peer, &destination);
}

static void refused(struct listener *acceptor, void *context)
{
    proxy_listener_count_refused(context);
}

static bool divert(void *context, int fd)
{
    const struct proxy_listener *listener = context;
    return listener->proxy->spread && !listener->retired_ns &&
           spread_hand_off(listener->proxy->spread, listener->id, fd);
}

static const struct listener_user acceptor_user = {
    .accepted = accepted, .refused = refused, .divert = divert};

static void take_handoff(void *proxy, uint32_t id, int fd)
{
    const struct proxy_listener *listener = ((struct proxy *)proxy)->listeners;
    while (listener && listener->id != id)
        listener = listener->next;
    if (listener && listener->socket_count > 0)
        listener_take(listener->sockets[0].acceptor, fd);
    else
        close(fd); // a reload has removed the listener
}

bool proxy_take_handoffs(struct proxy *proxy)
{
    return proxy->spread && spread_receive(proxy->spread, proxy->draining, take_handoff, proxy);
}

static void close_udp(struct proxy_listener *listener)
{
    if (listener->udp_state)
        udp_protocol()->close_listener(listener->udp_state);
    listener->udp_state = NULL;
}

static void close_listener(struct proxy_listener *listener)
{
    for (uint32_t i = 0; i < listener->socket_count; i++) {
        listener_close(listener->sockets[i].acceptor);
        if (listener->sockets[i].fd >= 0)
            close(listener->sockets[i].fd);
    }
    close_udp(listener);
    listener->socket_count = 0;
    free_if_unused(listener);
}

// Removes the listener at `address` from the previous generation, and returns it.
static struct proxy_listener *take_over(struct generation *before,
                                        const struct config_endpoint *address)
{
    for (uint32_t i = 0; before && i < before->config->listener_count; i++) {
        struct proxy_listener *listener = before->listeners[i];
        if (listener && config_same_endpoint(&before->config->listeners[i].address, address)) {
            before->listeners[i] = NULL;
            return listener;
        }
    }
    return NULL;
}

void proxy_listeners_close(struct proxy *proxy)
{
    for (struct proxy_listener *listener = proxy->listeners, *next; listener; listener = next) {
        next = listener->next;
        if (!listener->retired_ns)
            listener->generation->listeners[proxy_listener_index(listener)] = NULL;
        close_listener(listener);
    }
}

static void stop_accepting(struct proxy_listener *listener)
{
    for (uint32_t i = 0; i < listener->socket_count; i++) {
        listener->sockets[i].fd = -1;
        listener_retire(listener->sockets[i].acceptor);
    }
}

void proxy_listeners_expire(struct proxy *proxy)
{
    for (struct proxy_listener *listener = proxy->listeners, *next; listener; listener = next) {
        uint64_t end_ns = listener->retired_ns + LISTENER_GRACE_NS;
        next = listener->next;
        if (!listener->retired_ns || listener->socket_count == 0)
            continue;
        // The connections must have been reviewed after the end, or they would stay open.
        bool is_over = proxy->sweep.began_ns >= end_ns;
        if (is_over && listener->sockets[0].fd < 0) {
            close_listener(listener);
            continue;
        }
        if (is_over)
            stop_accepting(listener);
        sweep_again_at(proxy, end_ns);
    }
}

static bool shares_port(const struct proxy_listener *listener)
{
    const struct config_endpoint *own = &listener->config->address;
    const struct config *config = listener->proxy->generation->config;
    const struct ip_address any = {.bytes = {0}}, any_v4 = ip_from_v4(any.bytes);
    bool is_wildcard = ip_equal(&own->address, &any) || ip_equal(&own->address, &any_v4);
    for (uint32_t i = 0; is_wildcard && !own->path && i < config->listener_count; i++) {
        if (config->listeners[i].address.port == own->port &&
            &config->listeners[i] != listener->config)
            return true;
    }
    return false;
}

// A listener stays for its grace period, because other workers may still hand sockets to it.
// TCP_DEFER_ACCEPT keeps a client that has sent nothing yet out of the accept queue, and closing
// the socket would reset it. If another listener can serve such clients, the socket stays open too.
static void retire(struct proxy_listener *listener)
{
    const struct config_endpoint *own = &listener->config->address;
    listener->retired_ns = transport_now_ns(listener->proxy->transport);
    listener->lingers =
        shares_port(listener) ||
        proxy_listener_at(listener->proxy, &(struct config_peer){own->address, own->port});
    close_udp(listener);
    for (uint32_t i = 0; listener->lingers && i < listener->socket_count; i++)
        listener_defer(listener->sockets[i].acceptor, false);
    if (!listener->lingers)
        stop_accepting(listener);
}

void proxy_listeners_adopt(struct proxy *proxy, struct generation *before)
{
    struct generation *generation = proxy->generation;
    for (uint32_t i = 0; i < generation->config->listener_count; i++) {
        const struct config_listener *config = &generation->config->listeners[i];
        struct proxy_listener *listener = generation->listeners[i];
        generation_acquire_for(generation, HOLDER_LISTENER);
        if (listener) {
            listener->proxy = proxy;
            listener->id = proxy->spread ? ++proxy->spread->last_listener : 0;
            listener->next = proxy->listeners;
            proxy->listeners = listener;
            // This allocates only a few bytes, and adoption cannot be undone.
            for (uint32_t j = 0; j < listener->socket_count; j++)
                CHECK(transport_listen(proxy->transport, listener->sockets[j].fd, &acceptor_user,
                                       listener, &listener->sockets[j].acceptor) == ERROR_NONE);
        } else {
            listener = take_over(before, &config->address);
            CHECK(listener);
            generation->listeners[i] = listener;
            stats_add(&listener->counts->connections, 0 - (uint64_t)listener->clients);
            generation_release_for(listener->generation, HOLDER_LISTENER);
        }
        listener->generation = generation;
        listener->config = config;
        listener->shares_port = shares_port(listener);
        uint32_t slot = generation->placement->slots[LEDGER_LISTENER][i];
        listener->counts = &generation->counters->listeners[slot];
        stats_add(&listener->counts->connections, listener->clients); // it may have been renamed
        if (config_listener_has_udp(config))
            udp_protocol()->adopt_listener(listener, generation->udp_sockets[i]);
        else
            close_udp(listener);
        for (uint32_t j = 0; j < listener->socket_count; j++)
            listener_keep_alive(listener->sockets[j].acceptor, config->limits.keepalive_ns);
        // On a `tcp` listener, the server may send first.
        for (uint32_t j = 0; j < listener->socket_count; j++)
            listener_defer(listener->sockets[j].acceptor, config->protocol != CONFIG_STREAM_TCP);
    }
    for (uint32_t i = 0; before && i < before->config->listener_count; i++) {
        struct proxy_listener *listener = before->listeners[i];
        before->listeners[i] = NULL;
        if (listener)
            retire(listener);
    }
}
