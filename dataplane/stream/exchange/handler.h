// Handlers. A handler produces the response of an exchange after the request filters have run: from
// a backend, from the cache, from a file. It is one const table of functions, and knows no codec.
//
// A handler responds with exchange_send_headers(), directly followed by exchange_send_body()
// (the slice may be empty). It sends further slices while exchange_can_send(), and ends with
// exchange_finish(). If it returns to the event loop before that, it calls `downstream->flow` last,
// which starts the client's timeout. exchange_refuse() ends the exchange at any point.
#pragma once

#include "dataplane/stream/exchange/body/chain.h"
#include "dataplane/stream/exchange/route/hops.h"

struct handler {
    // Starts to handle the request. `handler_state` is not initialized. May end the exchange.
    void (*start)(struct exchange *exchange);
    // The result of exchange_can_send() may have changed. Returns false if the exchange has
    // ended. Otherwise the caller calls `downstream->flow`.
    bool (*flow)(struct exchange *exchange);
    // Releases what the handler holds. Runs once after `start`, however the exchange ends.
    void (*stop)(struct exchange *exchange);
    // Optional. Returns the state for `weirctl show connections`, until the response begins.
    const char *(*state)(const struct exchange *exchange);
    // Consumes a slice of the request body. Returns false if out of memory. Only a handler that
    // calls `downstream->start_body` needs it.
    bool (*body)(struct exchange *exchange, const struct body_slice *slice);
    // Optional. The default is HALF_CLOSE_IGNORED.
    enum exchange_half_close (*half_close)(struct exchange *exchange);
    // Optional. Runs before the response filters for every final response of the route, also for
    // an error before `start` or after `stop`.
    void (*response_headers)(struct exchange *exchange, const struct http_message *response,
                             struct header_edits *edits);
    // Optional, for a handler that delegates to handler_forward. Sees each slice of the response
    // to a POST before it is sent. The body of another response may bypass it.
    void (*response_body)(struct exchange *exchange, const struct body_slice *slice);
    // Optional. The response has begun. Returns true if the handler could finish it under another
    // configuration, in which the request has `route`. That may be NULL.
    bool (*may_migrate)(const struct exchange *exchange, const struct config_http_route *route);
    // Optional. Runs while headers are being sent. Returns true if the handler will send the body
    // in `coding` itself.
    bool (*use_coding)(struct exchange *exchange, enum config_coding coding);
};

static inline struct exchange *exchange_of_stream(struct http_stream *stream)
{
    return (struct exchange *)((uint8_t *)stream - offsetof(struct exchange, stream));
}

// Only for the exchange itself. Checks that the transition is allowed.
void exchange_set_state(struct exchange *exchange, enum exchange_state state);

// Claims memory for a request that has a handler. Returns false if it must be refused.
bool exchange_admit(struct exchange *exchange);
// Calls `downstream->start_body`, or delivers the body that a restart has kept.
bool exchange_start_body(struct exchange *exchange);
// Shows a slice of the request body to the filters and the mirror. Returns false if a filter
// refuses it, and the slice is then released.
bool exchange_filter_body(struct exchange *exchange, const struct body_slice *slice);

// Lets the handler, the earlier routes and the filters edit the response headers. It cannot fail.
enum error exchange_edit_headers(struct exchange *exchange, struct http_message *response,
                                 struct header_edits *edits);
// Runs the response filters and starts the body filters, which add to `edits`. The headers then go
// to the codec, unless a filter diverts the response.
enum error exchange_send_headers(struct exchange *exchange, const struct http_message *response,
                                 struct header_edits *edits);
// Passes the response to the codec, with the `response_line` of a filter.
bool exchange_send_with_line(struct exchange *exchange, const struct serialized_response *response,
                             const struct filter *filter);
// Sends headers that no filter has to see. The handler's `response_headers` does not run. Returns
// false if nothing was sent, and the caller must use exchange_send_headers().
static inline bool exchange_send_serialized(struct exchange *exchange,
                                            const struct serialized_response *response)
{
    const struct downstream_ops *downstream = exchange->downstream;
    const struct filter_link *links = exchange->filters.chain->response_headers;
    const struct filter *first = links[0].filter;
    bool has_filters = (first && (!first->response_line || links[1].filter)) ||
                       exchange->filters.earlier ||
                       (hops_have_moved(exchange) && hops_keep_headers(exchange));
    bool may_get_error_page = response->status >= 400;
    if (has_filters || may_get_error_page || body_chain_filters(exchange) & BODY_SET_REQUIRED ||
        !downstream->send_serialized ||
        !(first ? exchange_send_with_line(exchange, response, first)
                : downstream->send_serialized(exchange, response)))
        return false;
    exchange->stream.status = response->status;
    exchange_set_state(exchange, EXCHANGE_RESPONDING);
    return true;
}

// Consumes a slice of the response body. Returns false if out of memory.
static inline bool exchange_send_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct body_link *link = exchange->body.first;
    return link ? link->filter->send(link, slice)
                : exchange->downstream->send_body(exchange, slice);
}

// Returns true if the handler may send another slice.
static inline bool exchange_can_send(const struct exchange *exchange)
{
    return exchange->body.first ? body_can_send(exchange, exchange->body.first)
                                : exchange->downstream->can_send(exchange);
}

// Returns how large the next slice can be without waiting in memory. It may be 0.
static inline uint32_t exchange_window(struct exchange *exchange)
{
    return exchange->body.first ? body_window(exchange, exchange->body.first)
                                : exchange->downstream->window(exchange);
}

// Returns the connection to which the next bytes of the body may be spliced, or NULL.
static inline struct connection *exchange_splice_target(struct exchange *exchange)
{
    bool is_read = exchange->body.first && !body_is_transparent(exchange->body.first);
    return is_read || !exchange->downstream->splice_target
               ? NULL
               : exchange->downstream->splice_target(exchange);
}

// For a handler that can seek. Returns how many of the next bytes of the body it must leave out.
static inline uint64_t exchange_skip_body(struct exchange *exchange)
{
    struct body_link *link = exchange->body.first;
    return link && link->filter->skip_input ? link->filter->skip_input(link) : 0;
}

// Stops the handler, and ends the exchange. What the body filters hold is sent before the stream
// closes. The handler must treat the exchange as gone in either case.
void exchange_finish(struct exchange *exchange, bool complete);
// Stops the current handler, and ends the exchange with a local response.
void exchange_respond(struct exchange *exchange, const struct config_answer *answer);

// The handler must treat the exchange as gone after each of the next three calls.

// Leaves the request to the other action of its route, or else responds with 404.
void exchange_decline(struct exchange *exchange);
// Routes the request again, from route `first` on unless that is CONFIG_NONE. `path` may be NULL.
void exchange_reroute(struct exchange *exchange, const struct text_template *path, uint32_t first);
// Routes the request again with this path and its own query. See target_keeps_overrides().
void exchange_reroute_path(struct exchange *exchange, struct span path, bool keeps_overrides);

// Implements upstream_ops.reroute. After true, the exchange may be gone.
bool exchange_restart(struct exchange *exchange);

// Matches the request as if it had this path, from route `first` on unless that is NULL. Returns
// the reason if such a request would be refused.
enum refusal exchange_match_path(struct exchange *exchange, struct span path,
                                 const struct config_http_route *first, struct route_match *match);
// Expands a whole target. It is valid until the worker's next expansion.
bool exchange_expand_target(struct exchange *exchange, const struct text_template *template,
                            struct span *target);

// Returns the status of the error whose page the request is on its way to, or 0.
uint16_t exchange_error_status(const struct exchange *exchange);

// For a body filter that discards a response. The handler cannot stop while it sends headers, so
// the last two only divert the exchange. The reroute follows when the handler has finished.

// Returns true if a server's response leads to another route. `*redirect` is then its
// X-Accel-Redirect, or NULL for an error page.
bool reroute_wants_response(const struct exchange *exchange, const struct http_message *response,
                            const struct http_field **redirect);
enum error reroute_response(struct exchange *exchange, const struct http_message *response,
                            const struct http_field *redirect);
// Enters the current route again, without the request's range and conditions.
enum error reroute_unconditionally(struct exchange *exchange);
