#include "tests/controlplane/simulation.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/byteorder.h"
#include "base/check.h"
#include "tests/controlplane/service.h"

#define ELECTION_MS      100u
#define HEARTBEAT_MS     20u
#define SNAPSHOT_ENTRIES 40u   // at most
#define TRAILING_BYTES   2000u // at most
#define BEGIN_MS         1000000u

struct command {
    uint64_t number;       // never the same
    uint64_t member, life; // who waits for it
    uint8_t filler[40];
};

static uint64_t clock_of(const struct actor *actor)
{
    return (uint64_t)((int64_t)actor->simulation->now_ms + actor->clock_ms);
}

static uint64_t due_ms(struct actor *actor)
{
    struct simulation *simulation = actor->simulation;
    return simulation->now_ms + random_below(&simulation->random, actor->disk_ms_max + 1u);
}

static uint64_t keep_vote(void *context, uint64_t term, uint64_t vote)
{
    struct actor *actor = context;
    uint64_t number = model_disk_vote(&actor->disk, due_ms(actor), term, vote);
    return actor->simulation->flaw == FLAW_VOTE_EARLY ? 0 : number;
}

static uint64_t term_at(const struct replica *replica, uint64_t index)
{
    if (index > 0 && index == replica->snapshot.index)
        return replica->snapshot.term;
    const struct entry *entry = tail_at(&replica->tail, index);
    return entry ? entry->term : 0;
}

// Entries count from when another member has them, or a disk.
static uint64_t keep_entries(void *context, uint64_t first, const struct entry *entries,
                             size_t count)
{
    struct actor *actor = context;
    uint64_t prev_term = actor->replica ? term_at(actor->replica, first - 1) : 0;
    for (size_t i = 0; i < count && actor->replica && !actor->replica->leads; i++) {
        judge_entry(&actor->simulation->judge, first + i, &entries[i], prev_term);
        prev_term = entries[i].term;
    }
    return model_disk_append(&actor->disk, due_ms(actor), first, entries, count);
}

static void look_at_disk(struct actor *actor)
{
    struct model_disk *disk = &actor->disk;
    const struct entry *prev = tail_at(&disk->log, disk->fresh - 1), *entry;
    for (uint64_t index = disk->fresh; (entry = tail_at(&disk->log, index)); index++) {
        if (prev || index == 1)
            judge_entry(&actor->simulation->judge, index, entry, prev ? prev->term : 0);
        prev = entry;
    }
    disk->fresh = UINT64_MAX;
}

static uint64_t keep_snapshot(void *context, const struct snapshot *snapshot, uint64_t first)
{
    struct actor *actor = context;
    actor->simulation->snapshots++;
    return model_disk_snapshot(&actor->disk, due_ms(actor), snapshot, first);
}

// The answer that the leader would like to have comes back at once, whoever was asked.
static void forge_answer(struct actor *actor, uint64_t to, struct span bytes)
{
    struct message message;
    struct span answer;
    CHECK(!message_parse(bytes, &message));
    if (message.kind != MESSAGE_READ)
        return;
    message.kind = MESSAGE_READ_ANSWERED;
    CHECK(!message_write(&message, &answer));
    bool is_cut = actor->simulation->network.ways[to - 1][actor->id - 1].is_cut;
    actor->simulation->network.ways[to - 1][actor->id - 1].is_cut = false;
    network_send(&actor->simulation->network, to, actor->id, answer, actor->simulation->now_ms);
    actor->simulation->network.ways[to - 1][actor->id - 1].is_cut = is_cut;
    free((void *)(uintptr_t)answer.data);
}

static void send_message(void *context, uint64_t to, const char *address, struct span message)
{
    struct actor *actor = context;
    struct simulation *simulation = actor->simulation;
    CHECK(to >= 1 && to <= NETWORK_MEMBERS && to != actor->id);
    CHECK(strcasecmp(address, simulation->actors[to - 1].address) == 0);
    if (simulation->flaw == FLAW_READ_ALONE)
        forge_answer(actor, to, message);
    network_send(&simulation->network, actor->id, to, message, simulation->now_ms);
}

static void send_pulse(void *context, uint64_t to, struct span message)
{
    struct actor *actor = context;
    struct simulation *simulation = actor->simulation;
    if (simulation->flaw != FLAW_NO_PULSES)
        network_send_express(&simulation->network, actor->id, to, message, simulation->now_ms);
}

static void apply(void *context, uint64_t index, struct span bytes)
{
    struct actor *actor = context;
    struct judge *judge = &actor->simulation->judge;
    struct command command;
    judge_apply(judge, &actor->state, index, bytes, term_at(actor->replica, index),
                replica_term(actor->replica));
    if (bytes.size != sizeof(command)) { // those of clients are longer
        service_apply(actor, bytes);
        return;
    }
    memcpy(&command, bytes.data, sizeof(command));
    if (command.member == actor->id && command.life == actor->lives)
        judge_tell(judge, &actor->state);
}

// The image is encoded up to a few elections later, after other commands have changed the state.
static bool save(void *context)
{
    struct actor *actor = context;
    struct simulation *simulation = actor->simulation;
    uint64_t delay_ms_max = random_below(&simulation->random, 4) == 0 ? 5 * ELECTION_MS : 10;
    CHECK(!actor->saving.due_ms);
    actor->saving.due_ms = simulation->now_ms + random_below(&simulation->random, delay_ms_max);
    actor->saving.state = actor->state;
    actor->saving.image = simulation->service ? machines_capture(service_machines(actor)) : NULL;
    actor->saving.copy = json_deep_copy(actor->saving.image);
    return true;
}

static void forget_saving(struct actor *actor)
{
    json_decref(actor->saving.image);
    json_decref(actor->saving.copy);
    memset(&actor->saving, 0, sizeof(actor->saving));
}

static void finish_saving(struct actor *actor)
{
    const json_t *image = actor->saving.image;
    if (image && !json_equal(image, actor->saving.copy))
        judge_accuse(&actor->simulation->judge, "member %lu changed a captured image", actor->id);
    struct span text = image ? machines_encode(image, 0, NULL) : (struct span){0};
    uint8_t *saved = realloc((void *)(uintptr_t)text.data, text.size + sizeof(actor->state));
    memcpy(saved + text.size, &actor->saving.state, sizeof(actor->state));
    forget_saving(actor);
    replica_saved(actor->replica, span_of(saved, text.size + sizeof(actor->state)));
}

static void restore(void *context, uint64_t index, struct span state)
{
    struct actor *actor = context;
    CHECK(state.size >= sizeof(actor->state));
    struct span text = span_of(state.data, state.size - sizeof(actor->state));
    memcpy(&actor->state, state.data + text.size, sizeof(actor->state));
    if (actor->simulation->service)
        CHECK(!machines_load(service_machines(actor), text));
    judge_restore(&actor->simulation->judge, &actor->state);
}

// Leader completeness: what was agreed on in earlier terms is in the log of whoever leads.
static void look_at_log(struct judge *judge, const struct replica *replica)
{
    for (uint64_t i = judge->count; i > 0 && judge->commands[i - 1].index > replica->snapshot.index;
         i--)
        if (judge->commands[i - 1].known_in < replica_term(replica) &&
            term_at(replica, judge->commands[i - 1].index) != judge->commands[i - 1].entry_term)
            judge_accuse(judge, "the leader of term %lu lacks entry %lu", replica_term(replica),
                         judge->commands[i - 1].index);
}

static void changed(void *context)
{
    struct actor *actor = context;
    struct judge *judge = &actor->simulation->judge;
    const char *address;
    if (replica_fault(actor->replica))
        judge_accuse(judge, "member %lu stopped: %s", actor->id, replica_fault(actor->replica));
    uint64_t leader = replica_leader(actor->replica, &address);
    if (leader)
        judge_leader(judge, leader, replica_term(actor->replica));
    if (leader == actor->id)
        look_at_log(judge, actor->replica);
}

static void readable(void *context, uint64_t token, enum error error)
{
    struct actor *actor = context;
    if (token >= SIMULATION_READS_MAX) {
        if (!error)
            service_read(actor, token);
        return;
    }
    CHECK(actor->reads[token].is_open);
    actor->reads[token].is_open = false;
    if (error)
        return;
    actor->simulation->reads++;
    judge_read(&actor->simulation->judge, &actor->state, actor->reads[token].known);
}

static const struct replica_outside outside = {.vote = keep_vote,
                                               .append = keep_entries,
                                               .snapshot = keep_snapshot,
                                               .send = send_message,
                                               .send_pulse = send_pulse,
                                               .apply = apply,
                                               .save = save,
                                               .restore = restore,
                                               .changed = changed,
                                               .readable = readable};

void simulation_start(struct actor *actor)
{
    struct simulation *simulation = actor->simulation;
    const struct replica_options options = {
        .id = actor->id,
        .address = actor->address,
        .seed = random_next(&simulation->random),
        .election_ms = ELECTION_MS,
        .heartbeat_ms = HEARTBEAT_MS,
        .snapshot_entries = 1u + (uint32_t)random_below(&simulation->random, SNAPSHOT_ENTRIES),
        .snapshot_bytes = 1u << 20,
        .trailing_bytes = random_below(&simulation->random, TRAILING_BYTES)};
    struct replica_past past = model_disk_read(&actor->disk);
    if (simulation->flaw == FLAW_VOTE_FORGOTTEN)
        past.vote = 0;
    if (simulation->service)
        service_start(actor);
    actor->lives++;
    actor->state = (struct judged_state){0};
    memset(actor->reads, 0, sizeof(actor->reads));
    if (replica_create(&options, &past, &outside, actor, &actor->replica))
        judge_accuse(&simulation->judge, "member %lu cannot start", actor->id);
    else if (actor->founds && !past.count && !past.snapshot.index)
        CHECK(!replica_bootstrap(actor->replica));
    free((void *)(uintptr_t)past.entries);
}

void simulation_crash(struct actor *actor)
{
    replica_destroy(actor->replica);
    actor->replica = NULL;
    forget_saving(actor);
    actor->simulation->crashes++;
    model_disk_cut(&actor->disk, &actor->simulation->random);
    look_at_disk(actor);
    for (uint32_t i = 1; i <= NETWORK_MEMBERS; i++) {
        network_break(&actor->simulation->network, i, actor->id);
        network_break(&actor->simulation->network, actor->id, i);
    }
}

// The first entry of all, which some members have from the beginning.
static void found(struct simulation *simulation, uint32_t voters)
{
    struct raft_configuration configuration;
    struct raft_buffer bytes;
    raft_configuration_init(&configuration);
    for (uint32_t i = 0; i < voters; i++)
        CHECK(!raft_configuration_add(&configuration, i + 1, simulation->actors[i].address,
                                      RAFT_VOTER));
    CHECK(!raft_configuration_encode(&configuration, &bytes));
    const struct entry entry = {
        .term = 1, .kind = ENTRY_MEMBERSHIP, .data = span_of(bytes.base, bytes.len)};
    judge_entry(&simulation->judge, 1, &entry, 0);
    for (uint32_t i = 0; i < voters; i++) {
        simulation->actors[i].disk.term = 1;
        CHECK(!tail_append(&simulation->actors[i].disk.log, &entry));
    }
    raft_free(bytes.base);
    raft_configuration_close(&configuration);
}

void simulation_init(struct simulation *simulation, uint64_t seed, enum flaw flaw, uint32_t voters)
{
    simulation->flaw = flaw;
    simulation->random = random_from_seed(seed);
    simulation->now_ms = BEGIN_MS;
    simulation->commands = simulation->reads = simulation->snapshots = 0;
    simulation->crashes = simulation->changes = 0;
    judge_init(&simulation->judge);
    network_init(&simulation->network, &simulation->random);
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) {
        struct actor *actor = &simulation->actors[i];
        *actor = (struct actor){.simulation = simulation, .id = i + 1, .disk_ms_max = 5};
        snprintf(actor->address, sizeof(actor->address), "m%u", i + 1);
        model_disk_init(&actor->disk);
    }
    if (voters)
        found(simulation, voters);
    simulation->actors[0].founds = !voters;
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++)
        simulation_start(&simulation->actors[i]);
}

void simulation_fini(struct simulation *simulation)
{
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) {
        replica_destroy(simulation->actors[i].replica);
        forget_saving(&simulation->actors[i]);
        model_disk_fini(&simulation->actors[i].disk);
    }
    network_fini(&simulation->network);
}

static void receive(struct actor *actor)
{
    struct simulation *simulation = actor->simulation;
    for (uint32_t from = 1; from <= NETWORK_MEMBERS; from++)
        for (;;) {
            struct span message =
                network_take(&simulation->network, from, actor->id, simulation->now_ms);
            if (!message.data)
                break;
            if (actor->replica && replica_receive(actor->replica, from, message, clock_of(actor)))
                judge_accuse(&simulation->judge, "member %lu does not understand %u", actor->id,
                             from);
            free((void *)(uintptr_t)message.data);
        }
}

void simulation_pass(struct simulation *simulation, uint64_t ms)
{
    simulation->now_ms += ms;
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) {
        struct actor *actor = &simulation->actors[i];
        receive(actor);
        if (!actor->replica)
            continue;
        if (model_disk_pass(&actor->disk, simulation->now_ms))
            look_at_disk(actor);
        replica_lasts(actor->replica, simulation->flaw == FLAW_APPEND_EARLY ? actor->disk.number
                                                                            : actor->disk.done);
        if (actor->saving.due_ms && actor->saving.due_ms <= simulation->now_ms)
            finish_saving(actor);
        if (replica_wakes_ms(actor->replica) <= clock_of(actor))
            replica_turn(actor->replica, clock_of(actor));
    }
}

void simulation_submit(struct actor *actor)
{
    struct command command = {
        .number = ++actor->simulation->commands, .member = actor->id, .life = actor->lives};
    replica_submit(actor->replica, span_of(&command, sizeof(command)));
}

void simulation_read(struct actor *actor)
{
    for (uint32_t i = 0; i < SIMULATION_READS_MAX; i++) {
        if (actor->reads[i].is_open)
            continue;
        actor->reads[i].known = actor->simulation->judge.told;
        actor->reads[i].is_open = !replica_read(actor->replica, i);
        return;
    }
}

struct actor *simulation_leader(struct simulation *simulation)
{
    struct actor *leader = NULL;
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) {
        struct actor *actor = &simulation->actors[i];
        const char *address;
        if (actor->replica && replica_leader(actor->replica, &address) == actor->id &&
            (!leader || replica_term(actor->replica) > replica_term(leader->replica)))
            leader = actor;
    }
    return leader;
}
