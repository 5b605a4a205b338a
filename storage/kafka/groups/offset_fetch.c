// OffsetFetch
#include "storage/kafka/groups/groups_priv.h"

#define FETCH_GROUPS 8 // OffsetFetch's first version for several groups

static struct kafka_offset_fetch_response_partition tell_offset(const struct group_topic *topic,
                                                                int32_t index)
{
    const struct topic_offset *offset = group_offset_find(topic, index);
    struct kafka_offset_fetch_response_partition told =
        kafka_offset_fetch_response_partition_default;
    told.index = index;
    told.committed_offset = offset ? offset->offset : -1;
    // Any epoch but 0 was copied from another cluster. The Java consumer would take it for the
    // partition's newest, and ignore all metadata until a leader has it (KIP-320).
    told.committed_leader_epoch = offset && offset->leader_epoch == 0 ? 0 : -1;
    told.metadata = offset && offset->metadata.data ? offset->metadata : span_of("", 0);
    return told;
}

static void tell_topic(struct group_arena *arena, const struct group_topic *topic, int16_t error,
                       const int32_t *indices, uint32_t count,
                       struct kafka_offset_fetch_response_topic *told)
{
    struct kafka_offset_fetch_response_partition *items =
        group_arena_take(arena, count, sizeof(*items));
    for (uint32_t i = 0; i < count && items; i++) {
        items[i] =
            tell_offset(error ? NULL : topic, indices ? indices[i] : topic->offsets[i].index);
        items[i].error_code = error;
    }
    KAFKA_ARRAY_SET(told->partitions, items, count);
}

static void tell_all(struct group_arena *arena, const struct principal *principal,
                     const struct group *group, struct kafka_offset_fetch_response_group *told)
{
    const struct group_topic *topic;
    uint32_t count = 0;
    for (topic = group ? group->topics : NULL; topic; topic = topic->next)
        count++;
    struct kafka_offset_fetch_response_topic *items =
        group_arena_take(arena, count, sizeof(*items));
    told->topics.items = items;
    for (topic = group && items ? group->topics : NULL; topic; topic = topic->next) {
        if (!principal_may(principal, CONFIG_RIGHT_DESCRIBE, CONFIG_TOPIC, topic->name.text))
            continue;
        items[told->topics.count].name = topic->name.text;
        tell_topic(arena, topic, KAFKA_ERROR_NONE, NULL, topic->count,
                   &items[told->topics.count++]);
    }
}

// Each partition repeats the group's error: versions 0 and 1 have no other field for it.
static void tell_some(struct group_arena *arena, const struct principal *principal,
                      const struct group *group,
                      const struct kafka_offset_fetch_request_topic *wanted, uint32_t count,
                      struct kafka_offset_fetch_response_group *told)
{
    struct kafka_offset_fetch_response_topic *items =
        group_arena_take(arena, count, sizeof(*items));
    KAFKA_ARRAY_SET(told->topics, items, count);
    for (uint32_t i = 0; i < count && items; i++) {
        items[i].name = wanted[i].name;
        int16_t error = told->error_code;
        if (!error)
            error = principal_check(principal, CONFIG_RIGHT_DESCRIBE, CONFIG_TOPIC, wanted[i].name);
        tell_topic(arena, group_topic_find(arena->groups, group, wanted[i].name), error,
                   wanted[i].partitions.items, wanted[i].partitions.count, &items[i]);
    }
}

// Without a list of topics, all are told.
static void tell_group(struct group_arena *arena, const struct principal *principal,
                       const struct kafka_offset_fetch_request_group *wanted,
                       struct kafka_offset_fetch_response_group *told)
{
    const struct group *group = group_find(arena->groups, wanted->group_id);
    told->group_id = wanted->group_id;
    told->error_code =
        principal_check(principal, CONFIG_RIGHT_DESCRIBE, CONFIG_GROUP, wanted->group_id);
    if (wanted->topics.items)
        tell_some(arena, principal, group, wanted->topics.items, wanted->topics.count, told);
    else if (!told->error_code)
        tell_all(arena, principal, group, told);
}

// Replaces the offsets that an open transaction is about to change with an error (KIP-447).
static void hide_unstable(const struct groups *groups,
                          const struct kafka_offset_fetch_response_group *told)
{
    const struct group *group = group_find(groups, told->group_id);
    for (uint32_t i = 0; group && group->changes > 0 && i < told->topics.count; i++) {
        const struct kafka_offset_fetch_response_topic *topic = &told->topics.items[i];
        struct kafka_offset_fetch_response_partition *items =
            (struct kafka_offset_fetch_response_partition *)(uintptr_t)topic->partitions.items;
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            if (!items[k].error_code &&
                group_offset_is_pending(groups, group, topic->name, items[k].index)) {
                items[k] = tell_offset(NULL, items[k].index);
                items[k].error_code = KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT;
            }
    }
}

void group_offsets_fetch(struct groups *groups, const struct kafka_offset_fetch_request *request,
                         struct groups_waiter *waiter)
{
    struct group_arena arena = {.groups = groups};
    struct kafka_offset_fetch_response answer = {0};
    uint32_t count = request->groups.count;
    struct kafka_offset_fetch_response_group *items =
        group_arena_take(&arena, count, sizeof(*items));
    for (uint32_t i = 0; i < count && items; i++)
        tell_group(&arena, waiter->principal, &request->groups.items[i], &items[i]);
    for (uint32_t i = 0; i < count && items && request->require_stable && !arena.failed; i++)
        hide_unstable(groups, &items[i]);
    KAFKA_ARRAY_SET(answer.groups, items, count);
    if (waiter->version < FETCH_GROUPS) {
        struct kafka_offset_fetch_request_group wanted = {.group_id = request->group_id};
        struct kafka_offset_fetch_response_group told = {0};
        KAFKA_ARRAY_SET(wanted.topics, request->topics.items, request->topics.count);
        tell_group(&arena, waiter->principal, &wanted, &told);
        if (request->require_stable && !arena.failed)
            hide_unstable(groups, &told);
        answer.error_code = told.error_code;
        KAFKA_ARRAY_SET(answer.topics, told.topics.items, told.topics.count);
    }
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}
