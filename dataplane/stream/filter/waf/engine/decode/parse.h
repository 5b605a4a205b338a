// Splits the parts of a request into the named values that rules inspect. Names and values are
// those of libmodsecurity 3. The parsers are pure, and take linear time and memory.
#pragma once

#include "base/bytes/span.h"

enum {
    WAF_DEPTH_MAX = 512,       // nested JSON containers or XML elements
    WAF_PART_HEADERS_MAX = 32, // header lines of one part of a multipart body
};

enum waf_field {
    WAF_FIELD_ARGUMENT,      // ARGS. JSON names are paths, such as `json.items.array_0.id`.
    WAF_FIELD_COOKIE,        // REQUEST_COOKIES
    WAF_FIELD_FILE,          // the part's name (FILES_NAMES) and its file name (FILES)
    WAF_FIELD_FILE_CONTENT,  // the part's name and the file's bytes, for FILES_SIZES
    WAF_FIELD_PART_HEADER,   // MULTIPART_PART_HEADERS: the part's name and one whole header line
    WAF_FIELD_XML_TEXT,      // XML:/*, all text of the document as one value without a name
    WAF_FIELD_XML_ATTRIBUTE, // XML://@*
};

// Receives a parser's output. Names and values point into the input, into constants or into memory
// from `allocate`, so the receiver need not copy them.
struct waf_sink {
    void *context;
    // Returns unaligned bytes that the receiver owns, or NULL to stop with WAF_PARSE_LIMIT.
    uint8_t *(*allocate)(void *context, size_t size);
    // Returns false to stop with WAF_PARSE_LIMIT. This is how the receiver limits the count.
    bool (*emit)(void *context, enum waf_field field, struct span name, struct span value);
    // The converter of a national encoding is loaded from disk. Without this flag, a body that
    // needs one stops with WAF_PARSE_LIMIT.
    bool may_block;
};

enum waf_parse_status {
    WAF_PARSE_OK,
    WAF_PARSE_MALFORMED, // REQBODY_ERROR
    WAF_PARSE_LIMIT,     // nested too deeply, or the sink refused
};

// Irregularities, of which only some make the input malformed. Each is the variable of the same
// name.
enum waf_parse_flag {
    WAF_URLENCODED_ERROR = 1 << 0,
    WAF_MULTIPART_BOUNDARY_QUOTED = 1 << 1,
    WAF_MULTIPART_BOUNDARY_WHITESPACE = 1 << 2,
    WAF_MULTIPART_DATA_BEFORE = 1 << 3,
    WAF_MULTIPART_DATA_AFTER = 1 << 4,
    WAF_MULTIPART_HEADER_FOLDING = 1 << 5,
    WAF_MULTIPART_LF_LINE = 1 << 6,
    WAF_MULTIPART_MISSING_SEMICOLON = 1 << 7,
    WAF_MULTIPART_INVALID_QUOTING = 1 << 8,
    WAF_MULTIPART_STRICT_ERROR = (1 << 9) - WAF_MULTIPART_BOUNDARY_QUOTED, // any of the eight above
};

// After a failure, the values before the failure have been emitted.
struct waf_parse_result {
    enum waf_parse_status status;
    uint32_t flags;      // enum waf_parse_flag
    const char *message; // constant; NULL for WAF_PARSE_OK
};

enum waf_body_type {
    WAF_BODY_OTHER,
    WAF_BODY_URLENCODED,
    WAF_BODY_MULTIPART,
    WAF_BODY_JSON, // also any `+json` type
    WAF_BODY_XML,  // also any `+xml` type
};

struct waf_body {
    enum waf_body_type type;
    struct span content_type; // the header's value
    struct span bytes;
    bool truncated; // `bytes` is a prefix. Its abrupt end is no error, and a cut value is emitted.
};

enum waf_body_type waf_body_type_of(struct span content_type);

// `query` has no leading `?`.
struct waf_parse_result waf_parse_query(struct span query, const struct waf_sink *sink);

// Parses the value of one Cookie header.
struct waf_parse_result waf_parse_cookies(struct span header, const struct waf_sink *sink);

// An empty body and a body of WAF_BODY_OTHER have no values.
struct waf_parse_result waf_parse_body(const struct waf_body *body, const struct waf_sink *sink);
