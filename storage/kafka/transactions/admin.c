#include "storage/kafka/transactions/admin.h"

#include "storage/kafka/transactions/transactions_priv.h"

static void visit(const struct transaction *transaction, const struct transaction_visitor *visitor)
{
    const struct topic *last = NULL;
    for (uint32_t i = 0; i < transaction->partition_count; i++) {
        const struct topic *topic = partitions_find_topic_id(
            transaction->transactions->store->partitions, transaction->partitions[i].topic_id);
        if (topic && topic != last)
            visitor->topic(visitor->context, topic_view(topic).name);
        last = topic;
    }
    int32_t max_ms = transactions_max_timeout_ms(transaction->transactions->broker);
    const struct transaction_info info = {
        .id = transaction->id,
        .state = transaction_state_name(transaction->state),
        .producer_id = transaction->producer_id,
        .start_ms = transaction->start_ms,
        .timeout_ms = MIN(transaction->timeout_ms, max_ms),
        .partitions = transaction->partition_count,
        .offsets = transaction->offsets.count,
    };
    visitor->transaction(visitor->context, &info);
}

void transactions_visit(const struct transactions *transactions,
                        const struct transaction_visitor *visitor)
{
    for (const struct transaction *at = TAILQ_FIRST(&transactions->active); at;
         at = TAILQ_NEXT(at, link))
        if (at->state == TRANSACTION_ONGOING || transaction_is_decided(at))
            visit(at, visitor);
}

enum error transactions_abort(struct transactions *transactions, struct span id, uint64_t now_ns)
{
    struct transaction *transaction = transaction_find(transactions, id);
    if (!transaction)
        return ERROR_NOT_FOUND;
    if (transaction->state != TRANSACTION_ONGOING)
        return transaction->state == TRANSACTION_PREPARE_ABORT ? ERROR_NONE : ERROR_EMPTY;
    transactions->broker->now_ns = now_ns;
    transaction_abort(transaction, "an operator has requested it");
    transaction_advance(transaction);
    transactions_answer(transactions);
    return ERROR_NONE;
}

bool transactions_is_aborting(const struct transactions *transactions, struct span id)
{
    const struct transaction *transaction = transaction_find(transactions, id);
    return transaction && transaction->state == TRANSACTION_PREPARE_ABORT &&
           !transaction->is_released;
}
