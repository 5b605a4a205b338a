// What the downstream and the upstream HTTP/1 codec share: they take the framing off a received
// body, frame a body for sending, and serialize header blocks into transport buffers.
#pragma once

#include "base/transport/connection.h"
#include "base/transport/memory/scratch.h"
#include "dataplane/stream/http/body.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/slice.h"
#include "dataplane/stream/http/write.h"

#define HTTP1_FIELDS_MAX     100u // of a request, and of a response on the fast path
#define HTTP1_TRAILER_FIELDS HTTP_TRAILER_FIELDS_MAX

// One slice becomes at most a chunk's size line, its data, and its CRLF with the end of the
// message.
#define HTTP1_SLICE_PIECES 3u
// The most that a codec sends at once: a header block and one slice.
#define HTTP1_SEND_PIECES (1 + HTTP1_SLICE_PIECES)
_Static_assert(2 * HTTP1_SEND_PIECES <= CONNECTION_PIECES, "one send can queue behind another");

static inline bool http1_can_send(const struct connection *connection)
{
    return !connection->blocked && connection_room(connection) >= HTTP1_SEND_PIECES &&
           connection_queued(connection) < WINDOW_MAX;
}

// ERROR_NO_MEMORY; ERROR_FULL: no buffer is large enough; ERROR_INVALID: see http/write.h.
enum error http1_write_head(struct scratch *scratch, const struct http_message *message,
                            const struct http_changes *changes, bool request, struct piece *piece);

struct http1_decoder {
    uint8_t framing; // enum http_body
    uint8_t fault;   // enum http_fault
    bool lenient;    // the sender is a server
    bool in_trailers;
    bool ended;
    uint64_t left; // bytes of a body with a known length
    struct http_chunks chunks;
    struct piece kept; // incomplete trailers
};

// The caller's space for the trailers of one slice.
struct http1_trailers {
    struct http_message message;
    struct http_field fields[HTTP1_TRAILER_FIELDS];
};

enum http1_verdict {
    HTTP1_MORE,
    HTTP1_END, // `received` now holds the bytes after the message, possibly none
    HTTP1_BAD, // `fault` of the decoder names the cause
    HTTP1_NO_MEMORY,
};

void http1_decoder_init(struct http1_decoder *decoder, const struct http_message *message,
                        bool lenient);
void http1_decoder_fini(struct http1_decoder *decoder, struct buffers *buffers);

// Consumes `received` and fills in `slice`, whatever the verdict. Only after HTTP1_END does the
// caller still own `received`. The trailers point into its buffer.
enum http1_verdict http1_decode(struct http1_decoder *decoder, struct buffers *buffers,
                                struct piece *received, struct http1_trailers *trailers,
                                struct body_slice *slice);

// Sends the header block `head`, unless it has no buffer, and a slice. Consumes both. A chunk
// leaves whole, in one send. Adds the bytes to `*sent_bytes`. Returns false, and sends nothing, if
// there is no memory or the connection's queue is full.
bool http1_send(struct connection *connection, struct scratch *scratch, struct piece head,
                const struct body_slice *slice, bool chunked, uint32_t *sent_bytes);

// A body keeps its framing, unless the client's version has a better one or lacks it.
static inline enum http_body http1_framing_for(const struct http_message *request,
                                               const struct http_message *response)
{
    if (response->body == HTTP_BODY_UNTIL_CLOSE && request->version == HTTP_1_1)
        return HTTP_BODY_CHUNKED;
    if (response->body == HTTP_BODY_CHUNKED && request->version == HTTP_1_0)
        return HTTP_BODY_UNTIL_CLOSE;
    return (enum http_body)response->body;
}
