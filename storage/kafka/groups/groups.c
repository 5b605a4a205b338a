// The coordinator's door: what comes in is handed to membership, offsets or administration; and
// what these share: names, memory, and writes on their way to the log.
#include "storage/kafka/groups/groups.h"

#include <stdlib.h>

#include "storage/kafka/groups/groups_priv.h"

#define BLOCK_SIZE_MIN 4096u
#define TICK_NS        NANOSECONDS_PER_MILLISECOND

const struct groups_options groups_options_default = {
    .groups_max = 10000,
    .group_members_max = 1000,
    .offsets_max = 200000,
    .offset_metadata_bytes_max = 4096,
    .record_bytes_max = 1u << 20,
    .memory_bytes_max = 256u << 20,
    .session_timeout_ms_min = 6000,
    .session_timeout_ms_max = 1800000,
    .initial_delay_ms = 3000,
    .offset_retention_ms = 7 * 24 * 3600 * 1000ll,
};

enum error groups_create(const struct groups_options *options, struct groups_now now,
                         struct groups **groups)
{
    CHECK(options->record_bytes_max >= 4u * INT16_MAX && options->has_partition);
    struct groups *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    uint64_t buckets = 1;
    while (buckets < (uint64_t)options->groups_max + options->offsets_max)
        buckets *= 2;
    made->options = *options;
    made->now = now;
    made->random = random_from_seed(options->seed);
    made->name_mask = buckets - 1;
    made->writes_end = &made->writes;
    timer_wheel_init(&made->wheel, TICK_NS, now.monotonic_ns);
    made->names = calloc(buckets, sizeof(struct group_name *));
    made->record = malloc(options->record_bytes_max);
    if (!made->names || !made->record) {
        groups_destroy(made);
        return ERROR_NO_MEMORY;
    }
    *groups = made;
    return ERROR_NONE;
}

void groups_destroy(struct groups *groups)
{
    if (!groups)
        return;
    while (groups->first)
        group_destroy(groups, groups->first);
    for (struct group_write *write = groups->writes, *next; write; write = next) {
        next = write->next;
        group_write_free(write);
    }
    free(groups->names);
    free(groups->record);
    free(groups);
}

const struct groups_figures *groups_figures(const struct groups *groups)
{
    return &groups->figures;
}

static void handle(struct groups *groups, const struct kafka_request *request,
                   struct span client_host, struct groups_waiter *waiter)
{
    switch (request->header.api) {
    case KAFKA_JOIN_GROUP:
        group_join(groups, request, client_host, waiter);
        break;
    case KAFKA_SYNC_GROUP:
        group_sync(groups, request->sync_group, waiter);
        break;
    case KAFKA_HEARTBEAT:
        group_heartbeat(groups, request->heartbeat, waiter);
        break;
    case KAFKA_LEAVE_GROUP:
        group_leave(groups, request->leave_group, waiter);
        break;
    case KAFKA_OFFSET_COMMIT:
        group_commit(groups, request->offset_commit, waiter);
        break;
    case KAFKA_OFFSET_FETCH:
        group_offsets_fetch(groups, request->offset_fetch, waiter);
        break;
    case KAFKA_OFFSET_DELETE:
        group_offsets_delete(groups, request->offset_delete, waiter);
        break;
    case KAFKA_DESCRIBE_GROUPS:
        group_describe(groups, request->describe_groups, waiter);
        break;
    case KAFKA_LIST_GROUPS:
        group_list(groups, request->list_groups, waiter);
        break;
    default:
        CHECK(request->header.api == KAFKA_DELETE_GROUPS);
        group_delete(groups, request->delete_groups, waiter);
    }
}

// What frees memory gets what it needs for that.
void groups_handle(struct groups *groups, struct groups_now now,
                   const struct kafka_request *request, struct span client_host,
                   struct groups_waiter *waiter)
{
    enum kafka_api api = request->header.api;
    groups->now = now;
    groups->is_limited =
        api != KAFKA_LEAVE_GROUP && api != KAFKA_OFFSET_DELETE && api != KAFKA_DELETE_GROUPS;
    waiter->held = NULL;
    waiter->version = request->header.version;
    if (!group_refuse_membership(request, waiter))
        handle(groups, request, client_host, waiter);
    groups->is_limited = false;
}

void groups_expire(struct groups *groups, struct groups_now now)
{
    groups->now = now;
    timer_wheel_advance(&groups->wheel, now.monotonic_ns, groups);
}

uint64_t groups_next_ns(const struct groups *groups)
{
    return timer_wheel_idle_until_ns(&groups->wheel);
}

void groups_start(struct groups *groups, struct groups_now now)
{
    groups->now = now;
    for (struct group *group = groups->first; group; group = group->next) {
        group_sweep_later(groups, group);
        group_forget_missing(groups, group);
        for (struct member *member = group->members; member; member = member->next)
            group_member_heard(groups, member);
    }
}

// Waiters

void group_waiter_hold(struct groups_waiter **at, struct groups_waiter *waiter)
{
    CHECK(!*at && !waiter->held);
    *at = waiter;
    waiter->held = at;
}

struct groups_waiter *group_waiter_release(struct groups_waiter **at)
{
    struct groups_waiter *waiter = *at;
    if (waiter)
        groups_cancel(waiter);
    return waiter;
}

void groups_cancel(struct groups_waiter *waiter)
{
    if (waiter->held)
        *waiter->held = NULL;
    waiter->held = NULL;
}

// Memory: each piece knows its size, so that all of it is counted.

struct piece {
    size_t size;
    _Alignas(16) uint8_t bytes[];
};

void *group_allocate(struct groups *groups, size_t size)
{
    size_t whole = sizeof(struct piece) + size;
    uint64_t used = groups->figures.memory_bytes + whole;
    bool fits = !groups->is_limited || used <= groups->options.memory_bytes_max;
    struct piece *piece = fits ? calloc(1, whole) : NULL;
    if (!piece) {
        groups->figures.memory_refused++;
        return NULL;
    }
    groups->figures.memory_bytes = used;
    piece->size = whole;
    return piece->bytes;
}

void group_free(struct groups *groups, const void *memory)
{
    if (!memory)
        return;
    struct piece *piece =
        (struct piece *)((uint8_t *)(uintptr_t)memory - offsetof(struct piece, bytes));
    groups->figures.memory_bytes -= piece->size;
    free(piece);
}

struct span group_copy(uint8_t **at, struct span bytes)
{
    if (!bytes.data)
        return bytes;
    struct span copy = span_of(*at, bytes.size);
    if (bytes.size > 0)
        memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return copy;
}

bool group_text_set(struct groups *groups, struct span *text, struct span other)
{
    if (text->data && other.data && span_equal(*text, other))
        return true;
    uint8_t *at = other.data ? group_allocate(groups, other.size) : NULL;
    if (other.data && !at)
        return false;
    struct span copy = group_copy(&at, other);
    group_free(groups, text->data);
    *text = copy;
    return true;
}

struct group_block {
    struct group_block *before;
    size_t used, room;
    _Alignas(16) uint8_t bytes[];
};

void *group_arena_take(struct group_arena *arena, size_t count, size_t size)
{
    size_t bytes = (count * size + 7) & ~(size_t)7;
    struct group_block *block = arena->last;
    if (!arena->failed && (!block || block->room - block->used < bytes)) {
        size_t room = block ? 2 * block->room : BLOCK_SIZE_MIN;
        room = room < bytes ? bytes : room;
        block = group_allocate(arena->groups, sizeof(*block) + room);
        arena->failed = !block;
        if (block) {
            *block = (struct group_block){.before = arena->last, .room = room};
            arena->last = block;
        }
    }
    if (arena->failed)
        return NULL;
    void *taken = block->bytes + block->used;
    block->used += bytes;
    return taken;
}

struct span group_arena_copy(struct group_arena *arena, struct span bytes)
{
    uint8_t *at = group_arena_take(arena, bytes.size, 1);
    return at ? group_copy(&at, bytes) : (struct span){0};
}

void group_arena_free(struct group_arena *arena)
{
    struct group_arena freed = *arena; // which may lie in what is freed
    while (freed.last) {
        struct group_block *block = freed.last;
        freed.last = block->before;
        group_free(freed.groups, block);
    }
}

// Names: clients choose them, so they are hashed by a key that they do not know.

static struct group_name **name_bucket(const struct groups *groups, const void *owner,
                                       struct span text)
{
    struct siphash_key key = groups->options.key;
    key.k0 ^= (uintptr_t)owner;
    return &groups->names[siphash24(key, text.data, text.size) & groups->name_mask];
}

void group_name_add(struct groups *groups, struct group_name *name)
{
    struct group_name **bucket = name_bucket(groups, name->owner, name->text);
    name->next = *bucket;
    *bucket = name;
}

void group_name_remove(struct groups *groups, struct group_name *name)
{
    struct group_name **at = name_bucket(groups, name->owner, name->text);
    while (*at != name)
        at = &(*at)->next;
    *at = name->next;
}

struct group_name *group_name_find(const struct groups *groups, const void *owner, struct span text)
{
    struct group_name *name = *name_bucket(groups, owner, text);
    while (name && (name->owner != owner || !span_equal(name->text, text)))
        name = name->next;
    return name;
}

struct group *group_find(const struct groups *groups, struct span id)
{
    return (struct group *)group_name_find(groups, groups, id);
}

struct group *group_create(struct groups *groups, struct span id)
{
    if (groups->figures.groups >= groups->options.groups_max && groups->is_limited) {
        groups->figures.groups_refused++;
        return NULL;
    }
    struct group *group = group_allocate(groups, sizeof(*group) + id.size);
    if (!group)
        return NULL;
    uint8_t *at = (uint8_t *)(group + 1);
    group->name = (struct group_name){.owner = groups, .text = group_copy(&at, id)};
    group_name_add(groups, &group->name);
    timer_init(&group->rebalance, group_rebalance_due);
    timer_init(&group->sweep, group_sweep_due);
    group_sweep_later(groups, group);
    group->members_end = &group->members;
    group->next = groups->first;
    group->link = &groups->first;
    if (group->next)
        group->next->link = &group->next;
    groups->first = group;
    groups->figures.groups++;
    return group;
}

void group_destroy(struct groups *groups, struct group *group)
{
    group_members_clear(groups, group);
    group_offsets_clear(groups, group);
    timer_cancel(&groups->wheel, &group->rebalance);
    timer_cancel(&groups->wheel, &group->sweep);
    *group->link = group->next;
    if (group->next)
        group->next->link = group->link;
    group_name_remove(groups, &group->name);
    group_free(groups, group->protocol_type.data);
    group_free(groups, group->protocol.data);
    group_free(groups, group);
    groups->figures.groups--;
}

// Writes

struct group_write *group_write_create(struct groups *groups, size_t count)
{
    struct group_arena arena = {.groups = groups};
    struct group_write *write = group_arena_take(&arena, 1, sizeof(*write));
    struct groups_record *records = group_arena_take(&arena, count, sizeof(*records));
    if (arena.failed) {
        group_arena_free(&arena);
        return NULL;
    }
    write->records.records = records;
    write->arena = arena;
    return write;
}

void group_write_queue(struct groups *groups, struct group_write *write)
{
    CHECK(!write->arena.failed);
    if (write->group && write->is_change)
        write->group->changes++;
    *groups->writes_end = write;
    groups->writes_end = &write->next;
    if (!groups->writes_next)
        groups->writes_next = write;
}

void group_write_free(struct group_write *write)
{
    group_waiter_release(&write->waiter);
    group_arena_free(&write->arena);
}

const struct groups_write *groups_write_next(struct groups *groups)
{
    struct group_write *write = groups->writes_next;
    if (!write)
        return NULL;
    groups->writes_next = write->next;
    return &write->records;
}

static void answer_change(struct groups *groups, struct group_write *write, bool lasts)
{
    struct groups_waiter *waiter = group_waiter_release(&write->waiter);
    if (!lasts && write->fail)
        write->fail(groups, write);
    if (waiter)
        waiter->answer(waiter, write->arena.failed ? NULL : write->answer);
}

struct group_write *group_change_create(struct groups *groups, struct group *group, size_t records,
                                        size_t size, struct groups_waiter *waiter)
{
    struct group_write *write = group_write_create(groups, records);
    if (!write) {
        waiter->answer(waiter, NULL);
        return NULL;
    }
    write->answer = group_arena_take(&write->arena, 1, size);
    write->group = group;
    write->is_change = true;
    group_waiter_hold(&write->waiter, waiter);
    return write;
}

void group_change_finish(struct groups *groups, struct group_write *write)
{
    if (!write->arena.failed && write->records.count > 0) {
        group_write_queue(groups, write);
        return;
    }
    answer_change(groups, write, true);
    group_write_free(write);
}

// A change is made by the records that tell of it, as they would make it after a restart.
void groups_write_end(struct groups *groups, struct groups_now now,
                      const struct groups_write *records, bool lasts)
{
    struct group_write *write = (struct group_write *)(uintptr_t)records, **at = &groups->writes;
    while (*at != write && *at != groups->writes_next)
        at = &(*at)->next;
    CHECK(*at == write && write != groups->writes_next && (!lasts || at == &groups->writes));
    groups->now = now;
    *at = write->next;
    if (!*at)
        groups->writes_end = at;
    if (!write->is_change) {
        group_members_told(groups, write, lasts);
    } else {
        if (write->group)
            write->group->changes--;
        for (uint32_t i = 0; i < records->count && lasts; i++)
            lasts = groups_load(groups, records->records[i].key, records->records[i].value) ==
                    ERROR_NONE;
        answer_change(groups, write, lasts);
    }
    group_write_free(write);
}
