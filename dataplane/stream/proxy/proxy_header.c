// Reads a PROXY protocol header, and starts the listener's protocol with the addresses in it.
#include "base/wire/proxy_header.h"
#include "dataplane/stream/proxy/protocol.h"

static void read_header(struct preread *preread)
{
    struct proxy_header header;
    uint32_t size;
    switch (proxy_header_read(piece_span(&preread->received), &header, &size)) {
    case PROXY_HEADER_MORE:
        return;
    case PROXY_HEADER_BAD:
        preread_refuse(preread, REFUSAL_PROXY_HEADER, NULL);
        return;
    case PROXY_HEADER_DONE:
        break;
    }
    if (!header.local) {
        uint16_t port;
        const struct ip_address sender = transport_address_ip(&preread->peer, &port);
        preread->peer = transport_address_of(&header.client, header.client_port);
        preread->destination =
            (struct destination){.address = header.service,
                                 .port = header.service_port,
                                 .has_proxy_header = true,
                                 .via_trusted = trust_is_proxy(preread->listener->config, &sender)};
    }
    struct proxy_listener *listener = preread->listener;
    struct connection *connection = preread->connection;
    struct transport_address peer = preread->peer;
    preread_unread(preread, size);
    if (!ban_refuse_connection(listener, connection, &peer))
        proxy_listener_start_protocol(listener, connection, &peer, &preread->destination);
    preread_free(preread);
}

const struct tcp_protocol tcp_proxy_header = {.read = read_header};
