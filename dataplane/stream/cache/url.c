#include "dataplane/stream/cache/url.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/http/path.h"

#define AUTHORITY_SIZE (ROUTE_HOST_MAX + 16)
#define ANY_HOST       "any.invalid"

_Static_assert((3 * PURGE_TEXT_MAX) + (2 * AUTHORITY_SIZE) < HTTP_HEAD_SIZE_MAX,
               "a URL fits in a head with every byte escaped");

// Writes the value of the Host header, and sets the URL's port. Returns false if the host is not
// one word: the conversion of an internationalized name decodes escapes, such as those of CR LF.
static bool write_authority(struct cache_url *url, struct span authority,
                            char out[static AUTHORITY_SIZE])
{
    char host[AUTHORITY_SIZE];
    snprintf(host, sizeof(host), "%.*s", (int)authority.size, (const char *)authority.data);
    const char *default_port = url->https ? "443" : "80";
    const char *port = NULL;
    char *colon = strrchr(host, ':');
    if (colon && !strchr(colon, ']')) {
        *colon = '\0';
        port = colon + 1;
    }
    url->port = (uint16_t)strtoul(port ? port : default_port, NULL, 10);

    bool is_ascii = true;
    for (size_t i = 0; i < authority.size; i++)
        is_ascii &= authority.data[i] < 0x80;
    size_t size = is_ascii ? (size_t)snprintf(out, AUTHORITY_SIZE, "%s", host)
                           : route_host_of_rule(host, out);
    snprintf(out + size, AUTHORITY_SIZE - size, "%s%.6s", port ? ":" : "", port ? port : "");
    size_t visible = 0;
    while (visible < size && (uint8_t)out[visible] > ' ')
        visible++;
    return size > 0 && visible == size;
}

static size_t write_head(struct cache_url *url, struct span target, const char *authority)
{
    char *out = (char *)url->head;
    const size_t capacity = sizeof(url->head);
    size_t size =
        (size_t)snprintf(out, capacity, "GET %s", target.size && target.data[0] == '/' ? "" : "/");
    for (size_t at = 0; at < target.size; at++) {
        uint8_t byte = target.data[at];
        if (byte == ' ' || byte >= 0x80)
            size += (size_t)snprintf(out + size, capacity - size, "%%%02X", byte);
        else
            out[size++] = (char)byte;
    }
    return size + (size_t)snprintf(out + size, capacity - size, " HTTP/1.1\r\nHost: %s\r\n\r\n",
                                   authority);
}

bool cache_url_init(struct cache_url *url, const struct url_parts *parts, bool https)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX};
    CHECK(parts->target.size <= PURGE_TEXT_MAX);
    url->https = https;
    url->any_host = parts->authority.size == 0;
    char authority[AUTHORITY_SIZE];
    const struct span given = url->any_host ? span_of_string(ANY_HOST) : parts->authority;
    if (!write_authority(url, given, authority))
        return false;
    size_t size = write_head(url, parts->target, authority);
    struct http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    http_message_init(&url->message, url->fields, COUNT_OF(url->fields));
    return http_parse(&parser, span_of(url->head, size), &url->message) == HTTP_DONE &&
           http_normalize_path(&url->message);
}

const struct config_http_route *cache_url_route(const struct cache_url *url, struct router *router,
                                                uint32_t listener)
{
    struct ip_address client;
    CHECK(ip_parse("192.0.2.1", &client) == ERROR_NONE); // RFC 5737: no real client has it
    const struct route_request request = {
        .message = &url->message, .listener = listener, .client = &client};
    struct route_match match;
    return router_find(router, &request, &match) ? match.route : NULL;
}

bool cache_url_key(struct cache_url *url, const struct config *config,
                   const struct config_listener *listener, const struct config_http_route *route,
                   struct cache_key *key)
{
    static const struct config_http_route plain = {.cache.enabled = CONFIG_ON};
    struct cache_request request;
    cache_request_init(&request, &url->message, route ? route : &plain,
                       url->https ? CACHE_REQUEST_HTTPS : 0, NULL);
    request.listener = listener;
    request.login.entries = route ? config->authentications : NULL;
    return cache_key_build(&request, "", url->key, sizeof(url->key), key);
}

struct span cache_url_purge_text(const struct cache_url *url, const struct cache_key *key)
{
    size_t start = url->any_host ? key->target_at : key->host_at;
    return span_of(key->text.data + start, key->target_end - start);
}

static bool may_match_host(const char *entry, struct span host)
{
    char text[ROUTE_HOST_MAX + 1];
    struct span rule = span_of(text, route_host_of_rule(entry, text));
    if (rule.size == 0 || span_has_text(rule, "*"))
        return true;
    if (text[0] == '.' && host.size > rule.size)
        host = span_of(host.data + host.size - rule.size, rule.size);
    return span_equal(rule, host);
}

bool cache_url_host_is_cached(const struct cache_url *url, const struct config *config)
{
    char text[ROUTE_HOST_MAX + 1];
    struct span host = span_of(
        text, route_host_of_request(http_part(&url->message, url->message.authority), text));
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (route->cache.enabled != CONFIG_ON)
            continue;
        if (route->host_count == 0 || route->host_pattern_count > 0)
            return true;
        for (uint32_t each = 0; each < route->host_count; each++) {
            if (may_match_host(route->hosts[each], host))
                return true;
        }
    }
    return false;
}
