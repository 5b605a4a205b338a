// Background flushes. Records that need not survive a power cut are flushed all the same, for three
// reasons: a power cut may take only those of one interval, recovery verifies every large batch
// that is not known to be flushed, and a freed segment cannot be reused before its release is
// durable. This flush runs while the next groups are written.
//
// A freed segment takes three steps to become reusable: a flush covers the frame that freed it, a
// later frame records that flush, and another flush covers the later frame. Until then, recovery
// may verify the segment's old batches, and would take new data in their place for a torn write.
#include "storage/log/journal/journal.h"

// Unflushed large batches, in multiples of the journal's size.
#define BACKLOG_START 4u  // a background flush starts
#define BACKLOG_MAX   16u // commits wait for a flush

// Some disks complete no write during a flush. Frequent flushes keep that pause short, and cost no
// throughput if the disk is the bottleneck anyway. Both values divide the journal's size.
// Flushing less often only raises the p99: a flush takes time in proportion to the cached data.
#define SATURATED_QUEUE_SHARE   8u // large batches that are still being written
#define SATURATED_BACKLOG_SHARE 2u // takes the place of BACKLOG_START

// Below saturation that pause is most of a producer's p99, so a small backlog starts a flush too.
// Its minimum age limits the rate of such flushes.
#define EARLY_BACKLOG_SHARE 32u
#define EARLY_AGE_MS        40u

// Returns true if the segment that will be taken next was freed in these positions of the journal.
static bool next_segment_freed_between(const struct journal *journal, uint64_t from, uint64_t until)
{
    return journal->flushing.freed >= from && journal->flushing.freed < until;
}

void flush_note_written(struct journal *journal, struct journal_mark mark)
{
    struct flushing *flushing = &journal->flushing;
    if (journal->written.position <= journal->flushed)
        flushing->oldest_ms = journal->now_ms();
    if (journal->written.position == flushing->target.position)
        flushing->uncovered_ms = journal->now_ms();
    journal->written = mark;
}

// Returns the time until the oldest unflushed frame is this old. If the clock was set back, the
// frame counts as old.
static uint64_t until_age_ms(const struct journal *journal, uint64_t age_ms)
{
    if (journal->flushing.interval_ms == 0 || journal->written.position <= journal->flushed)
        return UINT64_MAX;
    uint64_t passed_ms = journal->now_ms() - journal->flushing.oldest_ms;
    return passed_ms < age_ms ? age_ms - passed_ms : 0;
}

// The flush starts after half of the interval, so that it has the other half to complete.
uint64_t journal_flush_due_ms(const struct journal *journal)
{
    if (journal->flushing.is_running || journal->failed)
        return UINT64_MAX;
    return until_age_ms(journal, journal->flushing.interval_ms / 2);
}

void flush_note_durable(struct journal *journal, struct journal_mark mark)
{
    if (mark.position <= journal->flushed)
        return; // a commit has overtaken the background flush
    journal->flushed = mark.position;
    journal->announced = mark.sealed;
    journal->released = MAX(journal->released, mark.needed);
    journal->flushing.placed_flushed = mark.placed;
}

static void flushed(struct device_operation *operation, enum error error)
{
    struct journal *journal = CONTAINER_OF(operation, struct journal, flushing.operation);
    journal->flushing.is_running = false;
    if (error)
        return journal_fail(journal, error);
    if (journal->flushing.target.position > journal->flushed)
        journal->flushing.oldest_ms = journal->flushing.uncovered_ms;
    flush_note_durable(journal, journal->flushing.target);
    journal_wake(journal);
    journal_poll(journal);
}

static bool is_due(const struct journal *journal)
{
    uint64_t backlog = journal->written.placed - journal->flushing.placed_flushed;
    uint64_t size = journal->layout.journal_size;
    bool is_saturated = journal->placed - journal->written.placed >= size / SATURATED_QUEUE_SHARE;
    return backlog >= (is_saturated ? size / SATURATED_BACKLOG_SHARE : BACKLOG_START * size) ||
           (backlog >= size / EARLY_BACKLOG_SHARE && until_age_ms(journal, EARLY_AGE_MS) == 0) ||
           journal_flush_due_ms(journal) == 0 ||
           next_segment_freed_between(journal, journal->flushed, journal->written.position) ||
           next_segment_freed_between(journal, journal->announced, journal->written.sealed);
}

void flush_if_due(struct journal *journal)
{
    struct flushing *flushing = &journal->flushing;
    if (flushing->is_running || journal->failed || !is_due(journal))
        return;
    flushing->is_running = true;
    flushing->target = journal->written;
    flushing->operation.done = flushed;
    device_flush(journal->device, &flushing->operation);
}

bool flush_needs_frame(const struct journal *journal)
{
    return next_segment_freed_between(journal, journal->sealed, journal->flushed);
}

bool flush_is_overdue(const struct journal *journal)
{
    return journal->placed - journal->flushing.placed_flushed >=
               BACKLOG_MAX * journal->layout.journal_size ||
           until_age_ms(journal, journal->flushing.interval_ms) == 0;
}
