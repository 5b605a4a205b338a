#include "storage/log/maintenance/rewrite.h"

#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"

#define GROWTH_OF_RECORD 16u // bytes: numbers may be longer than they were

// The largest uncompressed batch that gets a high compression level. Producers wait meanwhile.
#define STRONG_SIZE_MAX (4U << 20)

struct contents {
    uint32_t kept, left_out;
    bool tombstones; // some of those that are kept need a delete horizon
};

// KIP-534: a batch that has tombstones says until when, from the first time on that it is seen.
static bool has_horizon(const struct batch *batch)
{
    return batch->attributes & BATCH_DELETE_HORIZON;
}

// Returns true if the time at which a tombstone may go does not fit into a timestamp.
static bool is_endless(const struct rewrite *rewrite)
{
    return rewrite->tombstone_ms > INT64_MAX - rewrite->now_ms;
}

// Merging joins old records with newer ones, so retention by segments alone would never reach them.
// The batch may have tombstones, so it goes only where tombstones may.
static bool is_expired(const struct rewrite *rewrite, const struct batch *batch)
{
    uint64_t time_ms = (uint64_t)batch->max_timestamp_ms;
    uint64_t now_ms = aging_time_ms(rewrite->clock, rewrite->now_ms, rewrite->retention_ms);
    return batch->max_timestamp_ms > 0 && time_ms < now_ms &&
           now_ms - time_ms > rewrite->retention_ms && !rewrite->keeps_tombstones &&
           (uint64_t)batch_next_offset(batch) <= rewrite->until;
}

static bool is_kept(const struct rewrite *rewrite, const struct batch *batch,
                    const struct record *record)
{
    uint64_t offset = (uint64_t)record->offset;
    if (offset < rewrite->from || offset >= rewrite->to)
        return false;
    if (!record->key.data)
        return true;
    if (keys_has_later(rewrite->keys, record->key, offset))
        return false;
    return record->value.data || rewrite->keeps_tombstones || offset >= rewrite->until ||
           is_endless(rewrite) ||
           (has_horizon(batch)
                ? (uint64_t)batch->base_timestamp_ms >
                      aging_time_ms(rewrite->clock, rewrite->now_ms, rewrite->tombstone_ms)
                : offset >= rewrite->expired_offset);
}

static enum error look_at(const struct rewrite *rewrite, const struct batch *batch,
                          struct record_reader reader, struct contents *contents)
{
    struct record record;
    enum error error;
    *contents = (struct contents){.kept = 0};
    while (!(error = record_next(&reader, &record))) {
        if (!is_kept(rewrite, batch, &record)) {
            contents->left_out++;
            continue;
        }
        contents->kept++;
        contents->tombstones |= record.key.data && !record.value.data && !is_endless(rewrite);
    }
    return error == ERROR_EMPTY ? ERROR_NONE : error;
}

// Returns the header for the part of the batch that is written.
static struct batch split_header(const struct rewrite *rewrite, const struct batch *batch)
{
    struct batch header = *batch;
    uint64_t first = MAX(rewrite->from, (uint64_t)batch->base_offset);
    header.base_offset = (int64_t)first;
    header.last_offset_delta =
        (int32_t)(MIN(rewrite->to, (uint64_t)batch_next_offset(batch)) - first - 1);
    if (batch->base_sequence >= 0)
        header.base_sequence =
            (int32_t)((batch->base_sequence + header.base_offset - batch->base_offset) & INT32_MAX);
    return header;
}

// Copies what is kept. A builder writes to `memory`, and what is compressed follows that.
static enum error copy(struct partitions *partitions, const struct rewrite *rewrite,
                       const struct batch *batch, struct record_reader reader, bool tombstones,
                       struct span memory, struct span *bytes)
{
    struct batch header = split_header(rewrite, batch);
    struct batch_builder builder;
    struct record record;
    uint8_t *at = (uint8_t *)memory.data;
    if (tombstones && !has_horizon(batch)) {
        header.attributes |= BATCH_DELETE_HORIZON;
        header.base_timestamp_ms = (int64_t)(rewrite->now_ms + rewrite->tombstone_ms);
    }
    batch_builder_init(&builder, &header, at, memory.size / 2);
    enum error error = ERROR_NONE;
    while (!error && !record_next(&reader, &record))
        if (is_kept(rewrite, batch, &record))
            error = batch_builder_append(&builder, &record);
    if (!error && COMPRESSED_SIZE_MAX(builder.size) > memory.size - builder.size)
        error = ERROR_FULL;
    enum compression codec = batch_compression(batch);
    if (!error)
        error =
            batch_builder_finish(&builder, codec, partitions->compressor, at + builder.size, bytes);
    if (error || !rewrite->is_tight || bytes->size <= batch->bytes.size)
        return error;
    // Its producer may have compressed it better than we do. Snappy has no levels.
    if (builder.size <= STRONG_SIZE_MAX && codec != COMPRESSION_SNAPPY) {
        compressor_set_strong(partitions->compressor, true);
        error =
            batch_builder_finish(&builder, codec, partitions->compressor, at + builder.size, bytes);
        compressor_set_strong(partitions->compressor, false);
    }
    return bytes->size > COMPRESSED_SIZE_MAX(batch->bytes.size) ? ERROR_TOO_LARGE : error;
}

static enum rewritten rewrite_records(struct partitions *partitions, struct rewrite *rewrite,
                                      const struct batch *batch, const struct record_reader *reader,
                                      struct span *bytes, struct extent **memory)
{
    struct contents contents;
    if (look_at(rewrite, batch, *reader, &contents))
        return REWRITTEN_UNREADABLE;
    if (contents.kept == 0)
        return REWRITTEN_GONE;
    uint64_t due_ms = has_horizon(batch) ? (uint64_t)batch->base_timestamp_ms
                                         : rewrite->now_ms + rewrite->tombstone_ms;
    if (contents.tombstones && due_ms >= rewrite->now_ms)
        rewrite->due_ms = MIN(rewrite->due_ms, due_ms);
    contents.tombstones &= !rewrite->is_tight;
    bool is_whole = split_header(rewrite, batch).last_offset_delta == batch->last_offset_delta;
    if (is_whole && contents.left_out == 0 && (!contents.tombstones || has_horizon(batch)))
        return REWRITTEN_SAME;
    uint64_t raw = BATCH_HEADER_SIZE + cursor_left(&reader->cursor) +
                   (uint64_t)GROWTH_OF_RECORD * contents.kept;
    uint64_t size = raw + COMPRESSED_SIZE_MAX(raw);
    uint8_t *at;
    if (size > largest_region(partitions))
        return REWRITTEN_UNREADABLE;
    *memory = partitions_reserve(partitions, (uint32_t)size, &at);
    if (!*memory)
        return REWRITTEN_LATER;
    enum error error =
        copy(partitions, rewrite, batch, *reader, contents.tombstones, span_of(at, size), bytes);
    return error ? REWRITTEN_UNREADABLE : REWRITTEN_SMALLER;
}

enum rewritten batch_rewrite(struct partitions *partitions, struct rewrite *rewrite,
                             const struct batch *batch, struct span *bytes, struct extent **memory)
{
    struct record_reader reader;
    struct extent *room;
    *memory = NULL;
    if (is_expired(rewrite, batch))
        return REWRITTEN_GONE;
    enum error error = records_open(partitions, batch, &reader, &room);
    if (error)
        return error == ERROR_FULL ? REWRITTEN_LATER : REWRITTEN_UNREADABLE;
    enum rewritten rewritten = rewrite_records(partitions, rewrite, batch, &reader, bytes, memory);
    if (room)
        partitions_release(room);
    return rewritten;
}
