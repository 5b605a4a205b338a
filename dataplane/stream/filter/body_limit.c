// Enforces `max-body-size` on requests that go to a backend.
#include "dataplane/stream/filter/filter.h"

static enum filter_verdict check_size(struct http_stream *stream, uint64_t size)
{
    if (stream->proxied && size > http_max_body_bytes(stream->listener, stream->route))
        return filter_respond(stream, REFUSAL_BODY_LARGE);
    return FILTER_CONTINUE;
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    return check_size(stream, stream->request.body_size);
}

// A chunked body does not announce its size.
static enum filter_verdict request_body(struct http_stream *stream, void *state, struct span slice)
{
    return check_size(stream, stream->body_bytes + slice.size);
}

const struct filter filter_body_limit = {
    .wants_listener = filter_always,
    .request_headers = request_headers,
    .request_body = request_body,
};
