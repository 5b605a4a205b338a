// One request and its response as filters see them, independent of the protocol version and of any
// connection. A stream belongs to one worker. All pointers are borrowed until the stream ends.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/filter/hop.h"
#include "dataplane/stream/http/grpc.h"
#include "dataplane/stream/http/identity.h"
#include "dataplane/stream/http/receipts.h"
#include "dataplane/stream/observe/access_log.h"
#include "dataplane/stream/route/route.h"
#include "dataplane/stream/upstream/backend.h"

struct attempt_log;
struct bans;
struct filter_host;
struct filter_mark;
struct filter_reply;
struct header_edits;
struct helper_inbox;
struct matcher;

#define REQUEST_ID_SIZE   32u
#define ERROR_ID_SIZE_MAX 64u
#define EXPANSIONS_SIZE   BUFFER_LARGE_SIZE // as large as a serialized header block

// What all streams of one worker share under one configuration.
struct filter_env {
    const struct config *config;
    const struct stream_counters *counters; // the worker's
    struct transport *transport;            // the worker's, for the time
    struct random *random;                  // the worker's
    const struct templates *templates;
    struct matcher *matcher; // the worker's, for maps and `when`; NULL: there are none
    uint8_t *expansions; // the worker's EXPANSIONS_SIZE bytes for the values of one header block
    const struct placement *placement;
    struct bans *bans; // NULL: no client can be banned
    const struct filter_host *host;
    struct helper_inbox *helpers; // the worker's
    void *const *shared;          // by FILTER_INDEX: the results of `create_shared`
    void *const *locals;          // by FILTER_INDEX: the worker's `local_size` bytes
    bool forwards_subject;        // some listener asks for client certificates
};

enum http_peer_property {
    PEER_SUBJECT, // of the client certificate
    PEER_SNI,
    PEER_TLS_VERSION,
    PEER_LOCAL_PORT, // the port that the client connected to
};

// The other end of the connection that carries a stream.
struct http_peer {
    struct span text; // its address as text; empty on a Unix socket
    uint16_t port;    // host byte order
    bool trusted;     // its forwarding headers are passed on
    bool encrypted;   // by TLS or QUIC
    // Writes a property as terminated text. Returns false if the connection does not have it.
    bool (*describe)(const struct http_peer *peer, enum http_peer_property property, char *out,
                     size_t size);
    void *codec; // private to the downstream codec
};

// When the stream reached each point; 0: it did not.
struct http_stream_times {
    uint64_t began_ns; // first byte of the request
    uint64_t whole_ns; // end of the request headers
    // Since when the client has waited for Weir. It is 0 while the request's body is incomplete.
    uint64_t ready_ns;
    uint64_t responded_ns; // response headers to the client
};

// When the last attempt at a server reached each point; 0: it did not.
struct http_server_times {
    uint64_t asked_ns;     // its start
    uint64_t connected_ns; // its new connection
    uint64_t answered_ns;  // response headers from the server
};

// clang-format off
// Declares fields that are used by their own names, and all together as `struct type name`.
#define FIELD_GROUP(type, name, ...) \
    union { struct { __VA_ARGS__ }; struct type { __VA_ARGS__ } name; }

#define STREAM_FACTS(name) struct name##_facts name;

// Every field is in the group of its lifetime. A request that moves to another route or
// configuration resets whole groups, and nothing is copied field by field (exchange/move/move.c).
struct http_stream {
    // What the client sent. While a reroute has changed the target or the method, this is the
    // changed request, and the client's is set aside for the log and for a restart.
    FIELD_GROUP(stream_sent, sent,
        struct http_message request; // incomplete if `times.whole_ns` is 0
        struct span received_head;   // the request's header block as it arrived
        struct span original_path;   // before normalization; empty: unchanged, or not needed
        bool is_fragment;            // the request comes from an ESI include
        bool grpc;                   // the request is a gRPC call
    );
    // The connection as one configuration sees it. A move to a newer one replaces this group.
    FIELD_GROUP(stream_binding, binding,
        const struct filter_env *env;
        const struct config_listener *listener;
        struct http_peer peer;
        struct ip_address client_address; // the peer, or the client that trusted proxies name
    );
    // What a request has or does only once. No move resets it, so it must not point into a
    // configuration.
    FIELD_GROUP(stream_once, once,
        struct http_stream_times times;
        uint64_t deadline_ns; // for the whole response, or DEADLINE_NONE; a reroute sets it again
        const struct receipts *receipts; // from an older configuration, or NULL
        const struct attempt *attempt;   // the servers that were tried
        char *attempts;                  // owned: see attempt_list_add()
        uint64_t sent_bytes;             // of the response so far, with headers and framing
        char id[REQUEST_ID_SIZE];        // generated request ID; starts with 0 if there is none
        uint16_t status;                 // sent to the client; 0: none yet
        uint8_t delay; // enum cause: why it was slow, unless an attempt or an error explains that
        bool is_recorded;     // see exchange_record_failure()
        bool client_deadline; // `deadline_ns` comes from the `grpc-timeout` of a call
        FEATURE_ONCE_FACTS(STREAM_FACTS)
    );
    // What its routes so far have made of it. A reroute keeps this, because a login or a rate limit
    // of an earlier route still counts. A restart resets it.
    FIELD_GROUP(stream_trail, trail,
        struct hop *hop; // whose filters are running; otherwise that of `route`
        // If rerouting has changed the target or the method, these two have what the client sent.
        const struct http_message *original_request; // or NULL
        struct span original_target;                 // with its query; or empty
        const struct backend *backend;    // NULL until the request is handed to one
        uint64_t resume_ns;               // set by filter_pause() and filter_wait()
        const struct filter_reply *reply; // set by filter_reply()
        struct filter_mark *marks;        // the latest, or NULL
        struct identity *identity;        // one reference; NULL: the client is not authenticated
        struct attempt_log *attempt_log;  // NULL: attempts are not recorded
        const char *cache_reason;         // static: why the response was not cached, or NULL
        char *script_root;                // owned: `cgi.root` without symbolic links, or NULL
        // These two are set while `response-headers` apply.
        const struct http_message *response;
        const struct header_edits *response_edits;
        struct http_server_times server_times;
        uint64_t body_bytes; // of the request so far, without framing
        FEATURE_FACTS(STREAM_FACTS)
        uint8_t tries;       // attempts at all backends
        bool body_ended;     // `request_body` has, or has had, the last slice
        bool grpc_open;      // a call's response has begun, and can end with trailers at any point
        uint8_t grpc_status; // enum grpc_status, of a call
    );
    // What the current route has made of it. A reroute and a restart reset this.
    FIELD_GROUP(stream_routed, routed,
        const struct config_http_route *route; // NULL: none matched
        struct route_captures captures;
        uint8_t refusal; // enum refusal: the reason for the response and the log
        uint8_t cache;   // enum cache_result
        bool proxied;    // the handler is a backend, not a local response
        bool local;      // the response is Weir's own
    );
};
_Static_assert(sizeof(struct stream_sent) + sizeof(struct stream_binding) +
               sizeof(struct stream_once) + sizeof(struct stream_trail) +
               sizeof(struct stream_routed) == sizeof(struct http_stream), "ungrouped field");
// clang-format on

// Returns the time between two points, or 0 unless both were reached.
static inline uint64_t elapsed_ns(uint64_t from_ns, uint64_t to_ns)
{
    return from_ns && to_ns > from_ns ? to_ns - from_ns : 0;
}

static inline uint64_t http_stream_now_ns(const struct http_stream *stream)
{
    return transport_now_ns(stream->env->transport);
}

// Returns the `max-body-size` of a request. `route` may be NULL.
static inline uint64_t http_max_body_bytes(const struct config_listener *listener,
                                           const struct config_http_route *route)
{
    return route && route->body_bytes ? route->body_bytes : listener->limits.body_bytes;
}

// Returns the longest wait for a response that is not slow.
static inline uint64_t http_stream_slow_ns(const struct http_stream *stream)
{
    return stream->route && stream->route->slow_ns ? stream->route->slow_ns : CONFIG_SLOW_NS;
}

// Returns the request with the method and the target that the client sent.
static inline const struct http_message *http_stream_original(const struct http_stream *stream)
{
    return stream->original_request ? stream->original_request : &stream->request;
}

// Returns the value of the first request header with this name, or an empty span.
static inline struct span http_stream_header(const struct http_stream *stream,
                                             enum http_field_id id)
{
    const struct http_message *request = &stream->request;
    const struct http_field *field = http_has(request, id) ? http_find(request, id, NULL) : NULL;
    return field ? http_value(request, field) : span_of(NULL, 0);
}

// Returns the client's X-Request-Id, or else an ID that is generated once for the stream.
struct span http_stream_request_id(struct http_stream *stream);

// Returns the same ID for an error response. It is empty if the client's ID is longer than
// ERROR_ID_SIZE_MAX or not a plain word, so a client cannot put its own text on the page.
struct span http_stream_error_id(struct http_stream *stream);
