// The protocols of listeners.
#include "dataplane/stream/proxy/protocol.h"

#define DECLARE(value, name) extern const struct tcp_protocol tcp_##name;
TCP_PROTOCOL_LIST(DECLARE)

uint32_t tcp_route_by_name(const struct proxy_listener *listener, const char *name,
                           const struct ip_address *client, const struct tunnel_session *session,
                           const struct config_http_route **route)
{
    *route = router_find_connection(listener->generation->router, name,
                                    proxy_listener_index(listener), client);
    return *route ? (*route)->backend : listener->config->backend;
}

static const struct tcp_protocol without_preread = {.route = tcp_route_by_name};

#define ROW(value, name) [value] = &tcp_##name,
static const struct tcp_protocol *const protocols[] = {[CONFIG_STREAM_HTTP] = &without_preread,
                                                       [CONFIG_STREAM_TCP] = &without_preread,
                                                       TCP_PROTOCOL_LIST(ROW)};

const struct tcp_protocol *tcp_protocol_of(enum config_stream_protocol protocol)
{
    return protocols[protocol];
}

uint32_t proxy_protocol_count(void)
{
    return COUNT_OF(protocols);
}

const struct service_view *proxy_protocol_views(uint32_t index)
{
    return protocols[index]->views;
}
