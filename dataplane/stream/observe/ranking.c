#include "dataplane/stream/observe/ranking.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define WAYS 4U

// Shifts the counts so that `counts[0]` is that of the present period.
static void age(struct ranking_entry *entry, uint64_t now_ns)
{
    uint64_t then = entry->last_ns / RECENT_PERIOD_NS, now = now_ns / RECENT_PERIOD_NS;
    if (now <= then)
        return;
    entry->counts[1] = now == then + 1 ? entry->counts[0] : 0;
    entry->counts[0] = 0;
}

static uint64_t recent_count(const struct ranking_entry *entry, uint64_t now_ns)
{
    uint64_t then = entry->last_ns / RECENT_PERIOD_NS, now = now_ns / RECENT_PERIOD_NS;
    return (now <= then + 1 ? entry->counts[0] : 0) + (now <= then ? entry->counts[1] : 0);
}

void ranking_add(struct ranking *ranking, struct span key, uint64_t hash, uint64_t count,
                 uint64_t now_ns)
{
    CHECK(key.size <= RANKING_KEY_SIZE);
    struct ranking_entry *set = &ranking->entries[hash % (RANKING_SIZE / WAYS) * WAYS];
    struct ranking_entry *weakest = set;
    for (struct ranking_entry *entry = set; entry < set + WAYS; entry++) {
        if (entry->hash == hash && span_equal(span_of(entry->key, entry->size), key)) {
            age(entry, now_ns);
            entry->counts[0] += count;
            entry->last_ns = now_ns;
            return;
        }
        if (recent_count(entry, now_ns) < recent_count(weakest, now_ns))
            weakest = entry;
    }
    uint64_t held = recent_count(weakest, now_ns);
    if (held > count) {
        uint64_t older = held > weakest->counts[0] ? min_u64(weakest->counts[1], count) : 0;
        weakest->counts[1] -= older;
        weakest->counts[0] -= count - older;
        return;
    }
    *weakest = (struct ranking_entry){
        .hash = hash, .last_ns = now_ns, .counts[0] = count, .size = (uint32_t)key.size};
    memcpy(weakest->key, key.data, key.size);
}

static int by_key(const void *left, const void *right)
{
    const struct ranking_entry *a = left, *b = right;
    return a->size != b->size ? (int)a->size - (int)b->size : memcmp(a->key, b->key, a->size);
}

static int by_count(const void *left, const void *right)
{
    const struct ranking_entry *a = left, *b = right;
    return a->counts[0] == b->counts[0] ? by_key(a, b) : a->counts[0] < b->counts[0] ? 1 : -1;
}

size_t ranking_merge(struct ranking_entry *entries, size_t count, uint64_t now_ns)
{
    size_t recent = 0, merged = 0;
    for (size_t i = 0; i < count; i++) {
        entries[i].counts[0] = recent_count(&entries[i], now_ns);
        if (entries[i].counts[0] > 0)
            memmove(&entries[recent++], &entries[i], sizeof(*entries));
    }
    qsort(entries, recent, sizeof(*entries), by_key);
    for (size_t i = 0; i < recent; i++) {
        if (merged == 0 || by_key(&entries[merged - 1], &entries[i]) != 0) {
            memmove(&entries[merged++], &entries[i], sizeof(*entries));
            continue;
        }
        entries[merged - 1].counts[0] += entries[i].counts[0];
        entries[merged - 1].last_ns = MAX(entries[merged - 1].last_ns, entries[i].last_ns);
    }
    qsort(entries, merged, sizeof(*entries), by_count);
    return merged;
}
