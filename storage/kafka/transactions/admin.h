// What an operator can do with transactions. Runs on the broker's thread.
#pragma once

#include "base/bytes/span.h"
#include "base/error.h"

struct transactions;

// All spans are borrowed for the duration of a callback.
struct transaction_info {
    struct span id;
    const char *state; // Kafka's name for it
    int64_t producer_id;
    int64_t start_ms; // since 1970
    int32_t timeout_ms;
    uint32_t partitions, offsets;
};

// A transaction is reported after its topics.
struct transaction_visitor {
    void (*topic)(void *context, struct span name);
    void (*transaction)(void *context, const struct transaction_info *transaction);
    void *context;
};

// Visits the transactions that are open or being ended.
void transactions_visit(const struct transactions *transactions,
                        const struct transaction_visitor *visitor);

// Aborts the open transaction of `id`, and fences its producer. Also succeeds if an abort is in
// progress. ERROR_NOT_FOUND: the id is unknown. ERROR_EMPTY: it has no open transaction.
enum error transactions_abort(struct transactions *transactions, struct span id, uint64_t now_ns);

// Returns true if the id's transaction was aborted, and that decision is not durable yet.
bool transactions_is_aborting(const struct transactions *transactions, struct span id);
