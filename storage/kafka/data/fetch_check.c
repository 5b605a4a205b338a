// Checks the compressed batches of a Fetch response for weirctl.
//
// The log stores most compressed batches without decompressing them. librdkafka fetches a batch
// with malformed records again and again without an error, and aborts on one that is empty. So
// weirctl gets placeholders instead of such a batch.
#include "base/check.h"
#include "base/wire/record_placeholder.h"
#include "storage/kafka/data/fetch_priv.h"
#include "storage/record/batch_builder.h"

#define PLACEHOLDERS_MAX     256 // of one batch, which can claim millions of records
#define PLACEHOLDER_SIZE_MAX 40u // bytes

// Returns true if the batch is known to be malformed. It is not if there is no memory to find out.
static bool is_malformed(struct broker_data *data, const struct batch *batch, int64_t *budget)
{
    struct record_reader reader;
    struct record record;
    struct extent *extent = NULL;
    enum error error =
        broker_unpack(data, batch, broker_unpacked_max(data->broker), &reader, &extent);
    *budget = error ? 0 : *budget - (int64_t)cursor_left(&reader.cursor);
    while (!error)
        error = record_next(&reader, &record);
    if (extent)
        partitions_release(extent);
    return error == ERROR_INVALID || error == ERROR_UNSUPPORTED;
}

// Returns a batch with the same offsets, or an empty span if there is no memory. Its last offset
// always has a placeholder, so that a consumer can commit the end of the batch.
static struct span write_placeholders(struct broker_exchange *exchange, const struct batch *batch)
{
    int32_t last = MAX(batch->last_offset_delta, 0);
    int32_t count = last < PLACEHOLDERS_MAX ? last + 1 : PLACEHOLDERS_MAX;
    size_t size = BATCH_HEADER_SIZE + (size_t)count * PLACEHOLDER_SIZE_MAX;
    uint8_t *memory = broker_take(exchange, size), headers[PLACEHOLDER_SIZE_MAX];
    struct span written = span_of(NULL, 0);
    if (!memory)
        return written;
    const struct record_header mark = {.key = span_of_string(RECORD_PLACEHOLDER_HEADER)};
    struct record record = {
        .timestamp_ms = batch->max_timestamp_ms,
        .headers = span_of(headers, (size_t)(record_header_write(headers, &mark) - headers)),
        .header_count = 1};
    struct batch header = batch_new(batch->max_timestamp_ms);
    header.base_offset = batch->base_offset;
    header.leader_epoch = batch->leader_epoch;
    header.attributes = batch->attributes & BATCH_TRANSACTIONAL; // it may be aborted
    header.producer_id = batch->producer_id;
    struct batch_builder builder;
    batch_builder_init(&builder, &header, memory, size);
    enum error error = ERROR_NONE;
    for (int32_t i = 0; i < count && !error; i++) {
        record.offset = batch->base_offset + (i == count - 1 ? last : i);
        error = batch_builder_append(&builder, &record);
    }
    if (!error)
        error = batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &written);
    CHECK(!error);
    return written;
}

// Returns the size of the batches at the start of `piece` that may be sent. `malformed` gets the
// batch after them if that is malformed.
static size_t check_piece(struct broker_data *data, struct span piece, int64_t *budget,
                          struct batch *malformed)
{
    struct cursor cursor = cursor_of(piece);
    struct batch batch;
    while (batch_read(&cursor, &batch) == BATCH_OK) {
        if (batch_compression(&batch) == COMPRESSION_NONE)
            continue;
        if (*budget > 0) {
            if (!is_malformed(data, &batch, budget))
                continue;
            *malformed = batch;
        }
        return (size_t)(batch.bytes.data - piece.data);
    }
    return piece.size;
}

void fetch_check(struct broker_data *data, struct broker_exchange *exchange,
                 struct kafka_fetch_response_partition *answer, struct span *replacement,
                 int64_t *budget)
{
    const struct span *pieces = answer->records.items;
    for (uint32_t i = 0; i < answer->records.count; i++) {
        struct batch malformed = {.bytes.size = 0};
        size_t size = check_piece(data, pieces[i], budget, &malformed);
        if (size == pieces[i].size)
            continue;
        answer->records.count = i;
        if (i > 0)
            return;
        *replacement = size == 0 && malformed.bytes.size > 0
                           ? write_placeholders(exchange, &malformed)
                           : span_of(pieces[0].data, size);
        KAFKA_ARRAY_SET(answer->records, replacement, replacement->size > 0);
        return;
    }
}
