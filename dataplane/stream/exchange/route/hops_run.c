// Runs the hops that are due, and responds to a request that one of them refuses.
#include "dataplane/stream/exchange/exchange_priv.h"

static void visit(struct exchange *exchange, const struct config_http_route *route)
{
    exchange_move(exchange, &(struct move){.route = route});
}

// The filters see another route only while their hooks run. A response is that of the request's own
// route.
static enum filter_verdict run_guards(struct exchange *exchange, struct hop *hop)
{
    struct http_stream *stream = &exchange->stream;
    struct hop_list *hops = &exchange->hops;
    if (hop->guards & CONFIG_GUARD_INTERNAL)
        return filter_respond(stream, REFUSAL_NO_ROUTE);
    if (hop->guards & CONFIG_GUARD_DENY)
        return FILTER_RESPOND;
    visit(exchange, hop->route);
    stream->hop = hop;
    if (!hops->run)
        hops->run = filter_run_add_guards(&exchange->filters, exchange->env->chains, stream);
    enum filter_verdict verdict = hops->run ? filter_run_request_headers(hops->run, stream)
                                            : filter_respond(stream, REFUSAL_NO_MEMORY);
    visit(exchange, hops->own->route);
    stream->hop = hops->own;
    return verdict;
}

// The templates of a deny route do not fit a derived target.
static void send_denial(struct exchange *exchange, const struct config_answer *denial)
{
    exchange_respond(exchange, &(struct config_answer){
                                   .status = denial->status,
                                   .type = denial->variables ? NULL : denial->type,
                                   .body = denial->variables ? NULL : denial->body,
                               });
}

static void send_filter_reply(struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    bool is_of_login =
        stream->refusal == REFUSAL_UNAUTHENTICATED || stream->refusal == REFUSAL_FORBIDDEN;
    if (!is_of_login || !reroute_refusal(exchange, &stream->reply->message))
        exchange_finish(exchange, local_reply_send_filters(exchange, stream->reply));
}

// Gives a request that a reading's guard has refused to that guard's route, for its error pages,
// its response and the log. A deny route whose page reroutes could admit what the own route denies.
static void hand_refusal_to(struct exchange *exchange, const struct hop *hop)
{
    struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = hop->route, *own = stream->route;
    bool keeps_route = route->index == CONFIG_NONE;
    if (hop->guards & (CONFIG_GUARD_DENY | CONFIG_GUARD_INTERNAL)) {
        for (uint32_t i = 0; i < route->error_page_count; i++)
            keeps_route |= !route->error_pages[i].file;
    }
    if (keeps_route)
        return;
    visit(exchange, route);
    if (!filter_run_reroute(&exchange->filters, exchange->env->chains, stream)) {
        visit(exchange, own); // its chain may still be in place
        return;
    }
    router_capture(exchange->env->router, route, (struct reading){hop_path(hop), hop->steps},
                   &stream->captures);
}

// A gRPC client cannot read a filter's own response, so it gets the status for the reason.
static void refuse(struct exchange *exchange, struct hop *hop)
{
    const struct http_stream *stream = &exchange->stream;
    hop_settle(hop, HOP_REFUSED);
    hops_mark_refused(exchange);
    if (hop->kind == HOP_READING)
        hand_refusal_to(exchange, hop);
    bool denies = !hop_moves_request(hop) && hop->guards & CONFIG_GUARD_DENY &&
                  stream->refusal == REFUSAL_NONE;
    if (denies && stream->route == hop->route)
        exchange_respond(exchange, &hop->route->answer);
    else if (denies)
        send_denial(exchange, &hop->route->answer);
    else if (stream->reply && !stream->grpc)
        send_filter_reply(exchange);
    else if (stream->reply && stream->refusal == REFUSAL_NONE)
        exchange_respond(exchange,
                         &(struct config_answer){.status = stream->reply->message.status});
    else
        exchange_refuse(exchange, (enum refusal)stream->refusal);
}

void hops_run(struct exchange *exchange)
{
    struct hop_list *hops = &exchange->hops;
    for (struct hop *hop; (hop = hops->due) != NULL; hops->due = hop->next, hops->run = NULL) {
        if (hop->reason != REFUSAL_NONE) {
            exchange_refuse(exchange, (enum refusal)hop->reason);
            return;
        }
        enum filter_verdict verdict =
            hop == hops->own ? filter_run_request_headers(&exchange->filters, &exchange->stream)
                             : run_guards(exchange, hop);
        if (verdict == FILTER_RESPOND)
            refuse(exchange, hop);
        else if (verdict != FILTER_CONTINUE)
            exchange_pause(exchange, verdict == FILTER_WAIT);
        if (verdict != FILTER_CONTINUE)
            return;
        hop_settle(hop, HOP_PASSED);
    }
    exchange_run_route(exchange);
}

// Returns true if the handler would serve what the guards of a route or of a reading have refused.
static bool would_serve_refused(struct exchange *exchange)
{
    const struct config_http_route *refused_on = hops_refused_on(exchange);
    if (!refused_on)
        return false;
    bool serves = guards_would_serve_refused(exchange, refused_on);
    for (const struct hop *hop = &exchange->hops.first; hop; hop = hop->next) {
        if (hop->kind == HOP_READING && hop->verdict >= HOP_REFUSED)
            serves |= guards_would_serve_refused(exchange, hop->route);
    }
    return serves;
}

static enum refusal barred_for(const struct exchange *exchange)
{
    const struct hop *hop = &exchange->hops.first;
    while (hop && hop->verdict != HOP_BARRED)
        hop = hop->next;
    return hop ? (enum refusal)hop->reason : REFUSAL_NONE;
}

bool hops_may_proceed(struct exchange *exchange)
{
    const struct hop_list *hops = &exchange->hops;
    if (!hops->due && !hops->first.next && hops->first.verdict == HOP_PASSED)
        return true;
    enum refusal barred = exchange->handler->body ? barred_for(exchange) : REFUSAL_NONE;
    if (would_serve_refused(exchange)) {
        exchange_respond(exchange,
                         &(struct config_answer){.status = exchange_error_status(exchange)});
    } else if (hops->due) {
        exchange_stop_handler(exchange);
        hops_run(exchange);
    } else if (barred != REFUSAL_NONE) {
        exchange_refuse(exchange, barred);
    } else {
        return true;
    }
    return false;
}
