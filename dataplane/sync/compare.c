#include "dataplane/sync/compare.h"

#include <stdlib.h>

#include "base/bytes/byte_writer.h"
#include "base/check.h"

// The kinds continue those of dataplane/packet/flow/record.h.
enum kind {
    KIND_DIGESTS = 8, // the first range, and digests. Range 0 begins a report
    KIND_IDS = 9,     // a range, and ids. The next record may continue the range
    KIND_END = 10,    // the report's number, its echo, and the revision of the configuration
    KIND_RESULT = 11, // the number of flows that the receiver lacks
};

#define HEADER_SIZE 2U
#define WORDS_MAX   ((SYNC_REPORT_RECORD_MAX - HEADER_SIZE - sizeof(uint16_t)) / sizeof(uint32_t))

void sync_table_complete(struct sync_table *table)
{
    memset(table->digests, 0, sizeof(table->digests));
    for (uint32_t worker = 0; worker < table->worker_count; worker++) {
        for (uint32_t range = 0; range < SYNC_RANGES; range++)
            table->digests[range] += table->parts[worker]->ranges[range].digest;
    }
}

static void enter_range(struct sync_walk *walk, const struct sync_table *table)
{
    walk->worker = 0;
    walk->entry = table->parts[0]->ranges[walk->range].first;
    walk->is_in_range = true;
}

// Returns NULL at the end of the range, and then moves on to the next one.
static const struct sync_entry *next_entry(struct sync_walk *walk, const struct sync_table *table)
{
    while (walk->entry == 0) {
        if (++walk->worker == table->worker_count) {
            *walk = (struct sync_walk){.range = walk->range + 1};
            return NULL;
        }
        walk->entry = table->parts[walk->worker]->ranges[walk->range].first;
    }
    const struct sync_entry *entry = &table->parts[walk->worker]->entries[walk->entry];
    walk->entry = entry->next;
    return entry;
}

void sync_comparison_init(struct sync_comparison *comparison, uint32_t ids_max)
{
    comparison->ids = comparison->set = NULL;
    comparison->id_capacity = comparison->set_capacity = 0;
    comparison->ids_max = ids_max;
    sync_comparison_reset(comparison);
}

void sync_comparison_fini(struct sync_comparison *comparison)
{
    free(comparison->ids);
    free(comparison->set);
}

void sync_comparison_reset(struct sync_comparison *comparison)
{
    const size_t kept = offsetof(struct sync_comparison, peer_missing);
    memset((uint8_t *)comparison + kept, 0, sizeof(*comparison) - kept);
    comparison->peer_missing = SYNC_UNKNOWN;
}

bool sync_comparison_uses_table(const struct sync_comparison *comparison)
{
    return comparison->writing != SYNC_WRITING_NOTHING ||
           comparison->reading == SYNC_READING_CHECKED;
}

void sync_comparison_begin_snapshot(struct sync_comparison *comparison)
{
    CHECK(!sync_comparison_uses_table(comparison));
    comparison->echo = comparison->received;
}

void sync_comparison_begin_report(struct sync_comparison *comparison,
                                  const struct sync_table *table)
{
    CHECK(comparison->writing == SYNC_WRITING_NOTHING);
    if (comparison->first_sent == 0)
        comparison->first_sent = table->number;
    comparison->writing = SYNC_WRITING_DIGESTS;
    comparison->written = (struct sync_walk){.range = 0};
}

static size_t seal(uint8_t *record, enum kind kind, const uint8_t *end)
{
    record[0] = (uint8_t)kind;
    record[1] = (uint8_t)(end - record - HEADER_SIZE);
    return (size_t)(end - record);
}

static size_t write_digests(struct sync_comparison *comparison, const struct sync_table *table,
                            uint8_t *record)
{
    struct sync_walk *walk = &comparison->written;
    uint8_t *at = append_be16(record + HEADER_SIZE, (uint16_t)walk->range);
    for (size_t i = 0; i < WORDS_MAX && walk->range < SYNC_RANGES; i++)
        at = append_be32(at, table->digests[walk->range++]);
    if (walk->range == SYNC_RANGES) {
        comparison->writing = SYNC_WRITING_IDS;
        walk->range = comparison->echo != 0 ? 0 : SYNC_RANGES; // or the peer would ignore the ids
    }
    return seal(record, KIND_DIGESTS, at);
}

static size_t write_ids(struct sync_comparison *comparison, const struct sync_table *table,
                        uint8_t *record)
{
    struct sync_walk *walk = &comparison->written;
    while (!walk->is_in_range && walk->range < SYNC_RANGES) {
        if (table->digests[walk->range] == comparison->digests[walk->range])
            walk->range++;
        else
            enter_range(walk, table);
    }
    if (walk->range == SYNC_RANGES) {
        comparison->writing = SYNC_WRITING_NOTHING;
        uint8_t *at =
            append_be32(append_be32(record + HEADER_SIZE, table->number), comparison->echo);
        return seal(record, KIND_END, append_be32(at, table->revision));
    }
    uint8_t *at = append_be16(record + HEADER_SIZE, (uint16_t)walk->range);
    const struct sync_entry *entry;
    for (size_t i = 0; i < WORDS_MAX && (entry = next_entry(walk, table)); i++)
        at = append_be32(at, entry->id);
    return seal(record, KIND_IDS, at);
}

size_t sync_comparison_write(struct sync_comparison *comparison, const struct sync_table *table,
                             uint8_t record[static SYNC_REPORT_RECORD_MAX])
{
    if (comparison->writing == SYNC_WRITING_DIGESTS)
        return write_digests(comparison, table, record);
    return comparison->writing == SYNC_WRITING_IDS ? write_ids(comparison, table, record) : 0;
}

size_t sync_comparison_write_result(uint32_t missing, uint8_t record[static SYNC_REPORT_RECORD_MAX])
{
    return seal(record, KIND_RESULT, append_be32(record + HEADER_SIZE, missing));
}

// A report that arrives while the previous one awaits its check gives only its digests.
static void read_digests(struct sync_comparison *comparison, struct cursor *body)
{
    uint32_t range = cursor_be16(body);
    if (range == 0) {
        comparison->has_digests = true;
        if (comparison->reading <= SYNC_READING_IDS) {
            comparison->reading = SYNC_READING_IDS;
            comparison->id_count = 0;
            comparison->last_range = SYNC_RANGES;
            memset(comparison->lists, 0, sizeof(comparison->lists));
        }
    }
    while (range < SYNC_RANGES && cursor_left(body) >= sizeof(uint32_t))
        comparison->digests[range++] = cursor_be32(body);
}

static bool reserve(uint32_t **words, uint32_t *capacity, size_t count)
{
    if (count <= *capacity)
        return true;
    uint32_t *grown = count <= UINT32_MAX / 2 ? realloc(*words, 2 * count * sizeof(**words)) : NULL;
    if (!grown)
        return false;
    *words = grown;
    *capacity = (uint32_t)(2 * count);
    return true;
}

// A range that does not fit is not checked. The peer's own check then finds that this node lacks
// flows.
static void read_ids(struct sync_comparison *comparison, struct cursor *body)
{
    const uint32_t range = cursor_be16(body);
    if (comparison->reading != SYNC_READING_IDS || !cursor_ok(body) || range >= SYNC_RANGES)
        return;
    struct sync_id_list *list = &comparison->lists[range];
    if (range != comparison->last_range)
        *list = (struct sync_id_list){.is_present = true, .first = comparison->id_count};
    comparison->last_range = range;
    const size_t total = comparison->id_count + cursor_left(body) / sizeof(uint32_t);
    if (total > comparison->ids_max || !reserve(&comparison->ids, &comparison->id_capacity, total))
        list->is_present = false;
    for (; list->is_present && comparison->id_count < total; list->count++)
        comparison->ids[comparison->id_count++] = cursor_be32(body);
}

static void read_end(struct sync_comparison *comparison, struct cursor *body)
{
    const uint32_t number = cursor_be32(body), echo = cursor_be32(body);
    const uint32_t revision = cursor_be32(body);
    if (!cursor_ok(body) || !comparison->has_digests)
        return;
    comparison->received = number;
    if (comparison->reading == SYNC_READING_IDS) {
        comparison->reading = SYNC_READING_COMPLETE;
        comparison->peer_echo = echo;
        comparison->peer_revision = revision;
    }
}

void sync_comparison_read(struct sync_comparison *comparison, struct span record)
{
    struct cursor body = cursor_of(record);
    const uint8_t kind = cursor_u8(&body);
    (void)cursor_u8(&body);
    if (kind == KIND_DIGESTS && cursor_left(&body) >= sizeof(uint16_t))
        read_digests(comparison, &body);
    else if (kind == KIND_IDS)
        read_ids(comparison, &body);
    else if (kind == KIND_END)
        read_end(comparison, &body);
    else if (kind == KIND_RESULT && cursor_left(&body) >= sizeof(uint32_t))
        comparison->peer_missing = cursor_be32(&body);
}

bool sync_comparison_begin_check(struct sync_comparison *comparison, const struct sync_table *table)
{
    if (comparison->reading != SYNC_READING_COMPLETE)
        return false;
    const uint32_t echo = comparison->peer_echo;
    const bool applies = comparison->first_sent != 0 && echo >= comparison->first_sent &&
                         echo <= table->number && table->number - echo <= SYNC_AGE_MAX;
    comparison->reading = applies ? SYNC_READING_CHECKED : SYNC_READING_NOTHING;
    comparison->checked = (struct sync_walk){.range = 0};
    return applies;
}

// Returns the slot of the set that has an id, or the free one where it belongs.
static uint32_t *slot_of(const struct sync_comparison *comparison, uint32_t id)
{
    uint32_t index = id >> 1; // the lowest bit is always set
    while (comparison->set[index & comparison->set_mask] != 0 &&
           comparison->set[index & comparison->set_mask] != id)
        index++;
    return &comparison->set[index & comparison->set_mask];
}

static bool fill_set(struct sync_comparison *comparison, const struct sync_id_list *list)
{
    size_t size = 1;
    while (size < 2 * (size_t)list->count)
        size *= 2;
    if (!reserve(&comparison->set, &comparison->set_capacity, size))
        return false;
    memset(comparison->set, 0, size * sizeof(*comparison->set));
    comparison->set_mask = (uint32_t)size - 1;
    for (uint32_t i = list->first; i < list->first + list->count; i++)
        *slot_of(comparison, comparison->ids[i]) = comparison->ids[i];
    return true;
}

const struct sync_entry *sync_comparison_next_missing(struct sync_comparison *comparison,
                                                      const struct sync_table *table,
                                                      uint32_t *budget, uint32_t *worker)
{
    CHECK(comparison->reading == SYNC_READING_CHECKED);
    struct sync_walk *walk = &comparison->checked;
    const int32_t age_min = (int32_t)(table->number - comparison->peer_echo);
    while (*budget > 0 && walk->range < SYNC_RANGES) {
        const struct sync_id_list *list = &comparison->lists[walk->range];
        if (!walk->is_in_range && !(list->is_present && fill_set(comparison, list))) {
            walk->range++;
            continue;
        }
        if (!walk->is_in_range)
            enter_range(walk, table);
        --*budget;
        const struct sync_entry *entry = next_entry(walk, table);
        if (entry && entry->age >= age_min && *slot_of(comparison, entry->id) == 0) {
            *worker = walk->worker;
            return entry;
        }
    }
    if (walk->range == SYNC_RANGES)
        comparison->reading = SYNC_READING_NOTHING;
    return NULL;
}
