// Shared by the files of the exchange.
#pragma once

#include "dataplane/stream/exchange/handler.h"

static inline bool exchange_body_is_spent(const struct exchange *exchange)
{
    return exchange->body_taken && http_has_body(&exchange->stream.request);
}

// Does nothing if no handler runs.
void exchange_stop_handler(struct exchange *exchange);
// Holds the request until `stream.resume_ns`, or with `waits` until a filter wakes it.
void exchange_pause(struct exchange *exchange, bool waits);
// Counts an exchange that has ended.
void exchange_count(struct exchange *exchange);
// Lists the error or the delay of a request among the recent failures, unless that has been done.
void exchange_record_failure(struct exchange *exchange);

// route/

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

// Routes a request that has no route, and runs its hops. Without memory for the new route, the
// request is refused on `left`, which may be NULL. May end the exchange.
void exchange_enter_route(struct exchange *exchange, const struct route_entry *entry,
                          const struct config_http_route *left);
// Runs the hops that are due, from where they have paused, and then starts the handler. May end the
// exchange.
void hops_run(struct exchange *exchange);
// Passes a request whose hops have passed to the handler, or to the local response of its route.
void exchange_run_route(struct exchange *exchange);

// Appends a copy of `hop`, with a copy of `path`. A hop that moves the request becomes its own hop.
// Returns false after hops_fail().
bool hops_add(struct exchange *exchange, const struct hop *hop, struct span path);
// Makes hops_run() refuse the request before any further guard runs. The first reason counts,
// and REFUSAL_NONE changes nothing.
void hops_fail(struct exchange *exchange, enum refusal reason);
// Records that a guard has refused the request on its current route.
void hops_mark_refused(struct exchange *exchange);
// Frees the hops, after the filters have ended.
void hops_destroy(struct exchange *exchange);

// Adds the hops of the rivals of the request's own match.
void guards_add_rivals(struct exchange *exchange, const struct route_match *match);
// Adds that of the route that would match if a reroute had not skipped it.
void guards_add_skipped_routes(struct exchange *exchange);
// Returns true if the handler of an error page would serve the target that `refused_on` has
// refused.
bool guards_would_serve_refused(struct exchange *exchange,
                                const struct config_http_route *refused_on);
// Adds the targets that the server of the request's route derives.
void server_targets_add(struct exchange *exchange);
// Adds the guards of the URL in Destination, if the request has that header.
void destination_add_targets(struct exchange *exchange);

// move/

// Two choices make the four kinds of move:
//
//                    in its configuration                 to a newer one (`env`)
//   to `route`       a hop's guards; resets nothing       a migration; resets nothing
//   through `entry`  a reroute; resets `routed`           a restart; resets `routed` and `trail`
struct move {
    const struct route_entry *entry;       // how the request is routed again, or NULL
    const struct config_http_route *route; // where it goes without `entry`
    const struct exchange_env *env;        // the newer configuration, or NULL
    const struct stream_binding *binding;  // the connection under `env`
};

// Only this changes the route or the configuration of a request that has them. With `move->entry`,
// no handler may be running, and it may end the exchange.
void exchange_move(struct exchange *exchange, const struct move *move);
// Releases what the trail owns, after the filters have ended.
void exchange_release_trail(struct exchange *exchange);
// Makes the log and the metrics describe the next backend of the request, and no earlier one.
void exchange_forget_backend(struct exchange *exchange);

// Enters the current route again, as a GET without a body.
void reroute_as_get(struct exchange *exchange);
// Returns true if it has passed a local error to the route of its error page.
bool hops_take_error_page(struct exchange *exchange, uint16_t status);
// The same for the refusal of an authentication server, whose challenge the client still gets.
bool reroute_refusal(struct exchange *exchange, const struct http_message *refusal);

// The next three need hops_have_moved().

// Stops the handler of a diverted response. Returns true if the request is now on its new route.
bool hops_leave_response(struct exchange *exchange);
// Applies the status and the headers that earlier hops have kept.
void hops_edit_response(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits);
// Restores the client's request, for the log or for a restart.
void hops_restore_request(struct exchange *exchange);

// reply/

// Sends a whole local response. Returns false if it cannot be serialized.
bool local_reply_send(struct exchange *exchange, const struct config_answer *answer);
// Sends the whole response of a filter. Returns false if it cannot be serialized.
bool local_reply_send_filters(struct exchange *exchange, const struct filter_reply *reply);
// Returns true if the request was a CA's validation request, and has been answered.
bool acme_reply_send(struct exchange *exchange);
// Ends a gRPC call with the status for `answer` and the stream's error reason, also if its response
// has begun. Returns false if the stream must be reset.
bool grpc_reply_send(struct exchange *exchange, const struct config_answer *answer);
// Gives a call that has ended without `grpc-status` the status that its client sees.
void grpc_reply_settle(struct http_stream *stream, uint16_t http_status);
