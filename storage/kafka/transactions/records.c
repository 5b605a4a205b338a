// The transaction coordinator's records in the offsets topic. Integers are big-endian.
//
//   an id:    key: version (2 bytes), the id;  value: version (2), transaction_value
//   a range:  key: version (2), topic id (16), partition (4), producer id (8), first offset (8);
//             value: end offset (8)
//
// A tombstone ends either. Kafka's tools skip records with key versions that they do not know.
#include <stdlib.h>

#include "base/check.h"
#include "storage/kafka/protocol/layout.h"
#include "storage/kafka/transactions/transactions_priv.h"
#include "storage/record/batch_builder.h"

#define ID_KEY_VERSION    0x5754u // "WT"
#define RANGE_KEY_VERSION 0x5741u // "WA"
#define RANGE_KEY_SIZE    38u
#define VERSION_SIZE      2u

static bool begin_batch(struct batch_builder *builder, const struct transactions *transactions,
                        size_t size)
{
    const struct batch header = batch_new(broker_unix_ms(transactions->broker));
    uint8_t *memory = malloc(size);
    if (memory)
        batch_builder_init(builder, &header, memory, size);
    return memory;
}

static void add_record(struct batch_builder *builder, struct span key, struct span value)
{
    const struct record record = {.offset = builder->batch.record_count,
                                  .timestamp_ms = builder->batch.base_timestamp_ms,
                                  .key = key,
                                  .value = value};
    CHECK(!batch_builder_append(builder, &record));
}

static uint8_t *finish_batch(struct batch_builder *builder)
{
    struct span bytes;
    CHECK(!batch_builder_finish(builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    return builder->memory;
}

static void add_id(struct batch_builder *builder, struct span id, struct span value)
{
    uint8_t key[VERSION_SIZE + TRANSACTION_ID_SIZE_MAX];
    store_be16(key, ID_KEY_VERSION);
    memcpy(key + VERSION_SIZE, id.data, id.size);
    add_record(builder, span_of(key, VERSION_SIZE + id.size), value);
}

static void add_range(struct batch_builder *builder, const struct aborted_range *range,
                      bool is_obsolete)
{
    uint8_t key[RANGE_KEY_SIZE], value[8];
    store_be16(key, RANGE_KEY_VERSION);
    memcpy(key + 2, range->topic_id, sizeof(range->topic_id));
    store_be32(key + 18, range->partition);
    store_be64(key + 22, (uint64_t)range->producer_id);
    store_be64(key + 30, range->first_offset);
    store_be64(value, range->end_offset);
    add_record(builder, span_of(key, sizeof(key)),
               is_obsolete ? span_of(NULL, 0) : span_of(value, sizeof(value)));
}

// A partition of an open transaction that has no batch yet gets its current end. The first batch
// will be there or later, so the record need not be written again for it. A restart takes such a
// partition as one with batches, so it is left out unless there is space for its marker.
static uint32_t list_partitions(const struct transaction *transaction,
                                struct kafka_transaction_value_partition *items)
{
    uint32_t count = 0;
    bool is_open = transaction->state == TRANSACTION_ONGOING;
    for (uint32_t i = 0; i < transaction->partition_count; i++) {
        const struct transaction_partition *joined = &transaction->partitions[i];
        const struct partition *partition = transaction_partition(transaction, joined);
        if (!partition ||
            !(is_open ? joined->is_open || joined->is_reserved
                      : transaction_is_decided(transaction) && joined->end_offset > 0))
            continue;
        uint64_t first = is_open && !joined->is_open ? partition_offsets(partition).appended
                                                     : joined->first_offset;
        items[count] = (struct kafka_transaction_value_partition){.index = (int32_t)joined->index,
                                                                  .first_offset = (int64_t)first};
        memcpy(items[count++].topic_id.bytes, joined->topic_id, sizeof(joined->topic_id));
    }
    return count;
}

// `memory` has space for the arrays of the value, and then for `size` bytes.
static void add_state(struct batch_builder *builder, const struct transaction *transaction,
                      const struct groups_record *records, void *memory, size_t size)
{
    uint32_t count = transaction->state == TRANSACTION_ONGOING ? transaction->offsets.count : 0;
    struct kafka_transaction_value_offset *offsets = memory;
    struct kafka_transaction_value_partition *partitions = (void *)(offsets + count);
    for (uint32_t i = 0; i < count; i++)
        offsets[i] = (struct kafka_transaction_value_offset){records[i].key, records[i].value};
    const struct kafka_transaction_value value = {
        .state = (int8_t)transaction->state,
        .producer_id = transaction->producer_id,
        .producer_epoch = transaction->epoch,
        .last_producer_id = transaction->last_producer_id,
        .last_producer_epoch = transaction->last_epoch,
        .timeout_ms = transaction->timeout_ms,
        .start_time_ms = transaction->start_ms,
        .update_time_ms = transaction->update_ms,
        .partitions = {partitions, list_partitions(transaction, partitions)},
        .offsets = {offsets, count},
    };
    struct kafka_output output = {.bytes = (uint8_t *)(partitions + transaction->partition_count),
                                  .room = size,
                                  .used = VERSION_SIZE};
    struct kafka_writer writer = {.output = &output};
    store_be16(output.bytes, 0);
    kafka_message_write(&writer, kafka_transaction_value_find(), &value);
    CHECK(!output.failed);
    add_id(builder, transaction->id, span_of(output.bytes, output.used));
}

uint8_t *transaction_encode(const struct transaction *transaction)
{
    uint32_t offsets = transaction->offsets.count, partitions = transaction->partition_count;
    size_t size = transaction_batch_size(transaction);
    struct groups_record *records =
        malloc(offsets * (sizeof(*records) + sizeof(struct kafka_transaction_value_offset)) +
               partitions * sizeof(struct kafka_transaction_value_partition) + size);
    struct batch_builder builder;
    if (!records || !begin_batch(&builder, transaction->transactions, size)) {
        free(records);
        return NULL;
    }
    groups_pending_list(&transaction->offsets, records);
    for (uint32_t i = 0; transaction->state == TRANSACTION_PREPARE_COMMIT && i < offsets; i++)
        add_record(&builder, records[i].key, records[i].value);
    for (uint32_t i = 0; transaction->state == TRANSACTION_COMPLETE_ABORT && i < partitions; i++) {
        const struct aborted_range range =
            transaction_range(transaction, &transaction->partitions[i]);
        if (range.end_offset > 0)
            add_range(&builder, &range, false);
    }
    add_state(&builder, transaction, records, records + offsets, size);
    free(records);
    return finish_batch(&builder);
}

uint8_t *transaction_encode_expiry(const struct transaction *transaction)
{
    struct batch_builder builder;
    if (!begin_batch(&builder, transaction->transactions, TRANSACTION_BATCH_SIZE))
        return NULL;
    add_id(&builder, transaction->id, span_of(NULL, 0));
    return finish_batch(&builder);
}

uint8_t *transactions_encode_obsolete(const struct transactions *transactions,
                                      const struct aborted_range *ranges, uint32_t count)
{
    struct batch_builder builder;
    if (!begin_batch(&builder, transactions,
                     BATCH_HEADER_SIZE + count * TRANSACTION_PARTITION_SIZE))
        return NULL;
    for (uint32_t i = 0; i < count; i++)
        add_range(&builder, &ranges[i], true);
    return finish_batch(&builder);
}

static enum error load_range(struct transactions *transactions, struct span key, struct span value)
{
    if (key.size != RANGE_KEY_SIZE || (value.data && value.size != 8))
        return ERROR_NONE;
    struct aborted_range range = {.partition = load_be32(key.data + 18),
                                  .producer_id = (int64_t)load_be64(key.data + 22),
                                  .first_offset = load_be64(key.data + 30)};
    memcpy(range.topic_id, key.data + 2, sizeof(range.topic_id));
    range.end_offset = value.data ? load_be64(value.data) : range.first_offset + 1;
    if (range.end_offset <= range.first_offset)
        return ERROR_NONE;
    if (value.data)
        return aborted_add(isolation_aborted(transactions->store->partitions), &range);
    aborted_remove(isolation_aborted(transactions->store->partitions), &range);
    return ERROR_NONE;
}

// Only the last record of an id is decoded.
static enum error load_id(struct transactions *transactions, struct span id, struct span value)
{
    if (id.size == 0 || id.size > TRANSACTION_ID_SIZE_MAX)
        return ERROR_NONE;
    struct transaction *transaction = transaction_find(transactions, id);
    if (transaction)
        transaction_destroy(transaction);
    if (value.size == 0)
        return ERROR_NONE;
    transaction = transaction_create(transactions, id);
    void *copy = transaction ? malloc(value.size) : NULL;
    if (!copy)
        return ERROR_NO_MEMORY;
    transaction->loaded = span_of(memcpy(copy, value.data, value.size), value.size);
    return ERROR_NONE;
}

bool transactions_load(struct transactions *transactions, struct span key, struct span value)
{
    struct cursor cursor = cursor_of(key);
    uint16_t version = cursor_be16(&cursor);
    if (version != ID_KEY_VERSION && version != RANGE_KEY_VERSION)
        return false;
    enum error error = version == ID_KEY_VERSION
                           ? load_id(transactions, span_of(cursor.at, cursor_left(&cursor)), value)
                           : load_range(transactions, key, value);
    if (error)
        transactions->load_error = error;
    return true;
}

// The transaction's batches are somewhere between the stored offset and the partition's end. If the
// partition ends earlier, a crash has truncated it, and the next batch needs a new record.
static enum error restore_partition(struct transaction *transaction,
                                    const struct kafka_transaction_value_partition *stored)
{
    const uint8_t *topic_id = stored->topic_id.bytes;
    uint32_t index = (uint32_t)stored->index;
    struct partition *partition =
        partitions_find_id(transaction->transactions->store->partitions, topic_id, index);
    if (!partition || transaction_find_partition(transaction, topic_id, index))
        return ERROR_NONE;
    if (transaction_add_partition(transaction, topic_id, index))
        return ERROR_NO_MEMORY;
    struct transaction_partition *joined = transaction_find_partition(transaction, topic_id, index);
    joined->is_marked =
        transaction_is_decided(transaction) &&
        isolation_has_marker(transaction->transactions->store->partitions, partition,
                             transaction->producer_id, (uint64_t)stored->first_offset);
    joined->is_reserved =
        !joined->is_marked &&
        isolation_restore_marker(transaction->transactions->store->cleaner, partition);
    if ((uint64_t)stored->first_offset >= partition_offsets(partition).appended)
        return ERROR_NONE;
    joined->first_offset = (uint64_t)stored->first_offset;
    joined->end_offset = partition_offsets(partition).appended;
    joined->is_stored = true;
    enum error error = isolation_open(transaction->transactions->store->partitions, partition,
                                      joined->first_offset);
    joined->is_open = !error;
    return error;
}

static enum error restore_value(struct transaction *transaction,
                                const struct kafka_transaction_value *value)
{
    struct transactions *transactions = transaction->transactions;
    int64_t now_ms = broker_unix_ms(transactions->broker);
    bool is_open = value->state == TRANSACTION_ONGOING;
    if (value->state < 0 || value->state >= TRANSACTION_STATES || value->producer_id < 0 ||
        value->producer_epoch < 0 || (is_open && value->producer_epoch == INT16_MAX) ||
        value->start_time_ms < -1 || value->update_time_ms < 0)
        return ERROR_INVALID;
    transaction->state = (enum transaction_state)value->state;
    transaction->producer_id = value->producer_id;
    transaction->epoch = value->producer_epoch;
    transaction->last_producer_id = value->last_producer_id;
    transaction->last_epoch = value->last_producer_epoch;
    transaction->timeout_ms = value->timeout_ms;
    // The clock may have been set back. A producer was not idle while the broker was down.
    transaction->start_ms = MIN(value->start_time_ms, now_ms);
    transaction->update_ms =
        value->update_time_ms < now_ms && !is_open ? value->update_time_ms : now_ms;
    transaction->is_recovered = true;
    transactions->figures.open += is_open;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0;
         (is_open || transaction_is_decided(transaction)) && i < value->partitions.count && !error;
         i++)
        error = restore_partition(transaction, &value->partitions.items[i]);
    for (uint32_t i = 0; is_open && i < value->offsets.count && !error; i++) {
        const struct groups_record record = {value->offsets.items[i].key,
                                             value->offsets.items[i].value};
        if (groups_pending_restore(transactions->groups, &transaction->offsets, record) ==
            ERROR_NO_MEMORY)
            error = ERROR_NO_MEMORY;
    }
    // A log that an older version has filled may lack the space. The transaction ends when it can.
    if (is_open)
        transaction_reserve_records(transaction, 0);
    return error;
}

enum error transaction_restore(struct transaction *transaction)
{
    // An item takes at most four times as much memory as in the record.
    size_t size = 2 * sizeof(struct kafka_transaction_value) + 4 * transaction->loaded.size;
    uint8_t *memory = malloc(size);
    if (!memory)
        return ERROR_NO_MEMORY;
    struct kafka_arena arena = {memory, size};
    struct kafka_reader reader = {.cursor = cursor_of(transaction->loaded), .arena = &arena};
    const struct kafka_transaction_value *value =
        cursor_be16(&reader.cursor) == 0
            ? kafka_message_read(&reader, kafka_transaction_value_find())
            : NULL;
    enum error error = value ? restore_value(transaction, value) : ERROR_INVALID;
    free(memory);
    free((void *)(uintptr_t)transaction->loaded.data);
    transaction->loaded = span_of(NULL, 0);
    return error;
}
