#include "storage/log/spool.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/spool_priv.h"
#include "storage/log/superblock.h"

#define GROUP_SIZE_MAX (1u << 20) // bytes
#define GROUPS_SHARE   8u         // of the memory, for more than two groups

static enum error make_parts(struct spool *spool, const struct spool_options *options)
{
    struct journal *journal = &spool->journal;
    enum error error = extents_init(&spool->arena, options->memory, partition_forget);
    if (!error)
        error = directory_init(&spool->directory, &spool->layout);
    if (!error)
        error = pages_map(2 * spool->layout.snapshot_size, (void **)&spool->snapshots.memory);
    if (!error)
        error = pages_map(ERASE_RANGE, (void **)&spool->eraser.memory);
    if (!error)
        error = indexes_init(&spool->indexes, options->memory, spool->layout.partition_max);
    uint32_t room = (uint32_t)MIN(spool->layout.journal_size / 4, GROUP_SIZE_MAX);
    while (!error && journal->group_count <= FORMAT_FRAMES_IN_FLIGHT &&
           (journal->group_count < 2 ||
            journal->group_count < options->memory / GROUPS_SHARE / room)) {
        struct group *group = &journal->groups[journal->group_count++];
        if (!spool_reserve(spool, room, &group->memory))
            return ERROR_NO_MEMORY;
        group->room = room;
        group_empty(group);
    }
    return error;
}

static enum error format_device(struct spool *spool)
{
    spool->journal.position = spool->journal.needed = spool->layout.journal_size;
    directory_find_free(&spool->directory);
    enum error error = superblocks_begin_format(spool->device);
    return error ? error : snapshots_make(spool);
}

// Sets the layout that the log will have, and makes the device ready for it.
static enum error prepare_layout(struct spool *spool, const struct spool_options *options,
                                 const struct superblocks *found, char *why)
{
    struct device *device = spool->device;
    device_extend(device);
    spool->layout = found->layout;
    if (!found->unformatted)
        layout_grow(&spool->layout, device->size);
    else if (layout_make(device->size, options, &spool->layout))
        return error_explain(why, ERRBUF_SIZE, ERROR_TOO_LARGE,
                             "too small for a log: provide at least 16 MiB");
    return device_prepare(device, layout_end(&found->layout), snapshot_offset(&spool->layout, 2),
                          why);
}

static void report_layout(const struct spool *spool, const struct superblocks *found)
{
    const struct superblock *layout = &spool->layout;
    uint64_t unused = spool->device->size - layout_end(layout);
    if (layout->segment_count != found->layout.segment_count)
        log_info(found->unformatted ? "log: formatted" : "log: grown",
                 LOG_UINT("bytes", spool_space(spool).bytes),
                 LOG_UINT("segment_bytes", layout->segment_size),
                 LOG_UINT("max_partitions", spool_limits(spool).partitions_max));
    if (unused >= layout->segment_size)
        log_warning("log: the end of the file or disk is not used", LOG_UINT("bytes", unused),
                    LOG_STRING("reason", layout->segment_count == FORMAT_SEGMENTS_MAX
                                             ? "the log has the maximum number of segments"
                                             : "too little space to grow into"));
}

static enum error explain_failure(enum error error, char *why)
{
    const char *text = "I/O error while opening the log; check the kernel log, then start again";
    if (error == ERROR_INVALID)
        text = "the log is damaged: its snapshots or its journal are corrupt. Keep a copy, then "
               "restore the log from a backup (see 'Recovery' in docs/topics/storage_log.md)";
    else if (error == ERROR_NO_MEMORY)
        text = "out of memory while opening the log; lower log.memory or add memory";
    else if (error == ERROR_FULL)
        text = "the file system is full; free some space on it, then start again";
    return error_explain(why, ERRBUF_SIZE, error, "%s", text);
}

static enum error open_container(struct spool *spool, const struct spool_options *options,
                                 char *why)
{
    struct superblocks found;
    enum error error = superblocks_read(spool->device, options->format, &found, why);
    if (!error)
        error = prepare_layout(spool, options, &found, why);
    if (error)
        return error;
    if (make_parts(spool, options))
        return explain_failure(ERROR_NO_MEMORY, why);
    error = found.unformatted ? format_device(spool) : spool_recover(spool, &found.layout);
    if (!error)
        error = superblocks_write(spool->device, &found, &spool->layout);
    if (error)
        return explain_failure(error, why);
    erase_suspect_free_segments(spool);
    report_layout(spool, &found);
    return ERROR_NONE;
}

static uint64_t no_time(void)
{
    return 0;
}

enum error spool_open(struct device *device, const struct spool_options *options,
                      struct spool **spool, char *why)
{
    struct spool *made = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    made->device = device;
    made->flushing.interval_ms = options->flush_ms;
    made->scrub.rate = options->scrub_rate;
    made->now_ms = options->now_ms ? options->now_ms : no_time;
    enum error error = open_container(made, options, why);
    if (error) {
        spool_close(made);
        return error;
    }
    for (uint32_t i = 0; i < made->directory.partition_max; i++) {
        struct partition *partition = &made->directory.partitions[i];
        partition->visible_offset = partition->next_offset;
        if (partition->segment_count == 0) // rot may have taken the last one
            partition->first_offset = partition->next_offset;
    }
    space_warn_if_overcommitted(made);
    *spool = made;
    return ERROR_NONE;
}

void spool_close(struct spool *spool)
{
    if (!spool)
        return;
    pages_unmap(spool->snapshots.memory, 2 * spool->layout.snapshot_size);
    pages_unmap(spool->eraser.memory, ERASE_RANGE);
    aborted_fini(&spool->aborted);
    compaction_fini(&spool->compaction);
    compressor_destroy(spool->compressor);
    indexes_fini(&spool->indexes);
    directory_fini(&spool->directory);
    extents_fini(&spool->arena);
    free(spool);
}

const struct spool_figures *spool_figures(const struct spool *spool)
{
    return &spool->figures;
}

bool spool_has_failed(const struct spool *spool)
{
    return spool->failed != ERROR_NONE;
}

void spool_check_device(struct spool *spool)
{
    if (!spool->failed && !device_is_intact(spool->device))
        spool_fail(spool, ERROR_DEVICE);
}

void spool_wait(struct spool *spool)
{
    device_wait(spool->device);
}

void spool_defer(struct spool *spool, struct spool_waiter *waiter)
{
    waiters_add(&spool->journal.at_once, waiter);
}

void spool_wait_for_room(struct spool *spool, struct spool_waiter *waiter)
{
    waiters_add(&spool->wanting_room, waiter);
}

static struct partition *partition_of(const struct spool *spool, const struct topic *topic,
                                      uint32_t index)
{
    if (!topic || index >= topic->partition_count)
        return NULL;
    return &spool->directory.partitions[topic->partitions[index]];
}

struct partition *spool_partition(const struct spool *spool, struct span topic, uint32_t index)
{
    return partition_of(spool, directory_find(&spool->directory, topic), index);
}

struct partition *spool_partition_by_id(const struct spool *spool, const uint8_t topic_id[16],
                                        uint32_t index)
{
    return partition_of(spool, spool_find_topic_id(spool, topic_id), index);
}

uint32_t spool_partition_life(const struct partition *partition)
{
    return partition->life;
}

struct spool_offsets spool_offsets(const struct partition *partition)
{
    uint64_t stable = partition->visible_offset;
    if (partition->open_count > 0 && partition->open_offsets[0] < stable)
        stable = partition->open_offsets[0];
    return (struct spool_offsets){
        .first = partition->first_offset,
        .next = partition->visible_offset,
        .bytes = partition->size,
        .appended = partition->next_offset,
        .stable = stable > partition->first_offset ? stable : partition->first_offset,
    };
}

struct span spool_memory(const struct spool *spool)
{
    return span_of(spool->arena.memory, (size_t)spool->arena.pages * ARENA_PAGE);
}
