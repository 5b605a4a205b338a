// A Fetch request in progress. fetch.c decides when to respond, and fetch_read.c gathers the
// records.
#pragma once

#include "storage/kafka/data/data_priv.h"

// Memory for a partition's list of aborted transactions, which is used again by later reads.
struct aborted_list {
    struct kafka_fetch_aborted_transaction *items;
    uint32_t capacity;
    uint32_t count, unended; // the last `unended` items have no marker so far
};

// One of the consecutive reads of a partition.
struct part_read {
    struct store_read read; // first
    struct part *part;
    struct part_read *next;
};

struct part {
    struct part_read first, *last; // the reads after `last` are empty, and are used again
    struct store_watch watch;
    struct fetch *fetch;
    struct partition *partition; // deleted unless it still has this `life`
    uint32_t life;
    const struct kafka_fetch_request_topic *topic;
    const struct kafka_fetch_request_partition *asked;
    struct kafka_fetch_response_partition *answer;
    struct part *next_changed, *next_held, *next_queued;
    struct span replacement; // for fetch_check()
    struct aborted_list aborted;
    uint64_t offset;  // where the next read begins
    uint64_t merges;  // store_figures.merges when the last read ended
    uint32_t bytes;   // that were found
    uint32_t planned; // bytes that the read in flight may add
    bool changed;
    bool has_backlog;  // the partition has records after those that were read
    bool is_cut_short; // by a limit of the whole response
};

struct fetch {
    struct broker_exchange *exchange;
    struct broker_data *data;
    struct lending *lending; // that of `data`, which may be gone before
    struct kafka_fetch_response answer;
    void (*reads_ended)(struct fetch *fetch);
    struct part **parts; // in the order in which they are served
    uint32_t part_count;
    struct part **places; // by partition
    uint64_t place_mask;
    struct part *changed;    // to be looked at, the last one first
    struct part *queued;     // to be read
    struct part *held;       // were looked at, and hold what was found
    uint64_t bytes, planned; // sums of all parts
    uint64_t bytes_max;
    uint64_t disk_bytes; // requested from the disk by reads that continue others
    uint32_t under_way;  // reads
    uint32_t backlogs;   // parts with `has_backlog`
    bool let_go;         // some hold nothing of what was found
    bool failed;         // some part has an error
    bool in_time;        // it may wait for more
    uint64_t deadline_ns;
    struct timer patience;
};

// Resets a part that holds no records. Puts it at the head of the queue if it has any to read.
void fetch_queue(struct part *part);

// Reads the queued parts until the response is full, and then calls `reads_ended`.
void fetch_read(struct fetch *fetch);

// Puts the records that the part holds into its response.
void fetch_collect(struct part *part);

// Releases the part's records. They still count in `bytes`.
void fetch_release(struct part *part);

// Ends a partition's records before a malformed batch, or replaces that batch if it is the first.
// They also end when `*budget` bytes have been decompressed. `answer` may borrow `replacement`.
void fetch_check(struct broker_data *data, struct broker_exchange *exchange,
                 struct kafka_fetch_response_partition *answer, struct span *replacement,
                 int64_t *budget);

// Adds the aborted transactions of a read that has just ended. Returns false without memory.
bool fetch_list_aborted(struct broker_exchange *exchange, const struct store_read *read,
                        struct aborted_list *list);

// Lends the complete list to the response. NULL is an empty list.
void fetch_report_aborted(struct aborted_list *list, struct kafka_fetch_response_partition *answer);
