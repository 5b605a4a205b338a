#include "storage/kafka/groups/lag.h"

#include "storage/kafka/groups/coordinator.h"
#include "storage/kafka/groups/groups_priv.h"

static uint64_t visit_topic(const struct store *store, const struct group_topic *topic,
                            const struct lag_visitor *visitor)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < topic->count; i++) {
        const struct topic_offset *committed = &topic->offsets[i];
        const struct partition *partition =
            partitions_find(store->partitions, topic->name.text, (uint32_t)committed->index);
        if (!partition || committed->offset < 0) // clients commit -1 to mean "no offset"
            continue;
        struct store_offsets ends = partition_offsets(partition);
        uint64_t from = (uint64_t)committed->offset;
        from = MAX(ends.first, from);
        const struct lag_partition item = {.topic = topic->name.text,
                                           .index = (uint32_t)committed->index,
                                           .committed_offset = committed->offset,
                                           .next_offset = ends.next,
                                           .lag = from < ends.next ? ends.next - from : 0};
        if (visitor->partition)
            visitor->partition(visitor->context, &item);
        total += item.lag;
    }
    return total;
}

static void visit_group(const struct store *store, const struct group *group,
                        const struct lag_visitor *visitor)
{
    struct lag_group item = {.id = group->name.text,
                             .state = group_state_name(group->state),
                             .members = group->member_count};
    for (const struct group_topic *topic = group->topics; topic; topic = topic->next) {
        uint64_t lag = visit_topic(store, topic, visitor);
        if (visitor->topic)
            visitor->topic(visitor->context, item.id, topic->name.text, lag);
        item.topics++;
        item.lag += lag;
    }
    if (visitor->group)
        visitor->group(visitor->context, &item);
}

void coordinator_visit_lag(const struct coordinator *coordinator, const struct span *id,
                           const struct lag_visitor *visitor)
{
    const struct groups *groups = coordinator_groups(coordinator);
    for (const struct group *group = id ? group_find(groups, *id) : groups->first; group;
         group = id ? NULL : group->next)
        visit_group(coordinator_store(coordinator), group, visitor);
}
