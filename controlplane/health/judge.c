#include "controlplane/health/judge.h"

#include "base/number.h"
#include "base/os/clock.h"

#define HASTE      4u // times as often, while the state is changing
#define TIMEOUT_NS NANOSECONDS_PER_SECOND
#define STEP_NS    (16ULL * NANOSECONDS_PER_MILLISECOND)
#define FIRST_NS   (1ull * NANOSECONDS_PER_SECOND)

const char *health_state_text(enum health_state state)
{
    static const char *const texts[] = {
        [HEALTH_UNKNOWN] = "unknown", [HEALTH_UP] = "up", [HEALTH_DOWN] = "down"};
    return texts[state];
}

bool judge_take(struct judge *judge, const struct config_health *how, bool good)
{
    enum health_state found = good ? HEALTH_UP : HEALTH_DOWN;
    if (judge->state == found) {
        judge->against = 0;
        return false;
    }
    uint32_t needed = !good ? how->fall : judge->state == HEALTH_UNKNOWN ? 1 : how->rise;
    if (++judge->against < needed)
        return false;
    *judge = (struct judge){.state = found};
    return true;
}

uint64_t judge_timeout_ns(const struct config_health *how)
{
    return how->timeout_ns ? how->timeout_ns : min_u64(TIMEOUT_NS, how->interval_ns);
}

// What is not known yet does not wait for a long interval.
static uint64_t short_pause_ns(const struct judge *judge, const struct config_health *how)
{
    uint64_t pause_ns = how->fast_interval_ns ? how->fast_interval_ns : how->interval_ns / HASTE;
    return judge->state == HEALTH_UNKNOWN && pause_ns > FIRST_NS ? FIRST_NS : pause_ns;
}

uint64_t judge_pause_ns(const struct judge *judge, const struct config_health *how,
                        struct random *random, uint64_t now_ns)
{
    bool changes = judge->state == HEALTH_UNKNOWN || judge->against > 0;
    uint64_t pause_ns = changes ? short_pause_ns(judge, how) : how->interval_ns;
    if (!changes && judge->state == HEALTH_DOWN && how->down_interval_ns)
        pause_ns = how->down_interval_ns;
    const uint64_t jitter_ns = pause_ns / 10;
    const uint64_t step_ns = jitter_ns < STEP_NS ? 1 : STEP_NS;
    const uint64_t earliest_ns = now_ns + pause_ns + jitter_ns;
    return round_up_u64(earliest_ns + random_below(random, jitter_ns + 2 - step_ns), step_ns) -
           now_ns;
}

uint64_t judge_first_ns(const struct config_health *how, struct random *random)
{
    const struct judge unknown = {.state = HEALTH_UNKNOWN};
    return random_below(random, short_pause_ns(&unknown, how) + 1);
}
