#include "dataplane/stream/filter/waf/body.h"

#include "dataplane/stream/filter/waf/engine/decode/parse.h"

static const struct firewall_problem compressed = {REFUSAL_WAF_COMPRESSED, "the body is compressed",
                                                   "compressed-body"};
static const struct firewall_problem ambiguous = {
    REFUSAL_WAF_MALFORMED,
    "Content-Type or Content-Encoding is repeated, or is named in Connection", "malformed-body"};

// The server could then parse the body in another way than the firewall does.
static bool is_ambiguous(const struct http_message *request)
{
    return (request->repeated | request->nominated) &
           (HTTP_FIELD_BIT(HTTP_CONTENT_TYPE) | HTTP_FIELD_BIT(HTTP_CONTENT_ENCODING));
}

// The Core Rule Set refuses gRPC's Content-Type and any Content-Encoding. Such a header is hidden
// from the rules only if it is too plain to carry anything else.
static void hide_plain_field(const struct http_stream *stream, struct inspection *inspection,
                             enum http_field_id id)
{
    struct span value = http_stream_header(stream, id);
    for (size_t i = 0; i < value.size; i++) {
        if ((value.data[i] < 'a' || value.data[i] > 'z') && !strchr("/+-", value.data[i]))
            return;
    }
    if (!is_ambiguous(&stream->request))
        inspection->hidden_fields |= HTTP_FIELD_BIT(id);
}

bool inspection_is_grpc(const struct http_stream *stream)
{
    const struct config_http_route *route = stream->route;
    uint32_t backend = route->split_count > 0 ? route->split[0].backend : route->backend;
    if (!stream->grpc || backend == CONFIG_NONE || is_ambiguous(&stream->request))
        return false;
    return config_protocol_allows_http2(
        stream->env->config->backends[backend].connections.protocol);
}

// A route without a backend has no limit of its own, and may reroute to any other.
static uint64_t max_body_size(const struct http_stream *stream)
{
    const struct firewall *firewall = stream->env->shared[FILTER_INDEX_waf];
    if (!stream->proxied)
        return firewall->max_body_bytes;
    return stream->route->body_bytes ? stream->route->body_bytes
                                     : stream->listener->limits.body_bytes;
}

static struct firewall_problem problem_for(enum refusal refusal)
{
    return (struct firewall_problem){.refusal = refusal, .text = refusal_help(refusal)};
}

// A multipart body is held to its end, so that a large file cannot hide the fields after it.
static void set_limit(struct inspection *inspection, const struct http_stream *stream)
{
    const struct config_route_waf *settings = &inspection->context.settings;
    struct span content_type = http_stream_header(stream, HTTP_CONTENT_TYPE);
    enum waf_body_type type =
        content_type.size > 0 ? waf_body_type_of(content_type) : WAF_BODY_OTHER;
    inspection->announced_bytes = stream->request.body_size;
    inspection->limit_bytes = settings->body_bytes;
    if (settings->large_body == CONFIG_WAF_ALLOW || type == WAF_BODY_OTHER)
        return;
    inspection->excess =
        type == WAF_BODY_MULTIPART ? problem_for(REFUSAL_BODY_LARGE) : firewall_large_body;
    if (type == WAF_BODY_MULTIPART && max_body_size(stream) > settings->body_bytes)
        inspection->limit_bytes = max_body_size(stream);
}

bool inspection_plan_body(struct inspection *inspection, const struct http_stream *stream)
{
    const struct config_route_waf *settings = &inspection->context.settings;
    const struct http_message *request = &stream->request;
    inspection->body = (struct filter_body){.fd = -1, .complete = !http_has_body(request)};
    if (inspection_is_grpc(stream)) {
        hide_plain_field(stream, inspection, HTTP_CONTENT_TYPE);
        return false;
    }
    if (inspection->body.complete || request->method == HTTP_CONNECT)
        return false;
    struct span coding = http_stream_header(stream, HTTP_CONTENT_ENCODING);
    if (is_ambiguous(request) && settings->malformed_body == CONFIG_WAF_BLOCK) {
        inspection->context.problem = ambiguous;
    } else if (coding.size == 0 || http_same(coding, span_of_string("identity"))) {
        set_limit(inspection, stream);
        return true;
    } else if (settings->compressed_body == CONFIG_WAF_BLOCK) {
        inspection->context.problem = compressed;
    } else {
        hide_plain_field(stream, inspection, HTTP_CONTENT_ENCODING);
    }
    return false;
}

void inspection_set_body(struct inspection *inspection, struct filter_body body,
                         uint64_t received_bytes)
{
    struct firewall_context *context = &inspection->context;
    uint64_t size = MAX(received_bytes, inspection->announced_bytes);
    context->needs_whole_body =
        context->settings.large_body == CONFIG_WAF_BLOCK && size > context->settings.body_bytes;
    if (body.failure != REFUSAL_NONE)
        context->problem = problem_for(body.failure);
    else if (size > inspection->limit_bytes)
        context->problem = inspection->excess;
    if (body.size > inspection->limit_bytes) {
        body.size = inspection->limit_bytes;
        body.complete = false;
    }
    inspection->body = body;
}

bool inspection_hold_body(struct inspection *inspection, struct http_stream *stream)
{
    struct filter_body body = {.fd = -1};
    bool is_refused = inspection->excess.refusal != REFUSAL_NONE &&
                      inspection->announced_bytes > inspection->limit_bytes;
    if (!is_refused && !stream->env->host->hold_body(stream, inspection->limit_bytes, &body))
        return false;
    inspection_set_body(inspection, body, body.size);
    return true;
}
