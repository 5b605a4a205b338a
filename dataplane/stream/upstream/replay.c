#include "dataplane/stream/upstream/replay.h"

#include "base/containers/link.h"
#include "dataplane/stream/http1/trailers.h"

// Spare bodies may take this part of the memory limit.
#define BUDGET_PART 8U

void replay_keep(struct replay *replay, struct scratch *scratch, const struct body_slice *slice)
{
    DCHECK(!replay->at);
    if (replay->lost)
        return;
    bool kept = !slice->trailers || trailers_keep(scratch, slice->trailers, &replay->trailers);
    if (slice->data.buffer && !replay->body.buffer) {
        buffer_hold(slice->data.buffer);
        replay->body = slice->data;
        piece_keep(scratch->buffers, &replay->body);
    } else if (slice->data.buffer) {
        kept = kept && replay->body.size + slice->data.size <= REPLAY_BYTES_MAX &&
               piece_append(scratch->buffers, &replay->body, piece_span(&slice->data));
    }
    if (!kept)
        replay_drop(replay, scratch->buffers);
}

void replay_spare(struct replay *replay, struct spare_replays *spares, struct buffers *buffers)
{
    const struct memory_usage *usage = buffers_usage(buffers);
    DCHECK(!replay->at && replay->body.buffer);
    if (memory_is_short(usage) ||
        spares->bytes + replay->body.size > usage->limit_bytes / BUDGET_PART) {
        replay_drop(replay, buffers);
        return;
    }
    spares->bytes += replay->body.size;
    LINK_INSERT(replay, &spares->first);
}

void replay_reclaim(struct replay *replay, struct spare_replays *spares)
{
    if (!replay->at)
        return;
    spares->bytes -= replay->body.size;
    LINK_REMOVE(replay);
    replay->at = NULL;
}

struct body_slice replay_slice(const struct replay *replay, bool ended,
                               struct http1_trailers *space)
{
    struct body_slice slice = {.end = ended};
    if (replay->body.buffer) {
        slice.data = replay->body;
        buffer_hold(slice.data.buffer);
    }
    if (ended && replay->trailers.buffer) {
        http_message_init(&space->message, space->fields, HTTP1_TRAILER_FIELDS);
        slice.trailers = trailers_restore(&replay->trailers, &space->message);
    }
    return slice;
}

void replay_drop(struct replay *replay, struct buffers *buffers)
{
    DCHECK(!replay->at);
    piece_drop(buffers, &replay->body);
    piece_drop(buffers, &replay->trailers);
    replay->lost = true;
}
