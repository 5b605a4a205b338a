#include "bench/macro/log_batch.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "base/os/clock.h"
#include "storage/record/batch_builder.h"

struct span log_batch_make(uint32_t size, uint32_t records)
{
    uint8_t *memory = malloc(size), *value = malloc(size);
    CHECK(memory && value);
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < size; i++)
        value[i] = (uint8_t)random_next(&random);
    int64_t now_ms = (int64_t)(clock_realtime_ns() / NANOSECONDS_PER_MILLISECOND);
    struct batch header = batch_new(now_ms);
    struct record record = {.timestamp_ms = now_ms,
                            .value = span_of(value, (size - 68) / records - 12)};
    struct batch_builder builder;
    struct span bytes;
    batch_builder_init(&builder, &header, memory, size);
    for (; record.offset < records; record.offset++)
        CHECK(!batch_builder_append(&builder, &record));
    CHECK(!batch_builder_finish(&builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    free(value);
    return bytes;
}
