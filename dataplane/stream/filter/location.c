// Rewrites Location, Content-Location and Refresh in the responses of a route with `rewrite`, so
// that they name the client's host and path rather than the server's. `response-locations` takes
// precedence.
#include "dataplane/stream/route/location.h"

#include "dataplane/stream/filter/variables.h"

static bool undoes_rewrite(const struct config_http_route *route)
{
    return (route->rewrite.path || route->rewrite.host) &&
           route->rewrite.keep_location == CONFIG_OFF;
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return undoes_rewrite(route) || route->location_edit_count > 0;
}

// Applies the first entry of `response-locations` that matches. Returns false if none does.
static bool replace_prefix(struct http_stream *stream, const char *name, struct span value,
                           struct header_edits *edits)
{
    const struct replacement_templates *entries =
        templates_of_route(stream->env->templates, stream->route)->locations;
    for (uint32_t i = 0; i < stream->route->location_edit_count; i++) {
        size_t start = strcmp(name, "Refresh") == 0 ? location_refresh_offset(value) : 0;
        struct span url = span_of(value.data + start, value.size - start), from, to;
        if (!http_stream_expand(stream, entries[i].from, edits, &from) ||
            !span_starts_with(url, from) || !http_stream_expand(stream, entries[i].to, edits, &to))
            continue;
        struct byte_writer out = expansion_begin(stream, edits);
        bytes_put(&out, span_of(value.data, start));
        bytes_put(&out, to);
        size_t at = from.size;
        // A path that starts with two slashes or backslashes would name another host.
        for (; to.size < 2 && at < url.size && strchr("/\\\t", url.data[at]); at++) {
            if (!text_output_ends_in(&out, '/'))
                bytes_put_u8(&out, '/');
        }
        bytes_put(&out, span_of(url.data + at, url.size - at));
        if (!out.failed)
            header_edits_add(edits, HTTP_SET, name, expansion_end(edits, &out));
        return !out.failed;
    }
    return false;
}

static size_t kept_size_of(const struct http_stream *stream)
{
    const struct text_template *path =
        templates_of_route(stream->env->templates, stream->route)->path;
    if (path && (path->variables & VARIABLES_OF_PATH))
        return http_path(&stream->request).size;
    return stream->captures.by_prefix ? stream->captures.groups[0].size : LOCATION_EXACT;
}

static bool describe_rewrite(struct http_stream *stream, struct header_edits *edits,
                             struct location_map *map)
{
    struct http_changes sent = {0};
    if (!http_stream_rewrite(stream, edits, &sent))
        return false;
    const struct http_message *request = &stream->request;
    const struct server *server = stream->attempt->last;
    *map = (struct location_map){
        .client = {.authority = http_part(request, request->authority),
                   .path = http_path(request),
                   .is_https = http_stream_is_https(stream)},
        .address = server ? &server->config->address : NULL,
        .kept_size = kept_size_of(stream),
    };
    map->server = map->client;
    // A response from the cache has no backend. The route's own is the likely source.
    uint32_t index =
        stream->route->split_count > 0 ? stream->route->split[0].backend : stream->route->backend;
    if (index == CONFIG_NONE)
        return false;
    const struct config_backend *backend =
        stream->backend ? stream->backend->config : &stream->env->config->backends[index];
    map->server.is_https = backend->connections.tls == CONFIG_ON;
    if (sent.authority.size > 0)
        map->server.authority = sent.authority;
    if (stream->route->rewrite.path)
        map->server.path = span_cut(&sent.target, '?');
    return true;
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    static const struct {
        const char *name;
        bool (*map)(const struct location_map *map, struct span value, struct byte_writer *out);
    } headers[] = {
        {"Location", location_map_url},
        {"Content-Location", location_map_url},
        {"Refresh", location_map_refresh},
    };
    struct location_map map;
    bool described = false;
    for (size_t i = 0; response->field_count > 0 && i < COUNT_OF(headers); i++) {
        const struct http_field *field =
            http_find_name(response, span_of_string(headers[i].name), NULL);
        if (!field)
            continue;
        bool redirects = strcmp(headers[i].name, "Content-Location") != 0;
        if ((redirects &&
             replace_prefix(stream, headers[i].name, http_value(response, field), edits)) ||
            !undoes_rewrite(stream->route))
            continue;
        if (!described && !describe_rewrite(stream, edits, &map))
            return;
        described = true;
        struct byte_writer out = expansion_begin(stream, edits);
        if (headers[i].map(&map, http_value(response, field), &out))
            header_edits_add(edits, HTTP_SET, headers[i].name, expansion_end(edits, &out));
    }
}

const struct filter filter_location = {
    .wants_route = wants_route,
    .response_headers = response_headers,
};
