// What the log knows of transactions: where open ones begin, and which batches were aborted.
// Readers, retention and compaction depend on both. The log stores neither. The transaction
// coordinator does, and restores them before the log serves readers or deletes anything.
//
// The log's thread calls all functions.
#pragma once

#include "storage/log/partitions/aborted.h"
#include "storage/log/partitions/api.h"
#include "storage/log/partitions/producers.h"

// Returns true if the producer's last batch in the partition is a marker after `first_offset`.
// Returns false if the producer was forgotten.
bool isolation_has_marker(const struct partitions *partitions, const struct partition *partition,
                          int64_t producer_id, uint64_t first_offset);

// Holds the partition's last stable offset at `first_offset` or below, and keeps retention and
// compaction away from the later records. ERROR_NO_MEMORY.
enum error isolation_open(struct partitions *partitions, struct partition *partition,
                          uint64_t first_offset);

// Undoes one isolation_open(). The partition's watches are called by the next store_submit().
void isolation_close(struct partitions *partitions, struct partition *partition,
                     uint64_t first_offset);

// Iterates over the producers whose sequence numbers the partition knows. `*position` starts as
// PRODUCER_NONE. Returns NULL after the last producer.
const struct producer *isolation_next_producer(const struct partitions *partitions,
                                               const struct partition *partition,
                                               uint32_t *position);

// Returns the aborted ranges of all partitions.
struct aborted *isolation_aborted(struct partitions *partitions);

// Checks the next ranges, and copies up to `max` of those whose batches are all deleted. Returns
// how many it copied.
uint32_t isolation_find_obsolete(struct partitions *partitions, struct aborted_range *found,
                                 uint32_t max);

// Returns true if the batch has records of an aborted transaction. Only its header is used.
bool isolation_is_aborted(const struct partitions *partitions, const struct partition *partition,
                          const struct batch *batch);

// Returns a number that changes whenever compaction replaces segments.
uint64_t isolation_merges(const struct partitions *partitions);

// Cuts a read that has just ended at the last stable offset. If its records were deleted meanwhile,
// nothing is left, because their aborted ranges may be gone too.
void isolation_cut_read(struct store_read *read);
