#include <stdlib.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/pages.h"
#include "dataplane/ban/bans_priv.h"

#define REFUSED_CLIENTS   65536U
#define SWEEP_INTERVAL_NS (50 * NANOSECONDS_PER_MILLISECOND)

enum error bans_create(struct bans **bans)
{
    void *memory;
    enum error error = pages_map(sizeof(struct bans), &memory);
    if (error)
        return error;
    struct bans *made = memory;
    CHECK(pthread_mutex_init(&made->mutex, NULL) == 0);
    made->expires_ns = BAN_FOREVER;
    error = ban_table_init(&made->shared.table);
    if (!error)
        error = limit_table_init(&made->refusals, REFUSED_CLIENTS);
    if (error)
        bans_destroy(made);
    else
        *bans = made;
    return error;
}

static bool is_in_use(const struct bans *bans, const struct block_lists *lists)
{
    for (uint32_t i = 0; i < bans->reader_count; i++) {
        if (atomic_load(&bans->readers[i].lists) == lists)
            return true;
    }
    return false;
}

static void free_unused_lists(struct bans *bans)
{
    for (struct block_lists **link = &bans->retired; *link;) {
        struct block_lists *lists = *link;
        if (is_in_use(bans, lists)) {
            link = &lists->next;
        } else {
            *link = lists->next;
            block_lists_destroy(lists);
        }
    }
}

void bans_destroy(struct bans *bans)
{
    if (!bans)
        return;
    bans->reader_count = 0;
    bans_set_lists(bans, NULL);
    free_unused_lists(bans);
    prefix_set_fini(&bans->protected);
    limit_table_fini(&bans->refusals);
    ban_table_fini(&bans->shared.table);
    pthread_mutex_destroy(&bans->mutex);
    pages_unmap(bans, sizeof(*bans));
}

struct ban_reader *bans_add_reader(struct bans *bans)
{
    uint32_t index = atomic_fetch_add(&bans->reader_count, 1);
    CHECK(index < BAN_READERS_MAX);
    struct ban_reader *reader = &bans->readers[index];
    reader->bans = bans;
    reader->shared = &bans->shared;
    return reader;
}

static uint32_t count_all(const struct bans *bans)
{
    return bans->counts.manual + bans->counts.automatic;
}

static uint32_t *count_of(struct bans *bans, const struct ban *ban)
{
    return ban->automatic ? &bans->counts.automatic : &bans->counts.manual;
}

enum ban_result bans_add_locked(struct bans *bans, const struct ban *ban)
{
    if (ban->automatic && prefix_set_overlaps(&bans->protected, &ban->prefix))
        return BAN_PROTECTED;
    uint32_t cell = ban_table_find(&bans->shared.table, &ban->prefix);
    struct ban *item = cell == BAN_NO_CELL ? NULL : &bans->items[bans->item_of_cell[cell]];
    if (item && ban->automatic)
        return BAN_EXISTS;
    if ((!item || item->automatic) &&
        *count_of(bans, ban) == (ban->automatic ? BAN_AUTOMATIC_MAX : BAN_MANUAL_MAX))
        return BAN_FULL;
    if (item) {
        (*count_of(bans, item))--;
    } else {
        uint32_t index = count_all(bans);
        bans->item_of_cell[ban_table_insert(&bans->shared.table, &ban->prefix)] = (uint16_t)index;
        item = &bans->items[index];
        bans->shared.active++;
        bans->shared.version++;
    }
    *item = *ban;
    item->serial = ++bans->serial;
    (*count_of(bans, item))++;
    if (ban->expires_ns < bans->expires_ns)
        bans->expires_ns = ban->expires_ns;
    return cell == BAN_NO_CELL ? BAN_ADDED : BAN_EXISTS;
}

enum ban_result bans_add(struct bans *bans, const struct ban *ban)
{
    pthread_mutex_lock(&bans->mutex);
    enum ban_result result = bans_add_locked(bans, ban);
    pthread_mutex_unlock(&bans->mutex);
    return result;
}

// The last item takes the place of the removed one.
static void remove_item(struct bans *bans, uint16_t index)
{
    struct ban *item = &bans->items[index];
    ban_table_remove(&bans->shared.table, &item->prefix);
    bans->shared.active--;
    (*count_of(bans, item))--;
    if (index == count_all(bans))
        return;
    *item = bans->items[count_all(bans)];
    bans->item_of_cell[ban_table_find(&bans->shared.table, &item->prefix)] = index;
}

bool bans_remove(struct bans *bans, const struct ip_prefix *prefix)
{
    pthread_mutex_lock(&bans->mutex);
    uint32_t cell = ban_table_find(&bans->shared.table, prefix);
    if (cell != BAN_NO_CELL)
        remove_item(bans, bans->item_of_cell[cell]);
    pthread_mutex_unlock(&bans->mutex);
    return cell != BAN_NO_CELL;
}

void bans_sweep_locked(struct bans *bans,
                       bool (*has_ended)(const struct bans *bans, const struct ban *ban))
{
    uint64_t earliest_ns = BAN_FOREVER;
    for (uint32_t i = count_all(bans); i-- > 0;) {
        if (has_ended(bans, &bans->items[i]))
            remove_item(bans, (uint16_t)i);
        else if (bans->items[i].expires_ns < earliest_ns)
            earliest_ns = bans->items[i].expires_ns;
    }
    bans->expires_ns = earliest_ns;
}

static bool has_expired(const struct bans *bans, const struct ban *ban)
{
    return ban->expires_ns <= bans->swept_ns;
}

static uint64_t sweep_due_ns(const struct bans *bans)
{
    return max_u64(bans->expires_ns, bans->swept_ns + SWEEP_INTERVAL_NS);
}

uint64_t bans_turn(struct bans *bans, uint64_t now_ns)
{
    free_unused_lists(bans);
    if (now_ns >= sweep_due_ns(bans)) {
        bans->swept_ns = now_ns;
        pthread_mutex_lock(&bans->mutex);
        bans_sweep_locked(bans, has_expired);
        pthread_mutex_unlock(&bans->mutex);
    }
    return min_u64(sweep_due_ns(bans), bans->retired ? now_ns + SWEEP_INTERVAL_NS : UINT64_MAX);
}

static int by_serial(const void *one, const void *other)
{
    const struct ban *a = one;
    const struct ban *b = other;
    return (a->serial > b->serial) - (a->serial < b->serial);
}

struct ban *bans_copy(struct bans *bans, uint64_t after, uint32_t *count)
{
    pthread_mutex_lock(&bans->mutex);
    uint32_t candidates = after < bans->serial ? count_all(bans) : 0;
    struct ban *copies = memory_need((candidates + 1) * sizeof(*copies));
    *count = 0;
    for (uint32_t i = 0; i < candidates; i++) {
        if (bans->items[i].serial > after)
            copies[(*count)++] = bans->items[i];
    }
    pthread_mutex_unlock(&bans->mutex);
    qsort(copies, *count, sizeof(*copies), by_serial);
    return copies;
}

struct ban_counts bans_count(struct bans *bans)
{
    pthread_mutex_lock(&bans->mutex);
    struct ban_counts counts = bans->counts;
    pthread_mutex_unlock(&bans->mutex);
    return counts;
}

void bans_set_lists(struct bans *bans, struct block_lists *lists)
{
    if (lists && lists->file_count == 0) {
        block_lists_destroy(lists);
        lists = NULL;
    }
    bans->shared.active += lists != NULL;
    struct block_lists *before = atomic_exchange(&bans->shared.lists, lists);
    bans->shared.version++;
    if (!before)
        return;
    bans->shared.active--;
    before->next = bans->retired;
    bans->retired = before;
}

const struct block_lists *bans_lists(const struct bans *bans)
{
    return bans->shared.lists;
}

uint64_t bans_version(const struct bans *bans)
{
    return bans->shared.version;
}
