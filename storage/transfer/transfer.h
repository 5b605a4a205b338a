// The log's internal consumers: forwarders, which send topics to a Kafka cluster, and delay topics.
// Both read partitions from a durable position, and keep retention from deleting unread records.
// See docs/design/log.md#forwarding and docs/design/log.md#delay-topics.
//
// The log's thread owns a `struct transfer`. Times are milliseconds since 1970.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"
#include "storage/log/store.h"
#include "storage/transfer/delay_query.h"

struct reader;
struct transfer;
struct transfer_plan;

// Reads and checks the files that the forwarders name. The plan holds `config`. Any thread may
// call it. On an error, `errbuf` (ERRBUF_SIZE bytes) has a message.
enum error transfer_plan_create(const struct config *config, struct transfer_plan **plan,
                                char *errbuf);
void transfer_plan_destroy(struct transfer_plan *plan); // NULL is allowed

// Reports the same problems at their place in the file, while a configuration is read.
void transfer_review(const struct config *config, struct reader *reader);

// Takes `plan` over, also on an error. Waits for the stored positions if the plan needs them.
// Other threads call `wake` when transfer_turn() has work. Errors as partition_read().
enum error transfer_create(struct store *store, struct transfer_plan *plan,
                           void (*wake)(void *context), void *context, struct transfer **transfer);

// Changes to another plan, and takes it over.
void transfer_adopt(struct transfer *transfer, struct transfer_plan *plan);

// Returns false if there are no forwarders and no delay topics.
bool transfer_is_active(const struct transfer *transfer);

// Does the work that is due, and returns when to be called again, 100 ms from now at the latest.
// While the transfer is active, call it in every event-loop iteration, before store_submit().
uint64_t transfer_turn(struct transfer *transfer, uint64_t now_ms);

// Updates the holds on all partitions. Call it before each cleaner_retain() and cleaner_compact().
// Returns false if the holds are not known yet: then neither may run.
bool transfer_hold(struct transfer *transfer);

// Waits briefly for the records in flight, and stores the positions. Call it before store_stop().
void transfer_stop(struct transfer *transfer, uint64_t now_ms);

// Call it after device_close() and before store_close(). NULL is allowed.
void transfer_destroy(struct transfer *transfer);

// The fields are in the order of their metrics.
struct transfer_counts {
    uint64_t lag;     // records that are not yet forwarded or delivered
    uint64_t failing; // 1 if `error` is set
    uint64_t records; // forwarded or delivered
    uint64_t bytes;   // of their keys, values and headers
    uint64_t errors;
    uint64_t skipped; // records that were left out because they are invalid
    uint64_t lost;    // records that were deleted before they were read
};

struct transfer_status {
    struct transfer_counts counts;
    const char *name;  // borrowed until the next turn, as is `error`
    const char *error; // the current problem, or NULL
};

// Describes the forwarder at this index of the configuration. Returns false if there is none.
bool transfer_forwarder_status(const struct transfer *transfer, uint32_t index,
                               struct transfer_status *status);

// Describes all delay topics together. Returns false if the log never had any.
bool transfer_delay_status(const struct transfer *transfer, struct transfer_status *status);

// Returns the bytes that pending records take, and the limit above which producers are refused.
struct transfer_delay_space {
    uint64_t bytes, max_bytes;
};
struct transfer_delay_space transfer_delay_space(const struct transfer *transfer);

// Starts to list or drop pending records, and copies `query`. One query runs at a time. It can be
// replaced once it was not polled for two seconds. ERROR_EXISTS: another one is running.
// ERROR_NOT_FOUND: the log never had a delay topic. ERROR_NO_MEMORY.
enum error transfer_delay_begin(struct transfer *transfer, const struct delay_query *query,
                                uint64_t *id);

// Returns the query's progress, which is borrowed until the next call on the transfer. NULL: the
// query was replaced.
const struct delay_result *transfer_delay_poll(struct transfer *transfer, uint64_t id);

struct transfer_partition {
    struct span topic;
    uint32_t index;
    uint64_t offset;   // of the next record to forward
    uint64_t lag;      // records
    const char *error; // or NULL
};

// Calls `visit` for each partition that the forwarder at this index reads.
void transfer_forwarder_partitions(const struct transfer *transfer, uint32_t index,
                                   void (*visit)(void *context, const struct transfer_partition *),
                                   void *context);

// The settings of a forwarded topic that can make its target lose records.
enum target_setting {
    TARGET_PARTITIONS,
    TARGET_POLICY,
    TARGET_RETENTION_MS,
    TARGET_RETENTION_BYTES,
    TARGET_TOMBSTONE_MS,
    TARGET_COMPACTION_LAG_MS,
    TARGET_BATCH_BYTES,
    TARGET_FUTURE_MS,
    TARGET_UNKNOWN, // the target does not report the settings
    TARGET_SETTINGS,
};

extern const char *const target_setting_names[TARGET_SETTINGS];

struct transfer_difference {
    const char *topic; // in the target
    enum target_setting setting;
    const char *source, *target; // the values; for TARGET_UNKNOWN, NULL and the error
};

typedef void transfer_difference_visit(void *context, const struct transfer_difference *difference);

// Calls `visit` for each difference that loses data in the target of the forwarder at this index.
void transfer_forwarder_differences(const struct transfer *transfer, uint32_t index,
                                    transfer_difference_visit *visit, void *context);

// Returns the target of a delay topic, or NULL for any other topic.
const char *transfer_delay_target(const struct transfer *transfer, struct span topic);

// Returns why delay topics must refuse all records for now (static storage), or NULL.
const char *transfer_delay_check_space(const struct transfer *transfer);

struct record;

// Returns why a delay topic must refuse this record (static storage), or NULL.
const char *transfer_delay_check(const struct transfer *transfer, const char *target,
                                 const struct record *record);
