// Keeps trailers beyond the call in which a codec has lent them, in the form of HTTP/1.
#pragma once

#include "base/transport/memory/scratch.h"
#include "dataplane/stream/http/message.h"

// Serializes the trailers after a few bytes of `prefix`. Returns false if no buffer is free, or if
// they exceed HTTP_HEAD_SIZE_MAX.
bool trailers_write(struct scratch *scratch, struct span prefix,
                    const struct http_message *trailers, struct piece *piece);

// Serializes the trailers for trailers_restore(). Fails like trailers_write().
bool trailers_keep(struct scratch *scratch, const struct http_message *trailers,
                   struct piece *kept);

// Parses kept trailers into the empty `message`, and returns it. Returns NULL if there are none.
const struct http_message *trailers_restore(const struct piece *kept, struct http_message *message);
