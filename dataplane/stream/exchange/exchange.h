// One request and its response, between a downstream codec and a handler. The exchange routes the
// request, runs its filter chain, and then responds locally or starts a handler (handler.h). It
// knows no connection: the codec calls the functions below, and gets results through
// downstream_ops.
//
// A function that "may end the exchange" can call `close` before it returns.
#pragma once

#include "dataplane/stream/exchange/claim.h"
#include "dataplane/stream/filter/chain.h"
#include "dataplane/stream/route/route.h"
#include "dataplane/stream/upstream/upstream.h"

struct body_link;
struct body_plan;
struct buffered_request;
struct cache_worker;
struct compressor;
struct error_page_lender;
struct exchange;
struct file_readers;
struct file_types;
struct handler;
struct mirror;
struct mirror_pool;
struct reroute;
struct restart;

#define HANDLER_STATE_SIZE 512u

#define SERIALIZED_BODY_MAX  3072u
#define SERIALIZED_LINES_MAX 1024u // of `more_lines`

// A response of known length whose headers are in the form of HTTP/1.1 already.
struct serialized_response {
    uint16_t status;
    struct span head;       // the status line and header lines, each with CRLF
    struct span more_lines; // further header lines; neither part has framing or hop-by-hop headers
    uint64_t body_size;
    struct span body; // the whole body, if it is at most SERIALIZED_BODY_MAX bytes; or empty
};

// What a codec does for one stream. Framing, keep-alive and the client's timeouts are its own.
struct downstream_ops {
    // The handler is ready for the request body. The codec delivers what it already has. Returns
    // false if that has ended the exchange.
    bool (*start_body)(struct exchange *exchange);
    // Returns true if the codec accepts a slice of the response.
    bool (*can_send)(const struct exchange *exchange);
    // Returns how many bytes of the response can be sent without waiting in memory.
    uint32_t (*window)(struct exchange *exchange);
    // The result of exchange_accepts_body() may have changed, or there was progress.
    void (*flow)(struct exchange *exchange);
    // Sends a 1xx response, or drops it.
    void (*send_interim)(struct exchange *exchange, const struct http_message *response);
    // `send_body` or `upgrade` follows in the same event-loop iteration or the next, so the codec
    // may send both together. After an error nothing was sent.
    enum error (*send_headers)(struct exchange *exchange, const struct http_message *response,
                               const struct header_edits *edits);
    // Optional: a faster form of `send_headers`, which also copies `response->body`. Returns false
    // if it has sent nothing, and the caller must use `send_headers`.
    bool (*send_serialized)(struct exchange *exchange, const struct serialized_response *response);
    // Returns false if out of memory.
    bool (*send_body)(struct exchange *exchange, const struct body_slice *slice);
    // Optional. Returns the connection if it takes the bytes of a body of known length as they are,
    // and can be spliced to; otherwise NULL.
    struct connection *(*splice_target)(struct exchange *exchange);
    // This many bytes of the body have been spliced to that connection.
    void (*spliced)(struct exchange *exchange, uint32_t size);
    // The stream becomes a tunnel, and `rest` is the server's first data. The codec takes the
    // server connection with upstream_detach(), and calls exchange_cancel().
    void (*upgrade)(struct exchange *exchange, struct piece rest);
    // Optional. Gives a copy of the stream the `env`, the `listener`, the trust and the client
    // address that a new request would get. Returns NULL if that would be refused. A codec with
    // this function holds a reference to `env->backends`, which the exchange moves with `env`.
    const struct exchange_env *(*bind_newest)(struct http_stream *stream);
    // The exchange has ended, and its memory is the codec's again. Without `complete`, the codec
    // resets the stream.
    void (*close)(struct exchange *exchange, bool complete);
};

// Request buffering (body/buffered_request.h). The hooks need `exchange->buffered_request`.
struct buffering_hooks {
    // Reads an awaited body, and wakes the filter when there is enough. May end the exchange.
    void (*receive)(struct exchange *exchange);
    bool (*add)(struct exchange *exchange, const struct body_slice *slice); // as handler.body
    uint32_t (*window)(const struct exchange *exchange); // as exchange_body_window()
    void (*destroy)(struct exchange *exchange);
};

// Request mirroring (forward/mirror.h). No hook ends the exchange.
struct mirror_hooks {
    // Decides whether to copy a request whose route has a mirror. Sets `exchange->mirror` if the
    // copy needs the request body.
    void (*begin)(struct exchange *exchange);
    // Adds a slice of the request body to `exchange->mirror`. The slice stays the caller's.
    void (*add_body)(struct exchange *exchange, const struct body_slice *slice);
    // Drops `exchange->mirror`, because the rest of the body will not come.
    void (*abandon)(struct exchange *exchange);
};

// Follows an exchange that is only explained.
struct exchange_observer {
    // The request has a new hop. `request` is what was matched if the hop moves the request, and
    // otherwise NULL. Only then may the call use the router.
    void (*hop_added)(struct exchange *exchange, const struct hop *hop,
                      const struct route_request *request);
    // A handler looks a file up.
    void (*looks_up)(struct exchange *exchange, const char *root, const char *path);
};

// What the exchanges of one worker share under one configuration. All pointers are borrowed.
struct exchange_env {
    const struct filter_env *filters;
    const struct filter_chains *chains;
    // By route, NULL where it responds locally. One more follows for the backend of a listener.
    const struct handler *const *handlers;
    const struct body_plan *body_filters;
    const struct buffering_hooks *buffering;
    const struct mirror_hooks *mirroring;
    struct router *router;
    struct backend_set *backends;
    const struct placement *placement; // the slots of the counters
    struct error_page_lender *error_pages;
    struct mirror_pool *mirrors;
    struct cache_worker *cache; // NULL: the node has no cache
    struct file_readers *files;
    const struct file_types *file_types;
    struct compressor *compressor;
    struct claims *claims;
    // NULL in a worker. With an observer there are no counters, claims, hooks or error pages.
    const struct exchange_observer *observer;
};

// state.c has the transitions.
enum exchange_state {
    EXCHANGE_ROUTING,    // the request arrives, or passes its filters and guards
    EXCHANGE_PAUSED,     // a filter holds it until a time
    EXCHANGE_WAITING,    // a filter holds it until an event
    EXCHANGE_HANDLING,   // a handler runs, and has sent no headers
    EXCHANGE_DIVERTING,  // its response is being discarded, and another route follows
    EXCHANGE_RESPONDING, // the codec has its headers
    EXCHANGE_DRAINING,   // the codec has headers, and no handler runs
    EXCHANGE_ENDED,
};

// See body/chain.h.
struct body_chain {
    struct body_link *first; // owned; NULL: the body goes directly to the codec
    uint32_t added;          // the set of body_chain_require()
    bool busy;               // a link's own task is running, so the exchange must not end yet
    bool broken;             // the stream must be reset
};

// See hops.h.
struct hop_list {
    struct hop first;
    struct hop *own; // the latest that has moved the request
    struct hop *due; // the first that has not passed, or NULL
    struct hop *last;
    struct filter_run *run;  // the guards of `due` if that is not `own`; NULL: they have not begun
    struct reroute *reroute; // owned; NULL: the request is on its first route
    uint32_t count;          // after `own`
};

// Embedded in the codec's stream. The codec fills in `stream.sent`, `stream.peer`,
// `stream.client_address` and `stream.sent_bytes`. The groups are as in struct http_stream.
// clang-format off
struct exchange {
    struct http_stream stream;
    const struct exchange_env *env; // changes with `stream.binding`; NULL until exchange_bind()
    FIELD_GROUP(exchange_once, once,
        const struct downstream_ops *downstream;
        struct upstream_origin *origin;
        struct restart *restart; // owned; NULL: it has not started again in a newer configuration
        struct mirror *mirror;   // the copy that collects the request body, or NULL
        uint64_t queued_ns;      // since when it has been queued before a restart, or 0
        struct claim claim;
        uint32_t window_bytes; // of its HTTP/2 streams; the codec sets its own part
        uint8_t state;         // enum exchange_state
        bool was_mirrored;     // a mirror has had its chance to copy the request
        bool client_closed;    // the client has stopped sending, so a retry may be of no use
    );
    FIELD_GROUP(exchange_trail, trail,
        struct hop_list hops;
        struct filter_run filters;
        struct body_chain body;
        // One reference, if the request's server is not of its own configuration, or it has
        // migrated. Its records point to that server.
        struct backend_set *newer_backends;
        struct buffered_request *buffered_request; // NULL: the request body is streamed
        struct timer pause_timer;                  // resumes the filters
        uint64_t paused_ns;                        // when the pause began
        bool body_held;                            // a filter has asked for the buffered body
        bool body_awaited;                         // that filter waits for more of it
        bool body_taken;                           // a handler has begun to read the request body
        bool drops_body;                           // rerouting has made it a request without a body
    );
    FIELD_GROUP(exchange_routed, routed,
        const struct handler *handler; // chosen by routing; NULL: the response is local
        uint32_t backend;              // the index that routing chose, or CONFIG_NONE
        uint32_t prefix_size;          // as in struct route_match
    );
    // These two belong to the handler.
    struct upstream upstream;
    _Alignas(8) uint8_t handler_state[HANDLER_STATE_SIZE];
};
// clang-format on

static inline struct scratch *exchange_scratch(const struct exchange *exchange)
{
    return exchange->env->backends->pool->scratch;
}

static inline struct buffers *exchange_memory(const struct exchange *exchange)
{
    return exchange_scratch(exchange)->buffers;
}

// Returns true between `start` and `stop` of the handler.
static inline bool exchange_is_handling(const struct exchange *exchange)
{
    return exchange->state >= EXCHANGE_HANDLING && exchange->state <= EXCHANGE_RESPONDING;
}

// Returns true once the codec has the headers of the final response.
static inline bool exchange_has_responded(const struct exchange *exchange)
{
    return exchange->state == EXCHANGE_RESPONDING || exchange->state == EXCHANGE_DRAINING;
}

// A request begins to arrive. `origin` is borrowed until the exchange ends.
void exchange_init(struct exchange *exchange, const struct downstream_ops *downstream,
                   struct upstream_origin *origin, uint64_t now_ns);
// Ties the exchange to a configuration, once its headers are complete or never will be. This must
// precede all calls below.
void exchange_bind(struct exchange *exchange, const struct exchange_env *env,
                   const struct config_listener *listener);

// Calls claim_acquire() for a request or a tunnel, and logs a refusal. The names may be NULL.
bool exchange_claim(const struct exchange_env *env, struct claim *claim,
                    const struct claim_request *request, const char *route, const char *backend);

// The request headers are complete and valid. May end the exchange.
void exchange_start(struct exchange *exchange);
// Delivers a slice of the request body. Returns false if that has ended the exchange.
bool exchange_receive_body(struct exchange *exchange, const struct body_slice *slice);
// Releases a slice that nothing will read.
void exchange_drop_body(struct exchange *exchange, const struct body_slice *slice);
// The codec has sent or received something: updates flow control and timeouts on both sides. May
// end the exchange.
void exchange_flow(struct exchange *exchange);

// Implements filter_host.wake.
void exchange_wake(struct http_stream *stream);

// Moves a response that has begun to a newer configuration if it can, so that its own may be freed.
// Only for a codec with `bind_newest`.
void exchange_migrate(struct exchange *exchange, const struct exchange_env *env,
                      const struct config_listener *listener);

// Ends the exchange with an error response, or with a reset if the response has begun.
void exchange_refuse(struct exchange *exchange, enum refusal reason);
// Ends the exchange without a response, and without a call of `close`.
void exchange_cancel(struct exchange *exchange, enum refusal reason);

// What it means that a client has stopped sending after a complete request.
enum exchange_half_close {
    HALF_CLOSE_IGNORED,   // the exchange continues in any case
    HALF_CLOSE_TOLERATED, // it may continue if the client seems to be still reading
    HALF_CLOSE_ABORTS,    // the request is waiting for a server, and is not worth one
};
enum exchange_half_close exchange_half_close(struct exchange *exchange);

// Returns how many bytes of the request body the codec should read at once. It may be 0.
static inline uint32_t exchange_body_window(struct exchange *exchange)
{
    return exchange->buffered_request ? exchange->env->buffering->window(exchange)
                                      : upstream_window(&exchange->upstream);
}

static inline bool exchange_accepts_body(const struct exchange *exchange)
{
    return exchange->buffered_request ? exchange->env->buffering->window(exchange) > 0
                                      : exchange->upstream.accepts_body && !exchange->drops_body;
}

// Returns true if the exchange cannot progress until the client sends more of its body. A gRPC
// client may pause between messages.
static inline bool exchange_awaits_body(const struct exchange *exchange)
{
    if (exchange->buffered_request)
        return exchange_accepts_body(exchange);
    return upstream_awaits_body(&exchange->upstream) && !upstream_may_be_quiet(&exchange->upstream);
}

// Returns the state of a started exchange, as `weirctl show connections` names it.
const char *exchange_state(const struct exchange *exchange);
