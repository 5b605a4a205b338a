// Changes come together in groups, each of which is one frame, one write and one flush. While one
// is under way the next one gathers, so that no timer decides how large they get: the slower the
// disk, the larger the groups. A group that has grown large does not wait, so several can be in
// flight. They are acknowledged in order.

#include "base/containers/container.h"
#include "base/log.h"
#include "storage/log/spool_priv.h"

void waiters_add(struct waiters *waiters, struct spool_waiter *waiter)
{
    waiter->next = NULL;
    if (waiters->first)
        waiters->last->next = waiter;
    else
        waiters->first = waiter;
    waiters->last = waiter;
}

void waiters_call(struct waiters *waiters, enum error error)
{
    struct spool_waiter *waiter = waiters->first;
    waiters->first = NULL;
    while (waiter) {
        struct spool_waiter *next = waiter->next; // it may be gone after its call
        waiter->done(waiter, error);
        waiter = next;
    }
}

// Returns the index of the group that is `age` places after the oldest.
static uint32_t group_index(const struct journal *journal, uint32_t age)
{
    uint32_t index = journal->oldest + age;
    return index < journal->group_count ? index : index - journal->group_count;
}

struct group *journal_group(struct spool *spool)
{
    return &spool->journal.groups[group_index(&spool->journal, spool->journal.in_flight)];
}

bool journal_fits(const struct spool *spool, uint64_t size)
{
    const struct journal *journal = &spool->journal;
    const struct group *group = &journal->groups[group_index(journal, journal->in_flight)];
    return size <= group->room - group->used;
}

enum error journal_change(struct spool *spool, const struct entry *entry, const void *rest,
                          uint32_t rest_size)
{
    struct journal *journal = &spool->journal;
    struct group *group = journal_group(spool);
    struct entry *added = (struct entry *)(group->memory + group->used);
    CHECK(journal_fits(spool, (uint32_t)round_up_u64(entry->size + rest_size, 8)));
    uint32_t whole = entry_write(added, entry, rest, rest_size);
    enum error error = directory_apply(&spool->directory, added, journal->position);
    if (!error)
        group->used += whole;
    return error;
}

void journal_wait(struct spool *spool, enum spool_durability durability,
                  struct spool_waiter *waiter)
{
    struct journal *journal = &spool->journal;
    struct group *group = journal_group(spool);
    group->lasting |= durability == SPOOL_POWER_CUT;
    waiters_add(durability == SPOOL_NOTHING ? &journal->at_once : &group->waiters, waiter);
}

void journal_wait_for_last(struct spool *spool, struct spool_waiter *waiter)
{
    struct journal *journal = &spool->journal;
    struct group *group = journal_group(spool);
    if (group->used == sizeof(struct frame))
        group = journal->in_flight ? &journal->groups[group_index(journal, journal->in_flight - 1)]
                                   : NULL;
    waiters_add(group ? &group->waiters : &journal->at_once, waiter);
}

void spool_fail(struct spool *spool, enum error error)
{
    struct journal *journal = &spool->journal;
    if (spool->failed)
        return;
    if (error == ERROR_FULL)
        error = ERROR_DEVICE; // the file system's room, for which nobody is to wait
    spool->failed = error;
    log_error("the log has failed: records are refused until its disk works again",
              LOG_STRING("remedy", "see the error before this one, and the kernel log"));
    for (uint32_t i = 0; i <= journal->in_flight; i++)
        waiters_call(&journal->groups[group_index(journal, i)].waiters, error);
    waiters_call(&spool->wanting_room, error);
}

void group_empty(struct group *group)
{
    *group =
        (struct group){.memory = group->memory, .room = group->room, .used = sizeof(struct frame)};
}

static void acknowledge_oldest(struct spool *spool)
{
    struct journal *journal = &spool->journal;
    struct group *group = &journal->groups[journal->oldest];
    journal->oldest = group_index(journal, 1);
    journal->in_flight--;
    flush_note_written(spool, group->mark);
    // The other kinds of device write frames and large batches through.
    if (group->lasting || spool->device->commit != DEVICE_FLUSHES)
        flush_note_durable(spool, journal->written);
    struct waiters waiters = group->waiters;
    group_empty(group);
    waiters_call(&waiters, ERROR_NONE);
}

static void committed(struct device_operation *operation, enum error error)
{
    struct group *group = CONTAINER_OF(operation, struct group, operation);
    if (error)
        return spool_fail(group->spool, error);
    group->state = GROUP_WRITTEN;
    journal_advance(group->spool);
}

static bool is_written(const struct group *group)
{
    return group->state == GROUP_WRITTEN && group->placing == 0;
}

// A frame is written together with its large batches, because recovery verifies those. A commit
// covers only the writes that have ended, so it waits for them, and for earlier frames that have no
// commit of their own.
static void write_groups(struct spool *spool)
{
    struct journal *journal = &spool->journal;
    bool is_covered = true;
    for (uint32_t i = 0; i < journal->in_flight && !spool->failed; i++) {
        struct group *group = &journal->groups[group_index(journal, i)];
        if (group->state == GROUP_CLOSED) {
            if ((group->is_ordered && group->placing > 0) || (group->lasting && !is_covered))
                return;
            group->state = GROUP_WRITING;
            group->operation.done = committed;
            group->owes_flush =
                group->lasting && group->placing > 0 && spool->device->commit == DEVICE_FLUSHES;
            if (group->lasting && !group->owes_flush)
                device_commit(spool->device, &group->write, &group->operation);
            else
                device_write(spool->device, &group->write, true, &group->operation);
        } else if (is_written(group) && group->owes_flush) {
            group->state = GROUP_WRITING;
            group->owes_flush = false;
            device_commit(spool->device, NULL, &group->operation);
        }
        is_covered &= group->lasting || is_written(group);
    }
}

void journal_advance(struct spool *spool)
{
    struct journal *journal = &spool->journal;
    write_groups(spool);
    if (spool->failed || !is_written(&journal->groups[journal->oldest]))
        return;
    while (is_written(&journal->groups[journal->oldest]))
        acknowledge_oldest(spool);
    if (journal->flushed >= spool->snapshots.taken)
        snapshot_write(spool);
    settle(spool);
    waiters_call(&spool->wanting_room, ERROR_NONE);
    spool_submit(spool);
}

// Where a frame of this size goes: none lies across the journal's end. False: there is no room yet.
// While a snapshot is under way, a quarter is left for the groups after it.
static bool find_place(const struct spool *spool, uint32_t size, uint64_t *position)
{
    const struct journal *journal = &spool->journal;
    uint64_t journal_size = spool->layout.journal_size;
    uint64_t left = journal_size - journal->position % journal_size;
    *position = journal->position + (left < size ? left : 0);
    uint64_t kept = spool->snapshots.taken ? journal_size / 4 : 0;
    return *position + size + kept <= MIN(journal->needed, journal->released + kept) + journal_size;
}

static bool is_wanted(struct spool *spool)
{
    const struct group *group = journal_group(spool);
    return group->used > sizeof(struct frame) || group->lasting || flush_needs_frame(spool);
}

static void close_group(struct spool *spool, struct group *group, uint64_t position)
{
    struct journal *journal = &spool->journal;
    uint32_t size = frame_close(spool, group->memory, group->used, position);
    group->write = (struct device_write){
        .offset = journal_offset(&spool->layout) + position % spool->layout.journal_size,
        .memory = group->memory,
        .size = size,
    };
    journal->before = position;
    journal->sum_before = ((const struct frame *)group->memory)->sum;
    journal->position = position + size;
    journal->sealed = journal->flushed;
    if (group->used > sizeof(struct frame))
        journal->filled = journal->position;
    journal->in_flight++;
    group->state = GROUP_CLOSED;
    group->spool = spool;
    group->lasting |= snapshot_take(spool);
    group->lasting |= flush_is_overdue(spool);
    group->mark =
        (struct journal_mark){journal->position, journal->placed, journal->sealed, journal->needed};
    write_groups(spool);
}

void spool_submit(struct spool *spool)
{
    struct journal *journal = &spool->journal;
    for (;;) {
        while (journal->at_once.first)
            waiters_call(&journal->at_once, ERROR_NONE);
        watches_call(&spool->woken);
        flush_if_due(spool);
        struct group *group = journal_group(spool);
        bool is_large = frame_may_overtake(&spool->layout, group->used);
        uint64_t position;
        if (journal->in_flight >= (is_large ? journal->group_count - 1 : 1) || spool->failed ||
            !is_wanted(spool))
            return;
        if (!find_place(spool, (uint32_t)round_up_u64(group->used, DEVICE_BLOCK), &position))
            break;
        close_group(spool, group, position);
        if (!is_large)
            return;
        waiters_call(&spool->wanting_room, ERROR_NONE);
    }
    if (journal->in_flight == 0)
        snapshot_repeat(spool);
}

static bool is_idle(struct spool *spool)
{
    return spool->journal.in_flight == 0 && !spool->flushing.is_running && !is_wanted(spool);
}

// By a frame without entries. It takes two where the last group was not flushed: one to do that.
void spool_seal(struct spool *spool)
{
    if (is_idle(spool) &&
        (spool->journal.sealed < spool->journal.filled || spool->snapshots.is_wanted))
        journal_group(spool)->lasting = true;
    spool_submit(spool);
}

void spool_stop(struct spool *spool)
{
    spool->snapshots.is_wanted |= spool->follows_clock; // the downtime begins now
    for (spool_seal(spool); !spool->failed; spool_seal(spool)) {
        if (is_idle(spool) && !snapshot_catch_up(spool))
            return;
        spool_wait(spool);
    }
}
