// Shared by the files of the exchange.
#pragma once

#include "dataplane/stream/exchange/handler.h"

static inline bool exchange_filter_awaits_body(const struct exchange *exchange)
{
    return exchange->buffered_request && exchange->env->buffering->is_awaited(exchange);
}

// state.c

void exchange_stop_handler(struct exchange *exchange);

// exchange.c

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

// Returns true if a request that has moved is still complete, and no response has led it there.
bool hops_can_restore_request(const struct exchange *exchange);
// Sets the request of `stream` to the one that the client has sent.
void hops_get_original(const struct exchange *exchange, struct http_stream *stream);

// restart.c

// Returns true if an earlier route may have copied the request.
bool restart_was_mirrored(const struct exchange *exchange);
void restart_destroy(struct exchange *exchange);

// local_reply.c

// Sends a whole local response. Returns false if it cannot be serialized.
bool local_reply_send(struct exchange *exchange, const struct config_answer *answer);

// Sends the whole response of a filter. Returns false if it cannot be serialized.
bool local_reply_send_filters(struct exchange *exchange, const struct filter_reply *reply);

// acme_reply.c

// Returns true if the request was a CA's validation request, and has been answered.
bool acme_reply_send(struct exchange *exchange);

// grpc_reply.c

// Ends a gRPC call with the status for `answer` and the stream's error reason, also if its response
// has begun. Returns false if the stream must be reset.
bool grpc_reply_send(struct exchange *exchange, const struct config_answer *answer);
// Gives a call that has ended without `grpc-status` the status that its client sees.
void grpc_reply_settle(struct http_stream *stream);

// metrics.c

// Counts an exchange that has ended.
void exchange_count(struct exchange *exchange);
// Lists the error or the delay of a request among the recent failures, unless that has been done.
void exchange_record_failure(struct exchange *exchange);
