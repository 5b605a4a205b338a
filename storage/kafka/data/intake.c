#include "storage/kafka/data/intake.h"

#include <stdlib.h>

#include "base/check.h"

// The lookahead grows while no batch gets a slot, so that many small batches share one read.
#define LOOKAHEAD_MIN    32U
#define LOOKAHEAD_MAX    (128U << 10)
#define LOOKAHEAD_GROWTH 4U
#define SPARE_SIZE_MAX   (1U << 20) // a larger request hides the cost of malloc()

struct intake *intake_create(struct store *store, uint32_t size, struct intake **spare)
{
    size_t head = sizeof(struct intake) + size / INTAKE_BATCH_MIN * sizeof(struct store_slot);
    struct intake *intake = *spare;
    if (intake && intake->size / INTAKE_BATCH_MIN == size / INTAKE_BATCH_MIN)
        *spare = NULL;
    else
        intake = malloc(head + (size | (INTAKE_BATCH_MIN - 1)));
    if (!intake)
        return NULL;
    *intake = (struct intake){.store = store,
                              .bytes = (uint8_t *)intake + head,
                              .size = size,
                              .lookahead = LOOKAHEAD_MIN * LOOKAHEAD_GROWTH,
                              .scan.request_bytes = size};
    intake->stop = MIN(size, intake->lookahead);
    return intake;
}

void intake_destroy(struct intake *intake, struct intake **spare)
{
    for (uint32_t i = 0; i < intake->slot_count; i++)
        slot_close(&intake->slots[i]);
    if (intake->size > SPARE_SIZE_MAX)
        return free(intake);
    free(*spare);
    *spare = intake;
}

struct iovec intake_place(const struct intake *intake)
{
    const struct store_slot *slot = intake->filling;
    uint32_t left = intake->stop - intake->received;
    return (struct iovec){slot ? slot->bytes + slot->size - left : intake->bytes + intake->received,
                          left};
}

static bool open_slot(struct intake *intake, size_t position, size_t size)
{
    const struct kafka_scan *scan = &intake->scan;
    struct partition *partition =
        size < INTAKE_BATCH_MIN
            ? NULL
            : partitions_find(intake->store->partitions, scan->topic, scan->partition);
    if (!partition)
        return false;
    struct store_slot *slot = intake->filling = &intake->slots[intake->slot_count++];
    *slot = (struct store_slot){.spare = intake->bytes + position, .size = (uint32_t)size};
    slot_open(intake->store->partitions, partition, slot);
    if (slot->bytes != slot->spare)
        memcpy(slot->bytes, slot->spare, intake->received - position);
    intake->stop = (uint32_t)(position + size);
    intake->lookahead = LOOKAHEAD_MIN;
    return true;
}

void intake_advance(struct intake *intake, uint32_t size)
{
    CHECK(size <= intake->stop - intake->received);
    intake->received += size;
    if (intake->filling && intake->received < intake->stop)
        return;
    intake->filling = NULL;
    size_t position = intake->received, records = 0;
    enum kafka_scan_verdict verdict = kafka_scan_next(
        &intake->scan, span_of(intake->bytes, intake->received), &position, &records);
    if (verdict == KAFKA_SCAN_RECORDS && open_slot(intake, position, records))
        return;
    size_t stop = position + records + intake->lookahead;
    intake->stop = verdict != KAFKA_SCAN_END && stop < intake->size ? (uint32_t)stop : intake->size;
    if (intake->lookahead < LOOKAHEAD_MAX)
        intake->lookahead *= LOOKAHEAD_GROWTH;
}
