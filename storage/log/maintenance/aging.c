// Keeps a wrong wall clock from aging records. The log notes each forward step of the clock. A time
// limit ignores a step until the step itself is older than that limit, so a step deletes nothing
// early, and delays a deletion by one such period at most. Snapshots store the steps.
#include "base/log.h"
#include "storage/log/maintenance/cleaner.h"

#define STEP_MIN_MS     2000 // less may be a delay between the readings of the two clocks
#define DOWNTIME_MAX_MS (90ULL * 24 * 3600 * 1000)

uint64_t aging_time_ms(const struct clock_history *clock, uint64_t now_ms, uint64_t limit_ms)
{
    for (uint32_t i = 0; i < FORMAT_CLOCK_STEPS; i++)
        if (clock->steps[i].age_ms <= limit_ms)
            now_ms -= MIN(clock->steps[i].size_ms, now_ms);
    return now_ms;
}

uint64_t cleaner_aging_time_ms(const struct cleaner *cleaner, uint64_t now_ms, uint64_t limit_ms)
{
    return aging_time_ms(&cleaner->directory->clock, now_ms, limit_ms);
}

// The smallest step makes room by joining the next newer one, which can only delay deletions.
static void add_step(struct clock_history *clock, uint64_t size_ms)
{
    struct clock_step *steps = clock->steps;
    uint32_t smallest = 0;
    for (uint32_t i = 1; i < FORMAT_CLOCK_STEPS; i++)
        if (steps[i].size_ms <= steps[smallest].size_ms)
            smallest = i;
    const uint64_t joined_ms = steps[smallest].size_ms;
    memmove(steps + 1, steps, smallest * sizeof(*steps));
    steps[0] = (struct clock_step){.size_ms = size_ms};
    steps[smallest].size_ms += joined_ms;
}

static void undo_steps(struct clock_history *clock, uint64_t size_ms)
{
    for (uint32_t i = 0; i < FORMAT_CLOCK_STEPS; i++) {
        const uint64_t undone_ms = MIN(clock->steps[i].size_ms, size_ms);
        clock->steps[i].size_ms -= undone_ms;
        size_ms -= undone_ms;
    }
}

// The log dates records by their arrival if they seem to come from the future. Its own clock may
// have been behind, so these keep their age when it moves on. Records that a step back has put into
// the future arrive again.
static void redate(struct directory *directory, uint64_t from_ms, uint64_t now_ms)
{
    for (uint32_t i = 0; i < directory->segment_count; i++) {
        struct segment *segment = &directory->segments[i];
        if (!segment->partition)
            continue;
        if (limit_time(segment->newest_ms, now_ms) != segment->newest_ms)
            segment->newest_ms = now_ms;
        else if (segment->unsure && from_ms < now_ms && segment->newest_ms < now_ms)
            segment->newest_ms = MIN(segment->newest_ms + (now_ms - from_ms), now_ms);
        else
            continue;
        segment->unsure = 1;
        segment->partition->expiry_offset = 0;
    }
}

// Guesses whether the time between two runs has really passed. A wrong "no" delays deletions. A
// wrong "yes" ages records by up to DOWNTIME_MAX_MS, except those that redate() protects.
static bool is_downtime(const struct clock_history *clock, uint64_t from_ms, uint64_t now_ms)
{
    const bool has_returned = from_ms < clock->left_ms && clock->left_ms <= now_ms;
    return !has_returned && now_ms - from_ms <= DOWNTIME_MAX_MS;
}

// Releases up to 0.5.0 do not store the time.
static uint64_t last_known_ms(const struct directory *directory, uint64_t now_ms)
{
    uint64_t newest_ms = 0;
    if (directory->clock.time_ms > 0)
        return directory->clock.time_ms;
    for (uint32_t i = 0; i < directory->segment_count; i++)
        if (directory->segments[i].partition)
            newest_ms = MAX(newest_ms, directory->segments[i].newest_ms);
    return newest_ms > 0 ? newest_ms : now_ms;
}

static void age_steps(struct clock_history *clock, uint64_t passed_ms)
{
    for (uint32_t i = 0; i < FORMAT_CLOCK_STEPS; i++)
        clock->steps[i].age_ms += passed_ms;
}

static void note_jump(struct cleaner *cleaner, uint64_t from_ms, uint64_t now_ms)
{
    struct clock_history *clock = &cleaner->directory->clock;
    if (now_ms < from_ms) {
        undo_steps(clock, from_ms - now_ms);
        if (from_ms - now_ms > AHEAD_MS_MAX)
            clock->left_ms = from_ms;
    } else if (!cleaner->follows_clock && is_downtime(clock, from_ms, now_ms)) {
        age_steps(clock, now_ms - from_ms);
    } else {
        add_step(clock, now_ms - from_ms);
        if (now_ms - from_ms > AHEAD_MS_MAX)
            log_warning("log: the clock has jumped forward: retention does not count that time",
                        LOG_UINT("seconds", (now_ms - from_ms) / 1000));
    }
    redate(cleaner->directory, from_ms, now_ms);
}

void cleaner_follow_clock(struct cleaner *cleaner, uint64_t now_ms, uint64_t monotonic_ms)
{
    struct clock_history *clock = &cleaner->directory->clock;
    const uint64_t passed_ms = cleaner->follows_clock ? monotonic_ms - cleaner->followed_ms : 0;
    const uint64_t expected_ms = last_known_ms(cleaner->directory, now_ms) + passed_ms;
    const bool has_jumped = MAX(now_ms, expected_ms) - MIN(now_ms, expected_ms) >= STEP_MIN_MS;
    age_steps(clock, passed_ms);
    if (has_jumped)
        note_jump(cleaner, expected_ms, now_ms);
    // After a crash, the stored time is at most an hour old.
    if ((has_jumped || now_ms / AHEAD_MS_MAX != clock->time_ms / AHEAD_MS_MAX) &&
        cleaner->directory->partition_count > 0)
        journal_request_snapshot(cleaner->journal);
    clock->time_ms = now_ms;
    cleaner->followed_ms = monotonic_ms;
    cleaner->follows_clock = true;
}
