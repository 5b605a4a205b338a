// The parts of "gRPC over HTTP2" (doc/PROTOCOL-HTTP2.md of the gRPC project) that a proxy needs:
// the content type, `grpc-timeout` and `grpc-status`. Messages are never parsed. Pure.
#pragma once

#include "dataplane/stream/http/message.h"

// X(name), in the order of the codes, which start at 0.
#define GRPC_STATUS_LIST(X) \
    X(OK)                   \
    X(CANCELLED)            \
    X(UNKNOWN)              \
    X(INVALID_ARGUMENT)     \
    X(DEADLINE_EXCEEDED)    \
    X(NOT_FOUND)            \
    X(ALREADY_EXISTS)       \
    X(PERMISSION_DENIED)    \
    X(RESOURCE_EXHAUSTED)   \
    X(FAILED_PRECONDITION)  \
    X(ABORTED)              \
    X(OUT_OF_RANGE)         \
    X(UNIMPLEMENTED)        \
    X(INTERNAL)             \
    X(UNAVAILABLE)          \
    X(DATA_LOSS)            \
    X(UNAUTHENTICATED)

enum grpc_status {
#define GRPC_STATUS_ENUMERATOR(name) GRPC_##name,
    GRPC_STATUS_LIST(GRPC_STATUS_ENUMERATOR)
#undef GRPC_STATUS_ENUMERATOR
    GRPC_STATUSES,
    GRPC_NO_STATUS = GRPC_STATUSES,
};

#define GRPC_TIMEOUT_SIZE 10u // eight digits, a unit and the terminator

// Returns true for `application/grpc`, with or without a codec such as `+proto`.
bool grpc_has_content_type(const struct http_message *message);

static inline bool grpc_is_call(const struct http_message *request)
{
    return request->method == HTTP_POST && grpc_has_content_type(request);
}

// Parses a value of `grpc-timeout`. Returns false if it is malformed. A timeout of more than a
// hundred years is shortened to that, so it can be added to any time.
bool grpc_timeout_parse(struct span text, uint64_t *timeout_ns);
// Writes the timeout in the finest unit that fits, rounded up and at least 1 ns. Returns its size.
size_t grpc_timeout_format(uint64_t timeout_ns, char out[static GRPC_TIMEOUT_SIZE]);

// Returns the `grpc-status` of a header block or of trailers: GRPC_NO_STATUS if there is none, and
// GRPC_UNKNOWN if it is not a defined code.
enum grpc_status grpc_status_find(const struct http_message *message);
// Returns true for a status that reports a failure of the server, like a 5xx of HTTP.
static inline bool grpc_is_server_error(enum grpc_status status)
{
    return status == GRPC_UNKNOWN || status == GRPC_INTERNAL || status == GRPC_UNAVAILABLE ||
           status == GRPC_DATA_LOSS;
}

// Returns the status that a client derives from a response without `grpc-status`.
enum grpc_status grpc_status_of_http(uint16_t status);
// Returns the status that a client derives from the error code of RST_STREAM.
enum grpc_status grpc_status_of_reset(uint32_t error_code);

// Percent-encodes a text for `grpc-message`. What does not fit is left out. Returns the size.
size_t grpc_message_encode(struct span text, char *out, size_t capacity);
