#include "storage/log/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/pages.h"
#include "storage/log/journal/now.h"
#include "storage/log/journal/superblock.h"
#include "storage/log/maintenance/cleaner.h"
#include "storage/log/overlay.h"

#define MEMORY     (8u << 20)   // bytes, of the log that is opened; nothing is appended
#define WRITES_MAX (2ull << 30) // bytes that opening may write, and no more than there are

struct check {
    struct scan scan; // first
    struct health *health;
    const struct store *store;
    uint32_t partition, segment;
};

static void describe_layout(const struct device *device, const struct superblocks *found,
                            struct health *health)
{
    const struct superblock *layout = &found->layout;
    memcpy(health->superblocks, found->valid, sizeof(health->superblocks));
    health->size = device->size;
    health->journal_size = layout->journal_size;
    health->snapshot_size = layout->snapshot_size;
    health->segment_size = layout->segment_size;
    health->segments = layout->segment_count;
}

static enum error read_snapshots(struct device *device, const struct superblock *layout,
                                 struct health *health)
{
    void *memory;
    enum error error = pages_map(layout->snapshot_size, &memory);
    if (error)
        return error;
    for (uint32_t i = 0; i < 2 && !error; i++) {
        error = read_around_rot(device, snapshot_offset(layout, i), memory, layout->snapshot_size);
        const struct frame *frame = memory;
        struct span bytes = span_of(memory, layout->snapshot_size);
        if (error || !frame_check(layout, bytes, frame->position))
            continue;
        health->snapshots[i].holds = true;
        health->snapshots[i].position = frame->position;
        health->snapshots[i].size = frame->size;
    }
    pages_unmap(memory, layout->snapshot_size);
    return error;
}

static enum error read_journal(struct device *device, const struct superblock *layout,
                               struct health *health)
{
    uint64_t size = layout->journal_size;
    uint8_t *memory;
    enum error error = pages_map(size, (void **)&memory);
    if (error)
        return error;
    error = read_around_rot(device, journal_offset(layout), memory, size);
    for (uint64_t at = 0; at < size && !error; at += DEVICE_BLOCK) {
        uint64_t position = ((const struct frame *)(memory + at))->position;
        bool here = position % size == at;
        health->frames += here && frame_check(layout, span_of(memory + at, size - at), position);
    }
    pages_unmap(memory, size);
    return error;
}

static void found(struct scan *scan, const struct rot *rot)
{
    struct check *check = (struct check *)scan;
    struct health *health = check->health;
    health->rot_count++;
    health->partitions[check->partition].rotten += rot->size;
    if (health->rots_listed < HEALTH_ROTS_MAX)
        health->rots[health->rots_listed++] = (struct health_rot){
            .partition = check->partition, .segment = check->segment, .rot = *rot};
}

// What cannot be read is rot: whoever asks has a failing disk.
static void read_readable(struct device *device, uint64_t offset, uint8_t *memory, uint64_t size)
{
    if (!read_now(device, offset, memory, size))
        return;
    for (uint64_t at = 0; at < size; at += DEVICE_BLOCK)
        if (read_now(device, offset + at, memory + at, DEVICE_BLOCK))
            scan_unreadable(memory + at, DEVICE_BLOCK);
}

static enum error check_segment(struct check *check)
{
    const struct store *store = check->store;
    const struct segment *segment = &store->partitions->directory.segments[check->segment];
    enum error error = ERROR_NONE;
    check->scan = scan_segment(segment->used, segment->first_offset, segment->next_offset, found);
    check->scan.whole = !segment->merged;
    while (check->scan.at < check->scan.used && !error) {
        uint32_t from = check->scan.at / DEVICE_BLOCK * DEVICE_BLOCK;
        uint64_t left = round_up_u64(segment->used - from, DEVICE_BLOCK);
        uint64_t size = check->scan.size < left ? check->scan.size : left;
        void *memory;
        error = pages_map(size, &memory);
        if (error)
            return error;
        read_readable(store->journal->device,
                      segment_offset(&store->journal->layout, check->segment) + from, memory, size);
        scan_range(&check->scan, span_of(memory, size));
        check->health->checked += size;
        pages_unmap(memory, size);
    }
    return error;
}

static enum error check_partition(struct check *check, uint32_t topic,
                                  const struct partition *partition)
{
    struct health *health = check->health;
    enum error error = ERROR_NONE;
    check->partition = health->partition_count++;
    health->partitions[check->partition] = (struct health_partition){
        .topic = topic,
        .index = partition->index,
        .segments = partition->segment_count,
        .first_offset = partition->first_offset,
        .next_offset = partition->next_offset,
        .size = partition->size,
    };
    for (uint32_t i = 0; i < partition->segment_count && !error; i++) {
        check->segment = partition_segment(partition, i);
        error = check_segment(check);
    }
    return error;
}

static enum error check_topics(struct check *check)
{
    const struct directory *directory = &check->store->partitions->directory;
    struct health *health = check->health;
    enum error error = ERROR_NONE;
    health->free_segments = directory->free_count;
    health->topics = calloc(directory->topic_max, sizeof(*health->topics));
    health->partitions = calloc(directory->partition_max, sizeof(*health->partitions));
    if (!health->topics || !health->partitions)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < directory->topic_max && !error; i++) {
        const struct topic *topic = &directory->topics[i];
        if (topic->name_size == 0)
            continue;
        uint32_t number = health->topic_count++;
        struct health_topic *told = &health->topics[number];
        memcpy(told->name, topic->name, topic->name_size);
        told->partitions = topic->partition_count;
        told->durability = topic->options.durability;
        told->compacted = topic->options.compacted;
        for (uint32_t k = 0; k < topic->partition_count && !error; k++)
            error = check_partition(check, number, &directory->partitions[topic->partitions[k]]);
    }
    return error;
}

static enum error check_log(struct device *device, struct health *health, char *why)
{
    struct store_options options = {.memory = MEMORY};
    struct store *store;
    enum error error = store_open(device, &options, &store, why);
    if (error)
        return error;
    struct check check = {.health = health, .store = store};
    health->opening = *store_figures(store);
    error = check_topics(&check);
    if (error)
        snprintf(why, ERRBUF_SIZE, "cannot read all segments: %s", error_text(error));
    store_close(store);
    return error;
}

enum error health_check(struct device *device, struct health **health, char *why)
{
    struct device *overlay;
    struct superblocks found;
    struct health *made = *health = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    enum error error = superblocks_read(device, STORE_FORMAT_IF_BLANK, &found, why);
    if (error)
        return error;
    if (found.unformatted)
        return error_explain(why, ERRBUF_SIZE, ERROR_NOT_FOUND, "is empty: it contains no log");
    describe_layout(device, &found, made);
    error = read_snapshots(device, &found.layout, made);
    if (!error)
        error = read_journal(device, &found.layout, made);
    if (error)
        return error_explain(why, ERRBUF_SIZE, error,
                             "cannot read the snapshots and the journal: %s", error_text(error));
    if (overlay_open(device, device->size < WRITES_MAX ? device->size : WRITES_MAX, &overlay))
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    error = check_log(overlay, made, why);
    device_close(overlay);
    return error;
}

void health_free(struct health *health)
{
    if (!health)
        return;
    free(health->topics);
    free(health->partitions);
    free(health);
}
