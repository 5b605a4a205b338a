#include "dataplane/stream/body/source.h"

#include "dataplane/stream/compress/gunzip.h"
#include "dataplane/stream/exchange/body/chain.h"

#define FILL_SIZE BUFFER_SMALL_SIZE

bool body_source_add(struct body_source *source, struct buffers *buffers,
                     const struct body_slice *slice)
{
    struct piece data = slice->data;
    bool moved = body_piece_move(buffers, &source->received, &data);
    source->ended = slice->end && moved;
    return moved;
}

static enum body_fill fill_from_gzip(struct body_source *source, struct buffers *buffers)
{
    if (!source->gunzip)
        source->gunzip = gunzip_create(buffers);
    bool has_input = source->received.buffer != NULL;
    struct span input = has_input ? piece_span(&source->received) : span_of("", 0);
    uint8_t output[FILL_SIZE];
    size_t size = sizeof(output);
    if (!source->gunzip || !gunzip_run(source->gunzip, &input, output, &size) ||
        !body_piece_append(buffers, &source->decoded, span_of(output, size)))
        return BODY_FILL_FAILED;
    body_piece_consume(buffers, &source->received, source->received.size - input.size);
    if (has_input || size > 0)
        return BODY_FILL_PROGRESS;
    if (!source->ended)
        return BODY_FILL_WAIT;
    return gunzip_is_complete(source->gunzip) ? BODY_FILL_END : BODY_FILL_FAILED;
}

enum body_fill body_source_fill(struct body_source *source, struct buffers *buffers)
{
    if (source->is_gzip)
        return fill_from_gzip(source, buffers);
    if (!source->received.buffer)
        return source->ended ? BODY_FILL_END : BODY_FILL_WAIT;
    if (!source->decoded.buffer) {
        body_piece_move(buffers, &source->decoded, &source->received);
        return BODY_FILL_PROGRESS;
    }
    // A tag spans two slices. The second may be large and lent, so only its start is copied.
    struct span more = piece_span(&source->received);
    more.size = MIN(more.size, FILL_SIZE);
    if (!piece_append(buffers, &source->decoded, more))
        return BODY_FILL_FAILED;
    body_piece_consume(buffers, &source->received, more.size);
    return BODY_FILL_PROGRESS;
}

void body_source_keep(struct body_source *source, struct buffers *buffers)
{
    if (source->received.buffer)
        piece_keep(buffers, &source->received);
    if (source->decoded.buffer)
        piece_keep(buffers, &source->decoded);
}

void body_source_reset(struct body_source *source, struct buffers *buffers)
{
    piece_drop(buffers, &source->decoded);
    piece_drop(buffers, &source->received);
    gunzip_destroy(source->gunzip);
    *source = (struct body_source){.ended = false};
}
