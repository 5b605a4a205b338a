#include "dataplane/packet/worker/idle.h"

#include "base/backoff.h"

uint64_t idle_sleep_ns(uint32_t empty_turns, bool busy_poll, uint64_t longest_ns)
{
    if (busy_poll || empty_turns < IDLE_SPIN_TURNS)
        return 0;
    uint32_t doublings = (empty_turns - IDLE_SPIN_TURNS) / IDLE_SLEEP_TURNS;
    return backoff_limit(IDLE_SLEEP_FIRST_NS, longest_ns, doublings + 1);
}
