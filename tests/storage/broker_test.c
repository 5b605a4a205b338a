// The whole broker with its clients, its disk, its clock and its power in one process. A seed
// decides at each step who goes on; what clients were told must stay true through all of it.
//
//   SEEDS=5000 broker_test 'what*'   more of it
//   SEED=17 broker_test 'what*'      one seed again
#include <stdio.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "tests/seeds.h"
#include "tests/storage/actors.h"
#include "tests/storage/disk.h"
#include "tests/test.h"

#define DISK_SIZE    (12u << 20)
#define DISK_SMALL   (3u << 20) // soon full
#define MEMORY       (6u << 20)
#define MEMORY_SMALL (2u << 20) // often in use
#define JOURNAL_SIZE (512u << 10)
#define SEGMENT_SIZE (128u << 10)
#define STEPS        3000u
#define PATIENCE     20000u // steps, until an answer that is waited for should be there
#define TICK_NS      (1u * NANOSECONDS_PER_MILLISECOND)
#define CLOCK_MS_MAX 400u
#define IN_VAIN_MAX  50u // fetches that bring nothing
#define ROUNDS       50u
#define ROUNDS_AFTER 3u // the power was cut

#define ROTTEN   200u       // places, at each start
#define ROT_FROM (3u << 20) // behind it are segments only
#define ROT_SIZE (3u << 20)

// What is wrong, and should be seen.
enum flaw {
    FLAW_NONE,
    FLAW_ROT,        // which is noticed: something may be lost, but nothing is changed
    FLAW_ROT_UNSEEN, // as if checksums were skipped
    FLAW_EARLY,      // records are acknowledged before they are flushed
    FLAW_NOT_AWAITED // the offsets of groups are acknowledged before they are written
};

struct run {
    enum flaw flaw;
    struct random random;
    struct disk *disk;
    struct timer_wheel timers;
    struct switchboard switchboard;
    struct witness witness;
    struct cast cast;
    uint64_t memory;
    uint64_t now_ns, maintained_ns;
    uint64_t cuts, crashes;
};

static uint64_t unix_ms; // the log has no other way to ask

static void pass(struct run *run, uint64_t ms)
{
    run->now_ns += ms * NANOSECONDS_PER_MILLISECOND;
    unix_ms += ms;
    timer_wheel_advance(&run->timers, run->now_ns, NULL);
    if (run->now_ns - run->maintained_ns < NANOSECONDS_PER_SECOND)
        return;
    run->maintained_ns = run->now_ns;
    cleaner_retain(run->switchboard.store->cleaner, unix_ms);
    cleaner_compact(run->switchboard.store->cleaner, unix_ms, 1u << 20);
    cleaner_erase(run->switchboard.store->cleaner, run->now_ns / NANOSECONDS_PER_MILLISECOND);
    cleaner_scrub(run->switchboard.store->cleaner, unix_ms);
    journal_seal(run->switchboard.store->journal);
}

static uint64_t now_ms(void)
{
    return unix_ms;
}

static bool is_well(const struct run *run)
{
    return run->witness.why[0] == '\0';
}

static void crash(struct run *run)
{
    bool power_cut = run->disk->cut;
    disk_restart(run->disk, power_cut);
    witness_crash(&run->witness, power_cut);
    run->cuts += power_cut;
    run->crashes++;
}

// What the broker leaves behind when its program ends: everybody lets go of what he has.
static void stop(struct run *run, bool power_cut)
{
    run->disk->cut |= power_cut;
    run->disk->stopped = !run->disk->cut;
    cast_vanish(&run->cast);
    cleaner_retain(run->switchboard.store->cleaner,
                   unix_ms); // the requests that it wakes may need the disk
    do
        store_submit(run->switchboard.store);
    while (disk_step(run->disk));
    cleaner_retain(run->switchboard.store->cleaner, unix_ms);
    while (switchboard_send(&run->switchboard))
        ;
    if (run->switchboard.asks)
        witness_accuse(&run->witness, "somebody is never answered");
    broker_destroy(run->switchboard.broker);
    store_close(run->switchboard.store);
    crash(run);
}

static void rot(struct run *run)
{
    for (uint32_t i = 0; i < ROTTEN; i++) {
        uint64_t place = ROT_FROM + random_below(&run->random, ROT_SIZE);
        if (run->flaw == FLAW_ROT)
            disk_rot(run->disk, place);
        if (run->flaw == FLAW_ROT_UNSEEN)
            disk_rot_unseen(run->disk, place);
    }
}

static void nobody_cares(struct store_waiter *waiter, enum error error)
{
}

// The coordinator takes the topic as it is.
static void await_nothing(struct run *run)
{
    static struct store_waiter waiter = {.done = nobody_cares};
    const struct store_topic topic = {.name = text("__consumer_offsets"),
                                      .partitions = 1,
                                      .durability = STORE_NOTHING,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = UINT64_MAX,
                                      .compacted = true};
    store_create_topic(run->switchboard.store, &topic, &waiter);
}

// A disk that fails, or has no power, explains much.
static bool is_excused(const struct run *run)
{
    return run->disk->cut || run->disk->failed;
}

static bool open_log(struct run *run)
{
    const struct store_options options = {.memory = run->memory,
                                          .journal_size = JOURNAL_SIZE,
                                          .segment_size = SEGMENT_SIZE,
                                          .scrub_rate = 1u << 20,
                                          .now_ms = now_ms};
    char why[ERRBUF_SIZE] = "";
    if (store_open(&run->disk->device, &options, &run->switchboard.store, why)) {
        if (!is_excused(run))
            witness_accuse(&run->witness, "the log cannot be opened: %s", why);
        return false;
    }
    rot(run);
    if (run->flaw == FLAW_NOT_AWAITED)
        await_nothing(run);
    timer_wheel_init(&run->timers, TICK_NS, run->now_ns);
    const struct broker_options broker = {.store = run->switchboard.store,
                                          .timers = &run->timers,
                                          .host = text("here"),
                                          .cluster = text("test"),
                                          .node = 1,
                                          .now_ns = run->now_ns,
                                          .unix_ms = (int64_t)unix_ms};
    if (!broker_create(&broker, &run->switchboard.broker))
        return true;
    if (!is_excused(run))
        witness_accuse(&run->witness, "the broker cannot be made");
    store_close(run->switchboard.store);
    return false;
}

// Waits for a client's answer. False: the power was cut, or there is none.
static bool wait_for(struct run *run, const struct client *client)
{
    for (uint32_t i = 0; i < PATIENCE && !run->disk->cut; i++) {
        if (client->under_way == 0)
            return is_well(run);
        store_submit(run->switchboard.store);
        if (!disk_step(run->disk))
            pass(run, 10);
        switchboard_send(&run->switchboard);
    }
    if (!run->disk->cut)
        witness_accuse(&run->witness, "%s is not answered", client->name);
    return false;
}

// Reads all of a topic.
static bool look_at_records(struct run *run, uint32_t topic)
{
    struct consumer *consumer = &run->cast.consumers[topic];
    uint32_t partitions = run->witness.topics[topic].partitions;
    consumer_seek(consumer);
    if (!wait_for(run, &consumer->actor.client) || !consumer->found)
        return false;
    uint32_t in_vain = 0;
    for (int64_t left = 1, before = 0; left > 0 && in_vain < IN_VAIN_MAX; before = left) {
        left = 0;
        while (switchboard_send(&run->switchboard)) // unsent responses keep the log's memory
            ;
        consumer_fetch(consumer, 0);
        if (!wait_for(run, &consumer->actor.client) || !consumer->found)
            return false;
        for (uint32_t i = 0; i < partitions; i++)
            left += consumer->ends[i] - consumer->offsets[i];
        in_vain = left == before ? in_vain + 1 : 0;
    }
    if (in_vain == IN_VAIN_MAX && !run->witness.rots) // else the last records may be lost
        witness_accuse(&run->witness, "%s cannot be read", run->witness.topics[topic].name);
    for (uint32_t i = 0; i < partitions; i++)
        witness_looked(&run->witness, topic, i, consumer->begins[i]);
    return is_well(run);
}

// Looks at all that there should be, and makes the topics that there never were.
static bool look_at_all(struct run *run)
{
    struct administrator *administrator = &run->cast.administrator;
    const struct client *asks = &administrator->actor.client;
    struct member *member = &run->cast.members[0];
    struct clerk *clerk = &run->cast.clerk;
    administrator_ask_topics(administrator);
    if (!wait_for(run, asks) || !administrator->found)
        return false;
    for (uint32_t i = 0; i < WITNESS_TOPICS; i++) {
        if (run->witness.topics[i].presence == ABSENT) {
            administrator_create(administrator, i);
            if (!wait_for(run, asks) || !administrator->found)
                return false;
        } else if (!look_at_records(run, i))
            return false;
    }
    administrator_ask_setting(administrator);
    if (!wait_for(run, asks) || !administrator->found)
        return false;
    clerk_ask_offset(clerk);
    if (!wait_for(run, &clerk->actor.client) || !clerk->found)
        return false;
    member_ask_offsets(member);
    return wait_for(run, &member->actor.client) && member->found;
}

// Now and then the power is cut again before all is as it was.
static void start(struct run *run)
{
    while (is_well(run)) {
        if (open_log(run)) {
            if (look_at_all(run))
                return;
            if (is_well(run) && !is_excused(run))
                witness_accuse(&run->witness, "the broker does not answer as it should");
            stop(run, false);
        } else
            crash(run);
        if (random_below(&run->random, 4) == 0)
            run->disk->left = random_below(&run->random, 100);
    }
}

static void step(struct run *run)
{
    uint64_t what = random_below(&run->random, 100);
    if (what < 45) {
        struct actor *actor = run->cast.all[random_below(&run->random, ACTORS)];
        actor->act(actor);
    } else if (what < 75)
        disk_step(run->disk);
    else if (what < 85)
        store_submit(run->switchboard.store);
    else if (what < 92)
        switchboard_send(&run->switchboard);
    else
        pass(run, random_below(&run->random, CLOCK_MS_MAX));
    if (run->disk->cut || random_below(&run->random, STEPS / 4) == 0) {
        stop(run, random_below(&run->random, 4) > 0);
        start(run);
    }
}

static void run_init(struct run *run, uint64_t seed, enum flaw flaw)
{
    unix_ms = WITNESS_BEGIN_MS;
    *run = (struct run){.flaw = flaw,
                        .random = random_from_seed(seed),
                        .disk = disk_create(!flaw && seed % 5 == 0 ? DISK_SMALL : DISK_SIZE, seed),
                        .memory = !flaw && seed % 3 == 0 ? MEMORY_SMALL : MEMORY,
                        .witness.rots = flaw == FLAW_ROT,
                        .now_ns = NANOSECONDS_PER_SECOND};
    run->disk->is_unedited = !flaw;
    run->switchboard.random = &run->random;
    run->switchboard.now_ns = &run->now_ns;
    if (!flaw && seed % 7 >= 4)
        run->disk->device.commit = DEVICE_FORCES_UNIT_ACCESS;
    run->disk->lies = flaw == FLAW_EARLY;
    run->disk->errors = flaw == FLAW_NONE && seed % 4 == 0 ? 100 + 50 * (seed % 64) : 0;
    cast_init(&run->cast, &run->switchboard, &run->witness);
}

static void run_fini(struct run *run)
{
    cast_fini(&run->cast);
    witness_fini(&run->witness);
    disk_destroy(run->disk);
}

// As it is at the end, after one more cut.
static void run_end(struct run *run)
{
    if (is_well(run)) {
        stop(run, true);
        start(run);
    }
    if (is_well(run))
        stop(run, true);
    if (run->switchboard.changed > 0)
        witness_accuse(&run->witness, "an answer changed before it was sent");
}

static void run_by_chance(struct run *run, uint64_t seed, enum flaw flaw)
{
    run_init(run, seed, flaw);
    start(run);
    for (uint32_t i = 0; i < STEPS && is_well(run); i++)
        step(run);
    run_end(run);
}

// Everybody acts in turn, and the power is cut once, at this operation of the disk. False: there
// are not so many.
static bool run_script(struct run *run, uint64_t cut_at)
{
    run_init(run, 1, FLAW_NONE);
    run->disk->left = cut_at;
    start(run);
    for (uint32_t left = ROUNDS; left > 0 && is_well(run); left--) {
        for (uint32_t i = 0; i < ACTORS; i++)
            run->cast.all[i]->act(run->cast.all[i]);
        do
            store_submit(run->switchboard.store);
        while (disk_step(run->disk));
        while (switchboard_send(&run->switchboard))
            ;
        if (run->disk->cut) {
            stop(run, true);
            start(run);
        } else
            pass(run, CLOCK_MS_MAX);
        if (run->cuts > 0 && left > ROUNDS_AFTER)
            left = ROUNDS_AFTER;
    }
    bool was_cut = run->cuts > 0;
    run_end(run);
    return was_cut;
}

static void what_clients_were_told_stays_true(void **state)
{
    static struct run run;
    uint64_t first = seeds_first(), count = seeds_count(60 / TEST_SHARE);
    for (uint64_t seed = first; seed < first + count; seed++) {
        run_by_chance(&run, seed, FLAW_NONE);
        if (!is_well(&run))
            fail_msg("SEED=%lu, after %lu crashes: %s", seed, run.crashes, run.witness.why);
        run_fini(&run);
    }
}

static void a_seed_is_always_the_same_run(void **state)
{
    static struct run runs[2];
    for (uint64_t seed = 1; seed <= 5; seed++) {
        for (uint32_t i = 0; i < 2; i++) {
            run_by_chance(&runs[i], seed, FLAW_NONE);
            run_fini(&runs[i]);
        }
        assert_int_equal(runs[0].switchboard.answers, runs[1].switchboard.answers);
        assert_int_equal(runs[0].random.state[0], runs[1].random.state[0]);
        assert_int_equal(runs[0].witness.committed_most, runs[1].witness.committed_most);
    }
}

static void the_power_may_be_cut_at_any_operation(void **state)
{
    static struct run run;
    uint64_t cut_at = 0;
    for (bool was_cut = true; was_cut; cut_at += TEST_SHARE) {
        was_cut = run_script(&run, cut_at);
        if (!is_well(&run))
            fail_msg("cut at operation %lu: %s", cut_at, run.witness.why);
        run_fini(&run);
    }
    assert_true(cut_at > 100);
}

static void rot_is_never_read_as_records(void **state)
{
    static struct run run;
    uint64_t lost = 0;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        run_by_chance(&run, seed, FLAW_ROT);
        if (!is_well(&run))
            fail_msg("seed %lu: %s", seed, run.witness.why);
        lost += run.witness.lost;
        run_fini(&run);
    }
    assert_true(lost > 0);
}

// Says with which seed a flaw is seen.
static void find(enum flaw flaw)
{
    static struct run run;
    bool found = false;
    for (uint64_t seed = 1; seed <= 20 && !found; seed++) {
        run_by_chance(&run, seed, flaw);
        found = !is_well(&run);
        if (found)
            printf("seed %lu: %s\n", seed, run.witness.why);
        run_fini(&run);
    }
    assert_true(found);
}

static void an_early_acknowledgement_is_seen(void **state)
{
    find(FLAW_EARLY);
}

static void a_skipped_checksum_is_seen(void **state)
{
    find(FLAW_ROT_UNSEEN);
}

static void offsets_that_are_not_awaited_are_seen(void **state)
{
    find(FLAW_NOT_AWAITED);
}

int main(int count, char **names)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_clients_were_told_stays_true),
        cmocka_unit_test(a_seed_is_always_the_same_run),
        cmocka_unit_test(the_power_may_be_cut_at_any_operation),
        cmocka_unit_test(rot_is_never_read_as_records),
        cmocka_unit_test(an_early_acknowledgement_is_seen),
        cmocka_unit_test(a_skipped_checksum_is_seen),
        cmocka_unit_test(offsets_that_are_not_awaited_are_seen),
    };
    if (count > 1)
        cmocka_set_test_filter(names[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
