// A cache disk with any bytes changed: it opens or is refused, each record that reads is parsed
// safely, and it takes new records. The input is also parsed as the record of an object.
//
// After a byte of flags, the input lists changes to a small disk that is made once: 1 byte of
// block, 2 of offset and length, and then the new bytes. With the lowest flag, checksums are
// repaired.
#include <stdlib.h>

#include "base/bytes/cursor.h"
#include "base/log.h"
#include "dataplane/cache/disk/disk_priv.h"
#include "dataplane/cache/tier_priv.h"
#include "tests/fuzz/fuzz.h"
#include "tests/storage/disk.h"

#define KEYS       200U
#define USED_BYTES (256U << 10)

static struct disk *device;
static uint8_t image[USED_BYTES];
static uint32_t used[USED_BYTES / DEVICE_BLOCK], used_count; // blocks that hold something
static uint64_t data_offset;

static void ignore_wake(void *context)
{
}

static const struct cache_disk_options options = {.path = "disk",
                                                  .memory_bytes = CACHE_DISK_MEMORY_MIN,
                                                  .readers = 1,
                                                  .entropy = {1, 2},
                                                  .wake = ignore_wake};

static struct cache_disk_id id_of(uint32_t key)
{
    return (struct cache_disk_id){key * UINT64_C(0x9e3779b97f4a7c15), (uint16_t)(key % 2)};
}

static void settle(struct cache_disk *disk)
{
    uint64_t now_ns = disk->now_ns + NANOSECONDS_PER_SECOND;
    do
        cache_disk_poll(disk, now_ns);
    while (disk_step(device));
}

static void put(struct cache_disk *disk, uint32_t key)
{
    const struct tier_record_header header = {.body_size = 8, .key_size = 8, .target_end = 8};
    const struct span parts[] = {span_of(&header, sizeof(header)), span_of("/the/keybody....", 16)};
    struct cache_disk_extent extent;
    CHECK(!cache_disk_append(disk, parts, 2, &extent));
    cache_disk_publish(disk, id_of(key), extent);
}

static void make_image(void)
{
    struct cache_disk *disk;
    char why[ERRBUF_SIZE];
    log_configure(LOG_ERROR, false, -1);
    device = disk_create(CACHE_DISK_SIZE_MIN, 1);
    CHECK(!cache_disk_open(&device->device, &options, &disk, why));
    for (uint32_t key = 0; key < KEYS; key++) {
        put(disk, key);
        cache_disk_remove(disk, id_of(key / 2), key % 2);
        cache_disk_mark(disk, (uint16_t)key, id_of(key).key);
        cache_disk_mark(disk, 0, id_of(key).key);
    }
    settle(disk);
    data_offset = disk->layout.data_offset;
    cache_disk_close(disk);
    memcpy(image, device->blocks, USED_BYTES);
    for (uint32_t i = 0; i < USED_BYTES / DEVICE_BLOCK; i++)
        if (!span_is_zero(span_of(image + (size_t)i * DEVICE_BLOCK, DEVICE_BLOCK)))
            used[used_count++] = i;
}

static void repair(size_t offset)
{
    void *block = device->blocks + offset / DEVICE_BLOCK * DEVICE_BLOCK;
    uint32_t *record =
        (uint32_t *)(device->blocks + offset / DISK_RECORD_ALIGN * DISK_RECORD_ALIGN);
    if (offset < (size_t)DISK_SUPERBLOCKS * DEVICE_BLOCK)
        ((struct disk_superblock *)block)->crc = disk_superblock_crc(block);
    else if (offset < data_offset)
        *(uint32_t *)block = disk_salted_crc(options.entropy, block, DEVICE_BLOCK);
    else
        *record = disk_salted_crc(options.entropy, record, DISK_RECORD_ALIGN);
}

static void change(struct cursor *cursor, bool repairs)
{
    uint32_t block = used[cursor_u8(cursor) % used_count], place = cursor_be16(cursor);
    size_t size = 1 + place % 16, offset = (size_t)block * DEVICE_BLOCK + place / 16;
    const uint8_t *bytes = cursor_take(cursor, size);
    if (!bytes)
        return;
    memcpy(device->blocks + offset, bytes, size);
    if (repairs)
        repair(offset);
}

static void parse(void *context, enum error error, struct span payload)
{
    struct tier_record record;
    if (error || !tier_record_parse(payload, &record))
        return;
    CHECK(record.key.target_end <= record.key.text.size);
    CHECK(record.rest.data + record.rest.size == payload.data + payload.size);
}

static void use(struct cache_disk *disk)
{
    struct cache_disk_reader *reader = cache_disk_reader_create(disk, NULL, NULL);
    put(disk, KEYS);
    settle(disk);
    for (uint32_t key = 0; key <= KEYS; key++) {
        struct cache_disk_id id = id_of(key);
        struct cache_disk_extent extent;
        if (cache_disk_find(disk, &id, UINT64_MAX, &extent) &&
            cache_disk_read(reader, extent, 0, parse, NULL))
            CHECK(disk_step(device));
    }
    cache_disk_reader_destroy(reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor cursor = cursor_of(span_of(data, size));
    struct cache_disk *disk = NULL;
    char why[ERRBUF_SIZE] = "";
    parse(NULL, ERROR_NONE, span_of(data, size));
    if (!device)
        make_image();
    bool repairs = cursor_u8(&cursor) & 1;
    while (cursor_left(&cursor) > 0 && cursor_ok(&cursor))
        change(&cursor, repairs);
    enum error error = cache_disk_open(&device->device, &options, &disk, why);
    CHECK(!error == !why[0]);
    if (!error)
        use(disk);
    cache_disk_close(disk);
    memcpy(device->blocks, image, USED_BYTES);
    return 0;
}
