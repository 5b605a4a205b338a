#include "storage/record/batch.h"

#include "base/hash/crc32c.h"
#include "storage/record/batch_priv.h"

const char *batch_verdict_text(enum batch_verdict verdict)
{
    static const char *const texts[] = {
#define BATCH_TEXT(name, error, text) text,
        BATCH_VERDICT_LIST(BATCH_TEXT)
#undef BATCH_TEXT
    };
    return texts[verdict];
}

static void read_header(const uint8_t *bytes, struct batch *batch)
{
    batch->base_offset = (int64_t)load_be64(bytes + BATCH_AT_BASE_OFFSET);
    batch->leader_epoch = (int32_t)load_be32(bytes + BATCH_AT_LEADER_EPOCH);
    batch->attributes = load_be16(bytes + BATCH_AT_ATTRIBUTES);
    batch->last_offset_delta = (int32_t)load_be32(bytes + BATCH_AT_LAST_OFFSET_DELTA);
    batch->base_timestamp_ms = (int64_t)load_be64(bytes + BATCH_AT_BASE_TIMESTAMP);
    batch->max_timestamp_ms = (int64_t)load_be64(bytes + BATCH_AT_MAX_TIMESTAMP);
    batch->producer_id = (int64_t)load_be64(bytes + BATCH_AT_PRODUCER_ID);
    batch->producer_epoch = (int16_t)load_be16(bytes + BATCH_AT_PRODUCER_EPOCH);
    batch->base_sequence = (int32_t)load_be32(bytes + BATCH_AT_BASE_SEQUENCE);
    batch->record_count = (int32_t)load_be32(bytes + BATCH_AT_RECORD_COUNT);
}

struct batch batch_header_at(const uint8_t *bytes)
{
    struct batch batch = {.bytes = span_of(bytes, batch_size_at(bytes))};
    read_header(bytes, &batch);
    return batch;
}

enum batch_verdict batch_read(struct cursor *cursor, struct batch *batch)
{
    struct cursor ahead = *cursor;
    if (cursor_left(&ahead) == 0)
        return BATCH_END;
    // The older formats have their magic at the same place, but may be shorter than our header.
    const uint8_t *bytes = cursor_take(&ahead, BATCH_AT_CRC);
    if (!bytes)
        return BATCH_CUT;
    if (bytes[BATCH_AT_MAGIC] != BATCH_MAGIC)
        return bytes[BATCH_AT_MAGIC] < BATCH_MAGIC ? BATCH_OLD_FORMAT : BATCH_NEW_FORMAT;
    size_t size = (size_t)load_be32(bytes + BATCH_AT_LENGTH) + BATCH_AT_LEADER_EPOCH;
    if (size < BATCH_HEADER_SIZE || size > BATCH_SIZE_MAX)
        return BATCH_BAD_LENGTH;
    if (!cursor_take(&ahead, size - BATCH_AT_CRC))
        return BATCH_CUT;
    struct span covered = span_of(bytes + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES);
    if (crc32c(0, covered) != load_be32(bytes + BATCH_AT_CRC))
        return BATCH_BAD_CRC;
    batch->bytes = span_of(bytes, size);
    read_header(bytes, batch);
    *cursor = ahead;
    return BATCH_OK;
}

#define RECORD_SIZE_MIN 7u         // bytes: each of its fields has one at least
#define EXPANSION_MAX   (1u << 15) // zstd's, which is the largest: 128 KiB of 4 bytes

// Nobody looks at the records, but each of those that are claimed takes an offset.
static bool may_have_its_records(const struct batch *batch)
{
    uint64_t room = batch->bytes.size - BATCH_HEADER_SIZE;
    if (batch_compression(batch) != COMPRESSION_NONE)
        room *= EXPANSION_MAX;
    return (uint64_t)batch->record_count * RECORD_SIZE_MIN <= room;
}

// As Kafka's LogValidator. Clients that are not idempotent send any epoch and sequence.
static enum batch_verdict judge_produced(const struct batch *batch)
{
    if (batch_compression(batch) >= COMPRESSION_COUNT)
        return BATCH_BAD_COMPRESSION;
    if (batch->record_count <= 0 || batch->last_offset_delta != batch->record_count - 1 ||
        !may_have_its_records(batch))
        return BATCH_BAD_COUNT;
    if (batch->attributes & BATCH_APPEND_TIME)
        return BATCH_BAD_TIME;
    if (batch->attributes & BATCH_CONTROL)
        return BATCH_SENT_CONTROL;
    if ((batch->attributes & BATCH_TRANSACTIONAL) && batch->producer_id < 0)
        return BATCH_NO_PRODUCER;
    if (batch->producer_id >= 0 && (batch->producer_epoch < 0 || batch->base_sequence < 0))
        return BATCH_BAD_PRODUCER;
    return BATCH_OK;
}

enum batch_verdict batch_read_produced(struct cursor *cursor, struct batch *batch)
{
    struct cursor ahead = *cursor;
    enum batch_verdict verdict = batch_read(&ahead, batch);
    if (verdict == BATCH_OK)
        verdict = judge_produced(batch);
    if (verdict == BATCH_OK)
        *cursor = ahead;
    return verdict;
}

void batch_stamp(uint8_t *bytes, int64_t base_offset, int32_t leader_epoch)
{
    batch_store_be64(bytes + BATCH_AT_BASE_OFFSET, base_offset);
    store_be32(bytes + BATCH_AT_LEADER_EPOCH, (uint32_t)leader_epoch);
}

void batch_spoil(uint8_t *bytes)
{
    bytes[BATCH_AT_CRC] ^= 0xff;
}

static void stamp_time(uint8_t *bytes, uint16_t added_attributes, int64_t time_ms)
{
    const struct span changed =
        span_of(bytes + BATCH_AT_ATTRIBUTES, BATCH_AT_PRODUCER_ID - BATCH_AT_ATTRIBUTES);
    uint32_t behind =
        load_be32(bytes + BATCH_AT_LENGTH) + BATCH_AT_LEADER_EPOCH - BATCH_AT_PRODUCER_ID;
    uint32_t before = crc32c(0, changed);
    uint16_t attributes = load_be16(bytes + BATCH_AT_ATTRIBUTES);
    store_be16(bytes + BATCH_AT_ATTRIBUTES, attributes | added_attributes);
    batch_store_be64(bytes + BATCH_AT_MAX_TIMESTAMP, time_ms);
    uint32_t crc = load_be32(bytes + BATCH_AT_CRC);
    store_be32(bytes + BATCH_AT_CRC, crc32c_replace(crc, before, crc32c(0, changed), behind));
}

void batch_stamp_append_time(uint8_t *bytes, int64_t time_ms)
{
    stamp_time(bytes, BATCH_APPEND_TIME, time_ms);
}

void batch_stamp_max_time(uint8_t *bytes, int64_t time_ms)
{
    if ((int64_t)load_be64(bytes + BATCH_AT_MAX_TIMESTAMP) != time_ms)
        stamp_time(bytes, 0, time_ms);
}
