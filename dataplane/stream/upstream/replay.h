// The request body, without framing, for as long as another attempt may need it.
#pragma once

#include "dataplane/stream/http1/codec.h"

// HTTP/1 sends the pieces in one call, after a PROXY protocol header and the request headers.
#define REPLAY_PIECES (CONNECTION_PIECES - 2u)

// Starts zeroed.
struct replay {
    struct piece pieces[REPLAY_PIECES]; // one reference each
    struct piece trailers;              // in the form of HTTP/1; `buffer` NULL: none
    uint8_t count;
    uint8_t packed; // so many of the first pieces are copies, each with a buffer of its own
    bool lost;      // the body was longer
};

// Takes its own references to a slice. When all pieces are in use, `may_pack` allows copying them
// together. If the slice cannot be kept, the whole body is lost.
void replay_keep(struct replay *replay, struct scratch *scratch, const struct http_message *request,
                 const struct body_slice *slice, bool may_pack);
// Joins short pieces, so that they do not keep their buffers while the request waits.
void replay_shrink(struct replay *replay, struct scratch *scratch);
// Returns the trailers, parsed into `space`, or NULL.
const struct http_message *replay_trailers(const struct replay *replay,
                                           struct http1_trailers *space);
void replay_drop(struct replay *replay, struct buffers *buffers);
