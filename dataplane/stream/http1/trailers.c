#include "dataplane/stream/http1/trailers.h"

#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/write.h"

bool trailers_write(struct scratch *scratch, struct span prefix,
                    const struct http_message *trailers, struct piece *piece)
{
    uint32_t capacity;
    size_t size;
    uint8_t *out = scratch_reserve(scratch, BUFFER_SMALL_SIZE, &capacity);
    if (out && !http_write_trailers(trailers, out + prefix.size, capacity - prefix.size, &size)) {
        *piece = scratch_take(scratch, (uint32_t)(prefix.size + size));
    } else {
        struct buffer *large = buffer_take(scratch->buffers, BUFFER_LARGE);
        if (!large)
            return false;
        out = large->data;
        if (http_write_trailers(trailers, out + prefix.size, HTTP_HEAD_SIZE_MAX, &size)) {
            buffer_release(scratch->buffers, large);
            return false;
        }
        *piece = (struct piece){.buffer = large, .size = (uint32_t)(prefix.size + size)};
    }
    memcpy(out, prefix.data, prefix.size);
    return true;
}

bool trailers_keep(struct scratch *scratch, const struct http_message *trailers, struct piece *kept)
{
    if (!trailers_write(scratch, span_of("", 0), trailers, kept))
        return false;
    piece_keep(scratch->buffers, kept);
    return true;
}

const struct http_message *trailers_restore(const struct piece *kept, struct http_message *message)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX,
                                              .lenient_end = true}; // no field is dropped
    if (!kept->buffer)
        return NULL;
    struct http_parser parser;
    http_parser_init(&parser, HTTP_TRAILERS, &limits);
    enum http_verdict verdict = http_parse(&parser, piece_span(kept), message);
    return verdict == HTTP_DONE && message->field_count > 0 ? message : NULL;
}
