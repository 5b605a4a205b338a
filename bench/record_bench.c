// What the log pays for a producer's batch before it is written: its CRC, its check, its stamps.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "bench/shim/shim.h"
#include "storage/record/batch_builder.h"

static void checksum(struct bench_state *state, int64_t size)
{
    uint8_t *bytes = malloc((size_t)size);
    CHECK(bytes);
    memset(bytes, 'x', (size_t)size);
    while (bench_next(state))
        bench_keep(crc32c(0, span_of(bytes, (size_t)size)));
    bench_items(state, (uint64_t)size, "byte");
    free(bytes);
}

// One record with a value of so many bytes, in memory that the caller frees.
static struct span batch_of(size_t value_size)
{
    size_t size = value_size + 128;
    uint8_t *memory = malloc(size), *value = calloc(1, value_size);
    CHECK(memory && value);
    const struct batch header = batch_new(0);
    const struct record record = {.value = span_of(value, value_size)};
    struct batch_builder builder;
    struct span batch;
    batch_builder_init(&builder, &header, memory, size);
    CHECK(batch_builder_append(&builder, &record) == ERROR_NONE);
    CHECK(batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &batch) == ERROR_NONE);
    free(value);
    return batch;
}

static void check(struct bench_state *state, int64_t value_size)
{
    struct span bytes = batch_of((size_t)value_size);
    struct batch batch;
    while (bench_next(state)) {
        struct cursor cursor = cursor_of(bytes);
        CHECK(batch_read_produced(&cursor, &batch) == BATCH_OK);
        bench_keep(&batch);
    }
    bench_items(state, 1, "batch");
    free((void *)(uintptr_t)bytes.data);
}

static void stamp_append_time(struct bench_state *state, int64_t value_size)
{
    struct span bytes = batch_of((size_t)value_size);
    int64_t time_ms = 0;
    while (bench_next(state))
        batch_stamp_append_time((uint8_t *)(uintptr_t)bytes.data, time_ms++);
    bench_items(state, 1, "batch");
    free((void *)(uintptr_t)bytes.data);
}

int main(int argc, char **argv)
{
    static const int64_t sizes[] = {1 << 10, 64 << 10, 1 << 20};
    for (int i = 0; i < 3; i++) {
        bench_add("log_crc32c", checksum, sizes[i]);
        bench_add("log_check", check, sizes[i]);
        bench_add("log_append_time", stamp_append_time, sizes[i]);
    }
    return bench_main(argc, argv);
}
