// What the log knows of transactions: where open ones begin, and which batches were aborted.
// Readers, retention and compaction depend on both. The log stores neither. The transaction
// coordinator does, and restores them before the log serves readers or deletes anything.
//
// The log's thread calls all functions.
#pragma once

#include "storage/log/aborted.h"
#include "storage/log/producers.h"
#include "storage/log/spool.h"

// Gives the log the format that transactions need. Nothing of a transaction may be appended before
// this has succeeded. ERROR_FULL: try again after spool_wait_for_room(). ERROR_DEVICE.
enum error isolation_enable(struct spool *spool);

// Reserves space for one marker, which other batches cannot take. Returns false if the log is full.
// The caller appends a marker only while it holds a reservation, and then releases it.
bool isolation_reserve_marker(struct spool *spool, struct partition *partition);
void isolation_release_marker(struct spool *spool, struct partition *partition);

// Renews a reservation after a restart. Fails only if an older version has filled the log.
bool isolation_restore_marker(struct spool *spool, struct partition *partition);

// Reserves space for records in the offsets topic. Returns false if groups could run out of space
// because of them. Compaction or a free segment can change that.
bool isolation_reserve_records(struct spool *spool, uint64_t bytes);
void isolation_release_records(struct spool *spool, uint64_t bytes);

// Returns true if the producer's last batch in the partition is a marker after `first_offset`.
// Returns false if the producer was forgotten.
bool isolation_has_marker(const struct spool *spool, const struct partition *partition,
                          int64_t producer_id, uint64_t first_offset);

// Holds the partition's last stable offset at `first_offset` or below, and keeps retention and
// compaction away from the later records. ERROR_NO_MEMORY.
enum error isolation_open(struct spool *spool, struct partition *partition, uint64_t first_offset);

// Undoes one isolation_open(). The partition's watches are called by the next spool_submit().
void isolation_close(struct spool *spool, struct partition *partition, uint64_t first_offset);

// Returns true if the log is running out of space, and a transaction that begins at this offset
// keeps retention or compaction from freeing segments.
bool isolation_blocks_space(const struct spool *spool, const struct partition *partition,
                            uint64_t first_offset);

// Iterates over the producers whose sequence numbers the partition knows. `*position` starts as
// PRODUCER_NONE. Returns NULL after the last producer.
const struct producer *isolation_next_producer(const struct spool *spool,
                                               const struct partition *partition,
                                               uint32_t *position);

// Returns the aborted ranges of all partitions.
struct aborted *isolation_aborted(struct spool *spool);

// Checks the next ranges, and copies up to `max` of those whose batches are all deleted. Returns
// how many it copied.
uint32_t isolation_find_obsolete(struct spool *spool, struct aborted_range *found, uint32_t max);

// Returns true if the batch has records of an aborted transaction. Only its header is used.
bool isolation_is_aborted(const struct spool *spool, const struct partition *partition,
                          const struct batch *batch);

// Cuts a read that has just ended at the last stable offset. If its records were deleted meanwhile,
// nothing is left, because their aborted ranges may be gone too.
void isolation_cut_read(struct spool_read *read);
