// Lets the disk read a large record straight into the store. The buffer then becomes the extent of
// the body. That saves a copy, and the store's huge pages make the read cheaper too.
#include "dataplane/cache/tier_priv.h"

// A smaller body would leave gaps that are large in comparison, and may be stored inline anyway.
#define BUFFER_MIN (2 * INLINE_BODY_MAX)
// For the rest of the record, and for alignment.
#define BUFFER_SLACK (4 * DEVICE_BLOCK)

void *tier_buffer_allocate(struct cache_shard *shard, uint32_t size)
{
    if (size < BUFFER_MIN || size > shard->extent_max + BUFFER_SLACK)
        return NULL;
    shard_lock(shard);
    void *buffer = memory_allocate_within_reserve(shard, size);
    shard_unlock(shard);
    return buffer;
}

void tier_buffer_free(void *store, void *buffer)
{
    struct cache_shard *shard = shard_of_object(store, buffer);
    shard_lock(shard);
    arena_free(&shard->arena, buffer);
    shard_unlock(shard);
}

void tier_buffer_adopt(struct cache_fetch *fetch, void *buffer, struct span bytes)
{
    struct cache_shard *shard = fetch->shard;
    struct cache_body *body = fetch->body;
    CHECK(!body->extents && fetch->object->place == PLACE_NONE);
    uint64_t offset = (uint64_t)(bytes.data - (uint8_t *)buffer) - sizeof(struct cache_extent);
    shard_lock(shard);
    fetch->tail = arena_shrink_front(&shard->arena, buffer, offset);
    if (!body->is_slice) // see SLICE_BLOCK_BYTES
        arena_shrink(&shard->arena, fetch->tail, sizeof(struct cache_extent) + bytes.size);
    *fetch->tail = (struct cache_extent){.size = (uint32_t)bytes.size};
    body->extents = fetch->tail;
    body->end = body->written = bytes.size;
    body_account(shard, body, (int64_t)arena_footprint(fetch->tail));
    shard_unlock(shard);
}
