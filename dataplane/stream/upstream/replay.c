#include "dataplane/stream/upstream/replay.h"

#include <string.h>

#include "dataplane/stream/http1/trailers.h"

// Appends a copy to the packed pieces. Returns false if that needs more than `limit` pieces, or a
// buffer that is scarce.
static bool append(struct replay *replay, struct buffers *buffers, uint32_t limit, struct span data)
{
    while (data.size > 0) {
        struct piece *last = replay->count ? &replay->pieces[replay->count - 1] : NULL;
        if (!last || last->size == buffer_size(last->buffer)) {
            enum buffer_kind kind =
                !last && data.size < BUFFER_SMALL_SIZE ? BUFFER_SMALL : BUFFER_LARGE;
            struct buffers_usage usage = buffers_usage(buffers, kind);
            struct buffer *buffer = replay->count < limit && usage.used < usage.count / 2
                                        ? buffer_take(buffers, kind)
                                        : NULL;
            if (!buffer)
                return false;
            last = &replay->pieces[replay->count++];
            *last = (struct piece){.buffer = buffer};
        }
        uint32_t size = buffer_size(last->buffer) - last->size;
        size = data.size < size ? (uint32_t)data.size : size;
        memcpy(last->buffer->data + last->size, data.data, size);
        last->size += size;
        data = span_of(data.data + size, data.size - size);
    }
    return true;
}

static bool pack(struct replay *replay, struct buffers *buffers, uint32_t limit, struct span more)
{
    struct piece loose[REPLAY_PIECES];
    uint32_t count = replay->count - replay->packed;
    memcpy(loose, replay->pieces + replay->packed, count * sizeof(loose[0]));
    replay->count = replay->packed;
    bool fits = true;
    for (uint32_t i = 0; i < count; i++) {
        fits = fits && append(replay, buffers, limit, piece_span(&loose[i]));
        buffer_release(buffers, loose[i].buffer);
    }
    fits = fits && append(replay, buffers, limit, more);
    replay->packed = replay->count;
    return fits;
}

void replay_keep(struct replay *replay, struct scratch *scratch, const struct http_message *request,
                 const struct body_slice *slice, bool may_pack)
{
    if (replay->lost)
        return;
    // A chunk takes two further pieces: its size line, and the end of the message.
    uint32_t limit = REPLAY_PIECES - (request->body == HTTP_BODY_CHUNKED ? 2 : 0);
    bool kept = !slice->trailers || trailers_keep(scratch, slice->trailers, &replay->trailers);
    if (slice->data.buffer && replay->count < limit) {
        buffer_hold(slice->data.buffer);
        replay->pieces[replay->count++] = slice->data;
    } else if (slice->data.buffer) {
        kept = kept && may_pack && pack(replay, scratch->buffers, limit, piece_span(&slice->data));
    }
    if (!kept)
        replay_drop(replay, scratch->buffers);
}

void replay_shrink(struct replay *replay, struct scratch *scratch)
{
    if (replay->packed == 0)
        replay->count = (uint8_t)scratch_join(scratch, replay->pieces, replay->count);
}

const struct http_message *replay_trailers(const struct replay *replay,
                                           struct http1_trailers *space)
{
    http_message_init(&space->message, space->fields, HTTP1_TRAILER_FIELDS);
    return trailers_restore(&replay->trailers, &space->message);
}

void replay_drop(struct replay *replay, struct buffers *buffers)
{
    while (replay->count > 0)
        piece_drop(buffers, &replay->pieces[--replay->count]);
    piece_drop(buffers, &replay->trailers);
    replay->lost = true;
}
