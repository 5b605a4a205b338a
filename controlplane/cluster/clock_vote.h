// Chooses the time of day from the system clocks of all nodes. The caller supplies every time.
//
// The choice is a guess. If it is wrong, dates are wrong, and tokens and bans expire as they do on
// a single node with that clock. Elections and the trust between nodes do not use it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define CLOCK_UNSET_BEFORE_MS INT64_C(1704067200000) // 2024-01-01, before the first release

struct peer_clock {
    bool is_known;
    int64_t offset_ms;       // the peer's system clock minus this node's monotonic clock
    int64_t behind_since_ms; // the first of consecutive samples below `offset_ms`, or 0
};

// Takes the time from a peer's heartbeat. `now_ms` is monotonic.
void peer_clock_sample(struct peer_clock *clock, int64_t time_ms, int64_t now_ms);

// Returns the median of at least one time, and sorts them. Of two middle ones, it returns the one
// nearer to `cluster_ms`. Clocks that are not set count only if there is no other.
int64_t clock_vote(int64_t *times_ms, uint32_t count, int64_t cluster_ms);
