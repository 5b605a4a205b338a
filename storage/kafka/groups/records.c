// Records of the topic __consumer_offsets, in Kafka's format: two bytes of version, then a message
// of messages_group_records.def. Of a key, the version tells what it is of.
#include <stdlib.h>

#include "storage/kafka/groups/groups_priv.h"
#include "storage/kafka/protocol/layout.h"

#define OFFSET_KEY_VERSION   1
#define OFFSET_VALUE_VERSION 3
#define EXPIRY_VALUE_VERSION 1 // the only version with an expiry time
#define GROUP_KEY_VERSION    2
#define GROUP_VALUE_VERSION  3 // later ones are flexible

#define VERSION_SIZE 2u

static struct span encode(struct group_arena *arena, const struct kafka_layout *layout,
                          int16_t version, const void *message)
{
    struct groups *groups = arena->groups;
    struct kafka_output output = {
        .bytes = groups->record, .room = groups->options.record_bytes_max, .used = VERSION_SIZE};
    struct kafka_writer writer = {.output = &output, .version = version};
    store_be16(groups->record, (uint16_t)version);
    kafka_message_write(&writer, layout, message);
    if (output.failed) {
        groups->figures.records_refused++;
        arena->failed = true;
        return (struct span){0};
    }
    return group_arena_copy(arena, span_of(output.bytes, output.used));
}

static void add(struct group_write *write, struct span key, struct span value)
{
    struct groups_record *records = (struct groups_record *)(uintptr_t)write->records.records;
    records[write->records.count++] = (struct groups_record){key, value};
}

void group_record_offset(struct group_write *write, const struct group *group, struct span topic,
                         int32_t index, const struct kafka_offset_commit_value *value)
{
    struct kafka_offset_commit_key key = {group->name.text, topic, index};
    struct span bytes = {0};
    if (value)
        bytes = encode(&write->arena, kafka_offset_commit_value_find(),
                       value->expire_timestamp_ms < 0 ? OFFSET_VALUE_VERSION : EXPIRY_VALUE_VERSION,
                       value);
    add(write, encode(&write->arena, kafka_offset_commit_key_find(), OFFSET_KEY_VERSION, &key),
        bytes);
}

static struct span group_key(struct group_write *write, const struct group *group)
{
    struct kafka_group_metadata_key key = {group->name.text};
    return encode(&write->arena, kafka_group_metadata_key_find(), GROUP_KEY_VERSION, &key);
}

void group_record_members(struct group_write *write, const struct group *group)
{
    struct kafka_group_metadata_member *members =
        group_arena_take(&write->arena, group->member_count, sizeof(*members));
    if (!members)
        return;
    struct kafka_group_metadata_value value = {
        .protocol_type = group->protocol_type,
        .generation_id = group->generation,
        .protocol_name = group->protocol,
        .leader = group->leader ? group->leader->name.text : (struct span){0},
        .state_timestamp_ms = group->emptied_ms,
        .members = {members, 0},
    };
    for (const struct member *member = group->members; member; member = member->next) {
        // While they join, none has a part: after a restart they join anew.
        if (!group_member_has_joined(member) || group->state == GROUP_PREPARING_REBALANCE)
            continue;
        members[value.members.count++] = (struct kafka_group_metadata_member){
            .member_id = member->name.text,
            .group_instance_id = member->instance_id,
            .client_id = member->client_id,
            .client_host = member->client_host,
            .rebalance_timeout_ms = member->rebalance_timeout_ms,
            .session_timeout_ms = member->session_timeout_ms,
            .subscription = group_member_metadata(member, group->protocol),
            .assignment = member->assignment,
        };
    }
    struct span key = group_key(write, group);
    add(write, key,
        encode(&write->arena, kafka_group_metadata_value_find(), GROUP_VALUE_VERSION, &value));
}

void group_record_end(struct group_write *write, const struct group *group)
{
    add(write, group_key(write, group), (struct span){0});
}

// A message after its version, in memory that the caller gives.
static enum error decode(struct span bytes, const struct kafka_layout *layout, int16_t newest,
                         struct kafka_arena arena, const void **message)
{
    struct kafka_reader reader = {.cursor = cursor_of(bytes), .arena = &arena};
    reader.version = (int16_t)cursor_be16(&reader.cursor);
    if (reader.version < 0 || reader.version > newest)
        return ERROR_UNSUPPORTED;
    *message = kafka_message_read(&reader, layout);
    return *message ? ERROR_NONE : ERROR_INVALID;
}

enum error group_offset_key_read(struct span bytes, struct kafka_offset_commit_key *key)
{
    uint64_t memory[16];
    const struct kafka_offset_commit_key *decoded;
    enum error error =
        decode(bytes, kafka_offset_commit_key_find(), OFFSET_KEY_VERSION,
               (struct kafka_arena){(uint8_t *)memory, sizeof(memory)}, (const void **)&decoded);
    if (!error)
        *key = *decoded;
    return error;
}

static bool is_offset_of(const struct groups_record *record, struct span topic)
{
    struct kafka_offset_commit_key key;
    return record->value.data && !group_offset_key_read(record->key, &key) &&
           span_equal(key.topic, topic);
}

void group_records_revoke(struct groups *groups, struct span topic)
{
    size_t count = 0;
    for (const struct group_write *write = groups->writes; write; write = write->next)
        for (uint32_t i = 0; i < write->records.count; i++)
            count += is_offset_of(&write->records.records[i], topic);
    struct group_write *end = count > 0 ? group_write_create(groups, count) : NULL;
    if (!end)
        return;
    end->is_change = true;
    for (const struct group_write *write = groups->writes; write; write = write->next)
        for (uint32_t i = 0; i < write->records.count; i++) {
            struct groups_record *record =
                (struct groups_record *)(uintptr_t)&write->records.records[i];
            if (!is_offset_of(record, topic))
                continue;
            record->value = (struct span){0};
            add(end, group_arena_copy(&end->arena, record->key), record->value);
        }
    group_change_finish(groups, end);
}

static struct group *find_or_create(struct groups *groups, struct span id)
{
    struct group *group = group_find(groups, id);
    return group ? group : group_create(groups, id);
}

static enum error load_offset(struct groups *groups, struct span key_bytes, struct span bytes)
{
    uint64_t memory[16];
    struct kafka_offset_commit_key key;
    const struct kafka_offset_commit_value *value;
    enum error error = group_offset_key_read(key_bytes, &key);
    if (error)
        return error;
    if (!bytes.data) {
        struct group *group = group_find(groups, key.group_id);
        if (group)
            group_offset_remove(groups, group, key.topic, key.index);
        return ERROR_NONE;
    }
    error = decode(bytes, kafka_offset_commit_value_find(), OFFSET_VALUE_VERSION,
                   (struct kafka_arena){(uint8_t *)memory, sizeof(memory)}, (const void **)&value);
    if (error)
        return error;
    struct group *group = find_or_create(groups, key.group_id);
    bool done = group && group_offset_set(groups, group, key.topic, key.index, value);
    return done ? ERROR_NONE : ERROR_NO_MEMORY;
}

static enum error load_members(struct groups *groups, struct span id, struct span bytes)
{
    // A member takes more room in C than in its record, but no more than eight times as much.
    size_t size = sizeof(struct kafka_group_metadata_value) + 8 * bytes.size;
    uint8_t *memory = malloc(size);
    if (!memory)
        return ERROR_NO_MEMORY;
    const struct kafka_group_metadata_value *value;
    enum error error = decode(bytes, kafka_group_metadata_value_find(), GROUP_VALUE_VERSION,
                              (struct kafka_arena){memory, size}, (const void **)&value);
    if (!error) {
        struct group *group = find_or_create(groups, id);
        bool done = group && group_members_restore(groups, group, value);
        error = done ? ERROR_NONE : ERROR_NO_MEMORY;
    }
    free(memory);
    return error;
}

static enum error load_group(struct groups *groups, struct span key_bytes, struct span bytes)
{
    uint64_t memory[4];
    const struct kafka_group_metadata_key *key;
    enum error error =
        decode(key_bytes, kafka_group_metadata_key_find(), GROUP_KEY_VERSION,
               (struct kafka_arena){(uint8_t *)memory, sizeof(memory)}, (const void **)&key);
    if (error)
        return error;
    if (bytes.data)
        return load_members(groups, key->group_id, bytes);
    struct group *group = group_find(groups, key->group_id);
    if (group)
        group_destroy(groups, group); // its tombstone comes after those of its offsets
    return ERROR_NONE;
}

enum error groups_load(struct groups *groups, struct span key, struct span value)
{
    struct cursor cursor = cursor_of(key);
    bool is_group = cursor_be16(&cursor) == GROUP_KEY_VERSION;
    return is_group ? load_group(groups, key, value) : load_offset(groups, key, value);
}
