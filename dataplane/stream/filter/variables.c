#include "dataplane/stream/filter/variables.h"

#include "dataplane/stream/filter/tracing/export/traceparent.h"

#include <stdio.h>

// The words of nginx's $upstream_cache_status, which plugins and monitors look for.
static const char *const cache_statuses[CACHE_RESULT_END] = {
    [CACHE_RESULT_NONE] = "",
    [CACHE_RESULT_HIT] = "HIT",
    [CACHE_RESULT_STALE] = "STALE",
    [CACHE_RESULT_STALE_ERROR] = "STALE",
    [CACHE_RESULT_REVALIDATED] = "REVALIDATED",
    [CACHE_RESULT_COLLAPSED] = "HIT",
    [CACHE_RESULT_MISS] = "MISS",
    [CACHE_RESULT_PASS] = "MISS",
    [CACHE_RESULT_BYPASS] = "BYPASS",
    [CACHE_RESULT_PURGE] = "",
};

bool http_stream_is_https(const struct http_stream *stream)
{
    struct span protocols = http_stream_header(stream, HTTP_X_FORWARDED_PROTO);
    struct span first;
    if (stream->peer.trusted && http_list_next(&protocols, &first))
        return http_same(first, span_of_string("https"));
    return stream->peer.encrypted;
}

static struct span peer_value(const struct http_peer *peer, enum http_peer_property property,
                              char *buffer)
{
    return span_of_string(peer->describe(peer, property, buffer, VARIABLE_VALUE_SIZE) ? buffer
                                                                                      : "");
}

static struct span lookup(void *context, enum variable variable,
                          char buffer[static VARIABLE_VALUE_SIZE])
{
    struct http_stream *stream = context;
    const struct http_peer *peer = &stream->peer;
    const struct server *server = stream->attempt->last;
    bool has_address =
        peer->text.size > 0 || !span_is_zero(span_of(stream->client_address.bytes, 16));
    switch (variable) {
    case VARIABLE_SCHEME:
        return span_of_string(http_stream_is_https(stream) ? "https" : "http");
    case VARIABLE_PROTOCOL:
        return span_of_string(http_version_text(stream->request.version));
    case VARIABLE_CLIENT:
        return span_of_string(has_address ? ip_format(&stream->client_address, buffer) : "");
    case VARIABLE_CLIENT_PORT:
        snprintf(buffer, VARIABLE_VALUE_SIZE, "%u", peer->port);
        return span_of_string(peer->port ? buffer : "");
    case VARIABLE_PORT:
        return peer_value(peer, PEER_LOCAL_PORT, buffer);
    case VARIABLE_CLIENT_SUBJECT:
        return peer_value(peer, PEER_SUBJECT, buffer);
    case VARIABLE_SNI:
        return peer_value(peer, PEER_SNI, buffer);
    case VARIABLE_TLS_VERSION:
        return peer_value(peer, PEER_TLS_VERSION, buffer);
    case VARIABLE_REQUEST_ID:
        return http_stream_request_id(stream);
    case VARIABLE_TRACE_ID:
        if (stream->tracing.context)
            trace_id_format(stream->tracing.context->trace_id, buffer);
        return span_of(buffer, stream->tracing.context ? TRACE_ID_TEXT_SIZE : 0);
    case VARIABLE_LISTENER:
        return span_of_string(stream->listener->name);
    case VARIABLE_ROUTE:
        return span_of_string(stream->route ? stream->route->name : "");
    case VARIABLE_CACHE_STATUS:
        return span_of_string(cache_statuses[stream->cache]);
    case VARIABLE_BACKEND:
        return span_of_string(stream->backend ? stream->backend->config->name : "");
    default:
        CHECK(variable == VARIABLE_SERVER);
        return span_of_string(server ? server->config->name : "");
    }
}

struct template_input http_stream_variables(struct http_stream *stream)
{
    // Nothing of an invalid or incomplete request is repeated.
    static struct http_field no_fields[1];
    static const struct http_message no_request = {.bytes = (const uint8_t *)"",
                                                   .fields = no_fields};
    return (struct template_input){
        .request = stream->times.whole_ns ? &stream->request : &no_request,
        .original_path = stream->times.whole_ns ? stream->original_path : span_of(NULL, 0),
        .original_request = stream->original_request,
        .original_target = stream->original_target,
        .identity = stream->identity,
        .captures = &stream->captures,
        .response = stream->response,
        .response_edits = stream->response ? stream->response_edits->items : NULL,
        .response_edit_count = stream->response ? stream->response_edits->count : 0,
        .lookup = lookup,
        .context = stream,
    };
}

struct span http_stream_sent_path(const struct http_stream *stream)
{
    const struct http_message *request = http_stream_original(stream);
    if (!stream->original_request)
        return stream->original_path.size > 0 ? stream->original_path : http_path(request);
    size_t query_size = request->query.at > 0 ? request->query.size + 1U : 0;
    return span_of(stream->original_target.data, stream->original_target.size - query_size);
}

bool http_stream_expand(struct http_stream *stream, const struct text_template *template,
                        struct header_edits *edits, struct span *value)
{
    if (template->count == 1 && !template->variables && template->kind != TEMPLATE_TARGET) {
        *value = template->parts[0].text;
        return true;
    }
    const struct template_input input = http_stream_variables(stream);
    struct byte_writer out = expansion_begin(stream, edits);
    struct matcher *matcher = stream->env->matcher;
    if (template->variables & VARIABLE_BIT(VARIABLE_MAP) && matcher
            ? !matcher_expand(matcher, template, &input, &out)
            : !template_expand(template, &input, &out))
        return false;
    *value = expansion_end(edits, &out);
    return true;
}

static bool original_target(const struct http_stream *stream, struct header_edits *edits,
                            struct span *target)
{
    const struct http_message *request = &stream->request;
    struct byte_writer out = expansion_begin(stream, edits);
    bytes_put(&out, stream->original_path);
    if (request->query.at > 0) {
        bytes_put_u8(&out, '?');
        bytes_put(&out, http_part(request, request->query));
    }
    *target = expansion_end(edits, &out);
    return !out.failed;
}

bool http_stream_rewrite(struct http_stream *stream, struct header_edits *edits,
                         struct http_changes *changes)
{
    const struct template_set *set = templates_of_route(stream->env->templates, stream->route);
    // An HTTP/1.0 request may have no host to pass on.
    bool has_host = set->host && (stream->request.authority.size > 0 ||
                                  (set->host->variables != VARIABLE_BIT(VARIABLE_HOST) &&
                                   set->host->variables != VARIABLE_BIT(VARIABLE_AUTHORITY)) ||
                                  set->host->count > 1);
    if (has_host && !http_stream_expand(stream, set->host, edits, &changes->authority))
        return false;
    if (stream->route->preserve_target == CONFIG_ON && stream->original_path.size > 0)
        return original_target(stream, edits, &changes->target);
    return !set->path || http_stream_expand(stream, set->path, edits, &changes->target);
}
