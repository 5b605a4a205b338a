// Reads a body. A reader that opens an unfinished body follows it: it is in the body's list of
// readers, and takes the shard's lock for each call. Other readers take no lock.
#include "dataplane/cache/store_priv.h"

// Ends a follower's call. Its progress may be what a stream is waiting for.
static void unlock_follower(struct cache_thread *thread, struct cache_reader *reader)
{
    waiters_wake(thread, &reader->followed->waiting_writer, 0);
    shard_unlock(reader->shard);
}

bool cache_reader_open(struct cache_thread *thread, struct cache_reader *reader,
                       struct cache_object *object, uint64_t first, uint64_t end)
{
    CHECK(!reader->object && first <= end);
    *reader = (struct cache_reader){
        .waiter.ready = reader->waiter.ready,
        .resumable = reader->resumable,
        .position = first,
        .released = first,
        .end = end,
        .shard = shard_of_object(thread->store, object),
    };
    struct cache_body *body = object_unfinished_part(object);
    if (body) {
        shard_lock(reader->shard);
        bool passed = first < body->kept_from && body->kept_from > body->first;
        if (body->state == BODY_ABORTED || passed) {
            shard_unlock(reader->shard);
            return false;
        }
        list_append(&body->readers, &reader->link);
        reader->followed = body;
        unlock_follower(thread, reader);
    }
    reader->object = object;
    struct cache_body *part = object_part_at(object, first);
    if (part && (part->state != BODY_COMPLETE || part->charge > 0)) {
        reader->pinned = part;
        large_pin(reader->shard, part);
    }
    return true;
}

// Takes bytes of `body` from the reader's position, which is below `body->written`.
static struct span take(struct cache_reader *reader, struct cache_body *body, uint64_t max)
{
    struct cache_extent *extent = reader->extent;
    if (reader->body != body || !extent)
        extent = body->extents;
    while (reader->position >= extent->first + extent->size)
        extent = extent->next;
    CHECK(extent->first <= reader->position);
    reader->body = body;
    reader->extent = extent;
    uint64_t end = min_u64(body->written, extent->first + extent->size);
    return span_of(extent->data + (reader->position - extent->first),
                   min_u64(max, end - reader->position));
}

static enum cache_read advance(struct cache_thread *thread, struct cache_reader *reader, size_t max,
                               struct span *bytes)
{
    const struct cache_object *object = reader->object;
    uint64_t end = min_u64(reader->end, cache_object_size(object));
    if (reader->position >= end)
        return CACHE_READ_END;
    if (reader->overrun)
        return CACHE_READ_OVERRUN;
    if (cache_object_slices_id(object) && reader->position >= object_body(object)->written) {
        CHECK(cache_slice_at(reader->position) >= slices_of(object)->first);
        return CACHE_READ_SLICED;
    }
    max = min_u64(max, end - reader->position);
    if (cache_object_inline_body(object, bytes)) {
        *bytes = span_of(bytes->data + reader->position, max);
    } else {
        struct cache_body *body = object_part_at(object, reader->position);
        if (!body || (reader->position >= body->written && body->state != BODY_FILLING))
            return CACHE_READ_FAILED;
        if (reader->position >= body->written) {
            waiter_arm(reader->shard, thread, &reader->waiter, &body->waiting_readers);
            return CACHE_READ_WAIT;
        }
        *bytes = take(reader, body, max);
    }
    reader->position += bytes->size;
    return CACHE_READ_DATA;
}

enum cache_read cache_reader_next(struct cache_thread *thread, struct cache_reader *reader,
                                  size_t max, struct span *bytes)
{
    CHECK(reader->object && max > 0);
    if (!reader->followed)
        return advance(thread, reader, max, bytes);
    shard_lock(reader->shard);
    enum cache_read result = advance(thread, reader, max, bytes);
    if (result == CACHE_READ_DATA)
        unlock_follower(thread, reader);
    else
        shard_unlock(reader->shard);
    return result;
}

void cache_reader_release(struct cache_thread *thread, struct cache_reader *reader, uint64_t size)
{
    CHECK(reader->object && size <= reader->position - reader->released);
    if (reader->followed)
        shard_lock(reader->shard);
    reader->released += size;
    if (reader->followed)
        unlock_follower(thread, reader);
}

void cache_reader_close(struct cache_thread *thread, struct cache_reader *reader)
{
    cache_waiter_cancel(&reader->waiter);
    if (reader->followed) {
        shard_lock(reader->shard);
        list_remove(&reader->link);
        unlock_follower(thread, reader);
    }
    if (reader->pinned)
        large_unpin(reader->shard, reader->pinned);
    reader->followed = reader->pinned = NULL;
    reader->object = NULL;
}
