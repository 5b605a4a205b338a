#include "tests/storage/small_log.h"

#include <stdlib.h>

#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/test.h"

const struct store_topic small_log_forever = {.retention_ms = UINT64_MAX,
                                              .retention_bytes = UINT64_MAX};

void small_log_changed(struct store_waiter *waiter, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
}

void small_log_appended(struct store_append *append, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
}

void small_log_found(struct store_find *find, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
}

void small_log_read_ended(struct store_read *read, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
}

static void open_store(struct small_log *log)
{
    struct store_options options = {.memory = log->memory_size ? log->memory_size : 4u << 20,
                                    .journal_size = 512u << 10,
                                    .segment_size = SMALL_LOG_SEGMENT,
                                    .now_ms = log->now_ms,
                                    .flush_ms = log->flush_ms};
    char why[ERRBUF_SIZE] = "";
    if (store_open(&log->disk->device, &options, &log->store, why))
        fail_msg("%s", why);
}

void small_log_open(struct small_log *log, uint64_t disk_size, const struct store_topic *topic)
{
    *log = (struct small_log){.disk = disk_create(disk_size, 1),
                              .memory = malloc(SMALL_LOG_BATCH),
                              .packed = malloc(COMPRESSED_SIZE_MAX(SMALL_LOG_BATCH))};
    assert_int_equal(compressor_create(&log->compressor), ERROR_NONE);
    open_store(log);
    assert_int_equal(small_log_put_topic(log, "t", 1, *topic), ERROR_NONE);
}

void small_log_close(struct small_log *log)
{
    small_log_settle(log);
    store_close(log->store);
    disk_destroy(log->disk);
    compressor_destroy(log->compressor);
    free(log->memory);
    free(log->packed);
}

void small_log_restart(struct small_log *log, bool power_cut)
{
    disk_restart(log->disk, power_cut);
    store_close(log->store);
    open_store(log);
}

struct partition *small_log_partition(const struct small_log *log)
{
    return partitions_find(log->store->partitions, span_of("t", 1), 0);
}

struct store_topic small_log_topic(const struct small_log *log, const char *name)
{
    return topic_view(partitions_find_topic(log->store->partitions, span_of_string(name)));
}

void small_log_settle(struct small_log *log)
{
    do
        store_submit(log->store);
    while (disk_step(log->disk));
}

enum error small_log_put_topic(struct small_log *log, const char *name, uint32_t partitions,
                               struct store_topic options)
{
    struct store_waiter waiter = {.done = small_log_changed};
    options.name = span_of_string(name);
    options.partitions = partitions;
    enum error error = partitions_find_topic(log->store->partitions, options.name)
                           ? store_change_topic(log->store, &options, &waiter)
                           : store_create_topic(log->store, &options, &waiter);
    small_log_settle(log);
    return error;
}

void small_log_delete_topic(struct small_log *log, struct span name)
{
    struct store_waiter waiter = {.done = small_log_changed};
    assert_int_equal(partitions_delete_topic(log->store->partitions, name, &waiter), ERROR_NONE);
    small_log_settle(log);
}

void small_log_fill_up(struct small_log *log)
{
    struct partition *other = partitions_find(log->store->partitions, span_of_string("other"), 0);
    for (small_log_settle(log); other && space_takeable(log->store->cleaner, NULL) > 0;
         small_log_settle(log))
        partition_roll(log->store->cleaner, other);
}

struct span small_log_batch(struct small_log *log, struct record record,
                            enum compression compression)
{
    struct batch header = batch_new(record.timestamp_ms);
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, log->memory, SMALL_LOG_BATCH);
    assert_int_equal(batch_builder_append(&builder, &record), ERROR_NONE);
    assert_int_equal(
        batch_builder_finish(&builder, compression, log->compressor, log->packed, &bytes),
        ERROR_NONE);
    return bytes;
}

enum error small_log_start_append(struct small_log *log, struct partition *partition,
                                  struct span bytes, struct store_append *append)
{
    struct cursor cursor = cursor_of(bytes);
    struct batch batch;
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
    return store_append(log->store, partition, &batch, append);
}

uint64_t small_log_append_batch(struct small_log *log, struct span bytes)
{
    struct store_append append = {.done = small_log_appended};
    assert_int_equal(small_log_start_append(log, small_log_partition(log), bytes, &append),
                     ERROR_NONE);
    small_log_settle(log);
    return append.first_offset;
}

static void refused(struct store_append *append, enum error error)
{
    fail();
}

enum error small_log_try_append(struct small_log *log, const struct record *record)
{
    struct store_append append = {.done = refused};
    return small_log_start_append(log, small_log_partition(log),
                                  small_log_batch(log, *record, COMPRESSION_NONE), &append);
}

uint64_t small_log_append(struct small_log *log, struct record *records, uint32_t count,
                          enum compression compression)
{
    struct batch header = batch_new(records[0].timestamp_ms), batch;
    struct batch_builder builder;
    struct store_append append = {.done = small_log_appended};
    struct span bytes;
    batch_builder_init(&builder, &header, log->memory, SMALL_LOG_BATCH);
    for (uint32_t i = 0; i < count; i++) {
        records[i].offset = i;
        assert_int_equal(batch_builder_append(&builder, &records[i]), ERROR_NONE);
    }
    assert_int_equal(
        batch_builder_finish(&builder, compression, log->compressor, log->packed, &bytes),
        ERROR_NONE);
    struct cursor cursor = cursor_of(bytes);
    assert_int_equal(batch_read_produced(&cursor, &batch), BATCH_OK);
    enum error error;
    while ((error = store_append(log->store, small_log_partition(log), &batch, &append)) ==
           ERROR_FULL) {
        store_submit(log->store);
        assert_true(disk_step(log->disk));
    }
    assert_int_equal(error, ERROR_NONE);
    small_log_settle(log);
    for (uint32_t i = 0; i < count; i++)
        records[i].offset += (int64_t)append.first_offset;
    return append.first_offset;
}

void small_log_append_value(struct small_log *log, const void *value, size_t size)
{
    struct record record = {.timestamp_ms = 1, .value = span_of(value, size)};
    small_log_append(log, &record, 1, COMPRESSION_NONE);
}

void small_log_read(struct small_log *log, uint64_t offset, uint32_t size, struct store_read *read)
{
    enum error error;
    read->done = small_log_read_ended;
    if (!partition_read(log->store->partitions, small_log_partition(log), offset, size, read,
                        &error))
        while (read->under_way)
            assert_true(disk_step(log->disk));
    assert_int_equal(error, ERROR_NONE);
}

struct finding {
    struct store_find find; // first
    bool ended;
};

static void found_time(struct store_find *find, enum error error)
{
    assert_int_equal(error, ERROR_NONE);
    ((struct finding *)find)->ended = true;
}

struct store_find small_log_find_time(struct store *store, struct disk *disk,
                                      struct partition *partition, uint64_t time_ms)
{
    struct finding finding = {.find.done = found_time};
    enum error error;
    if (!partition_find_time(store->partitions, partition, time_ms, &finding.find, &error))
        while (!finding.ended)
            assert_true(disk_step(disk));
    assert_int_equal(error, ERROR_NONE);
    return finding.find;
}

const struct store_verification *small_log_verify(struct small_log *log)
{
    const struct store_verification *found;
    assert_int_equal(cleaner_verify(log->store->cleaner, span_of("t", 1)), ERROR_NONE);
    while (!(found = cleaner_verification(log->store->cleaner))->done) {
        assert_int_equal(cleaner_verify(log->store->cleaner, span_of("t", 1)), ERROR_EXISTS);
        small_log_settle(log);
    }
    assert_int_equal(found->error, ERROR_NONE);
    return found;
}
