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

// Returns true if the handler may have the request. Otherwise the handler has been stopped, and
// must treat the exchange as gone. It starts again if the request passes the hops that are due.
bool hops_may_proceed(struct exchange *exchange);

// Returns the route whose guards have refused the request's current target, or NULL.
const struct config_http_route *hops_refused_on(const struct exchange *exchange);
// Returns true if the request has been sent to the error page of a guard.
bool hops_follow_refusal(const struct exchange *exchange);

// Returns true if the request has left its first route, or is about to.
static inline bool hops_have_moved(const struct exchange *exchange)
{
    return exchange->hops.reroute != NULL;
}

// Returns true if earlier hops have kept a status or headers. It needs hops_have_moved().
bool hops_keep_headers(const struct exchange *exchange);
// Returns true if the response is a route's content, under the status of an error.
bool hops_send_error_page(const struct exchange *exchange);
