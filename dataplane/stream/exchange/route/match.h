// Finds the route and the backend of a request, without changing it.
#pragma once

#include "dataplane/stream/exchange/exchange.h"
#include "dataplane/stream/filter/variables.h"

// `variables` is the space for those of the result.
static inline struct route_request route_request_of(struct http_stream *stream,
                                                    const struct config_http_route *first,
                                                    struct template_input *variables)
{
    if (stream->env->matcher)
        *variables = http_stream_variables(stream);
    return (struct route_request){
        .variables = stream->env->matcher ? variables : NULL,
        .message = &stream->request,
        .listener = (uint32_t)(stream->listener - stream->env->config->listeners),
        .first = first,
        .client = &stream->client_address,
        .original_path = stream->original_path,
    };
}

// Matches the stream's request against the routes from `first` on, which may be NULL.
void routing_match(struct router *router, struct http_stream *stream,
                   const struct config_http_route *first, struct route_match *match);
// Returns the part of a request that `hash-by` names, or the client's address if it has none such.
struct span routing_hash_key(const struct http_stream *stream, enum config_hash_by by,
                             const char *name);
// Returns the backend of a route, or of the listener if that is NULL. CONFIG_NONE: it has none.
uint32_t routing_backend(const struct http_stream *stream, const struct config_http_route *route);
