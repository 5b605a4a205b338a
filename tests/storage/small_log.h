// A log on a simulated disk, where each step is waited for: for tests of what it does with records
// that are there.
#pragma once

#include "storage/log/store.h"
#include "storage/record/record.h"
#include "tests/storage/disk.h"

#define SMALL_LOG_SEGMENT (256u << 10)
#define SMALL_LOG_BATCH   (128u << 10) // bytes, at most

struct small_log {
    struct disk *disk;
    struct store *store;
    struct compressor *compressor;
    uint8_t *memory, *packed; // of a batch
    uint64_t (*now_ms)(void); // these three are options of the log after the next restart
    uint64_t flush_ms;
    uint64_t memory_size; // bytes; 0: 4 MiB
};

// The settings of a topic without a retention limit.
extern const struct store_topic small_log_forever;

// Callbacks that fail the test on an error.
void small_log_changed(struct store_waiter *waiter, enum error error);
void small_log_appended(struct store_append *append, enum error error);
void small_log_found(struct store_find *find, enum error error);
void small_log_read_ended(struct store_read *read, enum error error);

// With a topic "t" of one partition.
void small_log_open(struct small_log *log, uint64_t disk_size, const struct store_topic *topic);
void small_log_close(struct small_log *log);

// As after a crash of the program, or of the machine.
void small_log_restart(struct small_log *log, bool power_cut);

struct partition *small_log_partition(const struct small_log *log);

// The settings of a topic, which must exist.
struct store_topic small_log_topic(const struct small_log *log, const char *name);

// Creates a topic or changes it, and waits.
enum error small_log_put_topic(struct small_log *log, const char *name, uint32_t partitions,
                               struct store_topic options);
void small_log_delete_topic(struct small_log *log, struct span name);

// Lets the topic "other", if there is one, take every segment that producers may have.
void small_log_fill_up(struct small_log *log);

// Returns a batch of one record, valid until the next batch is built.
struct span small_log_batch(struct small_log *log, struct record record,
                            enum compression compression);

// Starts to append a valid batch, and does not wait. `append->done` must be set.
enum error small_log_start_append(struct small_log *log, struct partition *partition,
                                  struct span bytes, struct store_append *append);

// Appends a valid batch to "t", which must accept it at once, and waits. Returns its first offset.
uint64_t small_log_append_batch(struct small_log *log, struct span bytes);

// Appends a batch of records, whose offsets are set. Returns the first one.
uint64_t small_log_append(struct small_log *log, struct record *records, uint32_t count,
                          enum compression compression);

// Appends one record without a key.
void small_log_append_value(struct small_log *log, const void *value, size_t size);

// Appends a batch of one record that is not to be taken. Returns why it was not.
enum error small_log_try_append(struct small_log *log, const struct record *record);

// Reads from the offset on, and waits. The pieces stay until partition_read_end().
void small_log_read(struct small_log *log, uint64_t offset, uint32_t size, struct store_read *read);

// Finds the first record of a partition at or after a time. Steps the disk only until then.
struct store_find small_log_find_time(struct store *store, struct disk *disk,
                                      struct partition *partition, uint64_t time_ms);

// Reads all of it from the disk, and waits.
const struct store_verification *small_log_verify(struct small_log *log);

// Until nothing is under way.
void small_log_settle(struct small_log *log);
