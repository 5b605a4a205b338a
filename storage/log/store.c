#include "storage/log/store.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/os/pages.h"
#include "storage/log/journal/superblock.h"
#include "storage/log/maintenance/cleaner.h"

struct layers {
    struct store store; // first
    struct partitions partitions;
    struct cleaner cleaner;
    struct journal journal;
};

static enum error format_device(struct store *store)
{
    directory_find_free(&store->partitions->directory);
    enum error error = superblocks_begin_format(store->journal->device);
    return error ? error : snapshots_make(store->journal);
}

// Sets the layout that the log will have, and makes the device ready for it.
static enum error prepare_layout(struct store *store, const struct store_options *options,
                                 const struct superblocks *found, char *why)
{
    struct device *device = store->journal->device;
    device_extend(device);
    store->journal->layout = found->layout;
    if (!found->unformatted)
        layout_grow(&store->journal->layout, device->size);
    else if (layout_make(device->size, options->journal_size, options->segment_size,
                         &store->journal->layout))
        return error_explain(why, ERRBUF_SIZE, ERROR_TOO_LARGE,
                             "too small for a log: provide at least 16 MiB");
    return device_prepare(device, layout_end(&found->layout),
                          snapshot_offset(&store->journal->layout, 2), why);
}

static void report_layout(const struct store *store, const struct superblocks *found)
{
    const struct superblock *layout = &store->journal->layout;
    uint64_t unused = store->journal->device->size - layout_end(layout);
    if (layout->segment_count != found->layout.segment_count)
        log_info(found->unformatted ? "log: formatted" : "log: grown",
                 LOG_UINT("bytes", space_usage(store->cleaner).bytes),
                 LOG_UINT("segment_bytes", layout->segment_size),
                 LOG_UINT("max_partitions", space_limits(store->cleaner).partitions_max));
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

static enum error open_container(struct store *store, const struct store_options *options,
                                 char *why)
{
    struct superblocks found;
    enum error error = superblocks_read(store->journal->device, options->format, &found, why);
    if (!error)
        error = prepare_layout(store, options, &found, why);
    if (error)
        return error;
    if (journal_init(store->journal, options->memory) ||
        partitions_init(store->partitions, store->journal, options->memory) ||
        pages_map(ERASE_RANGE, (void **)&store->cleaner->eraser.memory))
        return explain_failure(ERROR_NO_MEMORY, why);
    error = found.unformatted ? format_device(store)
                              : partitions_recover(store->partitions, &found.layout);
    if (!error)
        error = superblocks_write(store->journal->device, &found, &store->journal->layout);
    if (error)
        return explain_failure(error, why);
    erase_suspect_free_segments(store->cleaner);
    report_layout(store, &found);
    return ERROR_NONE;
}

static uint64_t no_time(void)
{
    return 0;
}

enum error store_open(struct device *device, const struct store_options *options,
                      struct store **store, char *why)
{
    struct layers *layers = aligned_alloc(_Alignof(struct layers), sizeof(*layers));
    if (!layers)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    struct store *made = memset(layers, 0, sizeof(*layers));
    *made = (struct store){&layers->journal, &layers->partitions, &layers->cleaner};
    layers->journal.device = device;
    layers->journal.flushing.interval_ms = options->flush_ms;
    layers->journal.now_ms = options->now_ms ? options->now_ms : no_time;
    layers->cleaner = (struct cleaner){.journal = made->journal,
                                       .partitions = made->partitions,
                                       .directory = &layers->partitions.directory,
                                       .scrub.rate = options->scrub_rate};
    enum error error = open_container(made, options, why);
    if (error) {
        store_close(made);
        return error;
    }
    space_warn_if_overcommitted(made->cleaner);
    *store = made;
    return ERROR_NONE;
}

void store_close(struct store *store)
{
    if (!store)
        return;
    pages_unmap(store->cleaner->eraser.memory, ERASE_RANGE);
    compaction_fini(&store->cleaner->compaction);
    partitions_fini(store->partitions);
    journal_fini(store->journal);
    free(store);
}

const struct store_figures *store_figures(const struct store *store)
{
    return &store->journal->figures;
}

void store_wait(struct store *store)
{
    device_wait(store->journal->device);
}

void store_submit(struct store *store)
{
    journal_poll(store->journal);
}

void store_stop(struct store *store)
{
    if (store->cleaner->follows_clock)
        journal_request_snapshot(store->journal); // the downtime begins now
    journal_stop(store->journal);
}
