#include "dataplane/stream/upstream/replay.h"

bool replay_has_space(const struct replay *replay, const struct http_message *request)
{
    // A chunk takes two further pieces: its size line, and the end of the message.
    return replay->count < REPLAY_PIECES - (request->body == HTTP_BODY_CHUNKED ? 2 : 0);
}

// Trailers that do not fit into a small buffer are left out.
static bool keep_trailers(struct replay *replay, struct scratch *scratch,
                          const struct http_message *trailers)
{
    uint32_t capacity;
    size_t size;
    uint8_t *out = scratch_reserve(scratch, BUFFER_SMALL_SIZE, &capacity);
    if (out && !http_write_trailers(trailers, out, capacity, &size))
        replay->trailers = scratch_take(scratch, (uint32_t)size);
    return out != NULL;
}

void replay_keep(struct replay *replay, struct scratch *scratch, const struct http_message *request,
                 const struct body_slice *slice)
{
    if (replay->lost)
        return;
    if ((slice->data.buffer && !replay_has_space(replay, request)) ||
        (slice->trailers && !keep_trailers(replay, scratch, slice->trailers))) {
        replay_drop(replay, scratch->buffers);
    } else if (slice->data.buffer) {
        buffer_hold(slice->data.buffer);
        replay->pieces[replay->count++] = slice->data;
    }
}

const struct http_message *replay_trailers(const struct replay *replay,
                                           struct http1_trailers *space)
{
    static const struct http_limits limits = {.start_line_bytes = BUFFER_SMALL_SIZE,
                                              .head_bytes = BUFFER_SMALL_SIZE};
    if (!replay->trailers.buffer)
        return NULL;
    struct http_parser parser;
    http_parser_init(&parser, HTTP_TRAILERS, &limits);
    http_message_init(&space->message, space->fields, HTTP1_TRAILER_FIELDS);
    enum http_verdict verdict = http_parse(&parser, piece_span(&replay->trailers), &space->message);
    return verdict == HTTP_DONE && space->message.field_count > 0 ? &space->message : NULL;
}

void replay_drop(struct replay *replay, struct buffers *buffers)
{
    while (replay->count > 0)
        piece_drop(buffers, &replay->pieces[--replay->count]);
    piece_drop(buffers, &replay->trailers);
    replay->lost = true;
}
