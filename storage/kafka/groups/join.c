// What members ask: to join a group, for their part of the work, to be known to live, to leave.
#include <stdio.h>

#include "storage/kafka/groups/groups_priv.h"

#define CLIENT_ID_MAX     255u
#define MEMBER_ID_MAX     (CLIENT_ID_MAX + 38u)
#define REQUIRES_ID       4 // JoinGroup's first version in which members join by an id (KIP-394)
#define LEAVES_BY_MEMBERS 3 // LeaveGroup's first version for several

// The check comes first, so that no error shows whether the group exists.
static enum kafka_error check_right(const struct groups_waiter *waiter, struct span group_id)
{
    return principal_check(waiter->principal, CONFIG_RIGHT_READ, CONFIG_GROUP, group_id);
}

// `member` is who joins anew, or the one whose place a static member takes; NULL: a new one.
static enum kafka_error check_join(struct groups *groups, const struct group *group,
                                   const struct kafka_join_group_request *request,
                                   struct member **member)
{
    const struct groups_options *options = &groups->options;
    bool has_id = request->member_id.size > 0, is_static = request->group_instance_id.data;
    if (request->group_id.size == 0)
        return KAFKA_ERROR_INVALID_GROUP_ID;
    if (request->session_timeout_ms < options->session_timeout_ms_min ||
        request->session_timeout_ms > options->session_timeout_ms_max)
        return KAFKA_ERROR_INVALID_SESSION_TIMEOUT;
    if (group && group->state == GROUP_DEAD)
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    if (has_id)
        *member = group_member_find(groups, group, request->member_id);
    else if (is_static)
        *member = group_member_find_instance(group, request->group_instance_id);
    if (has_id && (!*member || group_member_has_joined(*member) || is_static)) {
        enum kafka_error error = group_member_check(groups, group, request->member_id,
                                                    request->group_instance_id, member);
        if (error)
            return error;
    }
    if (!group_protocols_fit(group, *member, request))
        return KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    if (!*member && group && group->member_count >= options->group_members_max) {
        groups->figures.members_refused++;
        return KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
    }
    return KAFKA_ERROR_NONE;
}

// The client's id, if it is not too long, and a random UUID (RFC 9562).
static struct span make_member_id(struct groups *groups, struct span client, char *id)
{
    uint64_t high = random_next(&groups->random), low = random_next(&groups->random);
    int size = client.size > CLIENT_ID_MAX ? 0 : (int)client.size;
    int length = snprintf(id, MEMBER_ID_MAX, "%.*s-%08x-%04x-4%03x-%04x-%012llx", size,
                          size ? (const char *)client.data : "", (unsigned)(high >> 32),
                          (unsigned)(high >> 16 & 0xffff), (unsigned)(high & 0xfff),
                          (unsigned)(low >> 48 & 0x3fff) | 0x8000,
                          (unsigned long long)(low & 0xffffffffffff));
    return span_of(id, (size_t)length);
}

static struct member *create_joining(struct groups *groups, struct group *group,
                                     const struct kafka_request *request, struct span client_host)
{
    const struct kafka_join_group_request *join = request->join_group;
    struct span instance_id = join->group_instance_id;
    char id[MEMBER_ID_MAX];
    struct kafka_group_metadata_member like = {
        .member_id =
            make_member_id(groups, instance_id.data ? instance_id : request->header.client_id, id),
        .group_instance_id = instance_id,
        .client_id = request->header.client_id,
        .client_host = client_host,
        .session_timeout_ms = join->session_timeout_ms,
    };
    return group_member_create(groups, group, &like);
}

// A static member that was started anew has another id; the old one is fenced (KIP-345).
static void take_place(struct groups *groups, struct member *member, struct member *old)
{
    struct group *group = member->group;
    member->assignment = old->assignment;
    old->assignment = (struct span){0};
    if (group->leader == old) {
        group->leader = member;
        group_text_set(groups, &member->replaced_id, old->name.text); // empty without memory
    }
    group_join_refuse(group_waiter_release(&old->joining), old->name.text,
                      KAFKA_ERROR_FENCED_INSTANCE_ID);
    group_sync_answer(groups, old, KAFKA_ERROR_FENCED_INSTANCE_ID);
    group_member_remove(groups, old);
}

static bool update_member(struct groups *groups, struct member *member, const struct member *old,
                          const struct kafka_join_group_request *request)
{
    struct group *group = member->group;
    if (!group_has_others(group, old) &&
        !group_text_set(groups, &group->protocol_type, request->protocol_type))
        return false;
    if (!group_member_offer(groups, member, request->protocols.items, request->protocols.count))
        return false;
    member->session_timeout_ms = request->session_timeout_ms;
    member->rebalance_timeout_ms = request->rebalance_timeout_ms < 0
                                       ? request->session_timeout_ms
                                       : request->rebalance_timeout_ms;
    return true;
}

static bool is_unchanged(const struct member *member,
                         const struct kafka_join_group_request *request)
{
    bool same = member->protocols.count == request->protocols.count;
    for (uint32_t i = 0; i < member->protocols.count && same; i++)
        same =
            span_equal(member->protocols.items[i].name, request->protocols.items[i].name) &&
            span_equal(member->protocols.items[i].metadata, request->protocols.items[i].metadata);
    return same;
}

// A member that wants what it wanted is told of the generation that there is: it may not have heard
// of it. But a leader that joins a stable group wants to assign anew.
static bool is_told_again(const struct member *member,
                          const struct kafka_join_group_request *request)
{
    const struct group *group = member->group;
    return is_unchanged(member, request) &&
           (group->state == GROUP_COMPLETING_REBALANCE ||
            (group->state == GROUP_STABLE && member != group->leader));
}

// Of two requests of a member, the earlier one is answered now.
static void hold_joining(struct member *member, struct groups_waiter *waiter)
{
    group_join_refuse(group_waiter_release(&member->joining), member->name.text,
                      KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    group_waiter_hold(&member->joining, waiter);
}

// A member waits for the next generation. One that was started anew needs none, if the others go on
// as they did: it only has to be known by its new id.
static void await_generation(struct groups *groups, struct member *member, bool is_replacement,
                             struct groups_waiter *waiter)
{
    struct group *group = member->group;
    hold_joining(member, waiter);
    group_member_heard(groups, member);
    group->has_newcomer = true;
    if (group->state == GROUP_PREPARING_REBALANCE)
        return group_joining_check(groups, group);
    bool goes_on = is_replacement && group->state == GROUP_STABLE &&
                   span_equal(group_protocol_elect(group), group->protocol);
    if (!goes_on || !group_members_tell(groups, group))
        group_rebalance(groups, group);
}

// Lets a member in, for `old` if that is another one; or says why it is not.
static enum kafka_error enter(struct groups *groups, struct member *member, struct member *old,
                              const struct kafka_join_group_request *request,
                              struct groups_waiter *waiter)
{
    if (!old && !member->instance_id.data && waiter->version >= REQUIRES_ID) {
        group_member_heard(groups, member);
        return KAFKA_ERROR_MEMBER_ID_REQUIRED;
    }
    if (member == old && is_told_again(member, request)) {
        hold_joining(member, waiter);
        group_join_answer(groups, member);
        return KAFKA_ERROR_NONE;
    }
    if (!update_member(groups, member, old, request)) {
        if (member != old)
            group_member_remove(groups, member);
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    }
    bool is_replacement = old && old != member;
    if (is_replacement)
        take_place(groups, member, old);
    await_generation(groups, member, is_replacement, waiter);
    return KAFKA_ERROR_NONE;
}

void group_join(struct groups *groups, const struct kafka_request *request, struct span client_host,
                struct groups_waiter *waiter)
{
    const struct kafka_join_group_request *join = request->join_group;
    struct group *group = group_find(groups, join->group_id);
    struct member *member = NULL, *old = NULL;
    enum kafka_error error = check_right(waiter, join->group_id);
    if (error)
        return group_join_refuse(waiter, (struct span){0}, error);
    error = check_join(groups, group, join, &old);
    if (error)
        return group_join_refuse(waiter, join->member_id, error);
    group = group ? group : group_create(groups, join->group_id);
    if (join->member_id.size > 0)
        member = old;
    else if (group)
        member = create_joining(groups, group, request, client_host);
    error =
        member ? enter(groups, member, old, join, waiter) : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    bool is_named = error == KAFKA_ERROR_MEMBER_ID_REQUIRED;
    if (error)
        group_join_refuse(waiter, is_named ? member->name.text : join->member_id, error);
}

static enum kafka_error check_sync(const struct groups *groups, const struct group *group,
                                   const struct kafka_sync_group_request *request,
                                   struct member **member)
{
    if (request->group_id.size == 0)
        return KAFKA_ERROR_INVALID_GROUP_ID;
    enum kafka_error error =
        group_member_check(groups, group, request->member_id, request->group_instance_id, member);
    if (error)
        return error;
    if (request->generation_id != group->generation)
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    // KIP-559
    if ((request->protocol_type.data &&
         !span_equal(request->protocol_type, group->protocol_type)) ||
        (request->protocol_name.data && !span_equal(request->protocol_name, group->protocol)))
        return KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    return group->state == GROUP_PREPARING_REBALANCE ? KAFKA_ERROR_REBALANCE_IN_PROGRESS
                                                     : KAFKA_ERROR_NONE;
}

// Whom the leader forgot gets nothing.
static bool assign(struct groups *groups, struct group *group,
                   const struct kafka_sync_group_request *request)
{
    bool done = true;
    for (struct member *member = group->members; member; member = member->next)
        group_text_set(groups, &member->assignment, (struct span){0});
    for (uint32_t i = 0; i < request->assignments.count && done; i++) {
        const struct kafka_sync_group_assignment *item = &request->assignments.items[i];
        struct member *member = group_member_find(groups, group, item->member_id);
        done = !member || group_text_set(groups, &member->assignment, item->assignment);
    }
    return done;
}

void group_sync(struct groups *groups, const struct kafka_sync_group_request *request,
                struct groups_waiter *waiter)
{
    struct group *group = group_find(groups, request->group_id);
    struct member *member;
    enum kafka_error error = check_right(waiter, request->group_id);
    if (!error)
        error = check_sync(groups, group, request, &member);
    if (error) {
        struct kafka_sync_group_response answer = {.error_code = (int16_t)error};
        waiter->answer(waiter, &answer);
        return;
    }
    group_sync_answer(groups, member, KAFKA_ERROR_REBALANCE_IN_PROGRESS); // an earlier request
    group_waiter_hold(&member->syncing, waiter);
    member->owes_sync = false;
    if (group->state == GROUP_STABLE)
        group_sync_answer(groups, member, KAFKA_ERROR_NONE);
    else if (member == group->leader) {
        // A shortage of memory passes, but a record that is too large would be so again.
        uint64_t too_large = groups->figures.records_refused;
        if (!assign(groups, group, request) || !group_members_tell(groups, group))
            group_settle(groups, group,
                         groups->figures.records_refused > too_large
                             ? KAFKA_ERROR_UNKNOWN_SERVER_ERROR
                             : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
    }
}

void group_heartbeat(struct groups *groups, const struct kafka_heartbeat_request *request,
                     struct groups_waiter *waiter)
{
    const struct group *group = group_find(groups, request->group_id);
    struct member *member;
    enum kafka_error error = check_right(waiter, request->group_id);
    if (!error && request->group_id.size == 0)
        error = KAFKA_ERROR_INVALID_GROUP_ID;
    if (!error)
        error = group_member_check(groups, group, request->member_id, request->group_instance_id,
                                   &member);
    if (!error && request->generation_id != group->generation)
        error = KAFKA_ERROR_ILLEGAL_GENERATION;
    if (!error) {
        group_member_heard(groups, member);
        if (group->state == GROUP_PREPARING_REBALANCE)
            error = KAFKA_ERROR_REBALANCE_IN_PROGRESS;
    }
    struct kafka_heartbeat_response answer = {.error_code = (int16_t)error};
    waiter->answer(waiter, &answer);
}

// An administrator removes a static member by its instance alone.
static enum kafka_error leave(struct groups *groups, const struct group *group,
                              struct span member_id, struct span instance_id)
{
    struct member *member = member_id.size == 0 && instance_id.data
                                ? group_member_find_instance(group, instance_id)
                                : group_member_find(groups, group, member_id);
    if (!member || (member_id.size > 0 && group_member_has_joined(member))) {
        enum kafka_error error = group_member_check(groups, group, member_id, instance_id, &member);
        if (error)
            return error;
    }
    group_member_drop(groups, member);
    return KAFKA_ERROR_NONE;
}

void group_leave(struct groups *groups, const struct kafka_leave_group_request *request,
                 struct groups_waiter *waiter)
{
    const struct group *group = group_find(groups, request->group_id);
    struct group_arena arena = {.groups = groups};
    struct kafka_leave_group_response answer = {0};
    if (check_right(waiter, request->group_id))
        answer.error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    else if (request->group_id.size == 0)
        answer.error_code = KAFKA_ERROR_INVALID_GROUP_ID;
    else if (group && group->state == GROUP_DEAD)
        answer.error_code = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    if (answer.error_code)
        return waiter->answer(waiter, &answer);
    uint32_t count = request->members.count;
    struct kafka_leave_group_result *results = group_arena_take(&arena, count, sizeof(*results));
    if (waiter->version < LEAVES_BY_MEMBERS)
        answer.error_code = (int16_t)leave(groups, group, request->member_id, (struct span){0});
    for (uint32_t i = 0; i < count && results; i++) {
        const struct kafka_leave_group_member *item = &request->members.items[i];
        results[i] = (struct kafka_leave_group_result){
            item->member_id, item->group_instance_id,
            (int16_t)leave(groups, group, item->member_id, item->group_instance_id)};
    }
    KAFKA_ARRAY_SET(answer.members, results, count);
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}
