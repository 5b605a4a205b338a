// Turns the `src` of an ESI include into a request. Pure.
#pragma once

#include "dataplane/stream/http/message.h"

// A URL has no scheme, because a fragment is always routed on the listener of its page.
struct esi_url {
    struct span authority;
    struct span target; // the path and the query; empty: the URL is invalid
};

// Returns the size of the buffer that esi_url_resolve() needs.
static inline size_t esi_url_capacity(struct esi_url base, struct span src)
{
    return src.size > 0 ? base.target.size + (3 * src.size) : 0;
}

// Decodes the character references of `src`, and resolves it against `base` (RFC 3986 section 5.2).
// Dot segments stay. The result points into `out` and `base`, and has no spaces or controls.
struct esi_url esi_url_resolve(struct esi_url base, struct span src, uint8_t *out);

// Returns the size of the buffer that esi_request_write() needs.
size_t esi_request_capacity(const struct http_message *page, struct esi_url url,
                            struct span traceparent);

// Writes a GET for the whole, uncompressed fragment, with the headers of the page's request.
// Another host gets no header that could hold a credential. `traceparent` replaces the client's
// unless it is empty. Returns the size.
size_t esi_request_write(const struct http_message *page, struct esi_url url,
                         struct span traceparent, uint8_t *out);
