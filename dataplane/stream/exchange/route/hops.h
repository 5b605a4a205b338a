// Takes a request through its routes and their guards. Each route whose guards apply is a hop
// (filter/hop.h): the request's own, those of its other readings and derived targets, and those of
// reroutes and error pages. hops_run() runs them in order, and hops_may_proceed() alone decides
// whether a handler gets the request. docs/design/guards.md#hops
//
// The first hop is part of the exchange, so an ordinary request allocates nothing.
#pragma once

#include "dataplane/stream/exchange/exchange.h"

static inline void hops_init(struct exchange *exchange)
{
    struct hop_list *hops = &exchange->hops;
    exchange->stream.hop = hops->own = hops->last = &hops->first;
}

// Routes the client's request, and runs its hops. May end the exchange.
void hops_begin(struct exchange *exchange);
// Runs the hops that are due, from where they have paused, and then starts the handler. May end the
// exchange.
void hops_run(struct exchange *exchange);
// Returns true if the handler may have the request. Otherwise the handler has been stopped, and
// must treat the exchange as gone. It starts again if the request passes the hops that are due.
bool hops_may_proceed(struct exchange *exchange);

// Returns the route whose guards have refused the request's current target, or NULL.
const struct config_http_route *hops_refused_on(const struct exchange *exchange);
// Returns true if the request has been sent to the error page of a guard.
bool hops_follow_refusal(const struct exchange *exchange);

// Restores the client's request for the log.
void hops_restore_request(struct exchange *exchange);
// Frees the hops, after the filters have ended.
void hops_destroy(struct exchange *exchange);

// Returns true if the request has left its first route, or is about to.
static inline bool hops_have_moved(const struct exchange *exchange)
{
    return exchange->hops.reroute != NULL;
}

// Returns true if it has passed a local error to the route of its error page.
bool hops_take_error_page(struct exchange *exchange, uint16_t status);

// The remaining functions need hops_have_moved().

// Stops the handler of a diverted response. Returns true if the request is now on its new route.
bool hops_leave_response(struct exchange *exchange);
// Returns true if earlier hops have kept a status or headers for the response.
bool hops_keep_headers(const struct exchange *exchange);
// Applies them.
void hops_edit_response(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits);
// Returns true if the response is a route's content, under the status of an error.
bool hops_send_error_page(const struct exchange *exchange);
