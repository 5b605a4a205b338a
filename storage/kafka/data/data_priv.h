// What Produce and Fetch share.
#pragma once

#include "storage/kafka/data/data.h"
#include "storage/record/record.h"

// lending.c: memory of the log that answers keep. `lending` goes with the last one.
enum error lending_create(struct span memory, struct lending **lending);
void lending_leave(struct lending *lending);

// Bytes that an answer is to have at most, so that others get something, too, and slow consumers
// have taken it before they are cut off.
uint32_t lending_most(const struct lending *lending);

// Returns true if responses hold half of the memory that they may.
bool lending_is_scarce(const struct lending *lending);

// Keeps what was read until lending_end(). False: that is more than answers may, and it is ended.
bool lending_begin(struct lending *lending, struct store_read *read);
void lending_end(struct lending *lending, struct store_read *read);

// Validates the records of a batch, and sets the answer's error if they are refused. ERROR_FULL:
// there is no memory to decompress them now.
enum error produce_check(struct broker_data *data, struct broker_exchange *exchange,
                         const struct store_topic *topic, const struct batch *batch,
                         struct kafka_produce_response_partition *answer);

// Logs that the client uses message format 0 or 1, once for each address and client id.
void produce_log_old_format(struct broker_data *data, const struct broker_exchange *exchange);

// Returns true if clients send a batch for an existing partition again after this error.
static inline bool produce_is_retriable(int16_t error)
{
    return error == KAFKA_ERROR_KAFKA_STORAGE_ERROR || error == KAFKA_ERROR_REQUEST_TIMED_OUT ||
           error == KAFKA_ERROR_CORRUPT_MESSAGE;
}

// Returns the most bytes into which one batch is decompressed.
uint64_t broker_unpacked_max(const struct broker_context *broker);

// Decompresses into the log's memory. The caller releases `*extent` unless it is NULL. ERROR_FULL:
// no memory is free now. Other errors are those of record_reader_init().
enum error broker_unpack(struct broker_data *data, const struct batch *batch, uint64_t size_max,
                         struct record_reader *reader, struct extent **extent);
