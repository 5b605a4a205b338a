// How far groups have read.
#include "storage/kafka/groups/groups_priv.h"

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
    LINK_INSERT(topic, &group->topics);
    group_name_add(groups, &topic->name);
    return topic;
}

static void remove_topic(struct groups *groups, struct group_topic *topic)
{
    LINK_REMOVE(topic);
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
