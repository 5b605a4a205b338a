// Conditional requests and byte ranges (RFC 9110 sections 13 and 14), for whatever holds a
// representation and its validators.
#pragma once

#include "dataplane/stream/http/message.h"

#define HTTP_CONDITIONS                                                                           \
    (HTTP_FIELD_BIT(HTTP_RANGE) | HTTP_FIELD_BIT(HTTP_IF_RANGE) | HTTP_FIELD_BIT(HTTP_IF_MATCH) | \
     HTTP_FIELD_BIT(HTTP_IF_NONE_MATCH) | HTTP_FIELD_BIT(HTTP_IF_MODIFIED_SINCE) |                \
     HTTP_FIELD_BIT(HTTP_IF_UNMODIFIED_SINCE))
#define HTTP_RANGES_MAX 256U // in one request

struct http_representation {
    struct span etag;     // as in the ETag header; empty: none
    int64_t modified_s;   // Last-Modified
    uint64_t size;        // of the body; UINT64_MAX: it has no ranges
    bool strong_modified; // RFC 9110 section 8.8.2.2
    bool is_cached;       // If-Match and If-Unmodified-Since are not for a cache
};

// What ends the tag of a body that Weir has compressed, by enum config_coding. NULL follows them.
// Servers such as Apache add "-gzip" themselves, and must get it back.
extern const char *const http_etag_suffixes[];

// Returns true for a well-formed entity tag without `W/`.
bool http_etag_is_strong(struct span etag);

// The two comparisons of RFC 9110 section 8.8.3.2. An empty tag matches nothing.
bool http_etag_strong_match(struct span a, struct span b);
bool http_etag_weak_match(struct span a, struct span b);

// Returns true if the request's HTTP_IF_MATCH (strong comparison) or HTTP_IF_NONE_MATCH (weak
// comparison) is `*` or lists the tag.
bool http_etag_listed(const struct http_message *request, enum http_field_id id, struct span etag);

// Bytes from `first` up to, but not including, `end`.
struct http_range {
    uint64_t first, end;
};

// Ascending, and with a gap between any two.
struct http_ranges {
    uint32_t count; // 0: none is satisfiable
    struct http_range items[HTTP_RANGES_MAX];
};

// Applies the value of Range to a body of `size` bytes. Ranges that overlap or touch are coalesced,
// so no byte is sent twice. Returns false if Range must be ignored.
bool http_ranges_parse(struct span value, uint64_t size, struct http_ranges *ranges);

struct http_selection {
    uint16_t status;         // 200, 206, 304, 412 or 416
    bool is_multipart;       // `range` spans several ranges and the gaps between them
    struct http_range range; // the bytes of the body that the response needs
};

// Evaluates the conditions and the ranges of a GET or HEAD request (RFC 9110 section 13.2.2).
struct http_selection http_select(const struct http_message *request,
                                  const struct http_representation *representation, int64_t now_s);

// Parses the Content-Range of a 206 response. `*size` is UINT64_MAX if it is `*`.
bool http_content_range_parse(struct span value, struct http_range *range, uint64_t *size);
