// Messages for tests, made and told by the table, so that a new field is tested with it.
#pragma once

#include "storage/kafka/protocol/layout.h"

struct sample {
    struct kafka_arena *arena;
    int16_t version;
    unsigned number; // the next value
};

// A message in which every value is another one: arrays have two elements, and what may be NULL is
// it in every second one.
const void *sample_make(struct sample *sample, const struct kafka_layout *layout);

// A message as text, with an element in brackets: "acks=1 topics=[name=weir partitions=[index=0
// records=NULL]]". Bytes that are no text are told by their number. Returns `text`.
const char *sample_text(const struct kafka_layout *layout, int16_t version, const void *message,
                        char *text, size_t room);

// A request as text: "Produce 7 1 client [acks=1 ...]", with its version and correlation id.
const char *sample_request_text(const struct kafka_request *request, char *text, size_t room);

// Bytes written as text: hexadecimal digits, letters within 'quotes', blanks anywhere. They lie in
// static storage, until `SAMPLE_SPANS` more were made.
struct span sample_bytes(const char *text);

#define SAMPLE_SPANS 8u

// Reads a body of a version. NULL if it has a fault, bytes left over among them.
const void *sample_read(const struct kafka_layout *layout, int16_t version, bool flexible,
                        struct span bytes, struct kafka_arena *arena);

// Writes a body of a version, with records in place. Returns its size.
size_t sample_write(const struct kafka_layout *layout, int16_t version, bool flexible,
                    const void *message, uint8_t *bytes, size_t room);
