// The protocols of listeners.
#include "dataplane/stream/proxy/protocol.h"

#define DECLARE(value, name) extern const struct tcp_protocol tcp_##name;
TCP_PROTOCOL_LIST(DECLARE)

static const struct tcp_protocol without_preread;

#define ROW(value, name) [value] = &tcp_##name,
static const struct tcp_protocol *const protocols[] = {[CONFIG_STREAM_HTTP] = &without_preread,
                                                       [CONFIG_STREAM_TCP] = &without_preread,
                                                       TCP_PROTOCOL_LIST(ROW)};

const struct tcp_protocol *tcp_protocol_of(const struct config_listener *listener)
{
    return protocols[listener->protocol];
}

uint32_t proxy_protocol_count(void)
{
    return COUNT_OF(protocols);
}

const struct service_view *proxy_protocol_views(uint32_t index)
{
    return protocols[index]->views;
}
