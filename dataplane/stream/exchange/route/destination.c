// WebDAV's COPY and MOVE write to the URL in Destination (RFC 4918 section 10.3), so that URL is a
// derived target. Its host does not count: a server either ignores or refuses another one.
#include "base/bytes/span_text.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/exchange/route/guards.h"
#include "dataplane/stream/http/path.h"

static void add(struct exchange *exchange, struct span directory, struct span path)
{
    exchange_add_target(exchange, &(struct derived_target){
                                      .kind = TARGET_DESTINATION, .head = directory, .tail = path});
}

// Returns true if a server that decodes the reference before it parses it finds a scheme in it.
static bool decodes_to_url(struct span reference)
{
    uint8_t before = 0;
    for (size_t at = 0; at < reference.size;) {
        uint8_t byte = http_decode_next(reference, &at);
        if (before == ':' && (byte == '/' || byte == '\\'))
            return true;
        before = byte;
    }
    return false;
}

// `rest` follows the two slashes of a URL. Returns false if servers may disagree on its path.
static bool add_url(struct exchange *exchange, struct span rest)
{
    struct span authority = span_until(rest, "/%\\");
    struct span path = span_after(rest, authority.size);
    if (authority.size == 0 || (path.size > 0 && path.data[0] != '/'))
        return false;
    add(exchange, span_of("/", path.size == 0), path);
    return true;
}

// Adds each path that a server may take the reference for. Returns false if that is not certain.
static bool add_readings(struct exchange *exchange, struct span reference)
{
    struct span rest = reference;
    if (http_starts_with(reference, "http://") || http_starts_with(reference, "https://"))
        return add_url(exchange, span_after(reference, span_until(reference, ":").size + 3));
    if (span_starts_with(reference, span_of("/", 1))) {
        add(exchange, span_of("", 0), reference);
        return !span_take_prefix(&rest, "//") || add_url(exchange, rest);
    }
    // WebDAV forbids a relative reference, but CouchDB names a document so.
    struct span own = http_path(&exchange->stream.request);
    const uint8_t *slash = memrchr(own.data, '/', own.size);
    add(exchange, span_of("/", 1), reference);
    if (slash)
        add(exchange, span_of(own.data, (size_t)(slash - own.data) + 1), reference);
    return !decodes_to_url(reference);
}

void destination_add_targets(struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    const struct span name = span_of_string("destination");
    const struct http_field *field = http_find_name(&stream->request, name, NULL);
    if (!field)
        return;
    struct span value = http_value(&stream->request, field), reference = span_until(value, "?#");
    uint32_t listener = (uint32_t)(stream->listener - stream->env->config->listeners);
    if (http_find_name(&stream->request, name, field) || span_has_text(value, "\t") ||
        span_has_text(span_after(value, reference.size), "/") ||
        router_refuses_escapes(exchange->env->router, listener, reference) ||
        !add_readings(exchange, reference))
        hops_fail(exchange, (enum refusal)HTTP_FAULT_TARGET);
}
