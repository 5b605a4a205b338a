// The transaction coordinator (KIP-98, 360, 447), as the rest of the broker sees it.
// transactions_priv.h describes how it works.
#pragma once

#include "storage/kafka/groups/coordinator.h"

struct transactions;

struct transactions_figures {
    uint64_t open, committed, aborted;
    uint64_t expired; // aborted ones that the broker has ended
};

// Borrows its arguments. Returns NULL if there is no memory.
struct transactions *transactions_create(struct broker_context *broker, struct groups *groups);

struct transactions_figures transactions_figures(const struct transactions *transactions);

// Call it before coordinator_destroy(). NULL is allowed.
void transactions_destroy(struct transactions *transactions);

// Takes a record of the offsets topic, in the order of the log. Returns false if the record is not
// about transactions.
bool transactions_load(struct transactions *transactions, struct span key, struct span value);

// Resumes the loaded transactions, after the groups have started. ERROR_NO_MEMORY.
enum error transactions_start(struct transactions *transactions);

// Returns the longest time for which a transaction may be open.
int32_t transactions_max_timeout_ms(const struct broker_context *broker);

// Handles InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn.
void transactions_handle(struct transactions *transactions, struct broker_exchange *exchange);
void transactions_cancel(struct broker_exchange *exchange);

void transactions_describe(struct transactions *transactions, struct broker_exchange *exchange);
void transactions_describe_producers(struct transactions *transactions,
                                     struct broker_exchange *exchange);
void transactions_list(struct transactions *transactions, struct broker_exchange *exchange);

// A partition that was added to a transaction.
struct transaction_partition {
    uint8_t topic_id[16];
    uint32_t index;
    bool is_reserved; // isolation_reserve_marker() was called
    bool is_stored;   // the transaction's record in the log names it
    bool is_open;     // isolation_open() was called with `first_offset`
    bool is_marked;   // its marker was appended
    uint64_t first_offset;
    uint64_t end_offset; // after the transaction's last batch; 0: it has none
};

// Checks that a transactional batch belongs to an open transaction, or sets the error of `answer`.
// The caller appends the batch at once, and then updates `(*joined)->end_offset`. ERROR_FULL: try
// again when the log has room.
enum error transactions_admit(struct transactions *transactions, struct broker_exchange *exchange,
                              const struct store_topic *topic, const struct batch *batch,
                              struct kafka_produce_response_partition *answer,
                              struct transaction_partition **joined);

// Moves the times of all transactions with a step of the wall clock, so that they keep their age.
void transactions_step_clock(struct transactions *transactions, int64_t step_ms);
