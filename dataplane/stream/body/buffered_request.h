// Receives a whole request body before the upstream request starts, and then supplies it to that
// request. If the temporary file cannot take the body, the request starts early and is streamed.
//
// A filter can hold the body here before a handler starts. The request may still be rerouted, so
// the other filters and the mirror see a held body only as it leaves.
#pragma once

#include "dataplane/stream/exchange/handler.h"

extern const struct buffering_hooks buffering_hooks;

// Implements filter_host.hold_body.
bool buffered_request_hold(struct http_stream *stream, uint64_t limit, struct filter_body *body);

// For handler_forward, in place of the direct calls of its upstream request.

// Follows forward_init(). With `streams`, the upstream request does not wait for the rest of a held
// body. May end the exchange.
void buffered_request_start(struct exchange *exchange, bool streams);
// Implements handler.body. Trailers are dropped, because the server gets a body of known length.
bool buffered_request_add(struct exchange *exchange, const struct body_slice *slice);
// Implements handler.flow.
bool buffered_request_flow(struct exchange *exchange);
// Returns true while the upstream request waits for the end of the body.
bool buffered_request_is_collecting(const struct exchange *exchange);
void buffered_request_destroy(struct exchange *exchange);

static inline bool backend_is_cgi(const struct config *config, uint32_t backend)
{
    return backend != CONFIG_NONE &&
           config_protocol_is_cgi(config->backends[backend].connections.protocol);
}

// Returns true if a body to or from `exchange->backend` is buffered.
static inline bool exchange_buffers(const struct exchange *exchange,
                                    enum config_buffering_mode mode)
{
    return mode == CONFIG_BUFFERING_AUTO
               ? backend_is_cgi(exchange->stream.env->config, exchange->backend)
               : mode == CONFIG_BUFFERING_ON;
}
