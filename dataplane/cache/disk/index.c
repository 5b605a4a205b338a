// The index: where each record is, and which purges apply to it. Shards grow and shrink to stay
// between 50 % and 80 % full, so an entry costs 20 to 32 bytes.
//
// An entry leaves the index only by a journaled removal or by the floor. Otherwise a later removal
// would not find it, and the journal would bring it back.
#include <stdlib.h>

#include "base/check.h"
#include "dataplane/cache/disk/disk_priv.h"

#define SHARDS_MIN         16U
#define SHARDS_MAX         65536U
#define SHARD_BYTES_MAX    (128U << 10) // bounds the time for which a resize holds the lock
#define SHARD_CAPACITY_MIN 8U

static uint64_t pack_id(uint64_t key, uint16_t high)
{
    return (key & DISK_KEY_MASK) | (uint64_t)high << 48;
}

static bool is_mark(struct disk_entry entry)
{
    return disk_extent_blocks(entry.extent) == 0;
}

static struct disk_shard *lock_shard(struct disk_index *index, uint64_t id)
{
    struct disk_shard *shard = &index->shards[id & (index->shard_count - 1)];
    pthread_mutex_lock(&shard->lock);
    return shard;
}

static uint32_t home_of(const struct disk_shard *shard, uint64_t id)
{
    return (uint32_t)((uint64_t)(uint32_t)(id >> 16) * shard->capacity >> 32);
}

static uint32_t next_slot(const struct disk_shard *shard, uint32_t slot)
{
    return slot + 1 == shard->capacity ? 0 : slot + 1;
}

static bool is_used(const struct disk_shard *shard, uint32_t slot)
{
    return shard->entries[slot].extent.packed != 0;
}

// Returns the slot of a record or mark, or the empty slot that ends its probe sequence.
static uint32_t find_slot(const struct disk_shard *shard, uint64_t id, bool mark)
{
    uint32_t slot = home_of(shard, id);
    while (is_used(shard, slot) &&
           (shard->entries[slot].id != id || is_mark(shard->entries[slot]) != mark))
        slot = next_slot(shard, slot);
    return slot;
}

static bool is_record_of(struct disk_entry entry, uint64_t id, bool any_variant)
{
    return !is_mark(entry) && ((entry.id ^ id) & (any_variant ? DISK_KEY_MASK : UINT64_MAX)) == 0;
}

// Empties a slot, and shifts later entries back so that no probe sequence has a gap.
static void erase(struct disk_index *index, struct disk_shard *shard, uint32_t gap)
{
    if (!is_mark(shard->entries[gap]))
        atomic_fetch_sub_explicit(&index->objects, 1, memory_order_relaxed);
    for (uint32_t slot = next_slot(shard, gap); is_used(shard, slot);
         slot = next_slot(shard, slot)) {
        uint32_t home = home_of(shard, shard->entries[slot].id);
        if (gap < slot ? home <= gap || home > slot : home <= gap && home > slot) {
            shard->entries[gap] = shard->entries[slot];
            gap = slot;
        }
    }
    shard->entries[gap] = (struct disk_entry){0};
    shard->count--;
}

// Drops the entries below the floor. Returns the lowest position that remains.
static uint64_t drop_recycled(struct cache_disk *disk, struct disk_shard *shard)
{
    uint64_t floor = disk->floor, lowest = UINT64_MAX;
    for (uint32_t slot = 0; slot < shard->capacity; slot++) {
        while (is_used(shard, slot) && cache_disk_position(shard->entries[slot].extent) < floor)
            erase(&disk->index, shard, slot);
        if (is_used(shard, slot) && cache_disk_position(shard->entries[slot].extent) < lowest)
            lowest = cache_disk_position(shard->entries[slot].extent);
    }
    return lowest;
}

// Makes the shard 55 % full, within its limits. Keeps its size if memory is exhausted.
static void resize(struct disk_index *index, struct disk_shard *shard)
{
    uint32_t capacity = shard->count * 9 / 5, old_capacity = shard->capacity;
    if (capacity < SHARD_CAPACITY_MIN)
        capacity = SHARD_CAPACITY_MIN;
    if (capacity > index->capacity_max)
        capacity = index->capacity_max;
    struct disk_entry *old = shard->entries;
    struct disk_entry *entries = capacity == old_capacity ? NULL : calloc(capacity, sizeof(*old));
    if (!entries)
        return;
    shard->entries = entries;
    shard->capacity = capacity;
    for (uint32_t i = 0; i < old_capacity; i++)
        if (old[i].extent.packed)
            entries[find_slot(shard, old[i].id, is_mark(old[i]))] = old[i];
    free(old);
    disk_count(&index->bytes, ((uint64_t)capacity - old_capacity) * sizeof(*old));
}

// Makes space for one entry. A shard that cannot grow gives up the oldest records of the disk.
static void reserve_slot(struct cache_disk *disk, struct disk_shard *shard)
{
    if (shard->count < shard->capacity * 4 / 5)
        return;
    uint64_t lowest = drop_recycled(disk, shard);
    resize(&disk->index, shard);
    while (shard->count > shard->capacity * 3 / 4 - 1) {
        uint64_t step = (disk->head - lowest) / 32 / DISK_RECORD_ALIGN + 1;
        disk_raise_floor(disk, lowest + step * DISK_RECORD_ALIGN);
        lowest = drop_recycled(disk, shard);
    }
}

static void put(struct cache_disk *disk, struct disk_shard *shard, struct disk_entry entry)
{
    reserve_slot(disk, shard);
    uint32_t slot = find_slot(shard, entry.id, is_mark(entry));
    if (!is_used(shard, slot)) {
        shard->count++;
        disk_count(&disk->index.objects, !is_mark(entry));
    }
    if (entry.extent.packed > shard->entries[slot].extent.packed)
        shard->entries[slot] = entry;
    if (!is_mark(entry))
        return;
    disk->index.mark_kinds[entry.id >> 54] |= UINT64_C(1) << (entry.id >> 48 & 63);
    _Atomic uint64_t *newest = &disk->index.newest_marks[entry.id % DISK_MARK_SLOTS];
    uint64_t old = *newest, position = cache_disk_position(entry.extent);
    while (old < position && !atomic_compare_exchange_weak(newest, &old, position))
        continue;
}

static uint32_t count_other_variants(const struct cache_disk *disk, const struct disk_shard *shard,
                                     uint64_t id)
{
    uint32_t count = 0;
    for (uint32_t slot = home_of(shard, id); is_used(shard, slot); slot = next_slot(shard, slot)) {
        struct disk_entry entry = shard->entries[slot];
        count += is_record_of(entry, id, true) && entry.id != id &&
                 cache_disk_position(entry.extent) >= disk->floor;
    }
    return count;
}

bool cache_disk_publish(struct cache_disk *disk, struct cache_disk_id id,
                        struct cache_disk_extent extent)
{
    struct disk_entry entry = {pack_id(id.key, id.variant), extent};
    struct disk_shard *shard = lock_shard(&disk->index, entry.id);
    bool added = count_other_variants(disk, shard, entry.id) < CACHE_DISK_VARIANTS_MAX;
    if (added) {
        put(disk, shard, entry);
        disk_journal_add(disk, entry);
        disk_count(&disk->writes, 1);
    }
    pthread_mutex_unlock(&shard->lock);
    return added;
}

void disk_index_replay(struct cache_disk *disk, struct disk_entry entry)
{
    uint64_t position = cache_disk_position(entry.extent);
    struct disk_shard *shard = lock_shard(&disk->index, entry.id);
    if (!entry.extent.packed) {
        uint32_t slot = find_slot(shard, entry.id, false);
        if (is_used(shard, slot))
            erase(&disk->index, shard, slot);
    } else if (position >= disk->floor && position < disk->head) {
        put(disk, shard, entry);
    }
    pthread_mutex_unlock(&shard->lock);
}

bool cache_disk_find(struct cache_disk *disk, struct cache_disk_id *id, uint64_t below,
                     struct cache_disk_extent *extent)
{
    if (!cache_disk_is_in_service(disk) && disk->fault != CACHE_DISK_RELEASED)
        return false;
    uint64_t key = pack_id(id->key, 0), written = disk->written;
    struct disk_entry newest = {0};
    struct disk_shard *shard = lock_shard(&disk->index, key);
    for (uint32_t slot = home_of(shard, key); is_used(shard, slot); slot = next_slot(shard, slot)) {
        struct disk_entry entry = shard->entries[slot];
        uint64_t position = cache_disk_position(entry.extent);
        if (is_record_of(entry, key, true) && entry.extent.packed > newest.extent.packed &&
            position < below && position < written)
            newest = entry;
    }
    pthread_mutex_unlock(&shard->lock);
    if (cache_disk_position(newest.extent) < disk->floor)
        return false;
    id->variant = (uint16_t)(newest.id >> 48);
    *extent = newest.extent;
    return true;
}

void cache_disk_remove(struct cache_disk *disk, struct cache_disk_id id, bool any_variant)
{
    uint64_t packed = pack_id(id.key, id.variant);
    struct disk_shard *shard = lock_shard(&disk->index, packed);
    for (uint32_t slot = home_of(shard, packed); is_used(shard, slot);) {
        if (is_record_of(shard->entries[slot], packed, any_variant)) {
            disk_journal_add(disk, (struct disk_entry){.id = shard->entries[slot].id});
            erase(&disk->index, shard, slot);
        } else {
            slot = next_slot(shard, slot);
        }
    }
    pthread_mutex_unlock(&shard->lock);
}

void cache_disk_clear(struct cache_disk *disk)
{
    // The purge that empties a retired process must not end the responses that it is sending.
    if (disk->fault != CACHE_DISK_RELEASED)
        disk_raise_floor(disk, disk->head);
}

void cache_disk_mark(struct cache_disk *disk, uint16_t kind, uint64_t hash)
{
    uint64_t last = disk->head - DISK_RECORD_ALIGN;
    if (last < disk->floor)
        return;
    struct disk_entry entry = {pack_id(hash, kind), disk_extent(last, 0)};
    struct disk_shard *shard = lock_shard(&disk->index, entry.id);
    put(disk, shard, entry);
    disk_journal_add(disk, entry);
    pthread_mutex_unlock(&shard->lock);
}

bool cache_disk_has_marks(const struct cache_disk *disk, uint16_t kind)
{
    return disk->index.mark_kinds[kind / 64] >> kind % 64 & 1;
}

bool cache_disk_is_marked(struct cache_disk *disk, uint16_t kind, uint64_t hash,
                          struct cache_disk_extent extent)
{
    uint64_t id = pack_id(hash, kind), position = cache_disk_position(extent);
    // All objects of a host or a prefix ask for the same mark, and would take the same lock.
    if (position > disk->index.newest_marks[id % DISK_MARK_SLOTS])
        return position < disk->floor;
    struct disk_shard *shard = lock_shard(&disk->index, id);
    uint64_t last = cache_disk_position(shard->entries[find_slot(shard, id, true)].extent);
    pthread_mutex_unlock(&shard->lock);
    return position <= last || position < disk->floor;
}

bool disk_index_sweep(struct cache_disk *disk, uint32_t shards)
{
    struct disk_index *index = &disk->index;
    if (index->swept_floor != disk->floor) {
        index->swept_floor = disk->floor;
        index->sweep_left = index->shard_count;
    }
    for (; shards > 0 && index->sweep_left > 0; shards--, index->sweep_left--) {
        struct disk_shard *shard = lock_shard(index, index->sweep_next++);
        drop_recycled(disk, shard);
        if (shard->count < shard->capacity / 2)
            resize(index, shard);
        pthread_mutex_unlock(&shard->lock);
    }
    return index->sweep_left > 0;
}

enum error disk_index_init(struct disk_index *index, uint64_t memory_bytes)
{
    uint32_t count = SHARDS_MIN;
    while (count < SHARDS_MAX && memory_bytes / count > SHARD_BYTES_MAX)
        count *= 2;
    // The allocator rounds a size up to one of four classes per power of two.
    uint64_t shard_bytes = memory_bytes / count - sizeof(struct disk_shard);
    uint64_t class_step = UINT64_C(1) << (61 - __builtin_clzll(shard_bytes));
    index->capacity_max =
        (uint32_t)(shard_bytes / class_step * class_step / sizeof(struct disk_entry));
    CHECK(index->capacity_max >= 4 * CACHE_DISK_VARIANTS_MAX);
    index->shards = aligned_alloc(_Alignof(struct disk_shard), count * sizeof(*index->shards));
    if (!index->shards)
        return ERROR_NO_MEMORY;
    while (index->shard_count < count) {
        struct disk_shard *shard = &index->shards[index->shard_count++];
        *shard = (struct disk_shard){.lock = PTHREAD_MUTEX_INITIALIZER};
        resize(index, shard);
        if (!shard->entries)
            return ERROR_NO_MEMORY;
    }
    return ERROR_NONE;
}

void disk_index_fini(struct disk_index *index)
{
    for (uint32_t i = 0; i < index->shard_count; i++)
        free(index->shards[i].entries);
    free(index->shards);
}
