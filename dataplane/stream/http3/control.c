// Gives nghttp3 the client's control stream in whole frames. nghttp3 1.8 aborts the process if its
// input ends inside a PRIORITY_UPDATE frame, and a client decides where its packets end.
#include "base/bytes/cursor.h"
#include "dataplane/stream/http3/http3_priv.h"

#define STREAM_TYPE_CONTROL 0U
#define FRAME_BYTES_MAX     16384U

// Reads a variable-length integer (RFC 9000 section 16). The missing bytes of an incomplete one
// count as zeros.
static uint64_t read_number(struct cursor *cursor)
{
    uint8_t first = cursor_u8(cursor);
    uint64_t number = first & 0x3f;
    for (uint32_t left = 1U << (first >> 6); left > 1; left--)
        number = number << 8 | cursor_u8(cursor);
    return number;
}

static size_t whole_frames_size(struct span bytes)
{
    struct cursor cursor = cursor_of(bytes);
    for (;;) {
        size_t whole = bytes.size - cursor_left(&cursor);
        read_number(&cursor); // the type
        cursor_take(&cursor, read_number(&cursor));
        if (!cursor_ok(&cursor))
            return whole;
    }
}

static int feed(struct http3_session *session, int64_t id, struct span bytes, bool fin)
{
    nghttp3_ssize used = nghttp3_conn_read_stream(session->http, id, bytes.data, bytes.size, fin);
    return used < 0 ? (int)used : 0;
}

static int feed_frames(struct http3_session *session, struct span bytes, bool fin)
{
    struct buffers *buffers = session->worker->buffers;
    struct piece *held = &session->control_input;
    if (!held->buffer)
        *held = (struct piece){.buffer = buffer_create(buffers, (uint32_t)bytes.size)};
    if (!held->buffer || (bytes.size > 0 && !piece_append(buffers, held, bytes)))
        return NGHTTP3_ERR_NOMEM;
    uint32_t size = (uint32_t)whole_frames_size(piece_span(held));
    int error = feed(session, session->control_id, span_of(piece_span(held).data, size), fin);
    held->at += size;
    held->size -= size;
    if (held->size == 0)
        piece_drop(buffers, held);
    return !error && held->size > FRAME_BYTES_MAX ? NGHTTP3_ERR_H3_FRAME_ERROR : error;
}

int control_receive(struct http3_session *session, int64_t id, uint64_t offset, struct span bytes,
                    bool fin)
{
    if (id == session->control_id)
        return feed_frames(session, bytes, fin);
    struct cursor cursor = cursor_of(bytes);
    if (offset > 0 || bytes.size == 0 || read_number(&cursor) != STREAM_TYPE_CONTROL)
        return feed(session, id, bytes, fin);
    if (!cursor_ok(&cursor)) // no client splits a type that it could write in one byte
        return NGHTTP3_ERR_H3_STREAM_CREATION_ERROR;
    size_t size = bytes.size - cursor_left(&cursor);
    int error = feed(session, id, span_of(bytes.data, size), false); // it refuses a second stream
    if (error)
        return error;
    session->control_id = id;
    return feed_frames(session, span_of(bytes.data + size, bytes.size - size), fin);
}
