// How the members of a group assign partitions among themselves: each offers some protocols, in the
// order in which it likes them, and one that all know is elected.
#include "storage/kafka/groups/groups_priv.h"

// The bit of the protocol among `taken` of `offered` that has this name, or 0.
static uint32_t find_taken(const struct kafka_join_group_protocol *offered, uint32_t taken,
                           struct span name)
{
    while (taken && !span_equal(offered[__builtin_ctz(taken)].name, name))
        taken &= taken - 1;
    return taken & -taken;
}

// Which of `offered`, a bit each, all members but one take.
static uint32_t find_common(const struct group *group, const struct member *but,
                            const struct kafka_join_group_protocol *offered, uint32_t count)
{
    uint32_t common = (1u << count) - 1;
    for (const struct member *member = group->members; member && common; member = member->next) {
        if (member == but || !group_member_has_joined(member))
            continue;
        uint32_t its = 0;
        for (uint32_t i = 0; i < member->protocols.count; i++)
            its |= find_taken(offered, common, member->protocols.items[i].name);
        common = its;
    }
    return common;
}

struct span group_protocol_elect(const struct group *group)
{
    const struct group_protocols *offered = &group->leader->protocols;
    uint32_t common = find_common(group, NULL, offered->items, offered->count);
    uint32_t votes[GROUP_PROTOCOLS_MAX] = {0}, best = 0;
    CHECK(common);
    for (const struct member *member = group->members; member; member = member->next) {
        uint32_t choice = 0;
        for (uint32_t i = 0; i < member->protocols.count && !choice; i++)
            choice = find_taken(offered->items, common, member->protocols.items[i].name);
        if (choice)
            votes[__builtin_ctz(choice)]++;
    }
    for (uint32_t i = 1; i < offered->count; i++)
        best = votes[i] > votes[best] ? i : best;
    return offered->items[best].name;
}

bool group_has_others(const struct group *group, const struct member *but)
{
    const struct member *member = group ? group->members : NULL;
    while (member && (member == but || !group_member_has_joined(member)))
        member = member->next;
    return member;
}

bool group_protocols_fit(const struct group *group, const struct member *member,
                         const struct kafka_join_group_request *request)
{
    uint32_t count = request->protocols.count;
    if (count == 0 || count > GROUP_PROTOCOLS_MAX || request->protocol_type.size == 0)
        return false;
    return !group_has_others(group, member) ||
           (span_equal(group->protocol_type, request->protocol_type) &&
            find_common(group, member, request->protocols.items, count));
}
