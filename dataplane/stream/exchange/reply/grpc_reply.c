// Weir's own errors as gRPC statuses. A gRPC client reads `grpc-status`, and would otherwise guess
// one from the HTTP status or from a reset.
#include <stdio.h>

#include "dataplane/stream/exchange/exchange_priv.h"

#define MESSAGE_SIZE 512U

// Returns the status of a call that Weir ends with `http_status`, or for the stream's error reason.
static enum grpc_status status_of_error(const struct http_stream *stream, uint16_t http_status)
{
    switch (stream->refusal) {
    case REFUSAL_GRPC_TIMEOUT:
    case REFUSAL_SERVER_LATE:
        return GRPC_DEADLINE_EXCEEDED;
    case REFUSAL_CONNECT_LATE:
    case REFUSAL_WAITED_LONG:
    case REFUSAL_SERVER_GONE:
        return http_stream_now_ns(stream) >= stream->deadline_ns ? GRPC_DEADLINE_EXCEEDED
                                                                 : GRPC_UNAVAILABLE;
    case REFUSAL_CLIENT_GONE:
    case REFUSAL_BODY_LATE:
        return GRPC_CANCELLED;
    case REFUSAL_RATE_LIMITED: // UNAVAILABLE would invite a retry
    case REFUSAL_BODY_LARGE:
        return GRPC_RESOURCE_EXHAUSTED;
    case REFUSAL_NONE:
        return grpc_status_of_http(http_status);
    default:
        return grpc_status_of_http(refusal_status((enum refusal)stream->refusal));
    }
}

void grpc_reply_settle(struct http_stream *stream, uint16_t http_status)
{
    if (stream->grpc_status == GRPC_NO_STATUS)
        stream->grpc_status = (uint8_t)status_of_error(stream, http_status);
}

static size_t write_message(const struct http_stream *stream, const struct config_answer *answer,
                            char out[static MESSAGE_SIZE])
{
    const char *text = answer->variables == CONFIG_ON ? NULL : answer->body;
    if (!text)
        text = stream->refusal != REFUSAL_NONE ? refusal_help((enum refusal)stream->refusal)
                                               : http_reason(answer->status);
    return grpc_message_encode(span_of_string(text), out, MESSAGE_SIZE);
}

// Sends a Trailers-Only response: one header block that has the status and ends the stream.
static bool send_trailers_only(struct exchange *exchange, struct span status, struct span message)
{
    struct header_edits edits;
    header_edits_init(&edits);
    header_edits_add(&edits, HTTP_SET, "content-type", span_of_string("application/grpc"));
    header_edits_add(&edits, HTTP_SET, "grpc-status", status);
    header_edits_add(&edits, HTTP_SET, "grpc-message", message);
    struct http_message response;
    http_message_init(&response, NULL, 0);
    response.status = 200;
    response.body = HTTP_BODY_LENGTH;
    exchange->stream.local = true;
    return exchange_send_headers(exchange, &response, &edits) == ERROR_NONE &&
           exchange_send_body(exchange, &(struct body_slice){.end = true});
}

// Appends a field to trailers whose bytes are `text`. Returns the new size of the text.
static size_t add_trailer(struct http_message *trailers, char *text, size_t size, const char *name,
                          struct span value)
{
    trailers->fields[trailers->field_count++] = (struct http_field){
        .name_at = (uint16_t)size,
        .name_size = (uint8_t)strlen(name),
        .value_at = (uint16_t)(size + strlen(name) + 2),
        .value_size = (uint16_t)value.size,
    };
    return size + (size_t)sprintf(text + size, "%s: %.*s\r\n", name, (int)value.size, value.data);
}

static bool send_trailers(struct exchange *exchange, struct span status, struct span message)
{
    char text[MESSAGE_SIZE + 64];
    struct http_field fields[2];
    struct http_message trailers;
    http_message_init(&trailers, fields, 2);
    trailers.bytes = (const uint8_t *)text;
    size_t size = add_trailer(&trailers, text, 0, "grpc-status", status);
    add_trailer(&trailers, text, size, "grpc-message", message);
    const struct body_slice slice = {.end = true, .trailers = &trailers};
    return exchange->downstream->send_body(exchange, &slice);
}

bool grpc_reply_send(struct exchange *exchange, const struct config_answer *answer)
{
    struct http_stream *stream = &exchange->stream;
    grpc_reply_settle(stream, answer->status);
    char status[4], text[MESSAGE_SIZE];
    snprintf(status, sizeof(status), "%u", stream->grpc_status);
    struct span message = span_of(text, write_message(stream, answer, text));
    if (!exchange_has_responded(exchange))
        return send_trailers_only(exchange, span_of_string(status), message);
    // The status is never OK here, so a client cannot take a partial response for a whole one.
    return stream->grpc_open && stream->grpc_status != GRPC_OK && !exchange->body.first &&
           exchange->downstream->can_send(exchange) &&
           send_trailers(exchange, span_of_string(status), message);
}
