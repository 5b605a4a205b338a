// An object as the payload of a record on disk.
#include "base/bytes/cursor.h"
#include "dataplane/cache/tier_priv.h"

_Static_assert(sizeof(struct tier_record_header) == 48, "it is written as it is");

static const uint8_t padding[ARENA_UNIT];

static struct span fields_of(const struct cache_object *object)
{
    const uint8_t *first = cache_object_meta(object).data;
    return span_of(first, (size_t)(object_inline_data(object) - first));
}

static uint64_t count_pieces(uint64_t body_size)
{
    return body_size / TIER_PIECE_BYTES + (body_size % TIER_PIECE_BYTES > 0);
}

int32_t tier_record_pieces(const struct cache_object *object)
{
    uint64_t fixed = sizeof(struct tier_record_header) + fields_of(object).size + sizeof(padding);
    uint64_t size = object_own_size(object), pieces = count_pieces(size);
    if (size <= TIER_PIECE_BYTES && fixed + size <= CACHE_DISK_PAYLOAD_MAX)
        return 0;
    bool fits = pieces <= TIER_PIECES_MAX &&
                fixed + pieces * sizeof(struct cache_disk_extent) <= CACHE_DISK_PAYLOAD_MAX;
    return fits ? (int32_t)pieces : -1;
}

void tier_record_describe(const struct cache_object *object, uint32_t piece_count,
                          struct tier_record_header *header, struct span parts[3])
{
    *header = (struct tier_record_header){
        .body_size = object_own_size(object),
        .slices_id = cache_object_slices_id(object),
        .total_size = cache_object_size(object),
        .head_size = object->head_size,
        .piece_count = piece_count,
        .key_size = object->key_size,
        .target_at = object->target_at,
        .target_end = object->target_end,
        .variant_size = object->variant_size,
        .tags_size = object->tags_size,
        .host_at = object->host_at,
        .meta_size = object->meta_size,
    };
    parts[0] = span_of(header, sizeof(*header));
    parts[1] = fields_of(object);
    parts[2] = span_of(padding, -parts[1].size % sizeof(padding));
}

bool tier_record_parse(struct span payload, struct tier_record *record)
{
    struct cursor cursor = cursor_of(payload);
    struct tier_record_header header;
    const uint8_t *start = cursor_take(&cursor, sizeof(header));
    if (!start)
        return false;
    memcpy(&header, start, sizeof(header));
    *record = (struct tier_record){
        .key = {.host_at = header.host_at,
                .target_at = header.target_at,
                .target_end = header.target_end},
        .body_size = header.body_size,
        .slices_id = header.slices_id,
        .total_size = header.total_size,
        .piece_count = header.piece_count,
    };
    record->content.meta = cursor_span(&cursor, header.meta_size);
    record->key.text = cursor_span(&cursor, header.key_size);
    record->content.variant = cursor_span(&cursor, header.variant_size);
    record->content.tags = cursor_span(&cursor, header.tags_size);
    record->content.head = cursor_span(&cursor, header.head_size);
    cursor_span(&cursor, -(payload.size - cursor_left(&cursor)) % sizeof(padding));
    record->rest = cursor_span(&cursor, cursor_left(&cursor));
    if (!cursor_ok(&cursor) || header.meta_size > CACHE_META_MAX ||
        header.host_at > header.target_at || header.target_at > header.target_end ||
        header.target_end > header.key_size)
        return false;
    if (header.slices_id &&
        (header.body_size > header.total_size || header.total_size > CACHE_SLICED_MAX))
        return false;
    if (header.piece_count == 0)
        return record->rest.size == header.body_size;
    return header.piece_count == count_pieces(header.body_size) &&
           record->rest.size == header.piece_count * sizeof(struct cache_disk_extent);
}
