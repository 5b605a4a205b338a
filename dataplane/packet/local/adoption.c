#include "dataplane/packet/local/adoption.h"

#include "base/os/clock.h"

#define PROBES            3
#define ANNOUNCEMENTS     3
#define RETURN_PROBES     5
#define PROBE_INTERVAL_NS (90ull * NANOSECONDS_PER_MILLISECOND)
#define JITTER_NS         (30ull * NANOSECONDS_PER_MILLISECOND)
#define REPEAT_NS         ((uint64_t)NANOSECONDS_PER_SECOND)

static void enter(struct adoption *adoption, enum adoption_state state, uint64_t due_ns)
{
    *adoption = (struct adoption){.state = state, .due_ns = due_ns};
}

void adoption_set_silent(struct adoption *adoption, bool silent, uint64_t now_ns)
{
    enum adoption_state state = adoption->state;
    if (silent && (state == ADOPTION_IDLE || state == ADOPTION_RETURNING))
        enter(adoption, ADOPTION_PROBING, now_ns);
    else if (!silent && state == ADOPTION_ADOPTED)
        enter(adoption, ADOPTION_RETURNING, now_ns);
    else if (!silent && state == ADOPTION_PROBING)
        enter(adoption, ADOPTION_IDLE, now_ns);
}

void adoption_yield(struct adoption *adoption, uint64_t now_ns, uint64_t random)
{
    uint64_t soon_ns = now_ns + random % JITTER_NS;
    if (adoption->state == ADOPTION_ADOPTED)
        enter(adoption, ADOPTION_PROBING, soon_ns); // the other node may have yielded too
    else if (adoption->state == ADOPTION_PROBING)
        enter(adoption, ADOPTION_PROBING, soon_ns + REPEAT_NS);
    else
        enter(adoption, ADOPTION_IDLE, now_ns);
}

enum adoption_action adoption_step(struct adoption *adoption, uint64_t now_ns, uint64_t random)
{
    if (adoption->state == ADOPTION_RETURNING && adoption->sent == RETURN_PROBES)
        enter(adoption, ADOPTION_IDLE, now_ns);
    if (adoption->state == ADOPTION_IDLE || now_ns < adoption->due_ns)
        return ADOPTION_WAIT;
    if (adoption->state == ADOPTION_PROBING && adoption->sent == PROBES)
        enter(adoption, ADOPTION_ADOPTED, now_ns);
    uint64_t interval_ns = adoption->state == ADOPTION_PROBING ? PROBE_INTERVAL_NS : REPEAT_NS;
    adoption->due_ns = now_ns + interval_ns + random % JITTER_NS;
    bool announces = adoption->state == ADOPTION_ADOPTED && adoption->sent < ANNOUNCEMENTS;
    adoption->sent++;
    return announces ? ADOPTION_ANNOUNCE : ADOPTION_PROBE;
}
