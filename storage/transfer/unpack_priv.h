// Walks the records of stored batches, and decompresses them into a buffer that grows as needed.
// One thread owns a `struct unpacker`, which begins as zeros.
#pragma once

#include "storage/record/record.h"

#define UNPACKED_SIZE_MAX (64u << 20) // bytes of one batch's records

struct unpacker {
    struct compressor *compressor;
    uint8_t *memory;
    size_t size;
    // The walk:
    const struct span *pieces;
    uint32_t piece_count;
    struct cursor cursor;
    struct batch batch;
    struct record_reader reader;
    bool in_batch;
    uint64_t offset; // all records before it were returned or passed
};

// Begins a walk at `offset`. The pieces hold whole batches, and are borrowed.
void unpack_begin(struct unpacker *unpacker, const struct span *pieces, uint32_t count,
                  uint64_t offset);

// Returns the next record, which is valid until the next call. ERROR_EMPTY: there are no more.
// ERROR_NO_MEMORY. ERROR_INVALID: the rest of a batch cannot be decoded, and `offset` is now
// after that batch.
enum error unpack_next(struct unpacker *unpacker, struct record *record);

// Ends a walk, and frees an unusually large buffer.
void unpack_end(struct unpacker *unpacker);

void unpack_fini(struct unpacker *unpacker);

// Returns the size in bytes of a record's key, value and headers.
static inline size_t record_payload_size(const struct record *record)
{
    return record->key.size + record->value.size + record->headers.size;
}
