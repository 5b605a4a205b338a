// SHA-256 and HMAC-SHA256. Only digest_stream_create() allocates, and nothing takes a lock.
#pragma once

#include "base/bytes/span.h"

#define DIGEST_SIZE      32U
#define DIGEST_TEXT_SIZE ((2 * DIGEST_SIZE) + 1) // in hexadecimal, terminated

struct digest {
    uint8_t bytes[DIGEST_SIZE];
};

struct digest digest_of(struct span data);

// Returns the HMAC of the lines, with "\n" between them.
struct digest digest_hmac_lines(struct span secret, const struct span *lines, size_t count);

// Takes the same time wherever the two differ.
bool digest_equal(const struct digest *a, const struct digest *b);

// Accepts exactly 64 hexadecimal digits, in either case.
bool digest_parse(struct span text, struct digest *digest);
// Returns `text`.
const char *digest_format(const struct digest *digest, char text[static DIGEST_TEXT_SIZE]);

// SHA-256 of data that arrives in parts.
struct digest_stream;

// Returns NULL if out of memory. The result is for free().
struct digest_stream *digest_stream_create(void);
void digest_stream_add(struct digest_stream *stream, struct span data);
// Call it once.
struct digest digest_stream_finish(struct digest_stream *stream);
