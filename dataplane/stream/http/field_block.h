// Converts between the field sections of HTTP/2 or HTTP/3 and the text of HTTP/1.1. The HTTP/1.1
// parser and serializer then do the work, so all versions refuse and pass on the same messages.
#pragma once

#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/slice.h"
#include "dataplane/stream/http/write.h"

#define FIELD_LINE_OVERHEAD 4U // ": " and CRLF
// A section above the configured limit is read and refused. Above this, its connection ends: with
// header compression, a few bytes can name megabytes of fields.
#define FIELD_BLOCK_ABANDON_BYTES (2U * HTTP_HEAD_SIZE_MAX)
#define FIELDS_OUT_MAX            2304U // more than a repaired response and its edits have

enum field_section {
    FIELD_SECTION_REQUEST,
    FIELD_SECTION_RESPONSE,
    FIELD_SECTION_TRAILERS,
};

enum field_pseudo {
    FIELD_METHOD,
    FIELD_SCHEME,
    FIELD_AUTHORITY,
    FIELD_PATH,
    FIELD_PROTOCOL,
    FIELD_STATUS,
    FIELD_PSEUDOS
};

// A section that is being collected.
struct field_block {
    uint32_t max_bytes;
    uint32_t size; // as in HTTP/1.1
    uint32_t lines_size, values_size;
    uint8_t fault; // enum http_fault
    bool joins_cookies;
    bool has_key;
    uint64_t never_indexed;            // as in struct http_message
    struct span pseudo[FIELD_PSEUDOS]; // in `values`
    struct span cookie;                // at the end of `values`
    uint8_t lines[HTTP_HEAD_SIZE_MAX]; // this and what follows is not zeroed
    uint8_t values[HTTP_HEAD_SIZE_MAX];
};

// A received section in the syntax of HTTP/1.1.
struct field_head {
    struct piece text;      // passes to the receiver; `buffer` is NULL only if there is a fault
    uint64_t never_indexed; // as in struct http_message
    uint8_t fault;          // enum http_fault
    uint8_t scheme;         // enum http_scheme
    bool end;               // no body and no trailers follow
    bool extended;          // an extended CONNECT (RFC 8441), written as a GET with Upgrade
};

// Whether data or trailers follow a header section that has not ended its stream.
enum body_presence {
    BODY_UNKNOWN,
    BODY_ABSENT,
    BODY_PRESENT,
};

// The caller's space for the trailers of one slice.
struct field_trailers {
    struct http_message message;
    struct http_field fields[HTTP_TRAILER_FIELDS_MAX];
};

// The headers of an interim or a final response, as runs of HTTP/1.1 lines without framing.
struct field_response {
    uint16_t status;
    bool has_body;
    uint32_t part_count;
    uint64_t never_indexed;
    struct span parts[3];
    uint8_t length_line[40];
};

// Hashes a name to one bit. A message keeps those of its never-indexed fields, which must
// stay so on the next hop (RFC 7541 section 7.1.3). A name with the same bit only loses
// compression.
uint64_t field_name_bit(struct span name);

// Returns true for a token in lower case (RFC 9113 section 8.2.1).
bool field_name_is_valid(struct span name);
bool field_value_has_control(struct span value); // other than a tab
// Returns false if a value has a byte that would end its line (RFC 9113 section 8.2.1).
bool field_value_is_one_line(struct span value);

// Returns about what a field adds to the text. A crumb of a cookie shares its line with the others.
static inline uint32_t field_text_size(struct span name, struct span value, bool is_crumb)
{
    return (uint32_t)(value.size +
                      (name.data[0] == ':' || is_crumb ? 2 : name.size + FIELD_LINE_OVERHEAD));
}

// `max_bytes` is at most HTTP_HEAD_SIZE_MAX.
void field_block_init(struct field_block *block, uint32_t max_bytes, bool from_client);

// Adds a field that obeys RFC 9113 sections 8.2 and 8.3: names are tokens in lower case, the
// defined pseudo-header fields come first and once, the method is a token, the path has no space,
// and the value is one line. Returns true if the field has become the last of `lines`.
bool field_block_add(struct field_block *block, struct span name, struct span value,
                     bool never_indexed);

// Returns false if out of memory.
bool field_block_write(const struct field_block *block, enum field_section section,
                       struct buffers *buffers, struct field_head *head);

// Fill in an initialized message, which points into `head->text`. A body of unknown length is
// HTTP_BODY_CHUNKED, and a response that ends with its headers has the length 0.
enum http_fault field_parse_request(const struct field_head *head, enum http_version version,
                                    struct http_message *request);
enum http_fault field_parse_response(const struct field_head *head, enum http_method asked,
                                     struct http_message *response);
// Returns false if the trailers are invalid.
bool field_parse_trailers(struct span text, bool from_client, struct field_trailers *trailers);

// Returns the message without a framing field that HTTP/2 and HTTP/3 do not need.
struct http_message field_without_framing(const struct http_message *message);

// Serializes a response into `text`, which has BUFFER_LARGE_SIZE bytes. `*size` is the size of its
// header block. Errors are those of http_write_response().
enum error field_response_write(struct field_response *out, const struct http_message *response,
                                const struct http_changes *changes, uint8_t *text, size_t *size);
// Describes a final response whose lines are serialized already, and adds Content-Length.
void field_response_of_lines(struct field_response *out, uint16_t status, struct span lines,
                             struct span more_lines, uint64_t body_size);

// Takes the text before the next `separator` out of `text`, and the separator too.
static inline struct span lines_take_until(struct span *text, uint8_t separator)
{
    const uint8_t *end = memchr(text->data, separator, text->size);
    CHECK(end);
    struct span taken = span_of(text->data, (size_t)(end - text->data));
    *text = span_of(end + 1, text->size - taken.size - 1);
    return taken;
}

// Takes the rest of a line. RFC 9113 section 8.2.1: a value has no white space at either end.
static inline struct span lines_take_value(struct span *lines)
{
    struct span value = lines_take_until(lines, '\n');
    while (value.size > 0 && value.data[value.size - 1] <= ' ')
        value.size--;
    while (value.size > 0 && value.data[0] <= ' ')
        value = span_of(value.data + 1, value.size - 1);
    return value;
}
