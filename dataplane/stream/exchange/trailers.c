// Keeps trailers beyond the call in which a codec has lent them.
#include "dataplane/stream/exchange/handler.h"
#include "dataplane/stream/http/parse.h"

struct piece trailers_keep(struct scratch *scratch, const struct http_message *trailers)
{
    uint32_t capacity;
    size_t size;
    uint8_t *out = scratch_reserve(scratch, BUFFER_SMALL_SIZE, &capacity);
    if (!out || http_write_trailers(trailers, out, capacity, &size))
        return (struct piece){0};
    return scratch_take(scratch, (uint32_t)size);
}

const struct http_message *trailers_restore(const struct piece *kept, struct http_message *message)
{
    const struct http_limits limits = {BUFFER_SMALL_SIZE, BUFFER_SMALL_SIZE, false};
    struct http_parser parser;
    http_parser_init(&parser, HTTP_TRAILERS, &limits);
    return kept->buffer && http_parse(&parser, piece_span(kept), message) == HTTP_DONE ? message
                                                                                       : NULL;
}
