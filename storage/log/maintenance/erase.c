#include "storage/log/erase.h"

#include "storage/log/spool_priv.h"

#define RATE              (16U << 20) // bytes per second
#define IDLE_MS           1000U       // between searches that find nothing
#define SNAPSHOT_PAUSE_MS 5000U

void erase_write_zeros(struct spool *spool, uint64_t offset, uint32_t size,
                       struct device_operation *operation)
{
    static _Alignas(DEVICE_BLOCK) uint8_t zeros[ERASE_RANGE];
    CHECK(size <= sizeof(zeros));
    const struct device_write write = {.offset = offset, .memory = zeros, .size = size};
    device_write(spool->device, &write, false, operation);
}

// The offsets topic does not count, because nearly every log has it.
void erase_suspect_free_segments(struct spool *spool)
{
    struct directory *directory = &spool->directory;
    const struct partition *offsets = offsets_partition(spool);
    if (directory->compacted_count <= (offsets && offsets->topic->options.compacted))
        return;
    for (uint32_t i = directory->free_first; i != SEGMENT_NONE; i = directory->segments[i].next)
        directory->segments[i].residue = RESIDUE_POSSIBLE;
}

static uint64_t range_offset(const struct spool *spool)
{
    return segment_offset(&spool->layout, spool->directory.erasing) + spool->eraser.at;
}

static void end_range(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, eraser.operation);
    struct directory *directory = &spool->directory;
    struct eraser *eraser = &spool->eraser;
    eraser->is_busy = false;
    directory->segments[directory->erasing].busy--;
    if (error)
        return spool_fail(spool, error);
    eraser->at += eraser->size;
    if (eraser->at == directory->segment_size)
        directory_end_erasing(directory);
    waiters_call(&spool->wanting_room, ERROR_NONE);
}

// A range that cannot be read is overwritten, too.
static void range_read(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, eraser.operation);
    struct eraser *eraser = &spool->eraser;
    if (spool->failed || (!error && span_is_zero(span_of(eraser->memory, eraser->size))))
        return end_range(operation, spool->failed);
    operation->done = end_range;
    erase_write_zeros(spool, range_offset(spool), eraser->size, operation);
}

// A segment is erased later than it could be reused. Until a snapshot has its release, corruption
// of one frame of the journal would give the segment back to its partition.
static bool awaits_snapshot(const struct spool *spool, const struct segment *segment)
{
    return segment->freed >= spool->snapshots.newest;
}

// Returns the free segment to erase next, or SEGMENT_NONE. Certain residue comes first. The segment
// that a partition would take next comes last, because that partition would have to wait.
static uint32_t choose_segment(struct spool *spool, uint64_t now_ms)
{
    const struct directory *directory = &spool->directory;
    uint32_t best = SEGMENT_NONE, best_rank = 0;
    bool needs_snapshot = false;
    for (uint32_t i = directory->free_first; i != SEGMENT_NONE; i = directory->segments[i].next) {
        const struct segment *segment = &directory->segments[i];
        if (segment->residue == RESIDUE_NONE)
            continue;
        needs_snapshot |= awaits_snapshot(spool, segment);
        uint32_t rank = 2U * segment->residue - (i == directory->free_first);
        if (rank > best_rank && !awaits_snapshot(spool, segment) && segment_is_reusable(spool, i)) {
            best = i;
            best_rank = rank;
        }
    }
    if (needs_snapshot && !spool->snapshots.taken && now_ms >= spool->eraser.snapshot_ms) {
        spool->snapshots.is_wanted = true;
        spool->eraser.snapshot_ms = now_ms + SNAPSHOT_PAUSE_MS;
    }
    return best;
}

bool spool_erase(struct spool *spool, uint64_t now_ms)
{
    struct directory *directory = &spool->directory;
    struct eraser *eraser = &spool->eraser;
    if (spool->failed || eraser->is_busy || now_ms < eraser->ready_ms)
        return eraser->has_work && !spool->failed;
    if (directory->erasing == SEGMENT_NONE) {
        directory->erasing = choose_segment(spool, now_ms);
        eraser->at = 0;
    }
    eraser->has_work = directory->erasing != SEGMENT_NONE;
    if (!eraser->has_work) {
        eraser->ready_ms = now_ms + IDLE_MS;
        return false;
    }
    struct segment *segment = &directory->segments[directory->erasing];
    CHECK(!segment->partition);
    eraser->size = MIN(ERASE_RANGE, directory->segment_size - eraser->at);
    eraser->ready_ms = now_ms + ((uint64_t)eraser->size * 1000 + RATE - 1) / RATE;
    eraser->is_busy = true;
    segment->busy++;
    eraser->operation.done = range_read;
    device_read(spool->device, range_offset(spool), eraser->memory, eraser->size,
                &eraser->operation);
    return true;
}
