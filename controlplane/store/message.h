// What nodes send each other about files: a type, the id's length in one byte, the id, a 64-bit
// big-endian number, and a payload. Any message may be lost. Nodes ignore unknown types.
#pragma once

#include "controlplane/commit/manifest.h"

// A node has one request in flight, so a Raft message waits behind at most this many bytes.
#define FILE_MESSAGE_CHUNK_SIZE (128U << 10)

enum file_message_type {
    FILE_MESSAGE_OFFER = 1, // number: the size; payload: the digest
    FILE_MESSAGE_RESULT,  // replies to an offer; number: 1 once stored; payload: a failure, if any
    FILE_MESSAGE_GET,     // number: an offset
    FILE_MESSAGE_DATA,    // number: that offset; payload: empty if the sender lacks the file
    FILE_MESSAGE_DIGESTS, // no id; payload: the digests of local files, in JSON
};

struct file_message {
    uint8_t type;
    const char *id; // borrowed, as is the payload
    uint64_t number;
    struct span payload;
};

// Returns bytes that the caller frees.
uint8_t *file_message_encode(const struct file_message *message, size_t *size);
// Returns false if the bytes are malformed. `message->id` points to `id`.
bool file_message_decode(struct span bytes, char id[static MANIFEST_ID_SIZE],
                         struct file_message *message);
