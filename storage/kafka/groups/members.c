// The members of a group, and what they are told: of a generation when all have joined it, and of
// their part when its leader has assigned it.
#include "storage/kafka/groups/groups_priv.h"

#define SKIPS_ASSIGNMENT 9 // JoinGroup's first version with skip_assignment

void group_join_refuse(struct groups_waiter *waiter, struct span member_id, enum kafka_error error)
{
    struct kafka_join_group_response answer = kafka_join_group_response_default;
    answer.error_code = (int16_t)error;
    answer.member_id = member_id;
    if (waiter)
        waiter->answer(waiter, &answer);
}

void group_sync_answer(struct groups *groups, struct member *member, enum kafka_error error)
{
    struct groups_waiter *waiter = group_waiter_release(&member->syncing);
    if (!waiter)
        return;
    group_member_heard(groups, member);
    struct kafka_sync_group_response answer = {.error_code = (int16_t)error};
    if (!error) {
        answer.protocol_type = member->group->protocol_type;
        answer.protocol_name = member->group->protocol;
        answer.assignment = member->assignment;
    }
    waiter->answer(waiter, &answer);
}

struct span group_member_metadata(const struct member *member, struct span protocol)
{
    for (uint32_t i = 0; i < member->protocols.count; i++)
        if (span_equal(member->protocols.items[i].name, protocol))
            return member->protocols.items[i].metadata;
    return (struct span){0};
}

static void list_members(struct group_arena *arena, const struct group *group,
                         struct kafka_join_group_response *answer)
{
    struct kafka_join_group_member *items =
        group_arena_take(arena, group->member_count, sizeof(*items));
    answer->members.items = items;
    for (const struct member *member = group->members; member && items; member = member->next)
        if (group_member_has_joined(member))
            items[answer->members.count++] =
                (struct kafka_join_group_member){member->name.text, member->instance_id,
                                                 group_member_metadata(member, group->protocol)};
}

// Tells a member of the generation that there is, and its leader of all members. A leader that was
// started anew finds a stable group: it has nothing to assign, and would not know that before
// version 9 if it were told that it leads (KIP-814). It is told its previous id instead, by which
// some clients recognize that they must still watch the group's topics.
void group_join_answer(struct groups *groups, struct member *member)
{
    struct group *group = member->group;
    struct groups_waiter *waiter = group_waiter_release(&member->joining);
    if (!waiter)
        return;
    group_member_heard(groups, member);
    bool leads = member == group->leader, skips = leads && group->state == GROUP_STABLE;
    bool unaware = skips && waiter->version < SKIPS_ASSIGNMENT;
    struct kafka_join_group_response answer = {
        .generation_id = group->generation,
        .protocol_type = group->protocol_type,
        .protocol_name = group->protocol,
        .leader = unaware ? member->replaced_id : group->leader->name.text,
        .skip_assignment = skips && !unaware,
        .member_id = member->name.text,
    };
    struct group_arena arena = {.groups = groups};
    if (leads && !unaware)
        list_members(&arena, group, &answer);
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}

struct member *group_member_find(const struct groups *groups, const struct group *group,
                                 struct span id)
{
    return group ? (struct member *)group_name_find(groups, group, id) : NULL;
}

struct member *group_member_find_instance(const struct group *group, struct span instance_id)
{
    struct member *member = group ? group->members : NULL;
    while (member && (!member->instance_id.data || !span_equal(member->instance_id, instance_id)))
        member = member->next;
    return member;
}

// A stored id may be out of date: a static member that restarts during a rebalance gets its new id
// before the group is stored. Fencing is fatal for a client, so only an id that is in use fences.
// With UNKNOWN_MEMBER_ID the client joins again and takes the place of the stored member.
static enum kafka_error refuse_instance(const struct group *group, struct span instance_id)
{
    const struct member *holder = group_member_find_instance(group, instance_id);
    return holder && !holder->is_only_stored ? KAFKA_ERROR_FENCED_INSTANCE_ID
                                             : KAFKA_ERROR_UNKNOWN_MEMBER_ID;
}

enum kafka_error group_member_check(const struct groups *groups, const struct group *group,
                                    struct span member_id, struct span instance_id,
                                    struct member **found)
{
    if (group && group->state == GROUP_DEAD)
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    struct member *member = group_member_find(groups, group, member_id);
    bool is_known = member && group_member_has_joined(member);
    if (instance_id.data && !(is_known && span_equal(member->instance_id, instance_id)))
        return refuse_instance(group, instance_id);
    if (is_known)
        member->is_only_stored = false;
    *found = member;
    return is_known ? KAFKA_ERROR_NONE : KAFKA_ERROR_UNKNOWN_MEMBER_ID;
}

void group_member_heard(struct groups *groups, struct member *member)
{
    timer_start(&groups->wheel, &member->session,
                group_after_ms(groups, member->session_timeout_ms));
}

struct member *group_member_create(struct groups *groups, struct group *group,
                                   const struct kafka_group_metadata_member *like)
{
    size_t size = like->member_id.size + like->group_instance_id.size + like->client_id.size +
                  like->client_host.size;
    struct member *member = group_allocate(groups, sizeof(*member) + size);
    if (!member)
        return NULL;
    uint8_t *at = (uint8_t *)(member + 1);
    member->name = (struct group_name){.owner = group, .text = group_copy(&at, like->member_id)};
    member->instance_id = group_copy(&at, like->group_instance_id);
    member->client_id = group_copy(&at, like->client_id);
    member->client_host = group_copy(&at, like->client_host);
    member->session_timeout_ms = like->session_timeout_ms;
    member->rebalance_timeout_ms = like->rebalance_timeout_ms;
    member->group = group;
    member->link = group->members_end;
    *group->members_end = member;
    group->members_end = &member->next;
    group->member_count++;
    groups->figures.members++;
    group_name_add(groups, &member->name);
    timer_init(&member->session, groups->session_due);
    return member;
}

void group_member_remove(struct groups *groups, struct member *member)
{
    struct group *group = member->group;
    group_join_refuse(group_waiter_release(&member->joining), (struct span){0},
                      KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    group_sync_answer(groups, member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    timer_cancel(&groups->wheel, &member->session);
    group_name_remove(groups, &member->name);
    *member->link = member->next;
    *(member->next ? &member->next->link : &group->members_end) = member->link;
    if (group->leader == member)
        group->leader = NULL;
    group->member_count--;
    groups->figures.members--;
    group_free(groups, member->protocols.items);
    group_free(groups, member->assignment.data);
    group_free(groups, member->replaced_id.data);
    group_free(groups, member);
}

void group_members_clear(struct groups *groups, struct group *group)
{
    while (group->members) {
        group_waiter_release(&group->members->joining);
        group_waiter_release(&group->members->syncing);
        group_member_remove(groups, group->members);
    }
}

bool group_member_offer(struct groups *groups, struct member *member,
                        const struct kafka_join_group_protocol *items, uint32_t count)
{
    size_t size = count * sizeof(*items);
    for (uint32_t i = 0; i < count; i++)
        size += items[i].name.size + items[i].metadata.size;
    struct kafka_join_group_protocol *copies = group_allocate(groups, size);
    if (!copies)
        return false;
    uint8_t *at = (uint8_t *)(copies + count);
    for (uint32_t i = 0; i < count; i++) {
        copies[i].name = group_copy(&at, items[i].name);
        copies[i].metadata = group_copy(&at, items[i].metadata);
    }
    group_free(groups, member->protocols.items);
    member->protocols = (struct group_protocols){copies, count};
    return true;
}

// Members are told of a generation before it is stored, which it is when its leader has assigned
// the work. Those that began after the stored one are not to come again with other members.
bool group_members_restore(struct groups *groups, struct group *group,
                           const struct kafka_group_metadata_value *value)
{
    group_members_clear(groups, group);
    group->generation = value->generation_id;
    group->unstored = GENERATIONS_UNSTORED;
    group->emptied_ms = value->state_timestamp_ms;
    bool done = group_text_set(groups, &group->protocol_type, value->protocol_type) &&
                group_text_set(groups, &group->protocol, value->protocol_name);
    for (uint32_t i = 0; i < value->members.count && done; i++) {
        const struct kafka_group_metadata_member *item = &value->members.items[i];
        struct kafka_join_group_protocol protocol = {value->protocol_name, item->subscription};
        struct member *member = group_member_create(groups, group, item);
        done = member && group_member_offer(groups, member, &protocol, 1) &&
               group_text_set(groups, &member->assignment, item->assignment);
        if (member)
            member->is_only_stored = true;
    }
    struct member *leader = group_member_find(groups, group, value->leader);
    group->leader = leader ? leader : group->members;
    group->state = group->members ? GROUP_STABLE : GROUP_EMPTY;
    return done;
}
