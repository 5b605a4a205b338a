// The web application firewall's filter. In blocking mode, it holds a request until the rules have
// inspected it. A rerouted request must pass the firewall of each of its routes.
#include "base/os/clock.h"
#include "dataplane/ban/bans.h"
#include "dataplane/stream/filter/waf/body.h"
#include "dataplane/stream/filter/waf/observer.h"
#include "dataplane/stream/filter/waf/route_history.h"
#include "dataplane/stream/filter/waf/service.h"

// Only an event ends a wait: the body has the listener's timeout, and a job's work is bounded.
#define WAIT_NS (3600 * NANOSECONDS_PER_SECOND)

// A request uses only the state of its first route with a firewall. That one has the mark.
struct waf_state {
    struct filter_mark mark;
    struct firewall_verdict verdict;
    struct route_history history;
    struct observer observer;
    struct inspection_job *job; // owned: the one that holds the request, or NULL
    struct filter_reply reply;  // for a rule with its own status
    bool expects_grpc;          // the first byte of the body has not been seen
};

static struct waf_state *state_of(const struct http_stream *stream)
{
    return filter_mark_find(stream->marks, &filter_waf);
}

static enum error create_shared(const struct config *config, void **shared, char *errbuf)
{
    struct firewall *firewall;
    enum error error = firewall_create(config, &firewall, errbuf);
    *shared = firewall;
    return error;
}

static void destroy_shared(void *shared)
{
    firewall_release(shared);
}

static void fini_local(void *local)
{
    inspector_fini(local);
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->waf.mode != CONFIG_WAF_OFF;
}

static enum filter_verdict block(struct http_stream *stream, const struct firewall_report *report)
{
    struct filter_reply *reply = &state_of(stream)->reply;
    const struct config_waf *config = &stream->env->config->waf;
    struct bans *bans = stream->env->bans;
    if (report->refusal != REFUSAL_WAF)
        return filter_respond(stream, report->refusal);
    if (bans && config->ban_after.count > 0)
        bans_count_blocked(bans, "waf", config->ban_after, config->ban_ns, &stream->client_address,
                           http_stream_now_ns(stream));
    if (report->status == refusal_status(REFUSAL_WAF))
        return filter_respond(stream, REFUSAL_WAF);
    http_message_init(&reply->message, NULL, 0);
    reply->message.status = report->status;
    return filter_reply(stream, REFUSAL_WAF, reply);
}

// `report` is NULL for a clean request.
static enum filter_verdict conclude(struct http_stream *stream,
                                    const struct firewall_report *report)
{
    struct firewall_verdict *verdict = &state_of(stream)->verdict;
    if (verdict_add(verdict, transport_buffers(stream->env->transport), report, CONFIG_WAF_ON))
        verdict_remember(verdict, verdict_event_of(stream));
    if (verdict->outcome == FIREWALL_BLOCKED)
        filter_bar(stream, REFUSAL_WAF);
    return report && report->refusal != REFUSAL_NONE ? block(stream, report) : FILTER_CONTINUE;
}

static void wake(void *context)
{
    struct http_stream *stream = context;
    struct waf_state *state = state_of(stream);
    struct firewall_report report;
    if (inspection_poll(state->job, &report) == INSPECTION_DEFERRED)
        inspection_end(&state->job);
    else
        filter_wake(stream);
}

static enum filter_verdict enforce(struct http_stream *stream, struct inspection *inspection)
{
    struct waf_state *state = state_of(stream);
    struct firewall_report report;
    enum inspection_status status = INSPECTION_DEFERRED;
    if (state->job)
        status = inspection_poll(state->job, &report);
    else if (!inspection_plan_body(inspection, stream) || inspection_hold_body(inspection, stream))
        status = inspection_start(stream, inspection, &report, &state->job);
    if (status == INSPECTION_DEFERRED) {
        if (state->job)
            inspection_notify(state->job, wake, stream);
        return filter_wait(stream, http_stream_now_ns(stream) + WAIT_NS);
    }
    inspection_end(&state->job);
    state->expects_grpc = inspection_is_grpc(stream);
    return conclude(stream, status == INSPECTION_REPORTED ? &report : NULL);
}

static enum filter_verdict request_headers(struct http_stream *stream, void *context)
{
    if (!state_of(stream))
        filter_mark_add(stream, &filter_waf, context);
    struct waf_state *state = state_of(stream);
    if (state->verdict.outcome == FIREWALL_BLOCKED) // on its way to an error page
        return FILTER_CONTINUE;
    struct inspection inspection;
    enum filter_verdict verdict = FILTER_CONTINUE;
    bool is_due = route_history_plan(&state->history, stream, &inspection);
    if (is_due && stream->route->waf.mode == CONFIG_WAF_DETECT)
        observer_start(&state->observer, stream, &state->verdict, &inspection);
    else if (is_due)
        verdict = enforce(stream, &inspection);
    if (verdict == FILTER_CONTINUE)
        route_history_add(&state->history, stream, &inspection);
    return verdict;
}

// A gRPC message starts with 0 or 1. A JSON or XML document therefore cannot avoid inspection by
// claiming to be a call.
static enum filter_verdict request_body(struct http_stream *stream, void *context,
                                        struct span slice)
{
    struct waf_state *state = context;
    observer_add_body(&state->observer, slice);
    if (!state->expects_grpc || slice.size == 0)
        return FILTER_CONTINUE;
    state->expects_grpc = false;
    if (slice.data[0] <= 1)
        return FILTER_CONTINUE;
    state->verdict.outcome = FIREWALL_BLOCKED;
    filter_bar(stream, REFUSAL_WAF);
    return filter_respond(stream, REFUSAL_WAF_MALFORMED);
}

static void response_headers(struct http_stream *stream, void *context,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct waf_state *state = context;
    const struct firewall_report *report = state->verdict.report;
    if (state->verdict.outcome != FIREWALL_BLOCKED)
        return;
    if (stream->reply == &state->reply && report && report->location[0])
        header_edits_add(edits, HTTP_SET, "Location", span_of_string(report->location));
}

// If an inspection is still running, the observer writes the record later.
static bool complete_record(struct http_stream *stream, struct filter_mark *mark,
                            const struct access_facts *facts, struct span *texts)
{
    struct waf_state *state = (struct waf_state *)mark;
    if (!observer_finish(&state->observer, facts, texts))
        return false;
    verdict_describe(&state->verdict, texts);
    if (state->verdict.outcome >= FIREWALL_DETECTED) // as `weirctl waf explain` has it
        texts[ACCESS_ID] = http_stream_request_id(stream);
    return true;
}

static bool release_config(struct http_stream *stream, void *context)
{
    const struct waf_state *state = context;
    return !state->job && !state->observer.job && !state->observer.awaits_body;
}

static void done(struct http_stream *stream, void *context)
{
    struct waf_state *state = context;
    if (!state->mark.filter)
        return;
    inspection_end(&state->job);
    observer_finish(&state->observer, NULL, NULL);
    verdict_fini(&state->verdict, transport_buffers(stream->env->transport), stream->env->counters);
}

const struct filter filter_waf = {
    .service = &waf_service,
    .guard = CONFIG_GUARD_WAF,
    .state_size = sizeof(struct waf_state),
    .outlasts_route = true,
    .create_shared = create_shared,
    .destroy_shared = destroy_shared,
    .local_size = sizeof(struct inspector),
    .fini_local = fini_local,
    .wants_route = wants_route,
    .request_headers = request_headers,
    .request_body = request_body,
    .response_headers = response_headers,
    .complete_record = complete_record,
    .release_config = release_config,
    .done = done,
};
