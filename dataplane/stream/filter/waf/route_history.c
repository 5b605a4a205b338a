#include "dataplane/stream/filter/waf/route_history.h"

#include "base/bytes/span_text.h"
#include "dataplane/stream/filter/waf/body.h"

static bool sees_raw_target(const struct http_stream *stream)
{
    struct span target = stream->original_target;
    if (stream->route->preserve_target != CONFIG_ON)
        return false;
    return target.size > 0
               ? !span_equal(span_cut(&target, '?'), http_path(http_stream_original(stream)))
               : stream->original_path.size > 0;
}

// A route permits a larger body only if it has raised the default.
static void inherit(struct config_route_waf *settings, const struct config_route_waf *earlier)
{
    if (earlier->large_body == CONFIG_WAF_ALLOW)
        settings->large_body = CONFIG_WAF_ALLOW;
    if (earlier->compressed_body == CONFIG_WAF_ALLOW)
        settings->compressed_body = CONFIG_WAF_ALLOW;
    if (earlier->malformed_body == CONFIG_WAF_ALLOW)
        settings->malformed_body = CONFIG_WAF_ALLOW;
    if (earlier->body_bytes > CONFIG_WAF_BODY_BYTES && earlier->body_bytes > settings->body_bytes)
        settings->body_bytes = earlier->body_bytes;
}

static struct route_visit visit_of(const struct http_stream *stream,
                                   const struct inspection *inspection)
{
    return (struct route_visit){inspection->policy, inspection->context.settings.body_bytes,
                                inspection->sees_raw_target, inspection_is_grpc(stream)};
}

// The later route permits all that the earlier one does, so its exclusions make no difference.
static bool covers(const struct route_visit *earlier, const struct route_visit *later)
{
    const struct config_route_waf *a = earlier->policy->settings, *b = later->policy->settings;
    return (a->mode == CONFIG_WAF_ON || b->mode == CONFIG_WAF_DETECT) &&
           a->paranoia_level == b->paranoia_level && a->threshold == b->threshold &&
           earlier->body_bytes == later->body_bytes &&
           earlier->sees_raw_target == later->sees_raw_target && earlier->is_grpc == later->is_grpc;
}

bool route_history_plan(const struct route_history *history, const struct http_stream *stream,
                        struct inspection *inspection)
{
    const struct firewall *firewall = stream->env->shared[FILTER_INDEX_waf];
    *inspection = (struct inspection){
        .policy = firewall->by_route[stream->route->variant],
        .earlier_count = history->count,
        .sees_raw_target = sees_raw_target(stream),
        .context = {.config = stream->env->config,
                    .route = stream->route,
                    .settings = stream->route->waf},
    };
    for (uint32_t i = 0; i < history->count; i++) {
        inspection->earlier[i] = history->visits[i].policy->engine;
        inherit(&inspection->context.settings, history->visits[i].policy->settings);
    }
    const struct route_visit visit = visit_of(stream, inspection);
    for (uint32_t i = 0; i < history->count; i++) {
        if (covers(&history->visits[i], &visit))
            return false;
    }
    return true;
}

// A route that does not fit only makes the later ones stricter.
void route_history_add(struct route_history *history, const struct http_stream *stream,
                       const struct inspection *inspection)
{
    if (history->count < WAF_EARLIER_MAX)
        history->visits[history->count++] = visit_of(stream, inspection);
}
