// How long a flow keeps its entry: the states of TCP and UDP, and the room in the flow table.
#pragma once

#include "dataplane/packet/context/context.h"
#include "dataplane/packet/parts/lifetime/finished.h"
#include "dataplane/packet/parts/lifetime/pressure.h"
#include "dataplane/packet/parts/lifetime/tcp.h"

static inline enum pressure_mode pressure_mode(const struct stage *stage, uint16_t service)
{
    return (enum pressure_mode)stage->pressure->modes[service];
}

// Returns true if all VIPs are in PRESSURE_TRACKING.
static inline bool pressure_is_absent(const struct stage *stage)
{
    return stage->pressure->away == 0;
}

static inline uint32_t finished_entries(const struct stage *stage)
{
    return stage->finished->entries;
}

static inline void lifetime_count_active(struct stage *stage, uint16_t service, uint16_t member,
                                         int64_t change)
{
    stats_add(&stage->counters.vips[service].flows, (uint64_t)change);
    stats_add(&stage->counters.members[member].flows, (uint64_t)change);
}

// Counts an active flow as finished, or a finished one as active. The main thread frees a slot
// whose counts are both zero, so one rises before the other falls.
static inline void finished_count_change(struct stage *stage, uint16_t service,
                                         const struct flow *flow, bool two_way, bool was_finished)
{
    struct finished *finished = stage->finished;
    const uint16_t member = flow->member;
    if (two_way && !was_finished) {
        finished->latest[finished->latest_end++ % FINISHED_LATEST] = flow->pair;
        finished->latest_count += finished->latest_count < FINISHED_LATEST;
    }
    if (was_finished)
        lifetime_count_active(stage, service, member, 1);
    finished_count(finished, &stage->counters, service, member, two_way, was_finished ? -1 : 1);
    if (!was_finished)
        lifetime_count_active(stage, service, member, -1);
}

// Returns true if a VIP's new flows get no entries, by its pool's setting or under pressure.
static inline bool admit_is_stateless(const struct stage *stage, uint16_t service)
{
    return stage->tables->plans[service].steps & PLAN_STATELESS ||
           pressure_mode(stage, service) == PRESSURE_STATELESS;
}

// Call before `count` flows are put on probation.
static inline void admit_make_room(struct stage *stage, enum probation_set set, uint32_t count)
{
    stats_add(stage->counters.probation_evictions,
              probation_make_room(&stage->probations[set], stage->flows, count,
                                  stage->tables->timeouts_ms[FLOW_UDP_OPENING], stage->now_ms));
}

// Returns true if finished flows may have to give way to `count` new ones.
static inline bool admit_is_crowded(const struct stage *stage, uint32_t count)
{
    return flow_table_used(stage->flows) + 2 * count >
           FINISHED_CROWDED(flow_table_capacity(stage->flows));
}

// The states in which a segment without SYN, FIN and RST changes nothing but the time: see
// tcp_next_state().
#define FLOW_QUIET_STATES                                                                       \
    (1u << FLOW_TCP_ESTABLISHED | 1u << FLOW_TCP_CLIENT_CLOSED | 1u << FLOW_TCP_MEMBER_CLOSED | \
     1u << FLOW_TCP_CLOSING | 1u << FLOW_UDP)

static inline bool flow_is_quiet(uint8_t state, uint8_t tcp_flags)
{
    return (FLOW_QUIET_STATES >> state & 1) &&
           !(tcp_flags & (WIRE_TCP_SYN | WIRE_TCP_FIN | WIRE_TCP_RST));
}

// Since the flow was last touched. Below 0 where a change of configuration made its timeout
// shorter.
static inline int32_t flow_silent_ms(const struct stage *stage, const struct flow *flow,
                                     enum flow_state state)
{
    uint32_t timeout_ms = stage->tables->timeouts_ms[state];
    return (int32_t)(stage->now_ms - (flow_expires_ms(stage->flows, flow) - timeout_ms));
}

// Returns how much longer than other mid-stream flows an adopted one lasts (tables_adopts()).
static inline uint32_t flow_adoption_extra_ms(const struct tables *tables)
{
    const uint32_t *timeouts_ms = tables->timeouts_ms;
    return RTE_MAX(timeouts_ms[FLOW_TCP_ESTABLISHED], timeouts_ms[FLOW_TCP_PICKED_UP]) -
           timeouts_ms[FLOW_TCP_PICKED_UP];
}

// Returns true if a flow only waits for its timeout, so that another one may take its reply key.
static inline bool flow_is_over(const struct stage *stage, const struct flow *flow)
{
    enum flow_state state = flow_state_of(stage->flows, flow);
    return tcp_is_over(state, flow->flags & FLOW_TWO_WAY, flow_silent_ms(stage, flow, state));
}
