// What a node must do next, by what its machine says and what it knows of itself.
#include <stddef.h>

#include "controlplane/commit/history_priv.h"

// Cut off, a node knows the past only. What it heard to be active it runs, but what is on trial
// only until the time for confirming is over: the others have undone that by then, or confirmed it,
// and from then on it stays with what was there before. After a start it knows less than it runs:
// the state is that of its last snapshot. So a node notes on its disk that what it runs is no
// trial, or none any more, and then does not end it by itself.
static struct commit_task next_alone(const struct revision *active, const struct commit_node *node)
{
    bool runs = node->runs == active->number;
    if (active->confirm_until_ms == 0 && active->number > node->runs &&
        node->refused != active->number)
        return (struct commit_task){COMMIT_ACTIVATE, active->number};
    if (active->confirm_until_ms && runs && !node->stays &&
        node->now_ms - node->since_ms >= active->confirm_within_ms)
        return (struct commit_task){COMMIT_UNDO, active->base};
    return (struct commit_task){COMMIT_REST, 0};
}

// It runs what its machine has not heard of since the start: all it knows is what it noted.
static struct commit_task next_by_notes(const struct commit_node *node)
{
    bool over = node->trial_ms && !node->stays && node->now_ms - node->since_ms >= node->trial_ms;
    return over ? (struct commit_task){COMMIT_UNDO, node->before}
                : (struct commit_task){COMMIT_REST, 0};
}

const char *commit_departed(const struct commit *commit, commit_belongs *belongs,
                            const void *context)
{
    uint32_t i = 0;
    while (i < commit->member_count && belongs(context, commit->members[i].name))
        i++;
    return i < commit->member_count ? commit->members[i].name : NULL;
}

uint64_t commit_awaited(const struct commit *commit, const char *node)
{
    const struct revision *proposed = history_find(commit, commit->proposed);
    return proposed && !history_answer(proposed, node) ? proposed->number : 0;
}

struct commit_task commit_next(const struct commit *commit, const struct commit_node *node)
{
    const struct revision *active = history_find(commit, commit->active);
    const struct member *member = history_member(commit, node->name);
    if (node->cut_off)
        return active && active->number >= node->runs ? next_alone(active, node)
                                                      : next_by_notes(node);
    if (!member || member->away || member->runs != node->runs || member->refused != node->refused)
        return (struct commit_task){COMMIT_REPORT, node->runs};
    if (commit_awaited(commit, node->name))
        return (struct commit_task){COMMIT_JUDGE, commit->proposed};
    if (active && node->runs != active->number && node->refused != active->number)
        return (struct commit_task){COMMIT_ACTIVATE, active->number};
    return (struct commit_task){COMMIT_REST, 0};
}
