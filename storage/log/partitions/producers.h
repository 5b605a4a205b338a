// What idempotent producers appended last, so that a batch that is sent again, because its
// acknowledgement was lost, is not appended again (KIP-98). Producers send up to five batches
// without waiting: so many are known of each and partition. There is room for a fixed number; when
// it is used up, the one who was silent longest is forgotten.
//
// An unknown producer may start at any sequence, because it may have been forgotten. So a producer
// must become known with its first batch even if that is refused. Otherwise the next batch in
// flight would be acknowledged, and the client would take both as stored.
//
// The batches in flight after a refused one are out of sequence through no fault of the client. If
// they were reported so, librdkafka would renumber the unacknowledged batches of all partitions,
// including stored ones. They are therefore deferred. That state is only in memory, because a
// client starts with its oldest batch on a new connection.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "storage/log/format/producer.h"

#define PRODUCER_NONE UINT32_MAX

struct batch;
struct producers;

// For so many in partitions, whose numbers are below `partitions`. ERROR_NO_MEMORY.
enum error producers_create(uint32_t room, uint32_t partitions, struct producers **producers);
void producers_destroy(struct producers *producers); // NULL is allowed

enum producer_verdict {
    PRODUCER_GOES_ON,  // it follows what came before, or nothing is known of its producer
    PRODUCER_REPEATS,  // it was appended before, where `*offset` says
    PRODUCER_GAP,      // something before it is missing
    PRODUCER_DEFERRED, // only batches that the producer was told to retry are missing
    PRODUCER_FENCED,   // a newer incarnation of the producer has written since
};

// What becomes of a batch of this producer.
enum producer_verdict producers_judge(const struct producers *producers, uint32_t partition,
                                      int64_t id, int16_t epoch, int32_t sequence, int32_t records,
                                      uint64_t *offset);

// It was appended.
void producers_note(struct producers *producers, uint32_t partition, int64_t id, int16_t epoch,
                    int32_t sequence, int32_t records, uint64_t offset);

// Returns true if a refused batch has to be remembered. `*producer` is then the entry for
// producers_restore().
bool producers_describe_refusal(const struct producers *producers, uint32_t partition, int64_t id,
                                int16_t epoch, int32_t sequence, struct producer *producer);

// Notes whether the client will retry a refused batch. It has no effect for an unknown producer.
void producers_note_refusal(struct producers *producers, uint32_t partition,
                            const struct batch *batch, bool is_retriable);

// Notes that a marker was appended. It has no effect for an unknown producer.
void producers_note_marker(struct producers *producers, uint32_t partition, int64_t id,
                           uint64_t offset);

// Returns true if the producer is known to end with a marker after `offset`.
bool producers_has_marker(const struct producers *producers, uint32_t partition, int64_t id,
                          uint64_t offset);

void producers_forget(struct producers *producers, uint32_t partition); // all of its

// From the one that was silent longest; `place` begins with PRODUCER_NONE. NULL: no more.
const struct producer *producers_next(const struct producers *producers, uint32_t *place);
// Like producers_next(), but for one partition, and in no particular order.
const struct producer *producers_next_in(const struct producers *producers, uint32_t partition,
                                         uint32_t *place);
// Returns the sequence number of the producer's last record.
int32_t producer_last_sequence(const struct producer *producer);
// Takes over one that was told.
void producers_restore(struct producers *producers, const struct producer *producer);
