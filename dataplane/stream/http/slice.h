// A part of a message body without framing, as it passes between codecs. The data stays in the
// buffer into which it was received.
#pragma once

#include "base/transport/memory/buffer.h"
#include "dataplane/stream/http/message.h"

#define HTTP_TRAILER_FIELDS_MAX 256u

struct body_slice {
    struct piece data;                   // passes to the receiver; `buffer` is NULL if it is empty
    bool end;                            // the body ends with this slice
    const struct http_message *trailers; // borrowed for the call; NULL: none
};

static inline void piece_drop(struct buffers *buffers, struct piece *piece)
{
    if (piece->buffer)
        buffer_release(buffers, piece->buffer);
    piece->buffer = NULL;
}
