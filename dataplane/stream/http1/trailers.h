// Keeps trailers beyond the call in which a codec has lent them, in the form of HTTP/1.
#pragma once

#include "base/transport/scratch.h"
#include "dataplane/stream/http/message.h"

// Serializes the trailers into `*kept`, unless they exceed a small buffer. Returns false if no
// buffer is free.
bool trailers_keep(struct scratch *scratch, const struct http_message *trailers,
                   struct piece *kept);

// Parses kept trailers into the empty `message`, and returns it. Returns NULL if there are none.
const struct http_message *trailers_restore(const struct piece *kept, struct http_message *message);
