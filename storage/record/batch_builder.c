#include "storage/record/batch_builder.h"

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "storage/record/batch_priv.h"
#include "storage/record/record_priv.h"

void batch_builder_init(struct batch_builder *builder, const struct batch *header, uint8_t *memory,
                        size_t memory_size)
{
    CHECK(memory_size >= BATCH_HEADER_SIZE && memory_size <= BATCH_BUILDER_SIZE_MAX);
    *builder = (struct batch_builder){
        .batch = *header, .memory = memory, .memory_size = memory_size, .size = BATCH_HEADER_SIZE};
    builder->batch.record_count = 0;
    if (!(header->attributes & BATCH_APPEND_TIME))
        builder->batch.max_timestamp_ms = -1;
}

enum error batch_builder_append(struct batch_builder *builder, const struct record *record)
{
    struct batch *batch = &builder->batch;
    int64_t offset_delta = (int64_t)((uint64_t)record->offset - (uint64_t)batch->base_offset);
    int64_t timestamp_delta =
        (int64_t)((uint64_t)record->timestamp_ms - (uint64_t)batch->base_timestamp_ms);
    CHECK(offset_delta >= 0 && offset_delta <= INT32_MAX);
    size_t body = 1 + varint_size(timestamp_delta) + varint_size(offset_delta) +
                  record_bytes_size(record->key) + record_bytes_size(record->value) +
                  varint_size(record->header_count) + record->headers.size;
    if (varint_size((int64_t)body) + body > builder->memory_size - builder->size)
        return ERROR_FULL;
    uint8_t *out = varint_write(builder->memory + builder->size, (int64_t)body);
    *out++ = 0; // attributes
    out = varint_write(out, timestamp_delta);
    out = varint_write(out, offset_delta);
    out = record_bytes_write(out, record->key);
    out = record_bytes_write(out, record->value);
    out = varint_write(out, record->header_count);
    if (record->headers.size > 0)
        memcpy(out, record->headers.data, record->headers.size);
    builder->size = (size_t)(out - builder->memory) + record->headers.size;
    batch->record_count++;
    if (batch->last_offset_delta < offset_delta)
        batch->last_offset_delta = (int32_t)offset_delta;
    if (batch->max_timestamp_ms < record->timestamp_ms && !(batch->attributes & BATCH_APPEND_TIME))
        batch->max_timestamp_ms = record->timestamp_ms;
    return ERROR_NONE;
}

static void write_header(const struct batch *batch, uint8_t *out, size_t size)
{
    batch_stamp(out, batch->base_offset, batch->leader_epoch);
    store_be32(out + BATCH_AT_LENGTH, (uint32_t)size - BATCH_AT_LEADER_EPOCH);
    out[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_be16(out + BATCH_AT_ATTRIBUTES, batch->attributes);
    store_be32(out + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)batch->last_offset_delta);
    batch_store_be64(out + BATCH_AT_BASE_TIMESTAMP, batch->base_timestamp_ms);
    batch_store_be64(out + BATCH_AT_MAX_TIMESTAMP, batch->max_timestamp_ms);
    batch_store_be64(out + BATCH_AT_PRODUCER_ID, batch->producer_id);
    store_be16(out + BATCH_AT_PRODUCER_EPOCH, (uint16_t)batch->producer_epoch);
    store_be32(out + BATCH_AT_BASE_SEQUENCE, (uint32_t)batch->base_sequence);
    store_be32(out + BATCH_AT_RECORD_COUNT, (uint32_t)batch->record_count);
    struct span covered = span_of(out + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES);
    store_be32(out + BATCH_AT_CRC, crc32c(0, covered));
}

enum error batch_builder_finish(struct batch_builder *builder, enum compression compression,
                                struct compressor *compressor, uint8_t *out, struct span *batch)
{
    struct span records =
        span_of(builder->memory + BATCH_HEADER_SIZE, builder->size - BATCH_HEADER_SIZE);
    size_t size = records.size;
    if (records.size == 0)
        compression = COMPRESSION_NONE;
    if (compression == COMPRESSION_NONE) {
        out = builder->memory;
    } else {
        enum error error =
            compressor_compress(compressor, compression, records, out + BATCH_HEADER_SIZE, &size);
        if (error)
            return error;
    }
    builder->batch.attributes =
        (uint16_t)((builder->batch.attributes & ~BATCH_COMPRESSION) | compression);
    size += BATCH_HEADER_SIZE;
    write_header(&builder->batch, out, size);
    *batch = span_of(out, size);
    return ERROR_NONE;
}
