// What is forgotten: offsets and groups that somebody deletes, or that nobody has needed for long.
// All of it by tombstones in the log, and when these last.
#include "base/bytes/cursor.h"
#include "base/number.h"
#include "storage/kafka/groups/groups_priv.h"

// Marks the topics of `owner` that a subscription names. ConsumerProtocolSubscription.json begins
// with a version and the topic names. Returns false if the subscription is malformed.
static bool mark_subscription(const struct groups *groups, const void *owner,
                              struct span subscription)
{
    struct cursor cursor = cursor_of(subscription);
    cursor_be16(&cursor);
    for (uint32_t left = cursor_be32(&cursor); left > 0 && !cursor.failed; left--) {
        size_t size = cursor_be16(&cursor);
        const uint8_t *name = cursor_take(&cursor, size);
        struct group_name *topic =
            name ? group_name_find(groups, owner, span_of(name, size)) : NULL;
        if (topic)
            ((struct group_topic *)topic)->is_subscribed = true;
    }
    return !cursor.failed;
}

// Returns false if a subscription is malformed. As in Kafka, the group then counts as subscribed
// to every topic.
static bool mark_subscribed(const struct groups *groups, const struct group *group,
                            const void *owner)
{
    for (const struct member *member = group->members; member; member = member->next)
        for (uint32_t i = 0; i < member->protocols.count; i++)
            if (!mark_subscription(groups, owner, member->protocols.items[i].metadata))
                return false;
    return true;
}

static bool is_consumer_group(const struct group *group)
{
    return span_equal(group->protocol_type, span_of("consumer", 8));
}

// Returns false if no offset may expire now. During a rebalance, members have yet to join.
static bool find_subscribed(const struct groups *groups, const struct group *group)
{
    if (group->state != GROUP_EMPTY && !(group->state == GROUP_STABLE && is_consumer_group(group)))
        return false;
    for (struct group_topic *topic = group->topics; topic; topic = topic->next)
        topic->is_subscribed = false;
    return mark_subscribed(groups, group, &group->topics);
}

// OffsetDelete

// Returns an entry for each requested topic, or NULL if there is no memory. The group may have no
// offsets of a topic, so the entries are in the table of names while subscriptions are read.
static const struct group_topic *find_requested(struct groups *groups, struct group_write *write,
                                                const struct kafka_offset_delete_request *request)
{
    uint32_t count = request->topics.count;
    struct group_topic *topics = group_arena_take(&write->arena, count, sizeof(*topics));
    if (!topics)
        return NULL;
    for (uint32_t i = 0; i < count; i++) {
        topics[i].name.text = request->topics.items[i].name;
        if (group_name_find(groups, write, topics[i].name.text))
            continue;
        topics[i].name.owner = write;
        group_name_add(groups, &topics[i].name);
    }
    bool is_known = mark_subscribed(groups, write->group, write);
    for (uint32_t i = count; i-- > 0;) { // the first entry of a name is removed last
        const struct group_topic *first =
            (struct group_topic *)group_name_find(groups, write, topics[i].name.text);
        topics[i].is_subscribed = !is_known || first->is_subscribed;
        if (first == &topics[i])
            group_name_remove(groups, &topics[i].name);
    }
    return topics;
}

static void delete_offsets(struct groups *groups, struct group_write *write,
                           const struct principal *principal,
                           const struct kafka_offset_delete_topic *request, bool is_read,
                           struct kafka_partition_results *results)
{
    const struct group_topic *topic = group_topic_find(groups, write->group, request->name);
    uint32_t count = request->partitions.count;
    struct kafka_partition_result *items = group_arena_take(&write->arena, count, sizeof(*items));
    results->name = group_arena_copy(&write->arena, request->name);
    KAFKA_ARRAY_SET(results->partitions, items, count);
    int16_t denied = principal_check(principal, CONFIG_RIGHT_READ, CONFIG_TOPIC, request->name);
    for (uint32_t i = 0; i < count && items; i++) {
        int32_t index = request->partitions.items[i];
        items[i].index = index;
        items[i].error_code = is_read ? KAFKA_ERROR_GROUP_SUBSCRIBED_TO_TOPIC : KAFKA_ERROR_NONE;
        if (denied)
            items[i].error_code = denied;
        else if (!groups->options.has_partition(groups->options.context, request->name, index))
            items[i].error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        if (!items[i].error_code && group_offset_find(topic, index))
            group_record_offset(write, write->group, request->name, index, NULL);
    }
}

static void fail_offset_delete(struct groups *groups, struct group_write *write)
{
    struct kafka_offset_delete_response *answer = write->answer;
    answer->error_code = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
}

void group_offsets_delete(struct groups *groups, const struct kafka_offset_delete_request *request,
                          struct groups_waiter *waiter)
{
    bool denied =
        principal_check(waiter->principal, CONFIG_RIGHT_ADMIN, CONFIG_GROUP, request->group_id);
    struct group *group = denied ? NULL : group_find(groups, request->group_id);
    enum kafka_error error = KAFKA_ERROR_NONE;
    if (denied)
        error = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    else if (request->group_id.size == 0)
        error = KAFKA_ERROR_INVALID_GROUP_ID;
    else if (!group || group->state == GROUP_DEAD)
        error = KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    else if (group->state != GROUP_EMPTY && !is_consumer_group(group))
        error = KAFKA_ERROR_NON_EMPTY_GROUP;
    uint32_t count = error ? 0 : request->topics.count;
    size_t records = 0;
    for (uint32_t i = 0; i < count; i++)
        records += request->topics.items[i].partitions.count;
    struct kafka_offset_delete_response *answer;
    struct group_write *write =
        group_change_create(groups, group, records, sizeof(*answer), waiter);
    if (!write)
        return;
    write->fail = fail_offset_delete;
    answer = write->answer;
    const struct group_topic *requested = error ? NULL : find_requested(groups, write, request);
    struct kafka_partition_results *topics =
        group_arena_take(&write->arena, count, sizeof(*topics));
    for (uint32_t i = 0; i < count && requested && topics; i++)
        delete_offsets(groups, write, waiter->principal, &request->topics.items[i],
                       requested[i].is_subscribed, &topics[i]);
    if (topics)
        *answer = (struct kafka_offset_delete_response){.error_code = (int16_t)error,
                                                        .topics = {topics, count}};
    group_change_finish(groups, write);
}

// Groups

static size_t count_records(const struct group *group)
{
    size_t count = 1;
    for (const struct group_topic *topic = group->topics; topic; topic = topic->next)
        count += topic->count;
    return count;
}

// Nobody may join a group, or commit, while its end is on its way. Its own tombstone is the last,
// by which it goes.
static void record_end(struct group_write *write, struct group *group)
{
    for (const struct group_topic *topic = group->topics; topic; topic = topic->next)
        for (uint32_t i = 0; i < topic->count; i++)
            group_record_offset(write, group, topic->name.text, topic->offsets[i].index, NULL);
    group_record_end(write, group);
    group->told = write;
    group->state = GROUP_DEAD;
}

static void revive(struct groups *groups, const struct group_write *write)
{
    for (struct group *group = groups->first; group; group = group->next)
        if (group->told == write) {
            group->state = GROUP_EMPTY;
            group->told = NULL;
        }
}

static void fail_delete(struct groups *groups, struct group_write *write)
{
    struct kafka_delete_groups_response *answer = write->answer;
    revive(groups, write);
    for (uint32_t i = 0; answer && i < answer->results.count; i++) {
        struct kafka_deleted_group *result =
            (struct kafka_deleted_group *)(uintptr_t)&answer->results.items[i];
        if (!result->error_code)
            result->error_code = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    }
}

// Who commits just now is there, too.
static enum kafka_error check_delete(const struct group *group)
{
    if (!group || group->state == GROUP_DEAD)
        return KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    return group->state == GROUP_EMPTY && group->changes == 0 ? KAFKA_ERROR_NONE
                                                              : KAFKA_ERROR_NON_EMPTY_GROUP;
}

void group_delete(struct groups *groups, const struct kafka_delete_groups_request *request,
                  struct groups_waiter *waiter)
{
    uint32_t count = request->groups.count;
    size_t records = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct group *group = group_find(groups, request->groups.items[i]);
        records += check_delete(group) ? 0 : count_records(group);
    }
    struct kafka_delete_groups_response *answer;
    struct group_write *write = group_change_create(groups, NULL, records, sizeof(*answer), waiter);
    if (!write)
        return;
    write->fail = fail_delete;
    answer = write->answer;
    struct kafka_deleted_group *results = group_arena_take(&write->arena, count, sizeof(*results));
    uint32_t answered = 0;
    for (uint32_t i = 0; i < count && results; i++) {
        struct group *group = group_find(groups, request->groups.items[i]);
        if (group && group->told == write)
            continue; // named twice
        enum kafka_error error = principal_check(waiter->principal, CONFIG_RIGHT_ADMIN,
                                                 CONFIG_GROUP, request->groups.items[i]);
        if (!error)
            error = check_delete(group);
        results[answered].group_id = group_arena_copy(&write->arena, request->groups.items[i]);
        results[answered++].error_code = (int16_t)error;
        if (!error)
            record_end(write, group);
    }
    if (results)
        *answer = (struct kafka_delete_groups_response){.results = {results, answered}};
    if (write->arena.failed)
        revive(groups, write);
    group_change_finish(groups, write);
}

// What nobody asked for

// Whether an offset goes with its topic, or, where none is named, because nobody has needed it for
// long: since the last commit, and in a group that had members since the last of them went.
static bool is_to_go(const struct groups *groups, const struct group *group,
                     const struct group_topic *topic, const struct topic_offset *offset,
                     const struct span *ended_topic)
{
    if (ended_topic)
        return span_equal(topic->name.text, *ended_topic);
    if (offset->expires_ms >= 0)
        return !topic->is_subscribed && groups->now.unix_ms >= offset->expires_ms;
    int64_t since_ms = MAX(offset->committed_ms, groups->retention_start_ms);
    if (group->state == GROUP_EMPTY && group->protocol_type.data && group->emptied_ms > since_ms)
        since_ms = group->emptied_ms;
    return !topic->is_subscribed &&
           groups->now.unix_ms - since_ms >= groups->options.offset_retention_ms;
}

static void forget_offsets(struct groups *groups, struct group *group,
                           const struct span *ended_topic)
{
    struct group_write *write = NULL;
    uint32_t count = 0;
    for (const struct group_topic *topic = group->topics; topic; topic = topic->next)
        for (uint32_t i = 0; i < topic->count; i++) {
            if (!is_to_go(groups, group, topic, &topic->offsets[i], ended_topic))
                continue;
            write = write ? write : group_write_create(groups, count_records(group));
            if (!write)
                return;
            group_record_offset(write, group, topic->name.text, topic->offsets[i].index, NULL);
            count++;
        }
    if (!write)
        return;
    write->group = group;
    write->is_change = true;
    groups->figures.expired_offsets += ended_topic ? 0 : count;
    group_change_finish(groups, write);
}

static void end_unused(struct groups *groups, struct group *group)
{
    struct group_write *write = group_write_create(groups, 1);
    if (!write)
        return;
    record_end(write, group);
    if (write->arena.failed)
        revive(groups, write);
    write->is_change = true;
    write->fail = fail_delete;
    group_change_finish(groups, write);
}

void group_sweep_due(struct timer *timer, uint64_t now_ns, void *context)
{
    struct groups *groups = context;
    struct group *group = CONTAINER_OF(timer, struct group, sweep);
    group_sweep_later(groups, group);
    if (group->state == GROUP_DEAD || group->changes > 0)
        return;
    if (group->state == GROUP_EMPTY && !group->members && !group->topics)
        end_unused(groups, group);
    else if (find_subscribed(groups, group))
        forget_offsets(groups, group, NULL);
}

// Nobody is told of them from now on, though their end has yet to last: before that, there may be a
// new topic of the same name.
static void end_topic(struct groups *groups, struct group *group, const struct group_topic *topic)
{
    forget_offsets(groups, group, &topic->name.text);
    for (uint32_t left = topic->count; left > 0; left--)
        group_offset_remove(groups, group, topic->name.text, topic->offsets[left - 1].index);
}

void groups_restart_retention(struct groups *groups, int64_t unix_ms)
{
    groups->retention_start_ms = unix_ms;
}

void groups_forget_topic(struct groups *groups, struct groups_now now, struct span name)
{
    groups->now = now;
    for (struct group *group = groups->first; group; group = group->next) {
        const struct group_topic *topic = group_topic_find(groups, group, name);
        if (topic && group->state != GROUP_DEAD)
            end_topic(groups, group, topic);
    }
    group_records_revoke(groups, name);
    group_pending_revoke(groups, name);
}

// A topic's end lasts before that of its offsets: the power may have been cut between them.
void group_forget_missing(struct groups *groups, struct group *group)
{
    const struct groups_options *options = &groups->options;
    for (const struct group_topic *topic = group->topics, *next; topic; topic = next) {
        next = topic->next;
        if (!options->has_partition(options->context, topic->name.text, topic->offsets[0].index))
            end_topic(groups, group, topic);
    }
}
