// What the files of the transaction coordinator share.
//
// Each transactional id has one record in the offsets topic. The journal keeps all appends in
// order, so no append of a transaction has to wait for the previous one to be durable:
//
//  1. The record says that the transaction has begun, before its producer learns that.
//  2. The record names a partition before the transaction's first batch in it is appended.
//  3. The decision is one batch. For a commit it also has the records of the groups' offsets.
//  4. The markers follow, usually in the same flush. Missing ones are written after a restart.
//
// A transaction reserves the space for steps 3 and 4 as it begins and grows, so it can end in a
// full log. The last stable offset advances when the decision is durable. Only the producer's next
// transaction waits for the markers.
#pragma once

#include <sys/queue.h>

#include "storage/kafka/topics/topics.h"
#include "storage/kafka/transactions/transactions.h"
#include "storage/log/partitions/isolation.h"

#define TRANSACTION_ID_SIZE_MAX 1024u // bytes

// X(enumerator, Kafka's name). The values are stored.
#define TRANSACTION_STATE_LIST(X)                    \
    X(TRANSACTION_EMPTY, "Empty")                    \
    X(TRANSACTION_ONGOING, "Ongoing")                \
    X(TRANSACTION_PREPARE_COMMIT, "PrepareCommit")   \
    X(TRANSACTION_PREPARE_ABORT, "PrepareAbort")     \
    X(TRANSACTION_COMPLETE_COMMIT, "CompleteCommit") \
    X(TRANSACTION_COMPLETE_ABORT, "CompleteAbort")

enum transaction_state {
#define TRANSACTION_ENUMERATOR(name, text) name,
    TRANSACTION_STATE_LIST(TRANSACTION_ENUMERATOR)
#undef TRANSACTION_ENUMERATOR
    TRANSACTION_STATES,
};

// A request whose response waits until its transaction's appends are durable.
struct transaction_waiter {
    struct broker_exchange *exchange;
    struct transaction *transaction; // NULL once the response is written
    union kafka_response response;
    void (*fail)(struct transaction_waiter *waiter); // makes the client retry
    TAILQ_ENTRY(transaction_waiter) link; // in its transaction's list, then in `answered`
};

TAILQ_HEAD(transaction_waiters, transaction_waiter);

// A transactional id with its current or last transaction.
struct transaction {
    struct span id; // first: the key of the tree
    struct transactions *transactions;
    enum transaction_state state;
    int64_t producer_id, last_producer_id; // the last ones are those of a retried InitProducerId
    int16_t epoch, last_epoch;
    int32_t timeout_ms;
    int64_t start_ms, update_ms; // since 1970; `update_ms` is the producer's last request
    struct transaction_partition *partitions; // owned; ordered by topic id and index
    uint32_t partition_count, partition_capacity;
    struct groups_pending offsets;
    uint32_t in_flight;      // appends
    bool must_store;         // its record must be appended before anything else happens
    bool is_outdated;        // its record still says PrepareCommit, which is harmless
    bool is_released;        // the decision has taken effect for readers
    bool is_recovered;       // partitions that were added before the restart may be missing
    bool is_active;          // it is in the list `active`
    uint64_t reserved_bytes; // of isolation_reserve_records()
    struct transaction_waiters waiters;
    struct span loaded; // its record's value until transactions_start(); owned
    TAILQ_ENTRY(transaction) link;
};

TAILQ_HEAD(transaction_list, transaction);

struct transactions {
    struct broker_context *broker;
    struct store *store;
    struct groups *groups; // take the offsets that transactions commit
    struct transactions_figures figures;
    void *tree; // of tsearch()
    // Transactions that are open or have something to write, and the others by their last use.
    struct transaction_list active, idle;
    uint32_t count;
    uint32_t partition_count;                // of all transactions
    LIST_HEAD(, transaction_append) appends; // in flight; owned
    struct transaction_waiters answered;
    struct timer sweep;
    struct store_waiter room, created;
    bool waits_for_room, is_answering;
    enum error load_error;
};

// transactions.c

struct transaction *transaction_find(const struct transactions *transactions, struct span id);

// Returns NULL if there is no memory.
struct transaction *transaction_create(struct transactions *transactions, struct span id);
void transaction_destroy(struct transaction *transaction);

// Returns true if another id may be created. At the limit, the id that is idle longest expires.
bool transactions_make_room(struct transactions *transactions);

// Starts the periodic check for timeouts and expiry, unless there is nothing to check.
void transactions_schedule(struct transactions *transactions);

// Opens a transaction unless one is open, and reserves space for its record to grow by
// `more_bytes`. Returns 0 or Kafka's error.
int16_t transaction_begin(struct transaction *transaction, size_t more_bytes);

// Reserves space for the transaction's records. Returns false if the log is full.
bool transaction_reserve_records(struct transaction *transaction, size_t more_bytes);

// Reserves space for a marker, unless that was done. Returns false if the log is full.
bool transaction_reserve_marker(struct transaction *transaction,
                                struct transaction_partition *joined);

// Returns NULL if the partition was not added.
struct transaction_partition *transaction_find_partition(const struct transaction *transaction,
                                                         const uint8_t topic_id[16],
                                                         uint32_t index);

// Adds a partition that exists. Returns 0 or Kafka's error.
int16_t transaction_add_partition(struct transaction *transaction, const uint8_t topic_id[16],
                                  uint32_t index);

// Returns how many bytes the records of the transaction's offsets may have together.
size_t transaction_offsets_size_max(const struct transaction *transaction);

// Ends an open transaction. transaction_advance() must follow.
void transaction_decide(struct transaction *transaction, bool commits);

// Aborts an open transaction against the will of its producer, which gets errors from now on.
void transaction_fence(struct transaction *transaction);

// Logs the reason, and calls transaction_fence().
void transaction_abort(struct transaction *transaction, const char *reason);

// Appends what is due, and writes the waiters' responses once that is durable.
void transaction_advance(struct transaction *transaction);

// Sends the responses that are written. Their clients may send the next request at once, so this is
// the last step of every call into the coordinator.
void transactions_answer(struct transactions *transactions);

// Appends the transaction's record. Errors as store_append().
enum error transaction_store(struct transaction *transaction);

static inline bool transaction_is_decided(const struct transaction *transaction)
{
    return transaction->state == TRANSACTION_PREPARE_COMMIT ||
           transaction->state == TRANSACTION_PREPARE_ABORT;
}

// Returns NULL if the topic was deleted.
static inline struct partition *transaction_partition(const struct transaction *transaction,
                                                      const struct transaction_partition *joined)
{
    return partitions_find_id(transaction->transactions->store->partitions, joined->topic_id,
                              joined->index);
}

static inline struct aborted_range transaction_range(const struct transaction *transaction,
                                                     const struct transaction_partition *joined)
{
    struct aborted_range range = {.partition = joined->index,
                                  .producer_id = transaction->producer_id,
                                  .first_offset = joined->first_offset,
                                  .end_offset = joined->end_offset};
    memcpy(range.topic_id, joined->topic_id, sizeof(range.topic_id));
    return range;
}

// describe.c

const char *transaction_state_name(enum transaction_state state);

// records.c. The functions return a batch that the caller frees, or NULL if there is no
// memory.

// Upper bounds in bytes of what a batch needs for a transaction without partitions and offsets, and
// for each partition. An offset needs less than twice the size of its record.
#define TRANSACTION_BATCH_SIZE     (TRANSACTION_ID_SIZE_MAX + 256u)
#define TRANSACTION_PARTITION_SIZE 80u

static inline size_t transaction_batch_size(const struct transaction *transaction)
{
    return TRANSACTION_BATCH_SIZE + transaction->partition_count * TRANSACTION_PARTITION_SIZE +
           2 * transaction->offsets.size;
}

// Has the record of the id, with the offsets of a commit or the ranges of a completed abort.
uint8_t *transaction_encode(const struct transaction *transaction);
uint8_t *transaction_encode_expiry(const struct transaction *transaction);
uint8_t *transactions_encode_obsolete(const struct transactions *transactions,
                                      const struct aborted_range *ranges, uint32_t count);

// Restores the transaction from `loaded`, as far as the partitions have kept its batches.
// ERROR_INVALID: the record is malformed. ERROR_NO_MEMORY.
enum error transaction_restore(struct transaction *transaction);
