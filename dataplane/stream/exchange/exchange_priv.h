// Shared by the files of the exchange.
#pragma once

#include "dataplane/stream/exchange/handler.h"

// exchange.c

void exchange_stop_handler(struct exchange *exchange);
// Lets the handler, the earlier routes and the filters edit the response headers. It cannot fail.
enum error exchange_edit_headers(struct exchange *exchange, struct http_message *response,
                                 struct header_edits *edits);
// Shows a slice of the request body to the filters and the mirror. Returns false if a filter
// refuses it, and the slice is then released.
bool exchange_filter_body(struct exchange *exchange, const struct body_slice *slice);
// Holds the request until `stream.resume_ns`, or with `waits` until a filter wakes it.
void exchange_pause(struct exchange *exchange, bool waits);

// routing.c

// How a request comes to a route.
struct route_entry {
    enum hop_kind kind;
    const struct config_http_route *first; // where matching starts, or NULL
    uint64_t began_ns;                     // the route's timeout counts from this time
    uint8_t overrides;                     // enum config_guard: of the routes that it has left
    bool is_expanded;                      // its new path depends on the request or on a server
    bool is_listener_page;                 // it is an error page that the route has not named
    bool names_target;                     // as in struct hop
};

// Routes the request, and runs its hops. May end the exchange.
void exchange_enter_route(struct exchange *exchange, const struct route_entry *entry);
// Passes a request whose hops have passed to the handler, or to the local response of its route.
void exchange_run_route(struct exchange *exchange);

// hops.c

// Appends a copy of `hop`, with a copy of `path`. A hop that moves the request becomes its own hop.
// Returns false after hops_fail().
bool hops_add(struct exchange *exchange, const struct hop *hop, struct span path);
// Makes hops_run() refuse the request before any further guard runs. The first reason counts.
void hops_fail(struct exchange *exchange, enum refusal reason);
// Records that a guard has refused the request on its current route.
void hops_mark_refused(struct exchange *exchange);

// guards.c

// Adds the hops of the rivals of the request's own match.
void guards_add_rivals(struct exchange *exchange, const struct route_match *match);
// Adds that of the route that would match if a reroute had not skipped it.
void guards_add_skipped_routes(struct exchange *exchange);
// Returns true if the handler of an error page would serve the target that `refused_on` has
// refused.
bool guards_would_serve_refused(struct exchange *exchange,
                                const struct config_http_route *refused_on);

// server_targets.c

// Adds the targets that the server of the request's route derives.
void server_targets_add(struct exchange *exchange);

// destination.c

// Adds the guards of the URL in Destination, if the request has that header.
void destination_add_targets(struct exchange *exchange);

// reroute.c

// Enters the current route again, as a GET without a body.
void reroute_as_get(struct exchange *exchange);
// Like hops_take_error_page(), for the refusal of an authentication server, whose challenge the
// client still gets.
bool reroute_refusal(struct exchange *exchange, const struct http_message *refusal);
// Returns true if a server's response leads to another route. It then sets `*error`.
bool reroute_response(struct exchange *exchange, const struct http_message *response,
                      enum error *error);
// Diverts the handler's response, and then enters the current route again without the request's
// range and conditions.
enum error reroute_unconditionally(struct exchange *exchange);

// Returns true if a request that has moved is still complete, and no response has led it there.
bool hops_can_restore_request(const struct exchange *exchange);
// Sets the request of `stream` to the one that the client has sent.
void hops_get_original(const struct exchange *exchange, struct http_stream *stream);

// restart.c

// Implements upstream_ops.reroute. After true, the exchange may be gone.
bool exchange_restart(struct exchange *exchange);
// Calls `downstream->start_body`, or delivers the body that a restart has kept.
bool exchange_start_body(struct exchange *exchange);
// Returns true if an earlier route may have copied the request.
bool restart_was_mirrored(const struct exchange *exchange);
void restart_destroy(struct exchange *exchange);

// forward.c: the steps of forwarding, for the exchange's own upstream request or for a subrequest.

void forward_init(struct exchange *exchange, struct upstream *upstream,
                  const struct upstream_ops *ops, uint32_t backend);
// Returns the hash by which a backend balances the request.
uint64_t forward_hash(const struct exchange *exchange, const struct config_backend *backend);
// Implements upstream_ops.select.
struct server *forward_select(struct exchange *exchange, struct upstream *upstream);
// Adds the edits of the filters to `edits`, and passes them to `use` with the route's rewrites.
void forward_edit_request(struct exchange *exchange, struct upstream *upstream,
                          struct header_edits *edits,
                          void (*use)(struct upstream *upstream, struct http_changes *changes));
// Records the number and the times of the attempts in the stream.
void forward_record(struct exchange *exchange, const struct upstream *upstream);

// local_reply.c

// Sends a whole local response. Returns false if it cannot be serialized.
bool local_reply_send(struct exchange *exchange, const struct config_answer *answer);

// Sends the whole response of a filter. Returns false if it cannot be serialized.
bool local_reply_send_filters(struct exchange *exchange, const struct filter_reply *reply);

// acme_reply.c

// Returns true if the request was a CA's validation request, and has been answered.
bool acme_reply_send(struct exchange *exchange);

// filter_fetch.c: as in struct filter_host.

struct filter_fetch *filter_fetch_start(const struct filter_fetch *request);
void filter_fetch_end(struct filter_fetch *fetch);

static inline struct exchange *exchange_of_stream(struct http_stream *stream)
{
    return (struct exchange *)((uint8_t *)stream - offsetof(struct exchange, stream));
}

// grpc_reply.c

// Ends a gRPC call with the status for `answer` and the stream's error reason, also if its response
// has begun. Returns false if the stream must be reset.
bool grpc_reply_send(struct exchange *exchange, const struct config_answer *answer);
// Gives a call that has ended without `grpc-status` the status that its client sees.
void grpc_reply_settle(struct http_stream *stream);

// error_reply.c

struct error_reply {
    uint16_t status;
    const char *content_type;
    struct piece body; // consumed by sending
};

// The headers of a server's response that its error page keeps. NULL follows them.
extern const char *const error_reply_kept_headers[];

// Returns the entry of the route or of the listener for `status`, or NULL. Sets `*path` to the
// template of its `reroute`.
const struct config_error_page *error_reply_page(const struct exchange *exchange, uint16_t status,
                                                 const struct text_template **path);
// Returns true if the route or the listener has a file for `status`. With `intercepts`, the page
// must also be meant for the responses of servers. The caller then sends the reply.
bool error_reply_find(struct exchange *exchange, uint16_t status, bool intercepts,
                      struct error_reply *reply);
// Makes `response` the headers of the reply, which is local. It drops the body for HEAD.
void error_reply_describe(struct exchange *exchange, struct error_reply *reply,
                          struct http_message *response, struct header_edits *edits);

// buffered_request.c: for handler_forward, in place of the direct calls of its upstream request.

// Implements filter_host.hold_body.
bool buffered_request_hold(struct http_stream *stream, uint64_t limit, struct filter_body *body);
// Returns true if a filter has asked for the body.
bool buffered_request_is_held(const struct exchange *exchange);
// Returns true while that filter waits for it.
bool buffered_request_is_awaited(const struct exchange *exchange);
// Reads an awaited body, and wakes the filter when there is enough. May end the exchange.
void buffered_request_receive(struct exchange *exchange);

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

static inline struct buffers *exchange_memory(const struct exchange *exchange)
{
    return exchange_scratch(exchange)->buffers;
}

static inline bool exchange_uses_cgi(const struct exchange *exchange)
{
    const struct config_backend *backend =
        &exchange->stream.env->config->backends[exchange->backend];
    return config_protocol_is_cgi(backend->connections.protocol);
}

// Returns true if a body to or from `exchange->backend` is buffered.
static inline bool exchange_buffers(const struct exchange *exchange,
                                    enum config_buffering_mode mode)
{
    return mode == CONFIG_BUFFERING_AUTO ? exchange_uses_cgi(exchange)
                                         : mode == CONFIG_BUFFERING_ON;
}

// metrics.c

// Counts an exchange that has ended.
void exchange_count(struct exchange *exchange);
// Lists the error or the delay of a request among the recent failures, unless that has been done.
void exchange_record_failure(struct exchange *exchange);

// admit.c

// Claims memory for a request that has a handler. Returns false if it must be refused.
bool exchange_admit(struct exchange *exchange);
