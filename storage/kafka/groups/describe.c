// What administrators see of groups.
#include <strings.h>

#include "storage/kafka/groups/groups_priv.h"

#define GROUP_TYPE "classic" // the only one that there is (KIP-848 has others)

const char *group_state_name(enum group_state state)
{
    static const char *const names[] = {
#define GROUP_STATE_NAME(name, text) [name] = text,
        GROUP_STATE_LIST(GROUP_STATE_NAME)
#undef GROUP_STATE_NAME
    };
    return names[state];
}

static struct span state_name(enum group_state state)
{
    return span_of_string(group_state_name(state));
}

static void describe_members(struct group_arena *arena, const struct group *group,
                             struct kafka_described_group *told)
{
    struct kafka_described_group_member *items =
        group_arena_take(arena, group->member_count, sizeof(*items));
    bool is_stable = group->state == GROUP_STABLE; // else the assignments are outdated
    told->members.items = items;
    for (const struct member *member = group->members; member && items; member = member->next)
        if (group_member_has_joined(member))
            items[told->members.count++] = (struct kafka_described_group_member){
                .member_id = member->name.text,
                .group_instance_id = member->instance_id,
                .client_id = member->client_id,
                .client_host = member->client_host,
                .member_metadata =
                    is_stable ? group_member_metadata(member, group->protocol) : (struct span){0},
                .member_assignment = is_stable ? member->assignment : (struct span){0},
            };
}

// A group that there is not is a dead one.
static void describe(struct group_arena *arena, struct span id, struct kafka_described_group *told)
{
    const struct group *group = group_find(arena->groups, id);
    told->group_state = state_name(group ? group->state : GROUP_DEAD);
    if (!group)
        return;
    told->protocol_type = group->protocol_type;
    if (group->state == GROUP_STABLE)
        told->protocol_data = group->protocol;
    describe_members(arena, group, told);
}

void group_describe(struct groups *groups, const struct kafka_describe_groups_request *request,
                    struct groups_waiter *waiter)
{
    struct group_arena arena = {.groups = groups};
    uint32_t count = request->groups.count;
    struct kafka_described_group *items = group_arena_take(&arena, count, sizeof(*items));
    for (uint32_t i = 0; i < count && !arena.failed; i++) {
        struct span id = request->groups.items[i];
        items[i] = kafka_described_group_default;
        items[i].group_id = id;
        items[i].error_code =
            principal_check(waiter->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_GROUP, id);
        if (items[i].error_code)
            continue;
        describe(&arena, id, &items[i]);
        if (request->include_authorized_operations)
            items[i].authorized_operations =
                principal_operations(waiter->principal, CONFIG_GROUP, id);
    }
    struct kafka_describe_groups_response answer = {.groups = {items, count}};
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}

// An empty filter lets everything through. Clients write these words as they like.
static bool passes(struct span word, const struct span *filter, uint32_t count)
{
    bool found = count == 0;
    for (uint32_t i = 0; i < count && !found; i++)
        found = filter[i].size == word.size &&
                strncasecmp((const char *)filter[i].data, (const char *)word.data, word.size) == 0;
    return found;
}

void group_list(struct groups *groups, const struct kafka_list_groups_request *request,
                struct groups_waiter *waiter)
{
    struct group_arena arena = {.groups = groups};
    struct kafka_listed_group *items =
        group_arena_take(&arena, groups->figures.groups, sizeof(*items));
    struct kafka_list_groups_response answer = {.groups = {items, 0}};
    bool any = items && passes(span_of_string(GROUP_TYPE), request->types_filter.items,
                               request->types_filter.count);
    for (const struct group *group = any ? groups->first : NULL; group; group = group->next) {
        struct span state = state_name(group->state);
        if (passes(state, request->states_filter.items, request->states_filter.count) &&
            principal_may(waiter->principal, CONFIG_RIGHT_DESCRIBE, CONFIG_GROUP, group->name.text))
            items[answer.groups.count++] = (struct kafka_listed_group){
                group->name.text, group->protocol_type, state, span_of_string(GROUP_TYPE)};
    }
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}
