// Changes come together in groups, each of which is one frame, one write and one flush. While one
// is under way the next one gathers, so that no timer decides how large they get: the slower the
// disk, the larger the groups. A group that has grown large does not wait, so several can be in
// flight. They are acknowledged in order.

#include "storage/log/journal/journal.h"
#include "base/check.h"
#include "base/log.h"
#include "base/os/pages.h"

#define GROUP_SIZE_MAX (1u << 20) // bytes
#define GROUPS_SHARE   8u         // of the memory, for more than two groups

static void waiters_add(struct waiters *waiters, struct store_waiter *waiter)
{
    waiter->next = NULL;
    if (waiters->first)
        waiters->last->next = waiter;
    else
        waiters->first = waiter;
    waiters->last = waiter;
}

static void waiters_call(struct waiters *waiters, enum error error)
{
    struct store_waiter *waiter = waiters->first;
    waiters->first = NULL;
    while (waiter) {
        struct store_waiter *next = waiter->next; // it may be gone after its call
        waiter->done(waiter, error);
        waiter = next;
    }
}

static void group_empty(struct group *group)
{
    *group =
        (struct group){.memory = group->memory, .room = group->room, .used = sizeof(struct frame)};
}

enum error journal_init(struct journal *journal, uint64_t memory)
{
    uint32_t room = (uint32_t)MIN(journal->layout.journal_size / 4, GROUP_SIZE_MAX);
    while (journal->group_count <= FORMAT_FRAMES_IN_FLIGHT &&
           (journal->group_count < 2 || journal->group_count < memory / GROUPS_SHARE / room)) {
        journal->groups[journal->group_count].room = room;
        group_empty(&journal->groups[journal->group_count++]);
    }
    journal->position = journal->needed = journal->layout.journal_size; // unless it is recovered
    return pages_map(2 * journal->layout.snapshot_size, (void **)&journal->snapshots.memory);
}

void journal_fini(struct journal *journal)
{
    pages_unmap(journal->snapshots.memory, 2 * journal->layout.snapshot_size);
}

// Returns the index of the group that is `age` places after the oldest.
static uint32_t group_index(const struct journal *journal, uint32_t age)
{
    uint32_t index = journal->oldest + age;
    return index < journal->group_count ? index : index - journal->group_count;
}

struct group *journal_group(struct journal *journal)
{
    return &journal->groups[group_index(journal, journal->in_flight)];
}

bool journal_fits(const struct journal *journal, uint64_t size)
{
    const struct group *group = &journal->groups[group_index(journal, journal->in_flight)];
    return size <= group->room - group->used;
}

const struct entry *journal_stage(struct journal *journal, const struct entry *entry,
                                  const void *rest, uint32_t rest_size)
{
    struct group *group = journal_group(journal);
    CHECK(journal_fits(journal, (uint32_t)round_up_u64(entry->size + rest_size, 8)));
    entry_write(group->memory + group->used, entry, rest, rest_size);
    return (const struct entry *)(group->memory + group->used);
}

void journal_add(struct journal *journal, const struct entry *staged)
{
    journal_group(journal)->used += (uint32_t)round_up_u64(staged->size, 8);
}

void journal_wait(struct journal *journal, enum store_durability durability,
                  struct store_waiter *waiter)
{
    struct group *group = journal_group(journal);
    group->lasting |= durability == STORE_POWER_CUT;
    waiters_add(durability == STORE_NOTHING ? &journal->at_once : &group->waiters, waiter);
}

void journal_wait_for_last(struct journal *journal, struct store_waiter *waiter)
{
    struct group *group = journal_group(journal);
    if (group->used == sizeof(struct frame))
        group = journal->in_flight ? &journal->groups[group_index(journal, journal->in_flight - 1)]
                                   : NULL;
    waiters_add(group ? &group->waiters : &journal->at_once, waiter);
}

void journal_defer(struct journal *journal, struct store_waiter *waiter)
{
    waiters_add(&journal->at_once, waiter);
}

void journal_wait_for_room(struct journal *journal, struct store_waiter *waiter)
{
    waiters_add(&journal->wanting_room, waiter);
}

void journal_wake(struct journal *journal)
{
    waiters_call(&journal->wanting_room, ERROR_NONE);
}

void journal_fail(struct journal *journal, enum error error)
{
    if (journal->failed)
        return;
    if (error == ERROR_FULL)
        error = ERROR_DEVICE; // the file system's room, for which nobody is to wait
    journal->failed = error;
    log_error("the log has failed: records are refused until its disk works again",
              LOG_STRING("remedy", "see the error before this one, and the kernel log"));
    for (uint32_t i = 0; i <= journal->in_flight; i++)
        waiters_call(&journal->groups[group_index(journal, i)].waiters, error);
    waiters_call(&journal->wanting_room, error);
}

bool journal_has_failed(const struct journal *journal)
{
    return journal->failed != ERROR_NONE;
}

void journal_check_device(struct journal *journal)
{
    if (!journal->failed && !device_is_intact(journal->device))
        journal_fail(journal, ERROR_DEVICE);
}

static void acknowledge_oldest(struct journal *journal)
{
    struct group *group = &journal->groups[journal->oldest];
    journal->oldest = group_index(journal, 1);
    journal->in_flight--;
    flush_note_written(journal, group->mark);
    // The other kinds of device write frames and large batches through.
    if (group->lasting || journal->device->commit != DEVICE_FLUSHES)
        flush_note_durable(journal, journal->written);
    struct waiters waiters = group->waiters;
    group_empty(group);
    waiters_call(&waiters, ERROR_NONE);
}

static void journal_advance(struct journal *journal);

static void committed(struct device_operation *operation, enum error error)
{
    struct group *group = CONTAINER_OF(operation, struct group, operation);
    if (error)
        return journal_fail(group->journal, error);
    group->state = GROUP_WRITTEN;
    journal_advance(group->journal);
}

static bool is_written(const struct group *group)
{
    return group->state == GROUP_WRITTEN && group->placing == 0;
}

// A frame is written together with its large batches, because recovery verifies those. A commit
// covers only the writes that have ended, so it waits for them, and for earlier frames that have no
// commit of their own.
static void write_groups(struct journal *journal)
{
    bool is_covered = true;
    for (uint32_t i = 0; i < journal->in_flight && !journal->failed; i++) {
        struct group *group = &journal->groups[group_index(journal, i)];
        if (group->state == GROUP_CLOSED) {
            if ((group->is_ordered && group->placing > 0) || (group->lasting && !is_covered))
                return;
            group->state = GROUP_WRITING;
            group->operation.done = committed;
            group->owes_flush =
                group->lasting && group->placing > 0 && journal->device->commit == DEVICE_FLUSHES;
            if (group->lasting && !group->owes_flush)
                device_commit(journal->device, &group->write, &group->operation);
            else
                device_write(journal->device, &group->write, true, &group->operation);
        } else if (is_written(group) && group->owes_flush) {
            group->state = GROUP_WRITING;
            group->owes_flush = false;
            device_commit(journal->device, NULL, &group->operation);
        }
        is_covered &= group->lasting || is_written(group);
    }
}

// Continues after a frame, or the last large batch of a group, has been written.
static void journal_advance(struct journal *journal)
{
    write_groups(journal);
    if (journal->failed || !is_written(&journal->groups[journal->oldest]))
        return;
    while (is_written(&journal->groups[journal->oldest]))
        acknowledge_oldest(journal);
    if (journal->flushed >= journal->snapshots.taken)
        snapshot_write(journal);
    journal->notify(journal->owner, JOURNAL_ADVANCED);
    journal_wake(journal);
    journal_poll(journal);
}

struct group *journal_begin_placing(struct journal *journal, uint32_t size, bool is_ordered)
{
    struct group *group = journal_group(journal);
    group->journal = journal;
    group->placing++;
    group->is_ordered |= is_ordered;
    journal->placed += size;
    return group;
}

void journal_end_placing(struct group *group, enum error error)
{
    group->placing--;
    if (error)
        journal_fail(group->journal, error);
    else if (group->placing == 0 && group->state != GROUP_OPEN)
        journal_advance(group->journal);
}

// Where a frame of this size goes: none lies across the journal's end. False: there is no room yet.
// While a snapshot is under way, a quarter is left for the groups after it.
static bool find_place(const struct journal *journal, uint32_t size, uint64_t *position)
{
    uint64_t journal_size = journal->layout.journal_size;
    uint64_t left = journal_size - journal->position % journal_size;
    *position = journal->position + (left < size ? left : 0);
    uint64_t kept = journal->snapshots.taken ? journal_size / 4 : 0;
    return *position + size + kept <= MIN(journal->needed, journal->released + kept) + journal_size;
}

static bool is_wanted(struct journal *journal)
{
    const struct group *group = journal_group(journal);
    return group->used > sizeof(struct frame) || group->lasting || flush_needs_frame(journal);
}

uint32_t journal_close_frame(const struct journal *journal, void *memory, uint32_t used,
                             uint64_t position)
{
    *(struct frame *)memory = (struct frame){
        .size = used,
        .sum_before = journal->sum_before,
        .name = journal->layout.name,
        .position = position,
        .before = journal->before,
        .needed = journal->needed,
        .flushed = journal->flushed,
    };
    return frame_close(memory);
}

static void close_group(struct journal *journal, struct group *group, uint64_t position)
{
    uint32_t size = journal_close_frame(journal, group->memory, group->used, position);
    group->write = (struct device_write){
        .offset = journal_offset(&journal->layout) + position % journal->layout.journal_size,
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
    group->journal = journal;
    group->lasting |= snapshot_take(journal);
    group->lasting |= flush_is_overdue(journal);
    group->mark =
        (struct journal_mark){journal->position, journal->placed, journal->sealed, journal->needed};
    write_groups(journal);
}

void journal_poll(struct journal *journal)
{
    for (;;) {
        while (journal->at_once.first)
            waiters_call(&journal->at_once, ERROR_NONE);
        journal->notify(journal->owner, JOURNAL_POLLING);
        flush_if_due(journal);
        struct group *group = journal_group(journal);
        bool is_large = frame_may_overtake(&journal->layout, group->used);
        uint64_t position;
        if (journal->in_flight >= (is_large ? journal->group_count - 1 : 1) || journal->failed ||
            !is_wanted(journal))
            return;
        if (!find_place(journal, (uint32_t)round_up_u64(group->used, DEVICE_BLOCK), &position))
            break;
        close_group(journal, group, position);
        if (!is_large)
            return;
        journal_wake(journal);
    }
    if (journal->in_flight == 0)
        snapshot_repeat(journal);
}

static bool is_idle(struct journal *journal)
{
    return journal->in_flight == 0 && !journal->flushing.is_running && !is_wanted(journal);
}

// By a frame without entries. It takes two where the last group was not flushed: one to do that.
void journal_seal(struct journal *journal)
{
    if (is_idle(journal) && (journal->sealed < journal->filled || journal->snapshots.is_wanted))
        journal_group(journal)->lasting = true;
    journal_poll(journal);
}

void journal_stop(struct journal *journal)
{
    for (journal_seal(journal); !journal->failed; journal_seal(journal)) {
        if (is_idle(journal) && !snapshot_catch_up(journal))
            return;
        device_wait(journal->device);
    }
}
