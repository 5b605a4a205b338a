// The URLs that a response invalidates or stands for (RFC 9111 section 4.4).
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/path.h"

#define PATH_SIZE_MAX 8192U

bool cache_invalidates(const struct http_message *request, uint16_t status)
{
    bool safe = request->method == HTTP_GET || request->method == HTTP_HEAD ||
                request->method == HTTP_OPTIONS || request->method == HTTP_TRACE;
    // After a conflict, the client reads the current version and tries again.
    bool conflicts = status == 409 || status == 412;
    return !safe && request->method != HTTP_CONNECT &&
           ((status >= 200 && status < 400) || conflicts);
}

static struct span without_suffix(struct span text, struct span suffix)
{
    bool found =
        text.size > suffix.size && span_equal(after(text, text.size - suffix.size), suffix);
    return found ? span_of(text.data, text.size - suffix.size) : text;
}

// Removes the scheme and the authority of a reference. Returns false if they are of another site.
// A server behind TLS termination often writes `http` for `https`, so either scheme is accepted.
static bool take_origin(const struct cache_request *request, struct span *reference, bool *taken)
{
    size_t scheme_size = span_until(*reference, ":/?").size;
    struct span default_port = request->flags & CACHE_REQUEST_HTTPS ? TEXT(":443") : TEXT(":80");
    bool has_scheme = scheme_size < reference->size && reference->data[scheme_size] == ':';
    if (has_scheme) {
        struct span scheme = cache_text_cut(reference, ':');
        if (!http_same(scheme, TEXT("http")) && !http_same(scheme, TEXT("https")))
            return false;
        default_port = scheme.size == 5 ? TEXT(":443") : TEXT(":80");
    }
    *taken = http_starts_with(*reference, "//");
    if (!*taken)
        return !has_scheme;
    *reference = after(*reference, 2);
    struct span authority = span_until(*reference, "/?");
    struct span host = http_part(request->message, request->message->authority);
    *reference = after(*reference, authority.size);
    return http_same(without_suffix(authority, default_port), without_suffix(host, default_port));
}

// RFC 3986 section 5.2. The path of the result is in `path`.
static bool resolve(const struct cache_request *request, struct span value,
                    struct byte_writer *path, struct target *target)
{
    const struct target base = cache_target_of(request->message);
    struct span reference = cache_text_cut(&value, '#');
    bool has_authority;
    if (!take_origin(request, &reference, &has_authority))
        return false;
    struct span relative = span_until(reference, "?");
    *target = (struct target){.query = after(reference, relative.size), .unsafe = true};
    if (relative.size == 0) {
        bytes_put(path, has_authority ? TEXT("/") : base.path);
        if (!has_authority && target->query.size == 0)
            target->query = base.query;
    } else if (relative.data[0] != '/') {
        const uint8_t *slash = memrchr(base.path.data, '/', base.path.size);
        bytes_put(path, slash ? span_of(base.path.data, (size_t)(slash - base.path.data) + 1)
                              : TEXT("/"));
    }
    bytes_put(path, relative);
    if (path->failed || !http_starts_with(bytes_written(path), "/"))
        return false;
    target->path = span_of(path->data, http_remove_dot_segments(path->data, path->size));
    return true;
}

bool cache_key_of_location(const struct cache_request *request, const char *backend,
                           const struct http_message *message, const char *header, uint8_t *out,
                           size_t capacity, struct cache_key *key)
{
    uint8_t bytes[PATH_SIZE_MAX];
    struct byte_writer path = byte_writer_of(bytes, sizeof(bytes)),
                       text = byte_writer_of(out, capacity);
    struct span value = cache_field_named(message, span_of_string(header));
    struct target target;
    return value.size > 0 && resolve(request, value, &path, &target) &&
           cache_key_build_for(request, backend, &target, &text, key);
}

bool cache_location_is_target(const struct cache_request *request,
                              const struct http_message *response)
{
    uint8_t bytes[PATH_SIZE_MAX];
    struct byte_writer path = byte_writer_of(bytes, sizeof(bytes));
    struct span value = cache_field_named(response, TEXT("content-location"));
    struct target target, own = cache_target_of(request->message);
    return value.size > 0 && resolve(request, value, &path, &target) &&
           span_equal(target.path, own.path) && span_equal(target.query, own.query);
}
