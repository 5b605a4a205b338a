// Takes a deadline from the request, and reports to the server how much time is left: in the header
// that Envoy uses, and for a gRPC call also in `grpc-timeout`.
#include "dataplane/resilience/deadline.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/filter.h"

#define TIMEOUT_HEADER    "X-Envoy-Expected-Rq-Timeout-Ms"
#define TIMEOUT_MS_MAX    99999999U
#define TIMEOUT_TEXT_SIZE 16U

static const struct http_field *find_header(const struct http_stream *stream)
{
    return http_find_name(&stream->request, span_of_string(TIMEOUT_HEADER), NULL);
}

// Any client may shorten the deadline of its gRPC call, so no server is blamed when that one
// passes. A malformed value is left to the server.
static enum filter_verdict take_grpc_timeout(struct http_stream *stream)
{
    const struct http_message *request = &stream->request;
    const struct http_field *field = http_find_name(request, span_of_string("grpc-timeout"), NULL);
    uint64_t timeout_ns;
    if (!field || !grpc_timeout_parse(http_value(request, field), &timeout_ns) ||
        stream->times.began_ns + timeout_ns >= stream->deadline_ns)
        return FILTER_CONTINUE;
    stream->deadline_ns = stream->times.began_ns + timeout_ns;
    stream->client_deadline = true;
    return stream->deadline_ns <= http_stream_now_ns(stream)
               ? filter_respond(stream, REFUSAL_GRPC_TIMEOUT)
               : FILTER_CONTINUE;
}

// A trusted proxy may shorten the deadline. Other clients could use that to make servers look slow.
static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    const struct http_field *field = stream->peer.trusted ? find_header(stream) : NULL;
    uint64_t timeout_ms;
    if (field && http_number(http_value(&stream->request, field), &timeout_ms) && timeout_ms > 0 &&
        timeout_ms <= TIMEOUT_MS_MAX)
        stream->deadline_ns = min_u64(
            stream->deadline_ns, stream->times.began_ns + timeout_ms * NANOSECONDS_PER_MILLISECOND);
    return stream->grpc ? take_grpc_timeout(stream) : FILTER_CONTINUE;
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    if (stream->deadline_ns == DEADLINE_NONE) {
        if (find_header(stream))
            header_edits_add(edits, HTTP_REMOVE, TIMEOUT_HEADER, span_of(NULL, 0));
        return;
    }
    uint64_t left_ns = deadline_left(stream->deadline_ns, http_stream_now_ns(stream));
    if (stream->grpc) {
        char *timeout = header_edits_reserve(edits, GRPC_TIMEOUT_SIZE);
        header_edits_add(edits, HTTP_SET, "grpc-timeout",
                         span_of(timeout, grpc_timeout_format(left_ns, timeout)));
    }
    uint64_t per_try_ns = stream->backend->config->retry.per_try_ns;
    if (per_try_ns)
        left_ns = min_u64(left_ns, per_try_ns);
    uint64_t left_ms = min_u64(left_ns / NANOSECONDS_PER_MILLISECOND, TIMEOUT_MS_MAX);
    char *text = header_edits_reserve(edits, TIMEOUT_TEXT_SIZE);
    int size = snprintf(text, TIMEOUT_TEXT_SIZE, "%u", left_ms ? (uint32_t)left_ms : 1);
    header_edits_add(edits, HTTP_SET, TIMEOUT_HEADER, span_of(text, (size_t)size));
}

const struct filter filter_deadline = {
    .wants_listener = filter_always,
    .request_headers = request_headers,
    .upstream_headers = upstream_headers,
};
