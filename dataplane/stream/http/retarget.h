// Gives a parsed request another target or method. Both are appended to a copy of its bytes, so its
// fields stay where they are. Pure.
#pragma once

#include "dataplane/stream/http/fault.h"
#include "dataplane/stream/http/message.h"

// Returns the size of the buffer that http_retarget() needs.
static inline size_t http_retarget_capacity(size_t head_size, size_t target_size)
{
    return head_size + sizeof("GET") + (3 * target_size);
}

// Moves the request to `out`, with the first `head_size` of its bytes, and sets `*size`. `target`
// may have any bytes: those that a request cannot have are encoded. A target that is not a path, or
// has a ".." segment, is a fault, and the request is then unchanged. With `as_get`, any method but
// HEAD becomes GET, and the body is left out.
enum http_fault http_retarget(struct http_message *request, size_t head_size, struct span target,
                              bool as_get, uint8_t *out, size_t *size);
