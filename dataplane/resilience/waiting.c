#include "dataplane/resilience/waiting.h"

#include <stddef.h>

#include "base/check.h"

_Static_assert(WAITING_LANES == 16, "a level has a bit a lane");

// A request that has waited in another queue passes at most this many newer ones.
#define PASSES_MAX 1024U

// A lost request adds LOSS_WEIGHT to the score, and a served one subtracts 1. The score stays once
// it reaches LOSS_SCORE_MAX.
#define LOSS_WEIGHT    16U
#define LOSS_SCORE_MAX (3 * LOSS_WEIGHT)

static void insert(struct waiting_list *list, enum waiting_list_of of, struct waiting_entry *entry)
{
    struct waiting_entry *older = list->newest, *newer = NULL;
    for (uint32_t i = 0; i < PASSES_MAX && older && older->since_ns > entry->since_ns; i++) {
        newer = older;
        older = older->links[of].older;
    }
    entry->links[of].older = older;
    entry->links[of].newer = newer;
    *(older ? &older->links[of].newer : &list->oldest) = entry;
    *(newer ? &newer->links[of].older : &list->newest) = entry;
}

static void detach(struct waiting_list *list, enum waiting_list_of of, struct waiting_entry *entry)
{
    struct waiting_entry *older = entry->links[of].older, *newer = entry->links[of].newer;
    if (older)
        older->links[of].newer = newer;
    else
        list->oldest = newer;
    if (newer)
        newer->links[of].older = older;
    else
        list->newest = older;
}

static void take_out(struct waiting *waiting, struct waiting_entry *entry)
{
    struct waiting_level *level = &waiting->levels[entry->priority];
    DCHECK(waiting->count > 0 && level->counts[entry->lane] > 0);
    detach(&level->all, WAITING_BY_PRIORITY, entry);
    detach(&level->lanes[entry->lane], WAITING_BY_LANE, entry);
    if (--level->counts[entry->lane] == 0)
        level->occupied &= (uint16_t)~(1u << entry->lane);
    waiting->count--;
}

void waiting_remove(struct waiting *waiting, struct waiting_entry *entry)
{
    take_out(waiting, entry);
    if (waiting->loss_score < LOSS_SCORE_MAX)
        waiting->loss_score += LOSS_WEIGHT;
}

static void note_short_waits(struct waiting *waiting, uint64_t now_ns)
{
    waiting->short_ns = now_ns;
    waiting->loss_score = 0;
}

static uint64_t standing_from(const struct waiting *waiting, const struct waiting_limits *limits)
{
    return waiting->loss_score < LOSS_SCORE_MAX ? WAITING_NEVER
                                                : waiting->short_ns + limits->standing_ns;
}

// Of a lane, who is served first, or last.
static struct waiting_entry *end_of(const struct waiting_list *lane, bool newest)
{
    return newest ? lane->newest : lane->oldest;
}

// Returns the priority and the lane that lose a request first: the longest of the least important.
static const struct waiting_level *last_lane(const struct waiting *waiting, uint32_t *longest)
{
    const struct waiting_level *level = &waiting->levels[WAITING_PRIORITIES - 1];
    while (!level->occupied)
        level--;
    *longest = 0;
    for (uint32_t lane = 1; lane < WAITING_LANES; lane++) {
        if (level->counts[lane] > level->counts[*longest])
            *longest = lane;
    }
    return level;
}

uint64_t waiting_displacement_rank(const struct waiting *waiting)
{
    uint32_t lane;
    const struct waiting_level *level = last_lane(waiting, &lane);
    return (uint64_t)(level - waiting->levels) << 32 | level->counts[lane];
}

struct waiting_entry *waiting_displace(struct waiting *waiting, const struct waiting_limits *limits,
                                       uint64_t now_ns)
{
    uint32_t lane;
    const struct waiting_level *level = last_lane(waiting, &lane);
    struct waiting_entry *last =
        end_of(&level->lanes[lane], now_ns < standing_from(waiting, limits));
    waiting_remove(waiting, last);
    return last;
}

struct waiting_entry *waiting_add(struct waiting *waiting, const struct waiting_limits *limits,
                                  struct waiting_entry *entry, enum waiting_priority priority,
                                  uint64_t client, uint64_t now_ns)
{
    struct waiting_level *level = &waiting->levels[priority];
    if (waiting->count == 0)
        note_short_waits(waiting, now_ns);
    entry->priority = (uint8_t)priority;
    entry->lane = (uint8_t)(client % WAITING_LANES);
    insert(&level->all, WAITING_BY_PRIORITY, entry);
    insert(&level->lanes[entry->lane], WAITING_BY_LANE, entry);
    level->counts[entry->lane]++;
    level->occupied |= (uint16_t)(1u << entry->lane);
    return ++waiting->count > limits->entries ? waiting_displace(waiting, limits, now_ns) : NULL;
}

// The most important that waits, or one that was passed over for too long.
static struct waiting_level *next_level(struct waiting *waiting)
{
    struct waiting_level *levels = waiting->levels, *next = levels;
    while (!next->occupied)
        next++;
    for (struct waiting_level *below = next + 1; below < levels + WAITING_PRIORITIES; below++) {
        if (below->occupied && below->passed >= WAITING_PASSED_MAX) {
            next = below;
            break;
        }
    }
    for (uint32_t i = 0; i < WAITING_PRIORITIES; i++)
        levels[i].passed = levels[i].occupied ? levels[i].passed + 1u : 0;
    next->passed = 0;
    return next;
}

// A standing queue expires every long wait, so its waits must fall well below that to end it.
static bool has_long_wait(const struct waiting *waiting, const struct waiting_limits *limits,
                          uint64_t now_ns)
{
    bool is_standing = now_ns >= standing_from(waiting, limits);
    uint64_t long_ns = limits->standing_time_ns / (is_standing ? 2 : 1);
    for (uint32_t priority = 0; priority < WAITING_PRIORITIES; priority++) {
        const struct waiting_entry *oldest = waiting->levels[priority].all.oldest;
        if (oldest && now_ns >= oldest->since_ns + long_ns)
            return true;
    }
    return false;
}

struct waiting_entry *waiting_take(struct waiting *waiting, const struct waiting_limits *limits,
                                   uint64_t now_ns)
{
    if (waiting->count == 0)
        return NULL;
    if (!has_long_wait(waiting, limits, now_ns))
        note_short_waits(waiting, now_ns);
    else if (waiting->loss_score > 0 && waiting->loss_score < LOSS_SCORE_MAX)
        waiting->loss_score--;
    struct waiting_level *level = next_level(waiting);
    uint32_t from_turn = level->occupied >> level->turn;
    uint32_t lane = from_turn ? level->turn + (uint32_t)__builtin_ctz(from_turn)
                              : (uint32_t)__builtin_ctz(level->occupied);
    level->turn = (uint8_t)((lane + 1) % WAITING_LANES);
    struct waiting_entry *entry =
        end_of(&level->lanes[lane], now_ns >= standing_from(waiting, limits));
    take_out(waiting, entry);
    return entry;
}

// Until when the oldest of a priority may wait.
static uint64_t until(const struct waiting *waiting, const struct waiting_limits *limits,
                      enum waiting_priority priority)
{
    const struct waiting_entry *oldest = waiting->levels[priority].all.oldest;
    if (!oldest)
        return WAITING_NEVER;
    uint64_t always_ns = oldest->since_ns + limits->time_ns[priority];
    uint64_t standing_ns = oldest->since_ns + limits->standing_time_ns;
    if (standing_ns < standing_from(waiting, limits))
        standing_ns = standing_from(waiting, limits);
    return standing_ns < always_ns ? standing_ns : always_ns;
}

struct waiting_entry *waiting_expire(struct waiting *waiting, const struct waiting_limits *limits,
                                     uint64_t now_ns)
{
    for (uint32_t priority = 0; priority < WAITING_PRIORITIES; priority++) {
        if (now_ns < until(waiting, limits, priority))
            continue;
        struct waiting_entry *oldest = waiting->levels[priority].all.oldest;
        waiting_remove(waiting, oldest);
        return oldest;
    }
    return NULL;
}

bool waiting_precedes(const struct waiting *waiting, const struct waiting *other)
{
    for (uint32_t priority = 0; priority < WAITING_PRIORITIES; priority++) {
        const struct waiting_entry *own = waiting->levels[priority].all.oldest;
        const struct waiting_entry *rival = other->levels[priority].all.oldest;
        if (own || rival)
            return own && (!rival || own->since_ns < rival->since_ns);
    }
    return false;
}
