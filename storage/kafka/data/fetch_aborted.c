// The aborted transactions of a Fetch response with read_committed.
//
// A consumer drops the batches of a listed producer from the listed offset to that producer's next
// abort marker. The list is made from the batches of the response, so it never names a transaction
// whose marker compaction has removed. It is in the order of the offsets, because KafkaJS looks
// only at its head.
#include <stdlib.h>

#include "storage/kafka/data/fetch_priv.h"
#include "storage/log/partitions/isolation.h"
#include "storage/record/marker.h"

#define CAPACITY_MIN 16u

static bool grow(struct broker_exchange *exchange, struct aborted_list *list)
{
    uint32_t capacity = list->capacity ? 2 * list->capacity : CAPACITY_MIN;
    struct kafka_fetch_aborted_transaction *items =
        broker_take(exchange, capacity * sizeof(*items));
    if (!items)
        return false;
    if (list->count > 0)
        memcpy(items, list->items, list->count * sizeof(*items));
    list->items = items;
    list->capacity = capacity;
    return true;
}

// Takes an aborted batch or an abort marker. Clients expect an entry for a marker alone, too.
static bool add_batch(struct broker_exchange *exchange, struct aborted_list *list,
                      const struct batch *batch)
{
    uint32_t first = list->count - list->unended, at = first;
    while (at < list->count && list->items[at].producer_id != batch->producer_id)
        at++;
    if (at == list->count) {
        if (list->count == list->capacity && !grow(exchange, list))
            return false;
        list->items[list->count++] =
            (struct kafka_fetch_aborted_transaction){batch->producer_id, batch->base_offset};
        list->unended++;
    }
    if (batch->attributes & BATCH_CONTROL) {
        struct kafka_fetch_aborted_transaction *items = list->items, ended = items[at];
        items[at] = items[first];
        items[first] = ended;
        list->unended--;
    }
    return true;
}

static int by_offset(const void *one, const void *other)
{
    const struct kafka_fetch_aborted_transaction *a = one, *b = other;
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

bool fetch_list_aborted(struct broker_exchange *exchange, const struct store_read *read,
                        struct aborted_list *list)
{
    if (read->count == 0 || (isolation_aborted(read->partitions)->count == 0 && list->count == 0))
        return true;
    for (const struct span *piece = read->pieces; piece < read->pieces + read->count; piece++)
        for (size_t at = 0; at < piece->size; at += batch_size_at(piece->data + at)) {
            const struct batch batch = batch_header_at(piece->data + at);
            if ((isolation_is_aborted(read->partitions, read->partition, &batch) ||
                 marker_is_abort(&batch)) &&
                !add_batch(exchange, list, &batch))
                return false;
        }
    return true;
}

void fetch_report_aborted(struct aborted_list *list, struct kafka_fetch_response_partition *answer)
{
    answer->aborted_transactions.items = &kafka_fetch_aborted_transaction_default; // not null
    if (!list || list->count == 0)
        return;
    qsort(list->items, list->count, sizeof(*list->items), by_offset);
    KAFKA_ARRAY_SET(answer->aborted_transactions, list->items, list->count);
}
