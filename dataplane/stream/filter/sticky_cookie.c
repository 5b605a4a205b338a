// Keeps a client on its server with the cookie that a backend's `sticky-cookie` names.
#include <inttypes.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/route/set_cookie.h"

#define COOKIE_SIZE_MAX 1024U

// Returns true if a backend or one of its fallbacks has a cookie.
static bool is_sticky(const struct config *config, uint32_t backend)
{
    for (; backend != CONFIG_NONE; backend = config->backends[backend].fallback) {
        if (config->backends[backend].sticky_cookie)
            return true;
    }
    return false;
}

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return is_sticky(config, listener->backend);
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    for (uint32_t i = 0; i < route->split_count; i++) {
        if (is_sticky(config, route->split[i].backend))
            return true;
    }
    return is_sticky(config, route->backend);
}

static struct server *upstream_server(struct http_stream *stream, void *state,
                                      const struct backend *backend)
{
    const char *name = backend->config->sticky_cookie;
    struct span token;
    if (!name || !http_cookie(&stream->request, span_of_string(name), &token))
        return NULL;
    uint32_t index = tokens_find(backend->tokens, token);
    return index == BALANCE_NONE ? NULL : &backend->servers[index];
}

static void put_attributes(struct byte_writer *out, const struct config_sticky_attributes *config,
                           bool is_tls)
{
    bytes_put_string(out, "; Path=");
    bytes_put_string(out, config->path ? config->path : "/");
    if (config->domain) {
        bytes_put_string(out, "; Domain=");
        bytes_put_string(out, config->domain);
    }
    if (config->max_age_ns > 0) {
        char text[32];
        snprintf(text, sizeof(text), "; Max-Age=%" PRIu64,
                 (uint64_t)(config->max_age_ns / NANOSECONDS_PER_SECOND));
        bytes_put_string(out, text);
    }
    const struct config_cookie_flags *flags = &config->flags;
    const struct config_cookie_flags others = {
        .http_only = flags->http_only ? flags->http_only : CONFIG_COOKIE_FLAG_ON,
        .same_site = flags->same_site ? flags->same_site : CONFIG_SAME_SITE_LAX};
    set_cookie_put_flags(out, others);
    if (flags->secure ? flags->secure == CONFIG_COOKIE_FLAG_ON
                      : is_tls || flags->same_site == CONFIG_SAME_SITE_NONE)
        bytes_put_string(out, "; Secure");
}

// Sets the cookie if the response comes from another server than the one that the client named.
static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct attempt *attempt = stream->attempt;
    // The cache responds without a server, or after its fetch has ended.
    bool from_server = !stream->local && (attempt->server || attempt->answered);
    const struct backend *backend = from_server ? attempt->last->backend : NULL;
    if (!backend || !backend->config->sticky_cookie || attempt->last == attempt->bound)
        return;
    stats_add(&backend->counts->moved, attempt->bound != NULL);
    struct byte_writer out = {.data = (uint8_t *)header_edits_reserve(edits, COOKIE_SIZE_MAX),
                              .capacity = COOKIE_SIZE_MAX};
    const char *token = tokens_of(backend->tokens, (uint32_t)(attempt->last - backend->servers));
    bytes_put_string(&out, backend->config->sticky_cookie);
    bytes_put_u8(&out, '=');
    bytes_put(&out, span_of(token, TOKEN_SIZE));
    put_attributes(&out, &backend->config->sticky_attributes, stream->peer.encrypted);
    CHECK(!out.failed);
    header_edits_add(edits, HTTP_ADD, "Set-Cookie", span_of(out.data, out.size));
    if (backend->config->sticky_attributes.is_private == CONFIG_ON)
        header_edits_add(edits, HTTP_ADD, "Cache-Control", span_of_string("private"));
}

const struct filter filter_sticky_cookie = {
    .wants_listener = wants_listener,
    .wants_route = wants_route,
    .upstream_server = upstream_server,
    .response_headers = response_headers,
};
