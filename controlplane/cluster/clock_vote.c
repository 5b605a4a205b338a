#include "controlplane/cluster/clock_vote.h"

#include <stdlib.h>

#define CONFIRM_MS 1000

// A heartbeat that has waited in a queue looks like a clock that was set back, until the later
// heartbeats have been read too.
void peer_clock_sample(struct peer_clock *clock, int64_t time_ms, int64_t now_ms)
{
    int64_t offset_ms = time_ms - now_ms;
    bool is_behind = clock->is_known && offset_ms < clock->offset_ms - CONFIRM_MS;
    if (is_behind && clock->behind_since_ms == 0)
        clock->behind_since_ms = now_ms;
    if (!is_behind || now_ms >= clock->behind_since_ms + CONFIRM_MS)
        *clock = (struct peer_clock){.is_known = true, .offset_ms = offset_ms};
}

static int compare_times(const void *left, const void *right)
{
    const int64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

int64_t clock_vote(int64_t *times_ms, uint32_t count, int64_t cluster_ms)
{
    qsort(times_ms, count, sizeof(*times_ms), compare_times);
    while (times_ms[0] < CLOCK_UNSET_BEFORE_MS && times_ms[count - 1] >= CLOCK_UNSET_BEFORE_MS) {
        times_ms++;
        count--;
    }
    int64_t early_ms = times_ms[(count - 1) / 2], late_ms = times_ms[count / 2];
    return cluster_ms < early_ms + ((late_ms - early_ms) / 2) ? early_ms : late_ms;
}
