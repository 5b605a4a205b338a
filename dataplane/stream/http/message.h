// One request or response of any version of HTTP, as everything above this room sees it: what was
// asked, the fields, how the content is framed. It owns nothing. Its parts are positions in
// `bytes`, so a head that is still arriving may move to another buffer between two calls of the
// parser.
//
// What HTTP/1 receives already has the form that a version with another one decodes to: `bytes`
// holds each field as a line, "name: value" and CRLF, and a request's query follows its path and a
// question mark. Whoever changes a message for its next hop, changes this struct (body, authority)
// or names edits of fields when it is written (write.h).
#pragma once

#include <stdbool.h>

#include "dataplane/stream/http/field.h"

enum http_version {
    HTTP_1_0,
    HTTP_1_1,
    HTTP_2,
    HTTP_3,
};

// Returns the version as a request line or SERVER_PROTOCOL has it.
static inline const char *http_version_text(enum http_version version)
{
    static const char *const texts[] = {"HTTP/1.0", "HTTP/1.1", "HTTP/2.0", "HTTP/3.0"};
    return texts[version];
}

// X(enumerator, name)
#define HTTP_METHOD_LIST(X)    \
    X(HTTP_GET, "GET")         \
    X(HTTP_HEAD, "HEAD")       \
    X(HTTP_POST, "POST")       \
    X(HTTP_PUT, "PUT")         \
    X(HTTP_DELETE, "DELETE")   \
    X(HTTP_CONNECT, "CONNECT") \
    X(HTTP_OPTIONS, "OPTIONS") \
    X(HTTP_TRACE, "TRACE")     \
    X(HTTP_PATCH, "PATCH")

enum http_method {
    HTTP_METHOD_OTHER, // message.method_text has it
#define HTTP_METHOD_ENUMERATOR(method, name) method,
    HTTP_METHOD_LIST(HTTP_METHOD_ENUMERATOR)
#undef HTTP_METHOD_ENUMERATOR
    HTTP_METHODS
};

enum http_scheme {
    HTTP_SCHEME_UNSAID, // as the connection: a request in HTTP/1 says it only in absolute form
    HTTP_SCHEME_HTTP,
    HTTP_SCHEME_HTTPS,
};

// RFC 9112 section 6.3: where the content ends.
enum http_body {
    HTTP_BODY_NONE,        // there is none
    HTTP_BODY_OMITTED,     // there is none, but body_size says how much there would be (HEAD, 304)
    HTTP_BODY_LENGTH,      // after body_size bytes
    HTTP_BODY_CHUNKED,     // where its chunks say: body.h
    HTTP_BODY_UNTIL_CLOSE, // with the connection
    HTTP_BODY_TUNNEL,      // no HTTP follows: CONNECT was granted, or the protocol is switched
};

struct http_part {
    uint16_t at, size;
};

struct http_message {
    const uint8_t *bytes;      // borrowed: what was received, from the head's first byte
    struct http_field *fields; // borrowed: memory of the caller for `field_room` of them
    uint16_t field_room, field_count;

    uint16_t status;         // responses
    struct http_part reason; // may be empty

    uint8_t method; // enum http_method: requests
    uint8_t scheme; // enum http_scheme
    struct http_part method_text;
    struct http_part authority; // from the target, or else from Host
    struct http_part path;      // empty: the server as a whole (`OPTIONS *`), or "/"
    struct http_part query;     // without its question mark; `at` is 0 where there was none

    uint8_t version;    // enum http_version
    uint8_t body;       // enum http_body
    uint64_t body_size; // bytes

    uint64_t known;     // HTTP_FIELD_BIT() of each known field that is there
    uint64_t repeated;  // of those that are there more than once
    uint64_t nominated; // of those that are for this hop alone, as Connection or the version says
    uint64_t never_indexed; // hashes of the names that HPACK has marked: see field_name_bit()
    bool nominates_other;
    bool has_aliases;      // some fields have the names of known ones, in another spelling
    bool persistent;       // the sender lets the connection live on
    bool expects_continue; // it waits for `100 Continue` before it sends content
    bool upgrade;          // it asks for, or switches to, a protocol that Upgrade names
    bool unsafe_target;    // the target has bytes that are percent-encoded when it is written
};

static inline struct span http_part(const struct http_message *message, struct http_part part)
{
    return span_of(message->bytes + part.at, part.size);
}

static inline struct span http_value(const struct http_message *message,
                                     const struct http_field *field)
{
    return span_of(message->bytes + field->value_at, field->value_size);
}

static inline struct span http_name(const struct http_message *message,
                                    const struct http_field *field)
{
    return span_of(message->bytes + field->name_at, field->name_size);
}

static inline bool http_has(const struct http_message *message, enum http_field_id id)
{
    return message->known & HTTP_FIELD_BIT(id);
}

// Returns true if body bytes, or chunks, follow the header block.
static inline bool http_has_body(const struct http_message *message)
{
    return message->body > HTTP_BODY_OMITTED &&
           (message->body != HTTP_BODY_LENGTH || message->body_size > 0);
}

// Returns the message whose Upgrade says what a 101 switches to. Some servers leave theirs out.
static inline const struct http_message *http_upgrade_of(const struct http_message *request,
                                                         const struct http_message *response)
{
    return http_has(response, HTTP_UPGRADE) ? response : request;
}

// An empty message, with the caller's memory for its fields. More fields than that are refused.
void http_message_init(struct http_message *message, struct http_field *fields, uint16_t room);

// The next field of a name after `before`, or the first one after NULL. NULL if there is none.
const struct http_field *http_find(const struct http_message *message, enum http_field_id id,
                                   const struct http_field *before);
const struct http_field *http_find_name(const struct http_message *message, struct span name,
                                        const struct http_field *before);

// Removes the known fields in `ids`, a set of HTTP_FIELD_BIT(). The bytes stay as they are.
void http_remove_fields(struct http_message *message, uint64_t ids);

// The path as it is sent on: "/" where it is empty, and "*" for the server as a whole.
struct span http_path(const struct http_message *message);

// Whether two names, or values in which the size of letters means nothing, are the same.
bool http_same(struct span a, struct span b);
bool http_starts_with(struct span text, const char *prefix); // case-insensitive, too

// Returns true if some server makes the same variable of two field names, as of `X-User`, `x_user`
// and `X.User`.
bool http_same_variable(struct span a, struct span b);

// The same for a pattern, in which a `*` at the start or the end matches any text.
bool http_name_matches(const char *pattern, struct span name);

// Returns true for a protocol that Upgrade may switch to. HTTP/2 may not: its requests would reach
// the server without passing the routes.
bool http_may_upgrade_to(struct span protocol);

// Returns true if the Upgrade fields name such a protocol.
bool http_names_upgrade(const struct http_message *message);

// A number that is written in digits alone, without zeros in front, below 10^18.
bool http_number(struct span text, uint64_t *number);

// Takes the next element of a comma-separated list (RFC 9110 section 5.6.1) out of `list`, without
// the blanks around it. Commas in quoted strings part nothing, and empty elements are skipped.
bool http_list_next(struct span *list, struct span *element);

// The elements of the lists in all fields of one name. Set `message`, and either `id` or `name`.
struct http_elements {
    const struct http_message *message;
    enum http_field_id id;
    const char *name;
    const struct http_field *field;
    struct span rest;
};

// Returns false after the last element, and must not be called again.
bool http_elements_next(struct http_elements *list, struct span *element);
// Returns true if one of the elements is `member`, in any case.
bool http_field_lists(const struct http_message *message, enum http_field_id id,
                      struct span member);

// The value of a cookie of the request (RFC 6265 section 5.4), the first of its name.
bool http_cookie(const struct http_message *message, struct span name, struct span *value);

// Takes the next "name=value" out of a query or a Cookie field. Neither part is decoded.
bool http_pair_next(struct span *pairs, uint8_t separator, struct span *name, struct span *value);
