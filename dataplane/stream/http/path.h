// Path normalization (RFC 3986 section 6.2.2). Routes and servers see the same normalized path, so
// `/public/../private` cannot bypass a rule on `/private`.
#pragma once

#include "base/bytes/hex.h"
#include "dataplane/stream/http/message.h"

// Returns the byte at `*at`, decoded if a valid percent-escape starts there, and advances `*at`.
static inline uint8_t http_decode_next(struct span text, size_t *at)
{
    uint8_t byte = text.data[(*at)++];
    if (byte != '%' || *at + 2 > text.size)
        return byte;
    int high = hex_value(text.data[*at]), low = hex_value(text.data[*at + 1]);
    if (high < 0 || low < 0)
        return byte;
    *at += 2;
    return (uint8_t)(high * 16 + low);
}

// Decodes unreserved characters and resolves "." and ".." in place. The path starts with a slash.
// Only one slash remains there, because some servers read `//x/a` as the path `/a` on the host `x`.
// Returns the new size, which is no larger.
size_t http_remove_dot_segments(uint8_t *path, size_t size);

// Normalizes the path of a request in the received bytes, which must be the caller's to change.
// Returns false, and changes nothing, if servers would disagree on where the path leads.
bool http_normalize_path(struct http_message *message);

// RFC 3986 section 2.3.
static inline bool http_is_unreserved(int letter)
{
    return (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') ||
           (letter >= '0' && letter <= '9') || letter == '-' || letter == '.' || letter == '_' ||
           letter == '~';
}
