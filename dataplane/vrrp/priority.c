// Chooses the priority that a node competes with. keepalived always preempts a lower priority at
// once, so the ranges express all other rules:
//
//   17-254  the configured priority, less the weights of failing tracked items
//       16  a standby that may not preempt yet. It still relieves a node that yields
//       15  a node whose failing tracked items must let such a standby take over
//     1-14  a node that yields. It keeps serving until a peer in a better state has taken over
//        0  a node that has left the election
//
// keepalived's `nopreempt` and `preempt_delay` would hold back a drain too.

#include "base/number.h"
#include "base/os/clock.h"
#include "dataplane/vrrp/vrrp_priv.h"

#define WAITING_PRIORITY (CONFIG_VRRP_PRIORITY_MIN - 1)
#define FAILING_PRIORITY (WAITING_PRIORITY - 1)
_Static_assert(VRRP_STALLED == WAITING_PRIORITY, "only the two worst sums share a priority");

// A standby that hears nothing for a while becomes active too, for example behind a switch port
// that does not forward yet. At equal priorities the higher address would then win. A point for
// each of these times lets the node win that was active first.
static const uint32_t seniority_seconds[] = {2, 6, 20, 60};

static uint32_t seniority(uint64_t active_for_ns)
{
    uint32_t points = 0;
    for (size_t i = 0; i < COUNT_OF(seniority_seconds); i++)
        points += active_for_ns >= seniority_seconds[i] * NANOSECONDS_PER_SECOND;
    return points;
}

uint32_t vrrp_weight_of(const struct config_vrrp *config, uint32_t tracks)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < config->track_count; i++)
        sum += (tracks >> i & 1) ? config->tracks[i].weight : 0;
    return sum;
}

uint32_t vrrp_priority(const struct config_vrrp *config, const struct vrrp_standing *standing)
{
    if (standing->penalties >= VRRP_STALLED)
        return 0;
    if (standing->penalties)
        return MAX(FAILING_PRIORITY - standing->penalties, 1);
    const uint32_t priority = config->priority ? config->priority : VRRP_PRIORITY;
    const uint32_t weight = vrrp_weight_of(config, standing->failing_tracks);
    // This holds in every role, or the node would take the role back as a standby.
    if (weight > 0 && (config->preempt == CONFIG_OFF || config->preempt_delay_ns > 0 ||
                       priority < CONFIG_VRRP_PRIORITY_MIN + weight))
        return FAILING_PRIORITY;
    // A successor is `starting` until it learns its role, and may be the active node.
    bool may_be_active = standing->role == VRRP_ACTIVE || standing->role == VRRP_STARTING;
    if (!may_be_active &&
        (config->preempt == CONFIG_OFF || (config->priority && standing->lacks_flows) ||
         standing->steady_for_ns < config->preempt_delay_ns))
        return WAITING_PRIORITY;
    if (standing->role == VRRP_ACTIVE && !config->priority && !standing->failing_tracks)
        return priority + seniority(standing->steady_for_ns);
    return priority - weight;
}
