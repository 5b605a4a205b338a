#include "dataplane/stream/exchange/route/match.h"

#include "base/placement/placement.h"

void routing_match(struct router *router, struct http_stream *stream,
                   const struct config_http_route *first, struct route_match *match)
{
    struct template_input variables;
    const struct route_request request = route_request_of(stream, first, &variables);
    router_find(router, &request, match);
}

struct span routing_hash_key(const struct http_stream *stream, enum config_hash_by by,
                             const char *name)
{
    const struct http_message *request = &stream->request;
    const struct http_field *field;
    struct span cookie;
    switch (by) {
    case CONFIG_HASH_BY_ADDRESS:
        break;
    case CONFIG_HASH_BY_HEADER:
        field = http_find_name(request, span_of_string(name), NULL);
        if (field)
            return http_value(request, field);
        break;
    case CONFIG_HASH_BY_COOKIE:
        if (http_cookie(request, span_of_string(name), &cookie))
            return cookie;
        break;
    case CONFIG_HASH_BY_PATH:
        return http_path(request);
    }
    return span_of(stream->client_address.bytes, sizeof(stream->client_address.bytes));
}

uint32_t routing_backend(const struct http_stream *stream, const struct config_http_route *route)
{
    if (!route)
        return stream->listener->backend;
    return route->split_count > 0
               ? placement_split(stream->env->config, route,
                                 routing_hash_key(stream, route->hash_by, route->hash_name))
               : route->backend;
}
