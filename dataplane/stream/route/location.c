#include "dataplane/stream/route/location.h"

#include <stdio.h>

#include "dataplane/stream/route/escape.h"
#include "dataplane/stream/route/route_priv.h"

// RFC 3986 section 3. The parts are consecutive.
struct url {
    struct span scheme; // with its colon
    struct span authority;
    struct span path;
    struct span rest; // the query and the fragment
};

// Returns false unless the text is an HTTP URL or an absolute path. A client resolves a relative
// path against its own URL, which needs no help.
static bool parse_url(struct span text, struct url *url)
{
    *url = (struct url){.scheme = span_of(text.data, 0)};
    if (http_starts_with(text, "http://") || http_starts_with(text, "https://"))
        url->scheme.size = text.data[4] == ':' ? 5 : 6;
    text = span_after(text, url->scheme.size);
    if (!http_starts_with(text, "/") || http_starts_with(text, "/\\") ||
        http_starts_with(text, "///"))
        return false;
    if (http_starts_with(text, "//")) {
        text = span_after(text, 2);
        url->authority = span_take_until(&text, "/?#");
        if (url->authority.size == 0)
            return false;
    }
    url->path = span_take_until(&text, "?#");
    url->rest = text;
    return true;
}

// Returns the port of an authority, or 0 if it has none or the default of the scheme.
static uint64_t port_of(struct span authority, bool is_https)
{
    struct span port = span_after(authority, route_without_port(authority).size);
    uint64_t number = 0;
    if (port.size > 1 && !http_number(span_after(port, 1), &number))
        return UINT64_MAX;
    return number == (is_https ? 443 : 80) ? 0 : number;
}

static bool same_host(struct span a, struct span b)
{
    return http_same(route_without_port(a), route_without_port(b));
}

static bool names_address(const struct config_endpoint *address, struct span authority,
                          bool is_https)
{
    if (!address || address->path)
        return false;
    char ip[IP_TEXT_SIZE];
    char text[ROUTE_HOST_MAX + 16];
    const char *host = address->host ? address->host : ip_format(&address->address, ip);
    bool brackets = strchr(host, ':') != NULL;
    snprintf(text, sizeof(text), "%s%s%s:%u", brackets ? "[" : "", host, brackets ? "]" : "",
             address->port);
    struct span own = span_of_string(text);
    return same_host(own, authority) && port_of(own, is_https) == port_of(authority, is_https);
}

// Returns true if the authority is the server's, and not the client's. A server may add its own
// port to a host that it got without one.
static bool names_server(const struct location_map *map, struct span authority, bool is_https)
{
    struct span sent = map->server.authority;
    uint64_t port = port_of(authority, is_https);
    bool is_public = same_host(authority, map->client.authority);
    if (is_public && port == port_of(map->client.authority, is_https))
        return false;
    if (same_host(authority, sent) &&
        (port == port_of(sent, is_https) || (!is_public && port_of(sent, is_https) == 0)))
        return true;
    return names_address(map->address, authority, is_https);
}

// A server that redirects from HTTP to HTTPS still does so afterwards.
static void put_client_origin(struct byte_writer *out, const struct location_map *map,
                              bool is_https)
{
    bool upgrades = is_https && !map->server.is_https && !map->client.is_https;
    bytes_put_string(out, map->client.is_https || upgrades ? "https://" : "http://");
    struct span authority = map->client.authority;
    bytes_put(out, upgrades ? route_without_port(authority) : authority);
}

static struct span without_final_slashes(struct span path)
{
    while (path.size > 0 && path.data[path.size - 1] == '/')
        path.size--;
    return path;
}

// Finds the prefixes in which the two paths differ, by removing the segments that both end with.
static void find_prefixes(const struct location_map *map, struct span *client, struct span *server)
{
    struct span a = map->client.path;
    struct span b = map->server.path;
    size_t common = 0;
    for (size_t size = 1; size <= map->kept_size + 1 && size <= a.size && size <= b.size &&
                          a.data[a.size - size] == b.data[b.size - size];
         size++)
        common = a.data[a.size - size] == '/' ? size : common;
    *client = without_final_slashes(span_of(a.data, a.size - common));
    *server = without_final_slashes(span_of(b.data, b.size - common));
}

static bool is_below(struct span path, struct span prefix)
{
    return span_starts_with(path, prefix) &&
           (path.size == prefix.size || path.data[prefix.size] == '/');
}

static void put_client_path(struct byte_writer *out, const struct location_map *map,
                            struct span path)
{
    struct span client = map->client.path;
    struct span server = map->server.path;
    bool maps = span_equal(path, server);
    if (map->kept_size != LOCATION_EXACT) {
        find_prefixes(map, &client, &server);
        // A server that knows its public prefix has written the client's path already.
        maps = is_below(path, server) && !(client.size > server.size && is_below(path, client));
    }
    if (!maps || span_equal(client, server)) {
        bytes_put(out, path);
        return;
    }
    size_t start = out->size;
    struct span rest = span_after(path, server.size);
    escape_value(out, client, FORM_PATH, CONTEXT_PATH);
    if (out->size == start && http_starts_with(rest, "/\\"))
        escape_value(out, rest, FORM_PATH, CONTEXT_PATH);
    else
        bytes_put(out, rest);
    if (out->size == start)
        bytes_put_u8(out, '/');
    text_output_merge_slashes(out, start);
}

bool location_map_url(const struct location_map *map, struct span text, struct byte_writer *out)
{
    struct url url;
    if (!parse_url(text, &url))
        return false;
    size_t start = out->size;
    bool is_https = url.scheme.size > 0 ? url.scheme.size == 6 : map->server.is_https;
    if (url.authority.size > 0 && names_server(map, url.authority, is_https)) {
        if (map->client.authority.size > 0)
            put_client_origin(out, map, is_https);
    } else if (url.authority.size == 0 || same_host(url.authority, map->client.authority)) {
        bytes_put(out, span_of(text.data, (size_t)(url.path.data - text.data)));
    } else {
        return false;
    }
    put_client_path(out, map, url.path.size > 0 ? url.path : span_of("/", 1));
    bytes_put(out, url.rest);
    return !out->failed && !span_equal(text, span_of(out->data + start, out->size - start));
}

// The HTML standard, "shared declarative refresh steps".
size_t location_refresh_offset(struct span value)
{
    struct span url = value;
    span_take_until(&url, ";, ");
    while (url.size > 0 && strchr(";, ='\"", url.data[0])) {
        url = span_after(url, 1);
        if (http_starts_with(url, "url"))
            url = span_after(url, 3);
    }
    return value.size - url.size;
}

bool location_map_refresh(const struct location_map *map, struct span value,
                          struct byte_writer *out)
{
    struct span url = span_after(value, location_refresh_offset(value));
    bytes_put(out, span_of(value.data, value.size - url.size));
    bool quoted = url.size > 0 && strchr("'\"", url.data[url.size - 1]);
    url.size -= quoted;
    bool changed = location_map_url(map, url, out);
    bytes_put(out, span_of(url.data + url.size, quoted));
    return changed && !out->failed;
}
