// Generations of a group. When somebody comes, goes or wants something else, all join anew: one of
// them leads, is told of all, and assigns the partitions; each asks for its part. Who is too slow
// for that is left behind.
#include "storage/kafka/groups/groups_priv.h"

void group_settle(struct groups *groups, struct group *group, enum kafka_error error)
{
    group->state = error ? group->state : GROUP_STABLE;
    for (struct member *member = group->members; member; member = member->next)
        group_sync_answer(groups, member, error);
    if (error)
        group_rebalance(groups, group);
}

// Stores who is in the group; group_members_told() goes on when that lasts.
bool group_members_tell(struct groups *groups, struct group *group)
{
    struct group_write *write = group_write_create(groups, 1);
    if (!write)
        return false;
    group_record_members(write, group);
    if (write->arena.failed) {
        group_write_free(write);
        return false;
    }
    write->group = group;
    group->told = write;
    group_write_queue(groups, write);
    return true;
}

static uint64_t rebalance_ends_ns(const struct groups *groups, const struct group *group)
{
    int32_t longest_ms = 0;
    for (const struct member *member = group->members; member; member = member->next)
        if (member->rebalance_timeout_ms > longest_ms)
            longest_ms = member->rebalance_timeout_ms;
    return group_after_ms(groups, longest_ms);
}

static void become_empty(struct groups *groups, struct group *group)
{
    group->state = GROUP_EMPTY;
    group->emptied_ms = groups->now.unix_ms;
    group_text_set(groups, &group->protocol, (struct span){0});
    // If it fails, its last members are back after a restart, and time out.
    group_members_tell(groups, group);
}

static void begin_generation(struct groups *groups, struct group *group)
{
    group->state = GROUP_COMPLETING_REBALANCE;
    for (struct member *member = group->members; member; member = member->next) {
        group_text_set(groups, &member->assignment, (struct span){0});
        member->owes_sync = member->joining;
        group_join_answer(groups, member);
    }
    timer_start(&groups->wheel, &group->rebalance, rebalance_ends_ns(groups, group));
}

static int32_t generation_after(const struct group *group, int32_t by)
{
    return group->generation > INT32_MAX - by ? by : group->generation + by;
}

// Members may remember any generation that they were told of. When as many as may be were not
// stored, or a restart may have forgotten them, one behind them is stored before the next begins.
static void leap(struct groups *groups, struct group *group)
{
    timer_start(&groups->wheel, &group->rebalance, rebalance_ends_ns(groups, group));
    if (group->told)
        return;
    group->generation = generation_after(group, GENERATIONS_UNSTORED);
    group->emptied_ms = groups->now.unix_ms; // a restart would find it so
    group_members_tell(groups, group);
}

// Who did not join is left behind; but a static member may be away for its session timeout.
static void end_joining(struct groups *groups, struct group *group)
{
    struct member *first = NULL;
    for (struct member *member = group->members, *next; member; member = next) {
        next = member->next;
        if (!first && member->joining)
            first = member;
        if (group_member_has_joined(member) && !member->joining && !member->instance_id.data)
            group_member_remove(groups, member);
    }
    group->is_initial = false;
    if (!group->leader || !group->leader->joining)
        group->leader = first;
    bool is_empty = !group_has_others(group, NULL);
    if (!is_empty &&
        (!first || !group_text_set(groups, &group->protocol, group_protocol_elect(group))))
        return timer_start(&groups->wheel, &group->rebalance, rebalance_ends_ns(groups, group));
    if (group->unstored == GENERATIONS_UNSTORED)
        return leap(groups, group);
    timer_cancel(&groups->wheel, &group->rebalance);
    group->generation = generation_after(group, 1);
    group->unstored++;
    groups->figures.rebalances++;
    if (is_empty)
        become_empty(groups, group);
    else
        begin_generation(groups, group);
}

void group_members_told(struct groups *groups, struct group_write *write, bool lasts)
{
    struct group *group = write->group;
    if (group->told != write)
        return;
    group->told = NULL;
    enum kafka_error error = lasts ? KAFKA_ERROR_NONE : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    group->unstored = lasts ? 0 : group->unstored;
    if (lasts && group->state == GROUP_PREPARING_REBALANCE)
        return end_joining(groups, group);
    if (group->state == GROUP_COMPLETING_REBALANCE)
        return group_settle(groups, group, error);
    for (struct member *member = group->members; member; member = member->next) {
        if (lasts)
            group_join_answer(groups, member);
        else
            group_join_refuse(group_waiter_release(&member->joining), (struct span){0}, error);
    }
}

void group_joining_check(struct groups *groups, struct group *group)
{
    const struct member *member = group->members;
    while (member && member->joining)
        member = member->next;
    if (!member && !group->is_initial)
        end_joining(groups, group);
}

void group_rebalance(struct groups *groups, struct group *group)
{
    int32_t delay_ms = groups->options.initial_delay_ms;
    for (struct member *member = group->members; member; member = member->next)
        group_sync_answer(groups, member, KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    group->told = NULL;
    group->is_initial = group->state == GROUP_EMPTY && delay_ms > 0;
    group->has_newcomer = false;
    group->joining_ends_ns = rebalance_ends_ns(groups, group);
    group->state = GROUP_PREPARING_REBALANCE;
    timer_start(&groups->wheel, &group->rebalance,
                group->is_initial ? group_after_ms(groups, delay_ms) : group->joining_ends_ns);
    group_joining_check(groups, group);
}

// The members of a new group come at about the same time: each makes it wait a little longer.
static bool delay_more(struct groups *groups, struct group *group)
{
    uint64_t later_ns = group_after_ms(groups, groups->options.initial_delay_ms);
    bool more = group->is_initial && group->has_newcomer &&
                groups->now.monotonic_ns < group->joining_ends_ns;
    group->has_newcomer = false;
    if (more)
        timer_start(&groups->wheel, &group->rebalance,
                    later_ns < group->joining_ends_ns ? later_ns : group->joining_ends_ns);
    return more;
}

void group_member_drop(struct groups *groups, struct member *member)
{
    struct group *group = member->group;
    bool matters = group_member_has_joined(member);
    group_member_remove(groups, member);
    if (group->state == GROUP_PREPARING_REBALANCE)
        group_joining_check(groups, group);
    else if (matters)
        group_rebalance(groups, group);
}

static void expire_syncing(struct groups *groups, struct group *group)
{
    uint32_t before = group->member_count;
    for (struct member *member = group->members, *next; member; member = next) {
        next = member->next;
        if (member->owes_sync)
            group_member_remove(groups, member);
    }
    groups->figures.expired_members += before - group->member_count;
    if (group->member_count < before)
        group_rebalance(groups, group);
}

void group_rebalance_due(struct timer *timer, uint64_t now_ns, void *context)
{
    struct groups *groups = context;
    struct group *group = CONTAINER_OF(timer, struct group, rebalance);
    if (group->state != GROUP_PREPARING_REBALANCE)
        expire_syncing(groups, group);
    else if (!delay_more(groups, group))
        end_joining(groups, group);
}

// Who waits for an answer need not say that he lives.
void group_session_due(struct timer *timer, uint64_t now_ns, void *context)
{
    struct groups *groups = context;
    struct member *member = CONTAINER_OF(timer, struct member, session);
    if (member->joining || member->syncing)
        return group_member_heard(groups, member);
    groups->figures.expired_members++;
    group_member_drop(groups, member);
}
