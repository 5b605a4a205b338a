// The chain of body filters between a handler and the codec. A filter that applies
// to a response adds a link to the chain. Without links, the handler talks to the codec directly.
//
// A link pauses its input while it cannot pass bytes on. If the handler finishes first, the
// exchange lives on until every link has passed on its last slice.
// docs/design/proxy.md#body-filters
#pragma once

#include "dataplane/stream/exchange/exchange.h"

enum body_need {
    BODY_UNUSED,
    BODY_OPTIONAL, // a serialized response may bypass the filter
    BODY_REQUIRED,
};

// Every hook but `start` is optional, except that a filter with a link needs `send` and `destroy`.
struct body_filter {
    // Runs at prepare time, for each listener and for each route. The other argument is NULL.
    enum body_need (*need)(const struct config *config, const struct config_listener *listener,
                           const struct config_http_route *route);
    // Implements body_chain_rewrites().
    uint64_t (*rewrites)(const struct exchange *exchange, const struct http_message *response,
                         const struct header_edits *edits);
    // Sees the headers of the final response, and may change them and call body_chain_append().
    enum error (*start)(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits);
    // Consumes a slice. Returns false if the response cannot continue.
    bool (*send)(struct body_link *link, const struct body_slice *slice);
    // These two are as in struct downstream_ops. Without them, the next link decides.
    bool (*can_send)(const struct body_link *link);
    uint32_t (*window)(const struct body_link *link);
    // Returns true if the next bytes may bypass the link, by splicing.
    bool (*is_transparent)(const struct body_link *link);
    // Returns how many of the next bytes the link would drop, and counts them as received.
    uint64_t (*skip_input)(struct body_link *link);
    // The next link may accept more. Returns the reason if the response cannot continue.
    enum refusal (*flow)(struct body_link *link);
    void (*destroy)(struct body_link *link);
    bool may_migrate; // its link has no pointer into a configuration
};

// One filter's part in one response. The filter embeds it in its state.
struct body_link {
    const struct body_filter *filter;
    struct exchange *exchange;
    struct body_link *next; // NULL: the codec
    bool started;           // it has passed on a slice, which makes the codec send the headers
    bool ended;             // it has passed on the last slice
};

// A set of filters has one bit for each row of the table, and this bit for BODY_REQUIRED.
#define BODY_SET_REQUIRED (1U << 31)

// The body filters of one configuration. The exchange knows no filter by name.
struct body_plan {
    const struct body_filter *const *filters; // the table, from the handler to the codec
    uint32_t always;                          // the set that is added to any other
    uint32_t sets[];                          // one for each route, and then one for each listener
};

// Returns the set of filters that see the response.
static inline uint32_t body_chain_filters(const struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config *config = stream->env->config;
    const uint32_t *sets = exchange->env->body_filters->sets;
    return exchange->body.added | (stream->route ? sets[stream->route->index] : 0) |
           sets[config->http_route_count + (stream->listener - config->listeners)];
}

// Makes a filter of the table see the response of this exchange, whatever its route needs.
void body_chain_require(struct exchange *exchange, const struct body_filter *filter);
// Returns 0 unless a filter would replace the body of such a response. Otherwise it returns those
// of HTTP_CONDITIONS that say nothing about what the client gets. `edits` may be NULL.
uint64_t body_chain_rewrites(const struct exchange *exchange, const struct http_message *response,
                             const struct header_edits *edits);

// For the exchange.

// Runs `start` of the filters, until one fails or diverts the response.
enum error body_chain_start(struct exchange *exchange, struct http_message *response,
                            struct header_edits *edits);
// Runs `flow` of the links. After a failure the chain is broken.
void body_chain_flow(struct exchange *exchange);
// The handler has stopped. Returns true if the chain has ended too, whole or broken.
bool body_chain_settle(struct exchange *exchange, bool complete);
void body_chain_destroy(struct exchange *exchange);

// For filters.

void body_chain_append(struct exchange *exchange, struct body_link *link,
                       const struct body_filter *filter);
// Makes the response end with a reset. The caller then calls exchange_flow().
void body_chain_break(struct exchange *exchange, enum refusal reason);
// Passes a slice to the next link. Returns false if the response cannot continue.
bool body_pass(struct body_link *link, const struct body_slice *slice);
// Passes the last slice, with the trailers that trailers_keep() has serialized.
bool body_pass_last(struct body_link *link, struct piece data, const struct piece *trailers);
// Returns true if the next link accepts a slice. It always accepts the first one.
bool body_can_pass(const struct body_link *link);

// These three start at `link`, which is NULL for the codec.
bool body_can_send(const struct exchange *exchange, const struct body_link *link);
uint32_t body_window(struct exchange *exchange, const struct body_link *link);
bool body_is_transparent(const struct body_link *link);

static inline struct transport *body_transport(const struct body_link *link)
{
    return link->exchange->stream.env->transport;
}

// In these three, an empty piece has no buffer.

// Appends a copy of `more` to a piece. Returns false if out of memory.
bool body_piece_append(struct buffers *buffers, struct piece *piece, struct span more);
// Moves `*more` to the end of a piece. Returns false if out of memory.
bool body_piece_move(struct buffers *buffers, struct piece *piece, struct piece *more);
// Removes the first bytes of a piece.
void body_piece_consume(struct buffers *buffers, struct piece *piece, size_t size);
