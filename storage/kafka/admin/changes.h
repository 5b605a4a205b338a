// Runs the items of an admin request. They start in order, each waiting for room in the journal if
// it must, and the response is sent when all of them are durable.
#pragma once

#include "storage/kafka/admin/admin.h"

#define BROKER_NO_SUCH_TOPIC "Topic '%.*s' does not exist."

// One item. Its start function sets the two pointers into the response, and then calls
// change_refuse() or change_submit(). An item for which it calls neither has succeeded.
struct change {
    struct store_waiter waiter; // first; for the call to the log
    struct changes *changes;
    int16_t *error_code;
    struct span *error_message; // NULL: the response has none
};

// May be called again for the same item, after the log returned ERROR_FULL.
typedef void change_start(struct change *change, uint32_t item);

struct changes {
    struct broker_exchange *exchange;
    union { // the response, by the request's API
        struct kafka_create_topics_response created;
        struct kafka_delete_topics_response deleted;
        struct kafka_create_partitions_response extended;
        struct kafka_alter_configs_response altered;
        struct kafka_incremental_alter_configs_response adjusted;
        struct kafka_delete_records_response trimmed;
    };
    void *results;                   // the response's array, by item; set by the handler
    struct request_key *keys;        // by item; the handler sets `name` and `number`
    struct coordinator *coordinator; // set by DeleteTopics
    // If the handler sets these, an item that is named repeatedly has only one result.
    uint32_t *result_count;
    size_t result_size;
    // Private:
    change_start *start;
    struct change *items;
    uint32_t count, next, in_flight;
    struct store_waiter room;
    struct timer deadline;
    bool blocked, late;
};

// Returns NULL if there is no memory. Allocate everything else for the response before this call:
// afterwards the request cannot wait for memory any more.
struct changes *changes_create(struct broker_exchange *exchange, uint32_t count);

// Starts the items, and eventually answers the exchange.
void changes_run(struct changes *changes, change_start *start);

// Stops waiting for room: the client is gone.
void changes_cancel(struct broker_exchange *exchange);

// Returns false, so that a check can return its result.
__attribute__((format(printf, 3, 4))) bool change_refuse(struct change *change, int16_t error,
                                                         const char *format, ...);

// Takes the result of a call to the log that was given `change->waiter`.
void change_submit(struct change *change, enum error error);

// Returns true if the client may administer the topic; otherwise refuses the item.
bool change_is_authorized(struct change *change, struct span name);

// Returns the existing topic that an item may modify, or refuses the item and returns NULL.
const struct topic *change_find_topic(struct change *change, struct span name);

// Returns true if the log has space for the topic; otherwise refuses the item with `error`.
bool change_fits(struct change *change, const struct store_topic *topic, int16_t error);

static inline struct store *change_store(const struct change *change)
{
    return change->changes->exchange->broker->options.store;
}
