// Records on their way to the log, and the responses that wait for them.
#include "storage/kafka/groups/groups_priv.h"

struct group_write *group_write_create(struct groups *groups, size_t count)
{
    struct group_arena arena = {.groups = groups};
    struct group_write *write = group_arena_take(&arena, 1, sizeof(*write));
    struct groups_record *records = group_arena_take(&arena, count, sizeof(*records));
    if (arena.failed) {
        group_arena_free(&arena);
        return NULL;
    }
    write->records.records = records;
    write->arena = arena;
    return write;
}

void group_write_queue(struct groups *groups, struct group_write *write)
{
    CHECK(!write->arena.failed);
    if (write->group && write->is_change)
        write->group->changes++;
    *groups->writes_end = write;
    groups->writes_end = &write->next;
    if (!groups->writes_next)
        groups->writes_next = write;
}

void group_write_free(struct group_write *write)
{
    group_waiter_release(&write->waiter);
    group_arena_free(&write->arena);
}

const struct groups_write *groups_write_next(struct groups *groups)
{
    struct group_write *write = groups->writes_next;
    if (!write)
        return NULL;
    groups->writes_next = write->next;
    return &write->records;
}

void group_change_answer(struct groups *groups, struct group_write *write, bool lasts)
{
    struct groups_waiter *waiter = group_waiter_release(&write->waiter);
    if (!lasts && write->fail)
        write->fail(groups, write);
    if (waiter)
        waiter->answer(waiter, write->arena.failed ? NULL : write->answer);
}

struct group_write *group_change_create(struct groups *groups, struct group *group, size_t records,
                                        size_t size, struct groups_waiter *waiter)
{
    struct group_write *write = group_write_create(groups, records);
    if (!write) {
        waiter->answer(waiter, NULL);
        return NULL;
    }
    write->answer = group_arena_take(&write->arena, 1, size);
    write->group = group;
    write->is_change = true;
    group_waiter_hold(&write->waiter, waiter);
    return write;
}

void group_change_finish(struct groups *groups, struct group_write *write)
{
    if (!write->arena.failed && write->records.count > 0)
        return group_write_queue(groups, write);
    group_change_answer(groups, write, true);
    group_write_free(write);
}
