// How far groups have read: kept, committed and fetched. A change is a record first, and is made
// when that lasts.
#include "storage/kafka/groups/groups_priv.h"

#define FETCH_GROUPS  8 // OffsetFetch's first version for several groups
#define ROOM_AT_FIRST 4u

// The position of a partition, or where it would be.
static uint32_t position_of(const struct group_topic *topic, int32_t index)
{
    uint32_t from = 0, to = topic->count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (topic->offsets[middle].index < index)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

struct group_topic *group_topic_find(const struct groups *groups, const struct group *group,
                                     struct span name)
{
    return group ? (struct group_topic *)group_name_find(groups, &group->topics, name) : NULL;
}

struct topic_offset *group_offset_find(const struct group_topic *topic, int32_t index)
{
    uint32_t at = topic ? position_of(topic, index) : 0;
    return topic && at < topic->count && topic->offsets[at].index == index ? &topic->offsets[at]
                                                                           : NULL;
}

static struct group_topic *add_topic(struct groups *groups, struct group *group, struct span name)
{
    struct group_topic *topic = group_allocate(groups, sizeof(*topic) + name.size);
    if (!topic)
        return NULL;
    uint8_t *at = (uint8_t *)(topic + 1);
    topic->name = (struct group_name){.owner = &group->topics, .text = group_copy(&at, name)};
    topic->next = group->topics;
    topic->link = &group->topics;
    if (topic->next)
        topic->next->link = &topic->next;
    group->topics = topic;
    group_name_add(groups, &topic->name);
    return topic;
}

static void remove_topic(struct groups *groups, struct group_topic *topic)
{
    *topic->link = topic->next;
    if (topic->next)
        topic->next->link = topic->link;
    group_name_remove(groups, &topic->name);
    group_free(groups, topic->offsets);
    group_free(groups, topic);
}

static struct topic_offset *add_offset(struct groups *groups, struct group_topic *topic,
                                       int32_t index)
{
    if (topic->count == topic->room) {
        uint32_t room = topic->room ? 2 * topic->room : ROOM_AT_FIRST;
        struct topic_offset *larger = group_allocate(groups, room * sizeof(*larger));
        if (!larger)
            return NULL;
        if (topic->count > 0)
            memcpy(larger, topic->offsets, topic->count * sizeof(*larger));
        group_free(groups, topic->offsets);
        topic->offsets = larger;
        topic->room = room;
    }
    uint32_t position = position_of(topic, index);
    struct topic_offset *added = &topic->offsets[position];
    memmove(added + 1, added, (topic->count - position) * sizeof(*added));
    *added = (struct topic_offset){.index = index};
    topic->count++;
    groups->figures.offsets++;
    return added;
}

bool group_offset_set(struct groups *groups, struct group *group, struct span name, int32_t index,
                      const struct kafka_offset_commit_value *value)
{
    struct span metadata = {0};
    if (value->metadata.size > 0 && !group_text_set(groups, &metadata, value->metadata))
        return false;
    struct group_topic *topic = group_topic_find(groups, group, name);
    topic = topic ? topic : add_topic(groups, group, name);
    struct topic_offset *offset = group_offset_find(topic, index);
    if (topic && !offset)
        offset = add_offset(groups, topic, index);
    if (!offset) {
        group_free(groups, metadata.data);
        if (topic && topic->count == 0)
            remove_topic(groups, topic);
        return false;
    }
    group_free(groups, offset->metadata.data);
    *offset = (struct topic_offset){
        .index = index,
        .leader_epoch = value->leader_epoch,
        .offset = value->committed_offset,
        .committed_ms = value->commit_timestamp_ms,
        .expires_ms = value->expire_timestamp_ms,
        .metadata = metadata,
    };
    return true;
}

void group_offset_remove(struct groups *groups, struct group *group, struct span name,
                         int32_t index)
{
    struct group_topic *topic = group_topic_find(groups, group, name);
    struct topic_offset *offset = group_offset_find(topic, index);
    if (!offset)
        return;
    group_free(groups, offset->metadata.data);
    topic->count--;
    groups->figures.offsets--;
    memmove(offset, offset + 1, (size_t)(topic->offsets + topic->count - offset) * sizeof(*offset));
    if (topic->count == 0)
        remove_topic(groups, topic);
}

void group_offsets_clear(struct groups *groups, struct group *group)
{
    while (group->topics)
        group_offset_remove(groups, group, group->topics->name.text,
                            group->topics->offsets[group->topics->count - 1].index);
}

// OffsetCommit

static enum kafka_error check_commit(struct groups *groups, struct group *group,
                                     const struct kafka_offset_commit_request *request,
                                     bool is_transactional)
{
    bool is_managed = request->generation_id >= 0 || request->member_id.size > 0 ||
                      request->group_instance_id.data;
    if (group->state == GROUP_DEAD)
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    if (group->state == GROUP_EMPTY && request->generation_id < 0)
        return KAFKA_ERROR_NONE; // who assigns partitions himself, or an administrator
    if (!is_managed)             // TxnOffsetCommit names no member before version 3
        return is_transactional ? KAFKA_ERROR_NONE : KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    struct member *member;
    enum kafka_error error =
        group_member_check(groups, group, request->member_id, request->group_instance_id, &member);
    if (error)
        return error;
    if (request->generation_id != group->generation)
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    if (is_transactional)
        return KAFKA_ERROR_NONE; // the producer is no sign of life of the member
    group_member_heard(groups, member);
    return group->state == GROUP_COMPLETING_REBALANCE ? KAFKA_ERROR_REBALANCE_IN_PROGRESS
                                                      : KAFKA_ERROR_NONE;
}

// `error` is the group's. A partition that does not exist has its own error regardless.
static enum kafka_error check_offset(struct groups *groups, const struct group *group,
                                     enum kafka_error error, struct span topic,
                                     const struct kafka_offset_commit_partition *partition)
{
    const struct groups_options *options = &groups->options;
    if (!options->has_partition(options->context, topic, partition->index))
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (error)
        return error;
    if (partition->committed_metadata.size > options->offset_metadata_bytes_max) {
        groups->figures.metadata_refused++;
        return KAFKA_ERROR_OFFSET_METADATA_TOO_LARGE;
    }
    if (groups->figures.offsets >= options->offsets_max &&
        !group_offset_find(group_topic_find(groups, group, topic), partition->index)) {
        groups->figures.offsets_refused++;
        return KAFKA_ERROR_INVALID_COMMIT_OFFSET_SIZE;
    }
    return KAFKA_ERROR_NONE;
}

// Versions 2 to 4 may name a retention time of their own; -1 selects the default. So does 0,
// which clients send when they leave the field unset.
static int64_t expiry_ms(const struct groups *groups, int64_t retention_ms)
{
    int64_t sum_ms;
    if (retention_ms <= 0)
        return -1;
    return __builtin_add_overflow(groups->now.unix_ms, retention_ms, &sum_ms) ? INT64_MAX : sum_ms;
}

// Fills in the results of a topic, and records of what is good.
static void commit_topic(struct groups *groups, struct group_write *write,
                         const struct principal *principal,
                         const struct kafka_offset_commit_topic *topic, enum kafka_error error,
                         int64_t expires_ms, struct kafka_partition_results *results)
{
    uint32_t count = topic->partitions.count;
    struct kafka_partition_result *items = group_arena_take(&write->arena, count, sizeof(*items));
    results->name = group_arena_copy(&write->arena, topic->name);
    results->partitions.items = items;
    results->partitions.count = count;
    enum kafka_error denied = error == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED
                                  ? error
                                  : (enum kafka_error)principal_check(principal, CONFIG_RIGHT_READ,
                                                                      CONFIG_TOPIC, topic->name);
    for (uint32_t i = 0; i < count && items; i++) {
        const struct kafka_offset_commit_partition *partition = &topic->partitions.items[i];
        enum kafka_error its =
            denied ? denied : check_offset(groups, write->group, error, topic->name, partition);
        items[i] = (struct kafka_partition_result){partition->index, (int16_t)its};
        struct kafka_offset_commit_value value = {
            .committed_offset = partition->committed_offset,
            .leader_epoch = partition->committed_leader_epoch,
            .metadata = partition->committed_metadata,
            .commit_timestamp_ms = partition->commit_timestamp_ms > 0
                                       ? partition->commit_timestamp_ms
                                       : groups->now.unix_ms,
            .expire_timestamp_ms = expires_ms,
        };
        if (!its)
            group_record_offset(write, write->group, topic->name, partition->index, &value);
    }
}

void group_commit_refuse(struct group_write *write, enum kafka_error error)
{
    const struct kafka_offset_commit_response *answer = write->answer;
    for (uint32_t i = 0; i < answer->topics.count; i++) {
        const struct kafka_partition_results *topic = &answer->topics.items[i];
        struct kafka_partition_result *items =
            (struct kafka_partition_result *)(uintptr_t)topic->partitions.items;
        for (uint32_t j = 0; j < topic->partitions.count; j++)
            if (!items[j].error_code)
                items[j].error_code = (int16_t)error;
    }
}

static void fail_commit(struct groups *groups, struct group_write *write)
{
    group_commit_refuse(write, KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
}

static bool names_a_partition(const struct groups_options *options,
                              const struct principal *principal,
                              const struct kafka_offset_commit_request *request)
{
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_offset_commit_topic *topic = &request->topics.items[i];
        if (!principal_may(principal, CONFIG_RIGHT_READ, CONFIG_TOPIC, topic->name))
            continue;
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            if (options->has_partition(options->context, topic->name,
                                       topic->partitions.items[k].index))
                return true;
    }
    return false;
}

struct group_write *group_commit_prepare(struct groups *groups,
                                         const struct kafka_offset_commit_request *request,
                                         bool is_transactional, struct groups_waiter *waiter)
{
    bool denied =
        principal_check(waiter->principal, CONFIG_RIGHT_READ, CONFIG_GROUP, request->group_id);
    struct group *group = denied ? NULL : group_find(groups, request->group_id);
    enum kafka_error error = KAFKA_ERROR_NONE;
    if (denied)
        error = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    else if (!names_a_partition(&groups->options, waiter->principal, request))
        error = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION; // and no group is created
    else if (!group && request->generation_id >= 0)
        error = KAFKA_ERROR_ILLEGAL_GENERATION;
    else if (!group && !(group = group_create(groups, request->group_id)))
        error = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    else
        error = check_commit(groups, group, request, is_transactional);
    size_t records = 0;
    for (uint32_t i = 0; i < request->topics.count && !error; i++)
        records += request->topics.items[i].partitions.count;
    struct kafka_offset_commit_response *answer;
    struct group_write *write =
        group_change_create(groups, group, records, sizeof(*answer), waiter);
    if (!write)
        return NULL;
    answer = write->answer;
    write->fail = fail_commit;
    int64_t expires_ms = expiry_ms(groups, request->retention_time_ms);
    struct kafka_partition_results *topics =
        group_arena_take(&write->arena, request->topics.count, sizeof(*topics));
    for (uint32_t i = 0; i < request->topics.count && topics; i++)
        commit_topic(groups, write, waiter->principal, &request->topics.items[i], error, expires_ms,
                     &topics[i]);
    if (topics)
        *answer = (struct kafka_offset_commit_response){.topics = {topics, request->topics.count}};
    return write;
}

void group_commit(struct groups *groups, const struct kafka_offset_commit_request *request,
                  struct groups_waiter *waiter)
{
    struct group_write *write = group_commit_prepare(groups, request, false, waiter);
    if (write)
        group_change_finish(groups, write);
}

// OffsetFetch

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
    told->partitions.items = items;
    told->partitions.count = count;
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
    told->topics.items = items;
    told->topics.count = count;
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
    answer.groups.items = items;
    answer.groups.count = count;
    if (waiter->version < FETCH_GROUPS) {
        struct kafka_offset_fetch_request_group wanted = {.group_id = request->group_id};
        struct kafka_offset_fetch_response_group told = {0};
        wanted.topics.items = request->topics.items;
        wanted.topics.count = request->topics.count;
        tell_group(&arena, waiter->principal, &wanted, &told);
        if (request->require_stable && !arena.failed)
            hide_unstable(groups, &told);
        answer.error_code = told.error_code;
        answer.topics.items = told.topics.items;
        answer.topics.count = told.topics.count;
    }
    waiter->answer(waiter, arena.failed ? NULL : &answer);
    group_arena_free(&arena);
}
