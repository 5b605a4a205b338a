#include "dataplane/stream/http1/trailers.h"

#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/write.h"

bool trailers_keep(struct scratch *scratch, const struct http_message *trailers, struct piece *kept)
{
    uint32_t capacity;
    size_t size;
    uint8_t *out = scratch_reserve(scratch, BUFFER_SMALL_SIZE, &capacity);
    if (out && !http_write_trailers(trailers, out, capacity, &size))
        *kept = scratch_take(scratch, (uint32_t)size);
    return out != NULL;
}

const struct http_message *trailers_restore(const struct piece *kept, struct http_message *message)
{
    static const struct http_limits limits = {.start_line_bytes = BUFFER_SMALL_SIZE,
                                              .head_bytes = BUFFER_SMALL_SIZE};
    if (!kept->buffer)
        return NULL;
    struct http_parser parser;
    http_parser_init(&parser, HTTP_TRAILERS, &limits);
    enum http_verdict verdict = http_parse(&parser, piece_span(kept), message);
    return verdict == HTTP_DONE && message->field_count > 0 ? message : NULL;
}
