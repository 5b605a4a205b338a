#include "storage/log/overlay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/pages.h"
#include "storage/log/journal/now.h"

#define BLOCK_NONE UINT32_MAX

struct written {
    uint64_t offset;
    uint32_t next; // of the same bucket
};

struct overlay {
    struct device device;   // first
    struct device *below;   // borrowed
    uint8_t *memory;        // of blocks that were written; owned
    struct written *blocks; // owned
    uint32_t *buckets;      // the first of each; owned
    uint32_t room, count;   // blocks
};

static uint32_t *bucket_of(const struct overlay *overlay, uint64_t offset)
{
    uint64_t mixed = offset / DEVICE_BLOCK * UINT64_C(0x9e3779b97f4a7c15);
    return &overlay->buckets[(mixed >> 32) % overlay->room];
}

// NULL: it was not written.
static uint8_t *find(const struct overlay *overlay, uint64_t offset)
{
    uint32_t at = *bucket_of(overlay, offset);
    while (at != BLOCK_NONE && overlay->blocks[at].offset != offset)
        at = overlay->blocks[at].next;
    return at == BLOCK_NONE ? NULL : overlay->memory + (uint64_t)at * DEVICE_BLOCK;
}

static uint8_t *make(struct overlay *overlay, uint64_t offset)
{
    uint32_t *bucket = bucket_of(overlay, offset);
    if (overlay->count == overlay->room)
        return NULL;
    overlay->blocks[overlay->count] = (struct written){.offset = offset, .next = *bucket};
    *bucket = overlay->count++;
    return overlay->memory + (uint64_t)*bucket * DEVICE_BLOCK;
}

static void overlay_read(struct device *device, uint64_t offset, void *memory, uint32_t size,
                         struct device_operation *operation)
{
    const struct overlay *overlay = (const struct overlay *)device;
    enum error error = read_now(overlay->below, offset, memory, size);
    for (uint32_t at = 0; at < size; at += DEVICE_BLOCK) {
        const uint8_t *block = find(overlay, offset + at);
        if (block)
            memcpy((uint8_t *)memory + at, block, DEVICE_BLOCK);
    }
    operation->done(operation, error);
}

static void overlay_commit(struct device *device, const struct device_write *write,
                           struct device_operation *operation)
{
    struct overlay *overlay = (struct overlay *)device;
    enum error error = ERROR_NONE;
    for (uint32_t at = 0; at < write->size && !error; at += DEVICE_BLOCK) {
        uint8_t *block = find(overlay, write->offset + at);
        if (!block)
            block = make(overlay, write->offset + at);
        if (block)
            memcpy(block, (const uint8_t *)write->memory + at, DEVICE_BLOCK);
        else
            error = ERROR_FULL;
    }
    operation->done(operation, error);
}

static void overlay_write(struct device *device, const struct device_write *write, bool awaited,
                          struct device_operation *operation)
{
    overlay_commit(device, write, operation);
}

static void overlay_flush(struct device *device, struct device_operation *operation)
{
    operation->done(operation, ERROR_NONE);
}

static void overlay_wait(struct device *device)
{
    CHECK(false); // nothing is ever under way
}

static void overlay_close(struct device *device)
{
    struct overlay *overlay = (struct overlay *)device;
    pages_unmap(overlay->memory, (size_t)overlay->room * DEVICE_BLOCK);
    pages_unmap(overlay->blocks, overlay->room * sizeof(*overlay->blocks));
    free(overlay->buckets);
    free(overlay);
}

static void overlay_inspect(struct device *device, struct device_contents *contents)
{
    device_inspect(((struct overlay *)device)->below, contents);
}

static const struct device_calls overlay_calls = {
    .inspect = overlay_inspect,
    .read = overlay_read,
    .write = overlay_write,
    .commit = overlay_commit,
    .flush = overlay_flush,
    .wait = overlay_wait,
    .close = overlay_close,
};

enum error overlay_open(struct device *below, uint64_t size_max, struct device **device)
{
    struct overlay *overlay = calloc(1, sizeof(*overlay));
    if (!overlay)
        return ERROR_NO_MEMORY;
    overlay->device = (struct device){.calls = &overlay_calls,
                                      .size = below->size,
                                      .ready = below->size,
                                      .commit = below->commit};
    overlay->below = below;
    overlay->room = (uint32_t)(size_max / DEVICE_BLOCK);
    overlay->buckets = malloc(overlay->room * sizeof(*overlay->buckets));
    enum error error = overlay->buckets ? ERROR_NONE : ERROR_NO_MEMORY;
    if (!error)
        error = pages_map((size_t)overlay->room * DEVICE_BLOCK, (void **)&overlay->memory);
    if (!error)
        error = pages_map(overlay->room * sizeof(*overlay->blocks), (void **)&overlay->blocks);
    if (error) {
        overlay_close(&overlay->device);
        return error;
    }
    for (uint32_t i = 0; i < overlay->room; i++)
        overlay->buckets[i] = BLOCK_NONE;
    *device = &overlay->device;
    return ERROR_NONE;
}
