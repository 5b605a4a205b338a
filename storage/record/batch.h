// Kafka's record batch, the only unit in which records are produced, stored and fetched. Its format
// (v2, "magic" 2: KIP-98; "Record Batch" in Kafka's documentation), integers big-endian:
//
//      0  base offset        8 bytes, the broker's   |  27  base timestamp       8
//      8  length             4, of what follows it   |  35  max timestamp        8
//     12  leader epoch       4, the broker's         |  43  producer id          8
//     16  magic              1                       |  51  producer epoch       2
//     17  CRC-32C            4, of what follows it   |  53  base sequence        4
//     21  attributes         2                       |  57  record count         4
//     23  last offset delta  4                       |  61  records (storage/record/record.h)
//
// What the broker writes lies before what the CRC covers, so a batch is stored and sent as it came,
// still compressed. It also means that the CRC says nothing of a rotten base offset: who reads a
// log checks that offsets go on. Nothing here has state; any thread may call it.
#pragma once

#include "base/bytes/cursor.h"
#include "storage/record/compression.h"

#define BATCH_HEADER_SIZE 61u
#define BATCH_SIZE_MAX    0x7fffffffu // bytes

// Attributes. The lowest three bits are an enum compression.
#define BATCH_COMPRESSION    0x07u
#define BATCH_APPEND_TIME    0x08u // all records have the max timestamp: when the broker got them
#define BATCH_TRANSACTIONAL  0x10u
#define BATCH_CONTROL        0x20u // ends a transaction; not for consumers
#define BATCH_DELETE_HORIZON 0x40u // the base timestamp is when compaction may drop tombstones

struct batch {
    struct span bytes; // all of it, borrowed
    int64_t base_offset;
    int64_t base_timestamp_ms; // since 1970
    int64_t max_timestamp_ms;  // -1: none
    int64_t producer_id;       // negative: not idempotent; then epoch and sequence say nothing
    int32_t base_sequence;
    int32_t leader_epoch;
    int32_t last_offset_delta; // compaction may have removed its record
    int32_t record_count;
    int16_t producer_epoch;
    uint16_t attributes;
};

// X(name, error, text): the error that Kafka's protocol has for a producer who sends such a batch.
#define BATCH_VERDICT_LIST(X)                                                           \
    X(BATCH_OK, NONE, "valid batch")                                                    \
    X(BATCH_END, CORRUPT_MESSAGE, "no more batches")                                    \
    X(BATCH_CUT, CORRUPT_MESSAGE, "the record batch is truncated")                      \
    X(BATCH_BAD_LENGTH, CORRUPT_MESSAGE, "the record batch has an invalid length")      \
    X(BATCH_BAD_CRC, CORRUPT_MESSAGE, "the record batch has a wrong CRC")               \
    X(BATCH_OLD_FORMAT, UNSUPPORTED_FOR_MESSAGE_FORMAT,                                 \
      "message formats 0 and 1 are not supported; use format 2 (Kafka 0.11 and later)") \
    X(BATCH_NEW_FORMAT, INVALID_RECORD, "unknown message format")                       \
    X(BATCH_BAD_COMPRESSION, UNSUPPORTED_COMPRESSION_TYPE, "unknown compression type")  \
    X(BATCH_BAD_COUNT, INVALID_RECORD,                                                  \
      "the record count does not match the offsets or the size of the batch")           \
    X(BATCH_BAD_TIME, INVALID_TIMESTAMP, "producers must not set LogAppendTime")        \
    X(BATCH_SENT_CONTROL, INVALID_RECORD, "producers must not send control batches")    \
    X(BATCH_NO_PRODUCER, INVALID_RECORD, "the transactional batch has no producer id")  \
    X(BATCH_BAD_PRODUCER, INVALID_RECORD, "the producer id has no epoch or sequence")

enum batch_verdict {
#define BATCH_ENUMERATOR(name, error, text) name,
    BATCH_VERDICT_LIST(BATCH_ENUMERATOR)
#undef BATCH_ENUMERATOR
};

const char *batch_verdict_text(enum batch_verdict verdict); // static storage

// Reads the next batch: BATCH_OK, and the cursor stands behind it; BATCH_END; or what is wrong with
// its length, format or CRC, and the cursor stays at its first byte.
enum batch_verdict batch_read(struct cursor *cursor, struct batch *batch);

// batch_read() for what a producer sent (a `records` field of Produce): also refuses what only a
// broker may write, and what contradicts itself. The records are not looked at.
enum batch_verdict batch_read_produced(struct cursor *cursor, struct batch *batch);

static inline enum compression batch_compression(const struct batch *batch)
{
    return (enum compression)(batch->attributes & BATCH_COMPRESSION);
}

// Returns true if the records have times but the header's max timestamp does not cover them. Sarama
// before 1.45.1 sends -1 there and relies on the broker to fill it in.
static inline bool batch_lacks_max_time(const struct batch *batch)
{
    return batch->max_timestamp_ms < batch->base_timestamp_ms &&
           !(batch->attributes & (BATCH_APPEND_TIME | BATCH_DELETE_HORIZON));
}

// The offset behind the batch.
static inline int64_t batch_next_offset(const struct batch *batch)
{
    return (int64_t)((uint64_t)batch->base_offset + (uint64_t)batch->last_offset_delta + 1);
}

// The same, and its size, of a batch that was read before and lies at `bytes` as it was.
static inline uint32_t batch_size_at(const uint8_t *bytes)
{
    return 12 + load_be32(bytes + 8);
}

static inline uint64_t batch_next_offset_at(const uint8_t *bytes)
{
    return load_be64(bytes) + load_be32(bytes + 23) + 1;
}

// Returns the header of such a batch, without checking its CRC again.
struct batch batch_header_at(const uint8_t *bytes);

// All write into a batch that was read, in place; a struct batch made before keeps what it has.
void batch_stamp(uint8_t *bytes, int64_t base_offset, int32_t leader_epoch);
// From now on its CRC is wrong, and nobody reads it; its length still holds.
void batch_spoil(uint8_t *bytes);
// For topics with LogAppendTime: mends the CRC without reading the records.
void batch_stamp_append_time(uint8_t *bytes, int64_t time_ms);
// Sets the max timestamp and updates the CRC.
void batch_stamp_max_time(uint8_t *bytes, int64_t time_ms);
