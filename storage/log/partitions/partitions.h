// Topics, partitions and their records: an append (partition.c) puts a batch into its partition's
// memory and into the journal's group; what the journal alone holds is written to segments before
// its room is needed (settle.c); opening (replay.c) brings both together.
#pragma once

#include "storage/log/journal/journal.h"
#include "storage/log/partitions/aborted.h"
#include "storage/log/partitions/index.h"
#include "storage/log/partitions/read_cache.h"
#include "storage/record/record.h"

// Extents whose records only the journal holds, in the order in which they were opened.
struct settling {
    struct extent *first, *last;
    struct extent *unclosed; // the first that may still be open
    uint64_t flushes_begun, flushes_done;
    bool pressed; // all of them, not only those that the journal needs gone
    struct device_operation flush;
};

// Where a read ended. Who goes on from there finds it without an index.
struct hint {
    uint64_t offset;
    uint32_t segment, mark;
    uint32_t at;           // bytes from the segment's start
    struct extent *extent; // in which the read ended; it may have been reused since
    struct loaded_blocks loaded;
};

#define HINTS 1024u

struct partitions {
    struct journal *journal; // these three are borrowed
    struct device *device;
    const struct superblock *layout;
    struct arena arena;
    struct directory directory;
    struct settling settling;
    struct indexes indexes;
    struct hint hints[HINTS];      // by partition and offset
    struct compressor *compressor; // made when one is needed; owned
    uint64_t unpacked;             // bytes that it has made
    struct aborted aborted;
    struct store_watch *woken; // called by store_submit()
    struct store_defaults defaults;
    struct read_cache read_cache;
};

#define REGION_MAX (256u << 20) // bytes: what is decompressed into it keeps everybody waiting

// More memory than this nobody waits for: it may never come.
static inline uint64_t largest_region(const struct partitions *partitions)
{
    return MIN((uint64_t)partitions->arena.pages * ARENA_PAGE / 8, REGION_MAX);
}

// partitions.c

// Becomes the owner of the journal. `memory` is in bytes. ERROR_NO_MEMORY.
enum error partitions_init(struct partitions *partitions, struct journal *journal, uint64_t memory);
void partitions_fini(struct partitions *partitions);

// replay.c. `stored` is the layout on the device. The log's own may be larger.
enum error partitions_recover(struct partitions *partitions, const struct superblock *stored);

// topic.c

#define TOPIC_ENTRIES_SIZE_MAX \
    (sizeof(struct entry_topic) + 256 + sizeof(struct entry_settings) + STORE_SETTINGS_MAX)

// Returns topic_described_size() of a topic that has these options.
uint32_t topic_entries_size(const struct store_topic *options);

// Returns the partition of STORE_OFFSETS_TOPIC, or NULL.
struct partition *offsets_partition(const struct partitions *partitions);

// Creates or changes the topic, whose options must have been checked. Errors as
// store_create_topic().
enum error partitions_put_topic(struct partitions *partitions, const struct store_topic *options,
                                struct store_waiter *waiter);

// index.c

// A batch will be added to its partition's newest segment.
void index_note(struct partitions *partitions, struct partition *partition, uint32_t segment,
                uint32_t at, uint64_t offset);

// Writes an index to its segment. What cannot be written just now is lost.
void index_write(struct partitions *partitions, const struct index *index);

// A read found no index for a segment's bytes before `until`: it learns one.
void index_learn_from(struct partitions *partitions, uint32_t segment, uint32_t until);

// Whether a read that goes on at `at` learns what it passes: then each batch, and how far it got.
bool index_learns(const struct partitions *partitions, uint32_t segment, uint32_t at);
void index_learn(struct partitions *partitions, uint32_t at, const struct batch *batch);
void index_learned(struct partitions *partitions, uint32_t at);

// The partition's index goes from memory to its segment, or its segment is gone.
void index_save(struct partitions *partitions, struct partition *partition);
void index_forget(struct partitions *partitions, struct partition *partition);

// The same for those that nobody has used for a while.
void indexes_sweep(struct partitions *partitions, uint64_t now_ms);

// partition.c

// Adds an entry with what follows its fields to the journal, and does what it says.
enum error partitions_change(struct partitions *partitions, const struct entry *entry,
                             const void *rest, uint32_t rest_size);

void partition_forget(struct extent *extent); // it is not its partition's any more

// Adds those who watch the partition to a list, and calls all who are on it: who watches again then
// waits for the next time. Any of them may stop watching meanwhile.
void partition_take_watches(struct partition *partition, struct store_watch **watches);
void watches_call(struct store_watch **watches);

// Returns true if a free segment may be written to.
bool segment_is_reusable(const struct partitions *partitions, uint32_t number);

// The next free segment, or SEGMENT_NONE: there is none, or not yet.
uint32_t segment_next_free(const struct partitions *partitions);

// Gives the partition the segment of segment_next_free(), which must exist.
enum error partition_add_segment(struct partitions *partitions, struct partition *partition,
                                 bool borrows);

// Returns true if the batch is to be appended. Without an error, `append` waits for what it
// repeats.
bool partition_admits(struct partitions *partitions, const struct partition *partition,
                      const struct batch *batch, struct store_append *append, enum error *error);

// Returns the time of a batch's newest record. Records without a time are as old as they are here.
uint64_t newest_time(const struct partition *partition, const struct batch *batch, uint64_t now_ms);

// Returns true if the newest segment can take a batch of `size` bytes.
bool partition_fits(const struct partitions *partitions, const struct partition *partition,
                    uint32_t size);

// Appends an admitted batch that fits. A large one must be in the slot's extent. ERROR_FULL.
enum error partition_append(struct partitions *partitions, struct partition *partition,
                            const struct batch *batch, struct store_slot *slot,
                            struct store_append *append);

// read.c

// As partition_read(), but what comes before all that is younger than `time_ms` may be left out.
bool read_since(struct partitions *partitions, struct partition *partition, uint64_t offset,
                uint64_t time_ms, struct store_read *read, enum error *error);

// Adds those of the extent's `batches` that the read wants and that fit into `*left` bytes, which
// it reduces. Returns false if some did not fit.
bool read_take(struct store_read *read, struct extent *extent, struct span batches, uint32_t *left);

// Releases the last piece of a read.
void read_drop_last(struct store_read *read);

// The index of the newest segment that begins at or before the offset; of the oldest if none does.
uint32_t find_segment(const struct partitions *partitions, const struct partition *partition,
                      uint64_t offset);

// find.c

// Begins to read the records of a batch, in memory (`room`, or NULL) that is taken for them where
// they are compressed: the caller releases it. ERROR_FULL: there is none just now; others as
// record_reader_init(). With an error, none is taken.
enum error records_open(struct partitions *partitions, const struct batch *batch,
                        struct record_reader *reader, struct extent **room);

// Sets the max timestamp of `batch`, but not its bytes, from its records if the producer left it
// out. ERROR_FULL: no memory to decompress them just now.
enum error batch_find_max_time(struct partitions *partitions, struct batch *batch);

// slot.c

// Returns the size of the partition's next run, which begins with a batch of `size` bytes.
uint32_t run_next_size(const struct partition *partition, uint32_t size);

// Moves the batch that is expected to follow the run, if there is one, to its spare memory.
void slot_evict(struct extent *run);

// Ends the slot's claim to follow a run.
void slot_detach(struct store_slot *slot);

// settle.c

// Writes the extent to its segment, padded to whole blocks, and marks the segment as busy.
void extent_write(struct partitions *partitions, struct extent *extent, bool is_awaited);

// A partition's newest extent takes more from now on, or does not: then it is written.
void run_open(struct partitions *partitions, struct extent *extent);
void run_close(struct partitions *partitions, struct partition *partition);

// Something was committed, written or flushed: goes on with what the journal needs gone.
void settle(struct partitions *partitions);

// Memory or a segment is wanted: what is in use only because it is not settled yet shall be.
void settle_all(struct partitions *partitions);
