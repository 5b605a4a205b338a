// How messages.def looks to those who read, write and scan by it: a layout a message, a field a
// line.
#pragma once

#include "base/bytes/cursor.h"
#include "base/bytes/varint.h"
#include "storage/kafka/protocol/codec.h"

enum kafka_kind {
    KAFKA_KIND_int8, // numbers first: kafka_number_size()
    KAFKA_KIND_int16,
    KAFKA_KIND_int32,
    KAFKA_KIND_int64,
    KAFKA_KIND_boolean,
    KAFKA_KIND_uuid,
    KAFKA_KIND_string,
    KAFKA_KIND_bytes,
    KAFKA_KIND_records,
    KAFKA_KIND_lent,
    KAFKA_KIND_array,
};

struct kafka_layout;

struct kafka_field {
    const char *name;
    const struct kafka_layout *(*elements)(void); // of an array
    uint16_t offset;                              // in the struct
    uint16_t versions;                            // that have it, a bit each
    uint16_t nullable;                            // versions in which it may be NULL, a bit each
    uint8_t kind;                                 // enum kafka_kind
    uint8_t tag;                                  // one more than Kafka's; 0: not a tagged field
};

struct kafka_layout {
    const struct kafka_field *fields;
    const void *defaults; // a struct of this layout
    uint16_t field_count;
    uint16_t size; // of the struct, in bytes
    bool bare;     // a value of VALUES(): no tagged fields follow it
};

struct kafka_api_entry {
    const char *name; // NULL: none of ours
    const struct kafka_layout *(*request)(void);
    const struct kafka_layout *(*response)(void);
    int8_t from;
    int8_t to;
    int8_t flexible; // first version with compact lengths and tagged fields (KIP-482)
};

// What any array in C looks like.
struct kafka_array {
    const void *items;
    uint32_t count;
};

// NULL for an API that we do not speak.
const struct kafka_api_entry *kafka_api_find(int16_t key);

// What is no API's, but kept in a topic: kafka_offset_commit_key_find(), ...
#define KAFKA_RECORD_LIST(X) \
    X(offset_commit_key)     \
    X(offset_commit_value)   \
    X(group_metadata_key)    \
    X(group_metadata_value)  \
    X(transaction_value)
#define KAFKA_RECORD_FIND(record) const struct kafka_layout *kafka_##record##_find(void);
KAFKA_RECORD_LIST(KAFKA_RECORD_FIND)
#undef KAFKA_RECORD_FIND

// Reads messages of one version, one after the other.
struct kafka_reader {
    struct cursor cursor;
    struct kafka_arena *arena;
    const char *field; // the one that is read, or that is at fault
    enum kafka_fault fault;
    int16_t version;
    bool flexible;
};

// Returns a struct of the layout in the reader's arena, or NULL when the reader has a fault.
const void *kafka_message_read(struct kafka_reader *reader, const struct kafka_layout *layout);

// Writes messages of one version into an output.
struct kafka_writer {
    struct kafka_output *output;
    size_t piece_from; // in the output's bytes
    size_t borrowed;   // bytes of pieces that are not the output's
    int16_t version;
    bool flexible;
};

void kafka_message_write(struct kafka_writer *writer, const struct kafka_layout *layout,
                         const void *message);

static inline bool kafka_has(const struct kafka_field *field, int16_t version)
{
    return field->versions >> version & 1;
}

// Of a number, or of a uuid, on the wire and in C.
static inline size_t kafka_number_size(uint8_t kind)
{
    static const uint8_t sizes[] = {1, 2, 4, 8, 1, 16};
    return sizes[kind];
}

// The length of a string, bytes or records, or the count of an array. Negative: NULL.
static inline int64_t kafka_length_read(struct cursor *cursor, uint8_t kind, bool flexible)
{
    if (flexible)
        return (int64_t)uvarint_read32(cursor) - 1;
    return kind == KAFKA_KIND_string ? (int16_t)cursor_be16(cursor) : (int32_t)cursor_be32(cursor);
}

// The header of a request after its key and version: the first bytes of version 1 or 2 of
// RequestHeader.json (no API of ours uses 0). The client's name has no compact length in either.
void kafka_header_read(struct cursor *cursor, bool flexible, struct kafka_header *header);

// Passes tagged fields that nobody here knows.
void kafka_tags_skip(struct cursor *cursor);
