// Background flushes. Records that need not survive a power cut are flushed all the same, for three
// reasons: a power cut may take only those of one interval, recovery verifies every large batch
// that is not known to be flushed, and a freed segment cannot be reused before its release is
// durable. This flush runs while the next groups are written.
//
// A freed segment takes three steps to become reusable: a flush covers the frame that freed it, a
// later frame records that flush, and another flush covers the later frame. Until then, recovery
// may verify the segment's old batches, and would take new data in their place for a torn write.
#include "storage/log/spool_priv.h"

// Unflushed large batches, in multiples of the journal's size.
#define BACKLOG_START 4u  // a background flush starts
#define BACKLOG_MAX   16u // commits wait for a flush

// Some disks complete no write during a flush. Frequent flushes keep that pause short, and cost no
// throughput if the disk is the bottleneck anyway. Both values divide the journal's size.
// Flushing less often only raises the p99: a flush takes time in proportion to the cached data.
#define SATURATED_QUEUE_SHARE   8u // large batches that are still being written
#define SATURATED_BACKLOG_SHARE 2u // takes the place of BACKLOG_START

// Returns true if the segment that will be taken next was freed in these positions of the journal.
static bool next_segment_freed_between(const struct spool *spool, uint64_t from, uint64_t until)
{
    const struct directory *directory = &spool->directory;
    if (directory->free_first == SEGMENT_NONE)
        return false;
    uint64_t freed = directory->segments[directory->free_first].freed;
    return freed >= from && freed < until;
}

void flush_note_written(struct spool *spool, struct journal_mark mark)
{
    struct journal *journal = &spool->journal;
    struct flushing *flushing = &spool->flushing;
    if (journal->written.position <= journal->flushed)
        flushing->oldest_ms = spool->now_ms();
    if (journal->written.position == flushing->target.position)
        flushing->uncovered_ms = spool->now_ms();
    journal->written = mark;
}

// Returns the time until the oldest unflushed frame is this old. If the clock was set back, the
// frame counts as old.
static uint64_t until_age_ms(const struct spool *spool, uint64_t age_ms)
{
    if (spool->flushing.interval_ms == 0 ||
        spool->journal.written.position <= spool->journal.flushed)
        return UINT64_MAX;
    uint64_t passed_ms = spool->now_ms() - spool->flushing.oldest_ms;
    return passed_ms < age_ms ? age_ms - passed_ms : 0;
}

// The flush starts after half of the interval, so that it has the other half to complete.
uint64_t spool_flush_due_ms(const struct spool *spool)
{
    if (spool->flushing.is_running || spool->failed)
        return UINT64_MAX;
    return until_age_ms(spool, spool->flushing.interval_ms / 2);
}

void flush_note_durable(struct spool *spool, struct journal_mark mark)
{
    struct journal *journal = &spool->journal;
    if (mark.position <= journal->flushed)
        return; // a commit has overtaken the background flush
    journal->flushed = mark.position;
    journal->announced = mark.sealed;
    journal->released = MAX(journal->released, mark.needed);
    spool->flushing.placed_flushed = mark.placed;
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct spool *spool = spool_of(operation, flushing.operation);
    spool->flushing.is_running = false;
    if (error)
        return spool_fail(spool, error);
    if (spool->flushing.target.position > spool->journal.flushed)
        spool->flushing.oldest_ms = spool->flushing.uncovered_ms;
    flush_note_durable(spool, spool->flushing.target);
    waiters_call(&spool->wanting_room, ERROR_NONE);
    spool_submit(spool);
}

static bool is_due(const struct spool *spool)
{
    const struct journal *journal = &spool->journal;
    uint64_t backlog = journal->written.placed - spool->flushing.placed_flushed;
    uint64_t size = spool->layout.journal_size;
    bool is_saturated = journal->placed - journal->written.placed >= size / SATURATED_QUEUE_SHARE;
    return backlog >= (is_saturated ? size / SATURATED_BACKLOG_SHARE : BACKLOG_START * size) ||
           spool_flush_due_ms(spool) == 0 ||
           next_segment_freed_between(spool, journal->flushed, journal->written.position) ||
           next_segment_freed_between(spool, journal->announced, journal->written.sealed);
}

void flush_if_due(struct spool *spool)
{
    struct flushing *flushing = &spool->flushing;
    if (flushing->is_running || spool->failed || !is_due(spool))
        return;
    flushing->is_running = true;
    flushing->target = spool->journal.written;
    flushing->operation.done = flushed;
    device_flush(spool->device, &flushing->operation);
}

bool flush_needs_frame(const struct spool *spool)
{
    return next_segment_freed_between(spool, spool->journal.sealed, spool->journal.flushed);
}

bool flush_is_overdue(const struct spool *spool)
{
    return spool->journal.placed - spool->flushing.placed_flushed >=
               BACKLOG_MAX * spool->layout.journal_size ||
           until_age_ms(spool, spool->flushing.interval_ms) == 0;
}
