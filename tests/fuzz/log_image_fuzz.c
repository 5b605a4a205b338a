// A log's container with any bytes changed: opening it, as after a crash, and checking it end with
// a health or an error, and leave it as it is. The input is a list of changes to a small container
// that is made once: 2 bytes of block (of those that hold something), 2 of place and length, then
// as many bytes. What has a checksum gets a right one again if the input's first byte says so.
#include <stdlib.h>
#include <string.h>

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "base/hash/crc32c.h"
#include "storage/log/check.h"
#include "storage/log/maintenance/cleaner.h"
#include "storage/record/batch_builder.h"
#include "tests/fuzz/fuzz.h"
#include "tests/storage/disk.h"

#define DISK_SIZE    (3u << 20)
#define SEGMENT_SIZE (128u << 10)
#define VALUE_SIZE   3000u
#define LARGE_SIZE   70000u // is written to its segment at once
#define CHANGES_MAX  64u

static struct disk *disk;
static uint8_t *image;                                      // as it was made
static uint32_t used[DISK_SIZE / DEVICE_BLOCK], used_count; // blocks that hold something

static void topic_ended(struct store_waiter *waiter, enum error error)
{
    CHECK(!error);
}

static void appended(struct store_append *append, enum error error)
{
    CHECK(!error);
}

static void append(struct store *store, uint32_t partition, uint32_t size)
{
    static uint8_t memory[BATCH_HEADER_SIZE + LARGE_SIZE + 64], value[LARGE_SIZE];
    static struct store_append append;
    struct batch header = batch_new(1000), batch;
    struct record record = {
        .timestamp_ms = 1000, .key = span_of("k", 1), .value = span_of(value, size)};
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, memory, sizeof(memory));
    CHECK(!batch_builder_append(&builder, &record));
    CHECK(!batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    struct cursor cursor = cursor_of(bytes);
    CHECK(batch_read_produced(&cursor, &batch) == BATCH_OK);
    append.done = appended;
    CHECK(!store_append(store, partitions_find(store->partitions, span_of("topic", 5), partition),
                        &batch, &append));
    store_submit(store);
    while (disk_step(disk))
        ;
}

// Two partitions with several segments, of whose records the journal alone has some.
static void make_image(void)
{
    const struct store_options options = {
        .memory = 4u << 20, .journal_size = 512u << 10, .segment_size = SEGMENT_SIZE};
    const struct store_topic topic = {.name = span_of("topic", 5),
                                      .partitions = 2,
                                      .retention_ms = UINT64_MAX,
                                      .retention_bytes = 3 * SEGMENT_SIZE};
    struct store_waiter waiter = {.done = topic_ended};
    struct store *store;
    char why[ERRBUF_SIZE];
    disk = disk_create(DISK_SIZE, 1);
    CHECK(!store_open(&disk->device, &options, &store, why));
    CHECK(!store_create_topic(store, &topic, &waiter));
    for (uint32_t i = 0; i < 80; i++) {
        append(store, i % 2, i % 9 == 0 ? LARGE_SIZE : VALUE_SIZE);
        cleaner_retain(store->cleaner, 2000);
    }
    disk_restart(disk, false);
    store_close(store);
    image = malloc(DISK_SIZE);
    CHECK(image);
    memcpy(image, disk->blocks, DISK_SIZE);
    for (uint32_t i = 0; i < DISK_SIZE / DEVICE_BLOCK; i++) {
        const uint8_t *block = image + i * DEVICE_BLOCK;
        if (block[0] != 0 || memcmp(block, block + 1, DEVICE_BLOCK - 1) != 0)
            used[used_count++] = i;
    }
}

static void repair_frame(uint32_t offset)
{
    struct frame *frame = (struct frame *)(disk->blocks + offset / DEVICE_BLOCK * DEVICE_BLOCK);
    size_t skipped = offsetof(struct frame, size),
           left = (size_t)(disk->blocks + DISK_SIZE - (uint8_t *)frame);
    if (frame->magic == FORMAT_FRAME && frame->size > skipped && frame->size <= left)
        frame->sum = crc32c(0, span_of((uint8_t *)frame + skipped, frame->size - skipped));
}

// A frame may have begun some blocks before.
static void repair(uint32_t offset)
{
    struct superblock *layout =
        (struct superblock *)(disk->blocks + offset / DEVICE_BLOCK * DEVICE_BLOCK);
    if (offset < 2 * DEVICE_BLOCK)
        layout_seal(layout);
    for (uint32_t i = 0; i < 8 && offset >= 2 * DEVICE_BLOCK; i++, offset -= DEVICE_BLOCK)
        repair_frame(offset);
}

// Each frame of the journal names the sum of the one before it, which may have changed.
static void repair_chain(void)
{
    const struct superblock *layout = (const struct superblock *)image;
    uint64_t from = journal_offset(layout), size = layout->journal_size;
    for (uint64_t at = 0; at < 2 * size; at += DEVICE_BLOCK) { // the oldest may be anywhere
        struct frame *frame = (struct frame *)(disk->blocks + from + at % size);
        if (frame->magic != FORMAT_FRAME || frame->before % DEVICE_BLOCK != 0)
            continue;
        const struct frame *before = (struct frame *)(disk->blocks + from + frame->before % size);
        if (before->position != frame->before || before->sum == frame->sum_before)
            continue;
        frame->sum_before = before->sum;
        repair_frame((uint32_t)(from + at % size));
    }
}

static void change(struct cursor *cursor, bool repairs)
{
    uint32_t block = used[cursor_be16(cursor) % used_count], place = cursor_be16(cursor);
    uint32_t size = 1 + place % 16, offset = block * DEVICE_BLOCK + place / 16;
    const uint8_t *bytes = cursor_take(cursor, size);
    if (!bytes)
        return;
    if (size > DISK_SIZE - offset)
        size = DISK_SIZE - offset;
    memcpy(disk->blocks + offset, bytes, size);
    if (repairs)
        repair(offset);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor cursor = cursor_of(span_of(data, size));
    struct health *health;
    char why[ERRBUF_SIZE] = "";
    if (!disk)
        make_image();
    bool repairs = cursor_u8(&cursor) & 1;
    for (uint32_t i = 0; i < CHANGES_MAX && cursor_left(&cursor) > 0 && cursor_ok(&cursor); i++)
        change(&cursor, repairs);
    if (repairs)
        repair_chain();
    uint32_t before = crc32c(0, span_of(disk->blocks, DISK_SIZE));
    enum error error = health_check(&disk->device, &health, why);
    CHECK(!error == !why[0]);
    health_free(health);
    CHECK(before == crc32c(0, span_of(disk->blocks, DISK_SIZE)));
    memcpy(disk->blocks, image, DISK_SIZE);
    return 0;
}
