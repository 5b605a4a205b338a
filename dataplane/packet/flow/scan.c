#include "dataplane/packet/flow/scan.h"

#include "dataplane/packet/flow/entry.h"

// Positions are IPv4's slots, then IPv6's slots, then the records.
static uint32_t first_v6(const struct flow_table *table)
{
    return table->v4.count * FLOW_BUCKET_SLOTS;
}

static uint32_t first_pair(const struct flow_table *table)
{
    return first_v6(table) + table->v6.count * FLOW_BUCKET_SLOTS;
}

uint32_t flow_scan_positions(const struct flow_table *table)
{
    return first_pair(table) + flow_table_pairs(table);
}

static bool has_one_way(const struct flow_table *table, const struct flow_buckets *buckets)
{
    return buckets->used > 0 && flow_table_used(table) > 2 * flow_table_two_way(table);
}

uint32_t flow_scan_length(const struct flow_table *table)
{
    const uint32_t buckets = (has_one_way(table, &table->v4) ? table->v4.count : 0) +
                             (has_one_way(table, &table->v6) ? table->v6.count : 0);
    return buckets * FLOW_BUCKET_SLOTS + table->pool.touched;
}

static inline uint16_t fingerprint(uint64_t word)
{
    return (uint16_t)(word * 0x9e3779b97f4a7c15ULL >> 48);
}

static inline struct flow_sighting sight_entry(const struct flow *flow, uint32_t words,
                                               uint32_t position)
{
    uint64_t sum = flow->member;
    for (size_t w = 1; w <= words; w++)
        sum += *((const uint64_t *)flow - FLOW_BUCKET_SLOTS * w);
    return (struct flow_sighting){position, flow->expires_ms, fingerprint(sum ^ sum >> 32),
                                  flow->state};
}

static inline struct flow_sighting sight_pair(const struct flow_pair *pair, uint32_t position)
{
    uint64_t client;
    memcpy(&client, pair->client.bytes + sizeof(client), sizeof(client));
    const uint64_t ports =
        pair->client_port | (uint64_t)pair->answered_port << 16 | (uint64_t)pair->member << 32;
    return (struct flow_sighting){position, pair->expires_ms,
                                  fingerprint((client ^ client >> 32) + ports), pair->state};
}

// `base` is the position of the first slot, and `from` and `to` are numbers of buckets.
static inline __attribute__((always_inline)) uint32_t
scan_buckets(const struct flow_buckets *buckets, uint32_t words, uint32_t base, uint32_t from,
             uint32_t to, uint32_t states, uint32_t now_ms, struct flow_sighting *found)
{
    uint32_t count = 0;
    for (uint32_t index = from; index < to; index++) {
        uint64_t *bucket = flow_bucket(buckets, words, index);
        const struct flow *values = flow_values(bucket, words);
        // These are the live one-way entries.
        uint32_t slots = ~(free_slots(bucket, words) | due_slots(bucket, words, now_ms, true)) & 15;
        for (; slots; slots &= slots - 1) {
            const uint32_t slot = (uint32_t)__builtin_ctz(slots);
            found[count] =
                sight_entry(&values[slot], words, base + index * FLOW_BUCKET_SLOTS + slot);
            count += states >> values[slot].state & 1;
        }
    }
    return count;
}

static uint32_t scan_pairs(const struct flow_table *table, uint32_t from, uint32_t to,
                           uint32_t states, uint32_t now_ms, struct flow_sighting *found)
{
    const uint32_t base = first_pair(table);
    uint32_t count = 0;
    for (uint32_t position = from; position < to; position++) {
        const struct flow_pair *pair = &table->pairs[position - base + 1];
        found[count] = sight_pair(pair, position);
        count += (pair->service != 0) & ((int32_t)(now_ms - pair->expires_ms) < 0) &
                 states >> pair->state;
    }
    return count;
}

uint32_t flow_scan(const struct flow_table *table, uint32_t *position, uint32_t states,
                   uint32_t now_ms, struct flow_sighting found[static FLOW_SCAN_STEP])
{
    const uint32_t v6 = first_v6(table), pairs = first_pair(table);
    const uint32_t last = pairs + table->pool.touched;
    uint32_t from = *position;
    if (from < v6 && !has_one_way(table, &table->v4))
        from = v6;
    if (from >= v6 && from < pairs && !has_one_way(table, &table->v6))
        from = pairs;
    const uint32_t to = smaller(from + FLOW_SCAN_STEP, from < v6      ? v6
                                                       : from < pairs ? pairs
                                                                      : last);
    *position = to < last ? to : 0;
    if (from < v6)
        return scan_buckets(&table->v4, FLOW_WORDS_V4, 0, from / FLOW_BUCKET_SLOTS,
                            to / FLOW_BUCKET_SLOTS, states, now_ms, found);
    if (from < pairs)
        return scan_buckets(&table->v6, FLOW_WORDS_V6, v6, (from - v6) / FLOW_BUCKET_SLOTS,
                            (to - v6) / FLOW_BUCKET_SLOTS, states, now_ms, found);
    return scan_pairs(table, from, to, states, now_ms, found);
}

struct flow_sighting flow_sighting_of(const struct flow_table *table, const struct flow *flow)
{
    const struct flow_pair *pair = flow_pair_of(table, flow);
    if (pair)
        return sight_pair(pair, first_pair(table) + flow->pair - 1);
    const bool v4 = is_v4_entry(table, flow);
    const struct flow_buckets *buckets = v4 ? &table->v4 : &table->v6;
    const size_t offset = (size_t)((const uint64_t *)flow - buckets->memory);
    const size_t index = offset / ((size_t)FLOW_BUCKET_SLOTS * (buckets->words + 1));
    const size_t slot = index * FLOW_BUCKET_SLOTS + offset % FLOW_BUCKET_SLOTS;
    return sight_entry(flow, buckets->words, (v4 ? 0 : first_v6(table)) + (uint32_t)slot);
}

// Returns the entry at a position before the records.
static struct flow *entry_at(const struct flow_table *table, uint32_t position)
{
    const bool v4 = position < first_v6(table);
    const struct flow_buckets *buckets = v4 ? &table->v4 : &table->v6;
    const uint32_t slot = v4 ? position : position - first_v6(table);
    uint64_t *bucket = flow_bucket(buckets, buckets->words, slot / FLOW_BUCKET_SLOTS);
    return flow_values(bucket, buckets->words) + slot % FLOW_BUCKET_SLOTS;
}

struct flow_scanned flow_scan_read(const struct flow_table *table, uint32_t position)
{
    if (position >= first_pair(table)) {
        const struct flow_pair *pair = &table->pairs[position - first_pair(table) + 1];
        return (struct flow_scanned){flow_pair_client_key(pair), pair->member, pair};
    }
    // The key is put together from whole words, which a caller can load again without a stall.
    const struct flow *flow = entry_at(table, position);
    const uint64_t *last = (const uint64_t *)flow - FLOW_BUCKET_SLOTS;
    uint64_t words[FLOW_WORDS_V6] = {0, FLOW_V4_MAPPED | *last << 32, *last >> 32};
    for (size_t w = 0; position >= first_v6(table) && w < FLOW_WORDS_V6; w++)
        words[w] = *(last - FLOW_BUCKET_SLOTS * (FLOW_WORDS_V6 - 1 - w));
    struct flow_scanned scanned = {.member = flow->member};
    memcpy(&scanned.client, words, sizeof(words));
    return scanned;
}

bool flow_scan_at(const struct flow_table *table, uint32_t position, uint32_t states,
                  uint32_t now_ms, struct flow_sighting *found)
{
    if (position >= first_pair(table))
        return scan_pairs(table, position, position + 1, states, now_ms, found) > 0;
    const struct flow *flow = entry_at(table, position);
    const bool v4 = position < first_v6(table);
    *found = sight_entry(flow, v4 ? FLOW_WORDS_V4 : FLOW_WORDS_V6, position);
    return endpoint_of(flow, v4) != 0 && !(flow->flags & FLOW_TWO_WAY) &&
           flow_is_live(table, flow, now_ms) && (states >> flow->state & 1);
}

void flow_scan_prefetch(const struct flow_table *table, uint32_t position)
{
    if (position >= first_pair(table))
        __builtin_prefetch(&table->pairs[position - first_pair(table) + 1]);
    else
        __builtin_prefetch(entry_at(table, position));
}
