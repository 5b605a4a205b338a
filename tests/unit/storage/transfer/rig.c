#include "tests/unit/storage/transfer/rig.h"

#include <stdio.h>

#include "base/config/config.h"
#include "storage/record/batch_builder.h"
#include "tests/read_config.h"
#include "tests/test.h"

static struct transfer_plan *make_plan(const struct rig *rig)
{
    char text[2048], errbuf[ERRBUF_SIZE];
    struct transfer_plan *plan;
    snprintf(text, sizeof(text), "log: {path: /log, address: '127.0.0.1:9092', %s}", rig->keys);
    struct config *config = read_config(text);
    if (transfer_plan_create(config, &plan, errbuf))
        fail_msg("%s", errbuf);
    config_destroy(config);
    return plan;
}

static void ignore_wake(void *context)
{
}

static void start(struct rig *rig)
{
    assert_int_equal(
        transfer_create(rig->log.store, make_plan(rig), ignore_wake, NULL, &rig->transfer),
        ERROR_NONE);
}

static void stop(struct rig *rig)
{
    transfer_stop(rig->transfer, rig->now_ms);
    small_log_settle(&rig->log);
    transfer_destroy(rig->transfer);
}

void rig_open(struct rig *rig, uint64_t disk_size, const char *keys)
{
    *rig = (struct rig){.now_ms = RIG_START_MS};
    snprintf(rig->keys, sizeof(rig->keys), "%s", keys);
    small_log_open(&rig->log, disk_size, &small_log_forever);
    start(rig);
}

void rig_close(struct rig *rig)
{
    stop(rig);
    small_log_close(&rig->log);
}

void rig_reload(struct rig *rig, const char *keys)
{
    snprintf(rig->keys, sizeof(rig->keys), "%s", keys);
    transfer_adopt(rig->transfer, make_plan(rig));
}

void rig_restart(struct rig *rig)
{
    stop(rig);
    small_log_restart(&rig->log, true);
    start(rig);
}

void rig_crash(struct rig *rig)
{
    disk_restart(rig->log.disk, true);
    transfer_destroy(rig->transfer);
    small_log_restart(&rig->log, true);
    start(rig);
}

void rig_topic(struct rig *rig, const char *name, uint32_t partitions,
               const struct store_topic *options)
{
    assert_int_equal(
        small_log_put_topic(&rig->log, name, partitions, options ? *options : small_log_forever),
        ERROR_NONE);
}

void rig_delete_topic(struct rig *rig, const char *name)
{
    small_log_delete_topic(&rig->log, span_of_string(name));
}

struct partition *rig_partition(const struct rig *rig, const char *topic, uint32_t index)
{
    return partitions_find(rig->log.store->partitions, span_of_string(topic), index);
}

enum error rig_append(struct rig *rig, const char *topic, uint32_t index, struct record *records,
                      uint32_t count, enum compression compression)
{
    static uint8_t memory[2U << 20], packed[4U << 20]; // compression makes more fit into a batch
    struct small_log *log = &rig->log;
    struct batch batch = batch_new(records[0].timestamp_ms);
    struct store_append append = {.done = small_log_appended};
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &batch, memory, sizeof(memory));
    for (uint32_t i = 0; i < count; i++) {
        records[i].offset = i;
        assert_int_equal(batch_builder_append(&builder, &records[i]), ERROR_NONE);
    }
    assert_false(batch_builder_finish(&builder, compression, log->compressor, packed, &bytes));
    enum error error = ERROR_FULL;
    for (uint32_t tries = 0; error == ERROR_FULL && tries < 100; tries++) {
        error = small_log_start_append(log, rig_partition(rig, topic, index), bytes, &append);
        small_log_settle(log);
    }
    return error;
}

uint64_t rig_turn(struct rig *rig)
{
    uint64_t next_ms = transfer_is_active(rig->transfer) ? transfer_turn(rig->transfer, rig->now_ms)
                                                         : rig->now_ms + 1000;
    if (transfer_hold(rig->transfer)) {
        cleaner_retain(rig->log.store->cleaner, rig->now_ms);
        cleaner_compact(rig->log.store->cleaner, rig->now_ms, 256u << 10);
    }
    store_submit(rig->log.store);
    if (rig->log.disk->waiting_count > 0)
        next_ms = rig->now_ms; // a completion wakes the real loop
    small_log_settle(&rig->log);
    return next_ms;
}
