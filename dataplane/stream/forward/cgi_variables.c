// The CGI variables (RFC 3875 section 4.1) that come from the route and the client's connection.
// The codec adds those that come from the request's header.
#include "dataplane/stream/filter/cgi_script.h"
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/forward/forward.h"

static inline void begin_variable(struct byte_writer *out, const char *name)
{
    bytes_put_string(out, name);
    bytes_put_u8(out, '=');
}

static inline void put(struct byte_writer *out, const char *name, struct span value)
{
    out->failed |= value.size > 0 && memchr(value.data, '\0', value.size);
    begin_variable(out, name);
    bytes_put(out, value);
    bytes_put_u8(out, '\0');
}

static inline void put_text(struct byte_writer *out, const char *name, const char *value)
{
    put(out, name, span_of_string(value));
}

static void put_path(struct byte_writer *out, const char *name, struct span path)
{
    begin_variable(out, name);
    cgi_path_put(out, path);
    bytes_put_u8(out, '\0');
}

static void put_port(struct byte_writer *out, const char *name, uint16_t port)
{
    char digits[5];
    size_t at = sizeof(digits);
    for (; port > 0; port /= 10)
        digits[--at] = (char)('0' + port % 10);
    put(out, name, span_of(digits + at, sizeof(digits) - at));
}

static void put_script(struct byte_writer *out, const struct http_stream *stream,
                       const struct cgi_target *target)
{
    const struct config_http_route *route = stream->route;
    const struct cgi_path *parts = &target->parts;
    bool has_root = route && route->cgi.root;
    put(out, "QUERY_STRING", target->query);
    put_path(out, "DOCUMENT_URI", target->path);
    begin_variable(out, "SCRIPT_NAME");
    cgi_path_put(out, parts->prefix);
    cgi_path_put(out, parts->script);
    cgi_path_put(out, parts->index);
    bytes_put_u8(out, '\0');
    if (parts->info.size > 0 || !has_root)
        put_path(out, "PATH_INFO", parts->info);
    if (!has_root)
        return;
    struct config_cgi cgi = route->cgi;
    if (cgi.resolve_root == CONFIG_ON && stream->script_root)
        cgi.root = stream->script_root;
    put_text(out, "DOCUMENT_ROOT", cgi.root);
    begin_variable(out, "SCRIPT_FILENAME");
    cgi_path_put_file(out, &cgi, parts);
    bytes_put_u8(out, '\0');
}

// Applications route by the target that the client asked for, before any rewrite or rerouting. It
// is normalized, so that they see the path that the routes have seen. The error page of a guard
// gets its own target, or a front controller would render the page that was refused.
static void put_request_uri(struct byte_writer *out, struct http_stream *stream)
{
    bool was_refused = hops_follow_refusal(exchange_of_stream(stream));
    const struct http_message *request =
        was_refused ? &stream->request : http_stream_original(stream);
    bool preserves = stream->route && stream->route->preserve_target == CONFIG_ON && !was_refused;
    if (preserves && stream->original_target.size > 0) {
        put(out, "REQUEST_URI", stream->original_target);
        return;
    }
    begin_variable(out, "REQUEST_URI");
    bytes_put(out, preserves && stream->original_path.size > 0 ? stream->original_path
                                                               : http_path(request));
    if (request->query.at > 0) {
        bytes_put_u8(out, '?');
        bytes_put(out, http_part(request, request->query));
    }
    bytes_put_u8(out, '\0');
}

static void put_client(struct byte_writer *out, const struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    char text[IP_TEXT_SIZE];
    if (ip_equal(&stream->client_address, &exchange->origin->address))
        put(out, "REMOTE_ADDR", stream->peer.text);
    else
        put_text(out, "REMOTE_ADDR", ip_format(&stream->client_address, text));
    put_port(out, "REMOTE_PORT", stream->peer.port);
    if (stream->identity)
        put(out, "REMOTE_USER", identity_user(stream->identity));
}

static void put_server(struct byte_writer *out, struct exchange *exchange, struct span authority)
{
    const struct http_message *request = &exchange->stream.request;
    struct destination *local = &exchange->origin->destination;
    if (local->socket && local->port == 0) { // once for each connection
        const struct transport_address address = transport_local_address(local->socket);
        local->address = transport_address_ip(&address, &local->port);
    }
    char text[IP_TEXT_SIZE];
    struct span address = span_of_string(local->port ? ip_format(&local->address, text) : "");
    if (authority.size == 0)
        authority = http_part(request, request->authority);
    bool https = http_stream_is_https(&exchange->stream);
    put(out, "SERVER_ADDR", address);
    put_port(out, "SERVER_PORT", local->port ? local->port : https ? 443 : 80);
    put(out, "SERVER_NAME", authority.size > 0 ? route_without_port(authority) : address);
    put_text(out, "SERVER_PROTOCOL", http_version_text(request->version));
    put_text(out, "REQUEST_SCHEME", https ? "https" : "http");
    if (https)
        put_text(out, "HTTPS", "on");
    put_text(out, "SERVER_SOFTWARE", "weir");
    put_text(out, "GATEWAY_INTERFACE", "CGI/1.1");
    put_text(out, "REDIRECT_STATUS", "200"); // for PHP's cgi.force_redirect
}

static bool holds_decoded_path(const char *name)
{
    return strcmp(name, "PATH_INFO") == 0 || strcmp(name, "SCRIPT_NAME") == 0 ||
           strcmp(name, "DOCUMENT_URI") == 0 || strcmp(name, "PATH_TRANSLATED") == 0;
}

static bool set_params(struct http_stream *stream, struct header_edits *edits, struct span *block)
{
    const struct config_cgi *cgi = &stream->route->cgi;
    struct text_template *const *templates =
        templates_of_route(stream->env->templates, stream->route)->cgi_params;
    const uint32_t count = cgi->param_count;
    struct span values[CONFIG_CGI_PARAMS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        values[i] = span_of_string(cgi->params[i].value);
        if (templates[i] && !http_stream_expand(stream, templates[i], edits, &values[i]))
            return false;
    }
    struct byte_writer out = expansion_begin(stream, edits);
    for (uint32_t i = 0; i < count; i++) {
        const char *name = cgi->params[i].name;
        (holds_decoded_path(name) ? put_path : put)(&out, name, values[i]);
    }
    *block = expansion_end(edits, &out);
    return !out.failed;
}

bool cgi_variables_set(struct exchange *exchange, struct header_edits *edits,
                       struct http_changes *changes)
{
    struct http_stream *stream = &exchange->stream;
    struct cgi_target target;
    if (!cgi_script_find(stream, edits, changes, &target))
        return false;
    struct byte_writer out = expansion_begin(stream, edits);
    put_request_uri(&out, stream);
    put_script(&out, stream, &target);
    put_client(&out, exchange);
    put_server(&out, exchange, changes->authority);
    changes->cgi_variables = expansion_end(edits, &out);
    return !out.failed && (!stream->route || set_params(stream, edits, &changes->cgi_params));
}
