// Gives a proxied request an X-Request-Id, unless it has one. All attempts carry the same ID.
#include <ctype.h>
#include <string.h>

#include "base/config/model/listeners.h"
#include "base/hash/random.h"
#include "dataplane/stream/filter/filter.h"

static void generate_id(struct http_stream *stream)
{
    static const char digits[] = "0123456789abcdef";
    for (uint32_t i = 0; i < REQUEST_ID_SIZE; i += 16) {
        uint64_t word = random_next(stream->env->random);
        for (uint32_t j = 0; j < 16; j++, word >>= 4)
            stream->id[i + j] = digits[word & 0xf];
    }
}

struct span http_stream_request_id(struct http_stream *stream)
{
    if (stream->times.whole_ns && http_has(&stream->request, HTTP_X_REQUEST_ID))
        return http_stream_header(stream, HTTP_X_REQUEST_ID);
    if (!stream->id[0])
        generate_id(stream);
    return span_of(stream->id, REQUEST_ID_SIZE);
}

struct span http_stream_error_id(struct http_stream *stream)
{
    struct span id = http_stream_request_id(stream);
    for (size_t i = 0; i < id.size; i++) {
        if (i == ERROR_ID_SIZE_MAX || !(isalnum(id.data[i]) || strchr("-_.:=+/@", id.data[i])))
            return span_of(NULL, 0);
    }
    return id;
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    if (stream->proxied && !stream->id[0] && !http_has(&stream->request, HTTP_X_REQUEST_ID))
        generate_id(stream);
    return FILTER_CONTINUE;
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    // HTTP_SET would also remove `x_request_id`, which is metadata in a gRPC call.
    enum http_edit_kind kind = stream->request.has_aliases ? HTTP_ADD : HTTP_SET;
    if (stream->id[0] && !config_preserves_forwarding(stream->listener, stream->route))
        header_edits_add(edits, kind, "X-Request-Id", span_of(stream->id, REQUEST_ID_SIZE));
}

const struct filter filter_request_id = {
    .wants_listener = filter_always,
    .request_headers = request_headers,
    .upstream_headers = upstream_headers,
};
