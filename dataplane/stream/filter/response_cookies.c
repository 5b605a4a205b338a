// Applies `response-cookies` to the Set-Cookie headers of a server. If that is not possible, the
// response fails, so that no cookie leaves without the attributes that protect it.
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/route/set_cookie.h"

#define COOKIES_MAX 96U // of one response

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->cookie_edit_count > 0;
}

static bool name_matches(const char *pattern, struct span name)
{
    if (!pattern)
        return true;
    struct span wanted = span_of(pattern, strcspn(pattern, "*"));
    return pattern[wanted.size] ? span_starts_with(name, wanted) : span_equal(name, wanted);
}

static struct span without_dot(struct span domain)
{
    return domain.size > 0 && domain.data[0] == '.' ? span_of(domain.data + 1, domain.size - 1)
                                                    : domain;
}

// Decides the attributes that no earlier entry has decided. Returns false if a template fails.
static bool apply_entry(struct http_stream *stream, uint32_t index, const struct set_cookie *cookie,
                        struct header_edits *edits, struct set_cookie_changes *changes)
{
    const struct config_cookie_edit *entry = &stream->route->cookie_edits[index];
    const struct cookie_templates *templates =
        &templates_of_route(stream->env->templates, stream->route)->cookies[index];
    struct config_cookie_flags *flags = &changes->flags;
    flags->secure = flags->secure ? flags->secure : entry->flags.secure;
    flags->http_only = flags->http_only ? flags->http_only : entry->flags.http_only;
    flags->same_site = flags->same_site ? flags->same_site : entry->flags.same_site;
    struct span from;
    if (entry->path.from && cookie->path.data && !changes->sets_path) {
        if (!http_stream_expand(stream, templates->path.from, edits, &from) ||
            !http_stream_expand(stream, templates->path.to, edits, &changes->path))
            return false;
        changes->sets_path = span_starts_with(cookie->path, from);
        if (changes->sets_path)
            changes->path_rest =
                span_of(cookie->path.data + from.size, cookie->path.size - from.size);
    }
    if (entry->domain.from && cookie->domain.data && !changes->sets_domain) {
        if (!http_stream_expand(stream, templates->domain.from, edits, &from) ||
            !http_stream_expand(stream, templates->domain.to, edits, &changes->domain))
            return false;
        changes->sets_domain = strcmp(entry->domain.from, "*") == 0 ||
                               http_same(without_dot(from), without_dot(cookie->domain));
    }
    return true;
}

static bool edit_cookie(struct http_stream *stream, struct span header, struct header_edits *edits)
{
    const struct set_cookie cookie = set_cookie_parse(header);
    struct set_cookie_changes changes = {0};
    bool applies = false;
    for (uint32_t i = 0; i < stream->route->cookie_edit_count; i++) {
        if (!name_matches(stream->route->cookie_edits[i].name, cookie.name))
            continue;
        applies = true;
        if (!apply_entry(stream, i, &cookie, edits, &changes))
            return false;
    }
    struct byte_writer out = expansion_begin(stream, edits);
    if (applies) {
        set_cookie_write(header, &changes, &out);
        header = expansion_end(edits, &out);
    }
    header_edits_add(edits, HTTP_SET, "Set-Cookie", header);
    return !out.failed;
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    if (!http_has(response, HTTP_SET_COOKIE) ||
        response->nominated & HTTP_FIELD_BIT(HTTP_SET_COOKIE))
        return;
    const struct http_field *field = NULL;
    for (uint32_t count = 0; (field = http_find(response, HTTP_SET_COOKIE, field)); count++) {
        if (count == COOKIES_MAX || !edit_cookie(stream, http_value(response, field), edits)) {
            header_edits_fail(edits);
            return;
        }
    }
}

const struct filter filter_response_cookies = {
    .wants_route = wants_route,
    .response_headers = response_headers,
};
