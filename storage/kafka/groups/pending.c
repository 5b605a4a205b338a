// Offsets that open transactions will commit. Each is kept as the record that will store it. The
// transaction coordinator writes these records together with its decision to commit.
#include "storage/kafka/groups/groups_priv.h"

#define NAME_SIZE_MAX 256u // bytes: a partition's index and its topic's name

struct pending_offset {
    struct group_name name; // first; owned by `&group->changes`, and not unique
    struct group *group;
    struct groups_pending *pending;
    struct groups_record record;
    struct pending_offset *next, **at;                 // of its transaction
    struct pending_offset *next_of_all, **link_of_all; // of all transactions
};

// Returns a null span if no topic can have this name.
static struct span name_of(struct span topic, int32_t index, uint8_t memory[NAME_SIZE_MAX])
{
    if (topic.size == 0 || topic.size > NAME_SIZE_MAX - sizeof(index))
        return span_of(NULL, 0);
    memcpy(memory, &index, sizeof(index));
    memcpy(memory + sizeof(index), topic.data, topic.size);
    return span_of(memory, sizeof(index) + topic.size);
}

static bool is_of_topic(const struct pending_offset *offset, struct span topic)
{
    struct span name = offset->name.text;
    return span_equal(span_of(name.data + sizeof(int32_t), name.size - sizeof(int32_t)), topic);
}

bool group_offset_is_pending(const struct groups *groups, const struct group *group,
                             struct span topic, int32_t index)
{
    uint8_t memory[NAME_SIZE_MAX];
    struct span name = name_of(topic, index, memory);
    return name.data && group_name_find(groups, &group->changes, name);
}

static struct pending_offset *find(const struct groups *groups,
                                   const struct groups_pending *pending, const struct group *group,
                                   struct span text)
{
    for (struct group_name *name = group_name_find(groups, &group->changes, text); name;
         name = name->next)
        if (name->owner == &group->changes && ((struct pending_offset *)name)->pending == pending &&
            span_equal(name->text, text))
            return (struct pending_offset *)name;
    return NULL;
}

static void remove_offset(struct groups *groups, struct pending_offset *offset)
{
    LINK_REMOVE(offset);
    *offset->link_of_all = offset->next_of_all;
    if (offset->next_of_all)
        offset->next_of_all->link_of_all = offset->link_of_all;
    offset->pending->count--;
    offset->pending->size -= offset->record.key.size + offset->record.value.size;
    offset->group->changes--;
    group_name_remove(groups, &offset->name);
    group_free(groups, offset);
}

static void link_offset(struct groups *groups, struct pending_offset *offset)
{
    struct groups_pending *pending = offset->pending;
    LINK_INSERT(offset, &pending->first);
    offset->link_of_all = &groups->pending;
    if ((offset->next_of_all = groups->pending))
        offset->next_of_all->link_of_all = &offset->next_of_all;
    groups->pending = offset;
    pending->count++;
    pending->size += offset->record.key.size + offset->record.value.size;
    offset->group->changes++;
    group_name_add(groups, &offset->name);
}

enum error groups_pending_restore(struct groups *groups, struct groups_pending *pending,
                                  struct groups_record record)
{
    struct kafka_offset_commit_key key;
    uint8_t memory[NAME_SIZE_MAX];
    enum error error = group_offset_key_read(record.key, &key);
    if (error)
        return error;
    struct span name = name_of(key.topic, key.index, memory);
    if (!name.data || !groups->options.has_partition(groups->options.context, key.topic, key.index))
        return ERROR_NONE; // the topic was deleted
    struct group *group = group_find(groups, key.group_id);
    if (!group && !(group = group_create(groups, key.group_id)))
        return ERROR_NO_MEMORY;
    struct pending_offset *older = find(groups, pending, group, name);
    struct pending_offset *offset =
        group_allocate(groups, sizeof(*offset) + name.size + record.key.size + record.value.size);
    if (!offset)
        return ERROR_NO_MEMORY;
    uint8_t *at = (uint8_t *)(offset + 1);
    offset->name = (struct group_name){.owner = &group->changes, .text = group_copy(&at, name)};
    offset->record.key = group_copy(&at, record.key);
    offset->record.value = group_copy(&at, record.value);
    offset->group = group;
    offset->pending = pending;
    if (older)
        remove_offset(groups, older);
    link_offset(groups, offset);
    return ERROR_NONE;
}

static enum kafka_error add_records(struct groups *groups, const struct groups_write *write,
                                    struct groups_pending *pending, size_t size_max)
{
    size_t size = pending->size;
    for (uint32_t i = 0; i < write->count; i++)
        size += write->records[i].key.size + write->records[i].value.size;
    if (size > size_max)
        return KAFKA_ERROR_INVALID_COMMIT_OFFSET_SIZE;
    for (uint32_t i = 0; i < write->count; i++)
        if (groups_pending_restore(groups, pending, write->records[i]))
            return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    return KAFKA_ERROR_NONE;
}

void groups_pending_add(struct groups *groups, struct groups_now now,
                        const struct kafka_offset_commit_request *request,
                        struct groups_pending *pending, size_t size_max,
                        struct groups_waiter *waiter)
{
    groups->now = now;
    groups->is_limited = true;
    waiter->held = NULL;
    struct group_write *write = group_commit_prepare(groups, request, true, waiter);
    if (write && !write->arena.failed)
        group_commit_refuse(write, add_records(groups, &write->records, pending, size_max));
    if (write) {
        write->records.count = 0; // so the waiter is answered at once
        group_change_finish(groups, write);
    }
    groups->is_limited = false;
}

void groups_pending_list(const struct groups_pending *pending, struct groups_record *records)
{
    for (const struct pending_offset *offset = pending->first; offset; offset = offset->next)
        *records++ = offset->record;
}

void groups_pending_end(struct groups *groups, struct groups_pending *pending, bool commits)
{
    while (pending->first) {
        if (commits)
            groups_load(groups, pending->first->record.key, pending->first->record.value);
        remove_offset(groups, pending->first);
    }
}

// A commit may be writing the offsets just now, so tombstones follow them in the log.
void group_pending_revoke(struct groups *groups, struct span topic)
{
    size_t count = 0;
    for (const struct pending_offset *offset = groups->pending; offset;
         offset = offset->next_of_all)
        count += is_of_topic(offset, topic);
    struct group_write *write = count > 0 ? group_write_create(groups, count) : NULL;
    for (struct pending_offset *offset = groups->pending, *next; offset; offset = next) {
        next = offset->next_of_all;
        if (!is_of_topic(offset, topic))
            continue;
        int32_t index;
        memcpy(&index, offset->name.text.data, sizeof(index));
        if (write)
            group_record_offset(write, offset->group, topic, index, NULL);
        remove_offset(groups, offset);
    }
    if (!write)
        return;
    write->is_change = true;
    group_change_finish(groups, write);
}
