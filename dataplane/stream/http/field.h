// The fields of a message, and the names that a proxy knows. A known name is found once, when its
// line is parsed, and is a number from then on: whoever looks for it compares no text.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"

// X(enumerator, name in small letters, its slot in the table of names). After a change of names,
// the test of this file (field_test.c) prints the slots anew.
#define HTTP_FIELD_LIST(X)                                 \
    X(HTTP_ACCEPT, "accept", 36)                           \
    X(HTTP_ACCEPT_ENCODING, "accept-encoding", 18)         \
    X(HTTP_ACCEPT_LANGUAGE, "accept-language", 58)         \
    X(HTTP_AGE, "age", 63)                                 \
    X(HTTP_AUTHORIZATION, "authorization", 35)             \
    X(HTTP_CACHE_CONTROL, "cache-control", 114)            \
    X(HTTP_CONNECTION, "connection", 27)                   \
    X(HTTP_CONTENT_ENCODING, "content-encoding", 7)        \
    X(HTTP_CONTENT_LENGTH, "content-length", 119)          \
    X(HTTP_CONTENT_RANGE, "content-range", 75)             \
    X(HTTP_CONTENT_TYPE, "content-type", 29)               \
    X(HTTP_COOKIE, "cookie", 71)                           \
    X(HTTP_DATE, "date", 26)                               \
    X(HTTP_ETAG, "etag", 24)                               \
    X(HTTP_EXPECT, "expect", 127)                          \
    X(HTTP_EXPIRES, "expires", 77)                         \
    X(HTTP_FORWARDED, "forwarded", 112)                    \
    X(HTTP_HOST, "host", 84)                               \
    X(HTTP_HTTP2_SETTINGS, "http2-settings", 68)           \
    X(HTTP_IF_MATCH, "if-match", 3)                        \
    X(HTTP_IF_MODIFIED_SINCE, "if-modified-since", 56)     \
    X(HTTP_IF_NONE_MATCH, "if-none-match", 14)             \
    X(HTTP_IF_RANGE, "if-range", 104)                      \
    X(HTTP_IF_UNMODIFIED_SINCE, "if-unmodified-since", 49) \
    X(HTTP_KEEP_ALIVE, "keep-alive", 106)                  \
    X(HTTP_LAST_MODIFIED, "last-modified", 23)             \
    X(HTTP_LOCATION, "location", 47)                       \
    X(HTTP_MAX_FORWARDS, "max-forwards", 109)              \
    X(HTTP_ORIGIN, "origin", 83)                           \
    X(HTTP_PRAGMA, "pragma", 117)                          \
    X(HTTP_PROXY_AUTHORIZATION, "proxy-authorization", 22) \
    X(HTTP_PROXY_CONNECTION, "proxy-connection", 28)       \
    X(HTTP_RANGE, "range", 38)                             \
    X(HTTP_REFERER, "referer", 1)                          \
    X(HTTP_RETRY_AFTER, "retry-after", 121)                \
    X(HTTP_SERVER, "server", 80)                           \
    X(HTTP_SET_COOKIE, "set-cookie", 92)                   \
    X(HTTP_TE, "te", 102)                                  \
    X(HTTP_TRACEPARENT, "traceparent", 91)                 \
    X(HTTP_TRAILER, "trailer", 115)                        \
    X(HTTP_TRANSFER_ENCODING, "transfer-encoding", 90)     \
    X(HTTP_UPGRADE, "upgrade", 21)                         \
    X(HTTP_USER_AGENT, "user-agent", 34)                   \
    X(HTTP_VARY, "vary", 43)                               \
    X(HTTP_VIA, "via", 51)                                 \
    X(HTTP_X_FORWARDED_FOR, "x-forwarded-for", 33)         \
    X(HTTP_X_FORWARDED_HOST, "x-forwarded-host", 89)       \
    X(HTTP_X_FORWARDED_PORT, "x-forwarded-port", 103)      \
    X(HTTP_X_FORWARDED_PROTO, "x-forwarded-proto", 67)     \
    X(HTTP_X_REAL_IP, "x-real-ip", 6)                      \
    X(HTTP_X_REQUEST_ID, "x-request-id", 62)

enum http_field_id {
    HTTP_OTHER, // a name that is none of the list's
#define HTTP_FIELD_ENUMERATOR(name, text, slot) name,
    HTTP_FIELD_LIST(HTTP_FIELD_ENUMERATOR)
#undef HTTP_FIELD_ENUMERATOR
    HTTP_FIELD_IDS
};

// A set of known fields is one word.
#define HTTP_FIELD_BIT(id) (1ull << (id))
_Static_assert(HTTP_FIELD_IDS <= 64, "each known field has a bit");

// One line of the head or of the trailers, "name: value" and its line end, as it stands in the
// message's bytes: positions count from their beginning.
struct http_field {
    uint16_t name_at;
    uint16_t value_at, value_size; // without the blanks around it
    uint8_t name_size;
    uint8_t id; // enum http_field_id
};

#define HTTP_NAME_SIZE_MAX UINT8_MAX

// The number of a name, a token in letters of any size.
enum http_field_id http_field_id(struct span name);

// The name of a known field, in small letters; static storage.
const char *http_field_name(enum http_field_id id);
