#include "base/resolver/record_set.h"

#include <stdlib.h>
#include <strings.h>

#include "base/bytes/text.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/resolver/resolver.h"

#define MISSES_MIN       3u
#define MISSES_UNSETTLED 8u // while the answers keep changing, but no record has returned
#define MISSES_MAX       128u
#define UNLISTED_MAX_NS  (900ULL * NANOSECONDS_PER_SECOND)
#define POOL_EXTRA_NS    (30ULL * NANOSECONDS_PER_SECOND)
#define PAUSE_MAX_NS     (5ULL * NANOSECONDS_PER_SECOND) // an outage of DNS ages no record further
#define CHANCE_MAX       1e-4 // that random samples lack an existing record for long enough
#define SWAPS_MIN        3u   // of records that were gone; fewer are a failover and its reversal
#define SWAP_MEMORY      16u  // answers

int dns_record_compare(const void *left, const void *right)
{
    const struct dns_record *a = left;
    const struct dns_record *b = right;
    int order = a->name && b->name ? strcasecmp(a->name, b->name) : 0;
    if (order == 0)
        order = ip_is_v4(&b->address) - ip_is_v4(&a->address);
    if (order == 0)
        order = memcmp(&a->address, &b->address, sizeof(a->address));
    return order ? order : a->port - b->port;
}

void record_set_clear(struct record_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        free(set->entries[i].record.name);
    free(set->entries);
    *set = (struct record_set){.entries = NULL};
}

// A failover through caches that disagree looks like a rotation of single records. A pool must
// follow the failover, whereas an open connection can wait.
static bool may_be_sample(const struct record_set *set, uint32_t count)
{
    return count > 1 || set->delay_ns == 0;
}

uint32_t record_set_misses_needed(const struct record_set *set)
{
    if (set->live == set->listed || !may_be_sample(set, set->listed) ||
        (!set->sampled && set->agreeing >= MISSES_MIN))
        return MISSES_MIN;
    // A strict rotation has much shorter gaps than random samples.
    uint32_t max = set->sampled ? MIN((4 * set->longest_gap) + 2, MISSES_MAX) : MISSES_UNSETTLED;
    uint32_t misses = 0;
    for (double chance = 1; misses < MISSES_MIN || (chance > CHANCE_MAX && misses < max); misses++)
        chance *= (double)(set->live - set->listed) / set->live;
    return misses;
}

static bool is_missing(const struct record_set *set, uint32_t misses, uint32_t needed,
                       uint64_t unlisted_age_ns)
{
    return misses >= needed ||
           (set->delay_ns && set->age_ns - unlisted_age_ns >= set->delay_ns + POOL_EXTRA_NS);
}

bool record_set_is_learning(const struct record_set *set)
{
    return set->listed > 0 && !is_missing(set, set->answers, record_set_misses_needed(set), 0);
}

// How an answer differs from the previous one.
struct difference {
    bool changed;
    uint32_t gap;       // most misses of a record that has returned
    bool live_returned; // such a record was not gone yet
};

static struct difference compare_answer(const struct record_set *set,
                                        const struct dns_record *records, uint32_t count)
{
    struct difference difference = {.changed = count != set->listed};
    for (uint32_t i = 0; i < count && set->count > 0; i++) {
        const struct record_set_entry *entry =
            bsearch(&records[i], set->entries, set->count, sizeof(*entry), dns_record_compare);
        difference.changed |= !entry || entry->misses > 0;
        if (entry && entry->misses > 0) {
            difference.gap = MAX(entry->misses, difference.gap);
            difference.live_returned |= !entry->gone;
        }
    }
    return difference;
}

// A cache repeats an answer, and counts its TTL down in whole seconds.
static bool may_be_cached(const struct record_set *set, uint32_t ttl_s, uint64_t now_ns)
{
    uint64_t age_s = (now_ns - set->answered_ns) / NANOSECONDS_PER_SECOND;
    return set->ttl_s > 0 && (age_s == 0 || (ttl_s < set->ttl_s && age_s <= set->ttl_s));
}

static void detect_samples(struct record_set *set, struct difference difference, uint32_t count)
{
    set->agreeing = difference.changed ? 1 : set->agreeing + 1;
    bool possible = may_be_sample(set, count);
    if (possible && difference.gap > 0 && count == set->listed) {
        set->answers_since_swap = 0;
        set->longest_gap = MAX(difference.gap, set->longest_gap);
        set->sampled |= ++set->swaps >= SWAPS_MIN || difference.live_returned;
    } else if (!possible || ++set->answers_since_swap >= SWAP_MEMORY) {
        set->swaps = set->longest_gap = 0;
        set->sampled = false;
    }
}

static bool append(struct record_set *set, struct record_set_entry entry)
{
    if (!string_copy_optional(entry.record.name, &entry.record.name))
        return false;
    set->entries[set->count++] = entry;
    set->live += !entry.gone;
    return true;
}

// Fills `next` with the answer, and with the other entries of `set`, which get `misses` more.
static bool join(struct record_set *next, const struct record_set *set,
                 const struct dns_record *records, uint32_t misses, uint64_t now_ns)
{
    uint32_t unlisted = 0;
    uint32_t gone = 0;
    bool ok = true;
    for (uint32_t i = 0, j = 0; ok && (i < set->count || j < next->listed);) {
        int order = i == set->count ? 1 : -1;
        if (i < set->count && j < next->listed)
            order = dns_record_compare(&set->entries[i].record, &records[j]);
        if (order >= 0) {
            ok = append(next, (struct record_set_entry){.record = records[j++]});
            i += order == 0;
            continue;
        }
        struct record_set_entry entry = set->entries[i++];
        if (entry.misses == 0) {
            entry.unlisted_ns = now_ns;
            entry.unlisted_age_ns = next->age_ns;
        }
        entry.misses += misses;
        if (entry.gone ? entry.misses <= MISSES_MAX && gone++ < RESOLVER_RECORDS_MAX
                       : next->listed + unlisted++ < RESOLVER_RECORDS_MAX)
            ok = append(next, entry);
    }
    return ok;
}

static void expire(struct record_set *set, uint64_t now_ns)
{
    uint32_t needed = record_set_misses_needed(set);
    for (uint32_t i = 0; i < set->count; i++) {
        struct record_set_entry *entry = &set->entries[i];
        if (entry->gone || entry->misses == 0)
            continue;
        entry->gone =
            is_missing(set, entry->misses, needed, entry->unlisted_age_ns) ||
            (entry->misses >= MISSES_MIN && now_ns - entry->unlisted_ns >= UNLISTED_MAX_NS);
        set->live -= entry->gone;
    }
}

bool record_set_update(struct record_set *set, const struct dns_record *records, uint32_t count,
                       uint32_t ttl_s, uint64_t now_ns)
{
    const struct difference difference = compare_answer(set, records, count);
    bool same_sample = set->sampled && !difference.changed && may_be_cached(set, ttl_s, now_ns);
    struct record_set next = *set;
    if (set->answers > 0)
        next.age_ns += MIN(now_ns - set->updated_ns, PAUSE_MAX_NS);
    next.updated_ns = now_ns;
    if (!same_sample) {
        next.answers++;
        detect_samples(&next, difference, count);
        next.answered_ns = now_ns;
        next.ttl_s = ttl_s;
    }
    next.count = next.live = 0;
    next.listed = count;
    next.entries = calloc(set->count + count + 1U, sizeof(*next.entries));
    if (!next.entries || !join(&next, set, records, same_sample ? 0 : 1, now_ns)) {
        record_set_clear(&next);
        return false;
    }
    record_set_clear(set);
    *set = next;
    expire(set, now_ns);
    return true;
}
