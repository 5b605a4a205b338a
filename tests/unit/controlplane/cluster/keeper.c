#include "tests/unit/controlplane/cluster/keeper.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash/crc32c.h"
#include "tests/test.h"

static uint64_t mix(uint64_t before, const struct entry *entry)
{
    uint64_t sum = crc32c((uint32_t)entry->kind, entry->data);
    return (before ^ entry->term << 32 ^ sum) * UINT64_C(0x9e3779b97f4a7c15) + 1;
}

static void lasts(void *context, uint64_t number)
{
    struct keeper *keeper = context;
    assert_true(number > keeper->promised && number <= keeper->asked);
    keeper->promised = number;
}

static void fails(void *context, enum error error, const char *why)
{
    struct keeper *keeper = context;
    assert_non_null(strstr(why, "this node"));
    keeper->failed = error;
    keeper->failures++;
}

static void note(struct keeper *keeper, uint64_t number, struct keeper_state state)
{
    assert_int_equal(number, keeper->asked + 1);
    assert_true(number < KEEPER_NUMBERS && state.last < KEEPER_INDEXES);
    state.hash = keeper->hashes[state.last];
    keeper->states[number] = state;
    keeper->asked = number;
}

void keeper_vote(struct keeper *keeper, uint64_t term, uint64_t vote)
{
    struct keeper_state state = keeper->states[keeper->asked];
    state.term = term;
    state.vote = vote;
    note(keeper, journal_vote(keeper->journal, term, vote), state);
}

// A hash and up to `size_max` bytes that follow from it.
static struct span make_data(struct keeper *keeper, uint64_t hash, uint32_t size_max)
{
    uint32_t size = size_max ? (uint32_t)random_below(&keeper->random, size_max) : 0;
    uint8_t *data = malloc(sizeof(hash) + size);
    assert_non_null(data);
    memcpy(data, &hash, sizeof(hash));
    memset(data + sizeof(hash), (int)(hash & 0xff), size);
    return span_of(data, sizeof(hash) + size);
}

void keeper_append(struct keeper *keeper, uint64_t first, uint32_t count, uint32_t size_max)
{
    struct keeper_state state = keeper->states[keeper->asked];
    struct entry entries[16];
    assert_true(count <= 16);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t before = keeper->hashes[first + i - 1];
        entries[i] = (struct entry){
            .term = state.term,
            .kind = (enum entry_kind)(ENTRY_COMMAND + random_below(&keeper->random, 3)),
            .data = make_data(keeper, before, size_max),
        };
        keeper->hashes[first + i] = mix(before, &entries[i]);
    }
    state.last = first + count - 1;
    note(keeper, journal_append(keeper->journal, first, entries, count), state);
    for (uint32_t i = 0; i < count; i++)
        free((void *)entries[i].data.data);
}

static uint64_t give_snapshot(struct keeper *keeper, uint64_t index, uint64_t first,
                              uint32_t size_max)
{
    struct span data = make_data(keeper, keeper->hashes[index], size_max);
    uint64_t number = journal_snapshot(keeper->journal,
                                       &(struct snapshot){.index = index,
                                                          .term = index + 7,
                                                          .membership_index = index + 8,
                                                          .membership = span_of(&index, 3),
                                                          .state = data},
                                       first);
    free((void *)data.data);
    keeper->snapshot = index;
    return number;
}

void keeper_snapshot(struct keeper *keeper, uint64_t index, uint64_t first, uint32_t size_max)
{
    note(keeper, give_snapshot(keeper, index, first, size_max), keeper->states[keeper->asked]);
}

void keeper_install(struct keeper *keeper, uint64_t index, uint32_t size_max)
{
    struct keeper_state state = keeper->states[keeper->asked];
    keeper->hashes[index] = random_next(&keeper->random);
    state.last = index;
    note(keeper, give_snapshot(keeper, index, index + 1, size_max), state);
}

void keeper_settle(struct keeper *keeper)
{
    do
        journal_submit(keeper->journal);
    while (lossy_disk_step(&keeper->disk));
}

static uint64_t hash_in(struct span data)
{
    uint64_t hash;
    assert_true(data.size >= sizeof(hash));
    memcpy(&hash, data.data, sizeof(hash));
    for (size_t i = sizeof(hash); i < data.size; i++)
        if (data.data[i] != (hash & 0xff))
            fail_msg("byte %zu of what was kept is another", i);
    return hash;
}

static void check_snapshot(struct keeper *keeper, const struct snapshot *snapshot)
{
    keeper->stored = keeper->snapshot = snapshot->index;
    keeper->hashes[snapshot->index] = 0;
    if (snapshot->index == 0)
        return;
    assert_int_equal(snapshot->term, snapshot->index + 7);
    assert_int_equal(snapshot->membership_index, snapshot->index + 8);
    assert_int_equal(snapshot->membership.size, 3);
    assert_memory_equal(snapshot->membership.data, &snapshot->index, 3);
    keeper->hashes[snapshot->index] = hash_in(snapshot->state);
}

// What was read, as a state. Each entry says what came before it.
static struct keeper_state state_of(struct keeper *keeper, const struct journal_contents *contents)
{
    struct keeper_state state = {.term = contents->term, .vote = contents->vote};
    check_snapshot(keeper, &contents->snapshot);
    assert_in_range(contents->first, 1, contents->snapshot.index + 1);
    keeper->first = contents->first;
    state.last = contents->first - 1;
    state.hash = keeper->hashes[state.last];
    for (size_t i = 0; i < contents->count; i++) {
        uint64_t before = hash_in(contents->entries[i].data);
        if (i > 0 || state.last == contents->snapshot.index)
            assert_true(before == state.hash);
        state.hash = mix(before, &contents->entries[i]);
        state.last++;
        if (state.last == contents->snapshot.index)
            assert_true(state.hash == keeper->hashes[state.last]);
        keeper->hashes[state.last] = state.hash;
    }
    assert_true(state.last >= contents->snapshot.index);
    return state;
}

static bool same(const struct keeper_state *one, const struct keeper_state *other)
{
    return one->term == other->term && one->vote == other->vote && one->last == other->last &&
           one->hash == other->hash;
}

static void open_journal(struct keeper *keeper)
{
    const struct journal_options options = {.growth_max = keeper->growth_max,
                                            .waits_for_disk = keeper->waits_for_disk,
                                            .lasts = lasts,
                                            .fails = fails,
                                            .context = keeper};
    struct journal_contents contents;
    char why[ERRBUF_SIZE] = "";
    enum error error = journal_open(&keeper->disk.disk, &options, &keeper->journal, &contents, why);
    if (error)
        fail_msg("%s", why);
    struct keeper_state found = state_of(keeper, &contents);
    journal_contents_free(&contents);
    uint64_t number = keeper->promised;
    while (number <= keeper->asked && !same(&keeper->states[number], &found))
        number++;
    if (number > keeper->asked)
        fail_msg("found term %lu, vote %lu, last entry %lu: not what number %lu to %lu stand for",
                 found.term, found.vote, found.last, keeper->promised, keeper->asked);
    keeper->states[0] = found;
    keeper->asked = keeper->promised = 0;
    keeper->failed = ERROR_NONE;
}

void keeper_init(struct keeper *keeper, uint64_t seed)
{
    memset(keeper, 0, sizeof(*keeper));
    lossy_disk_init(&keeper->disk, seed);
    keeper->random = random_from_seed(~seed);
    keeper->growth_max = 16u << 20;
    open_journal(keeper);
}

void keeper_fini(struct keeper *keeper)
{
    journal_close(keeper->journal);
    lossy_disk_fini(&keeper->disk);
}

void keeper_restart(struct keeper *keeper, bool power_cut)
{
    if (power_cut)
        lossy_disk_cut(&keeper->disk);
    journal_close(keeper->journal);
    open_journal(keeper);
}
