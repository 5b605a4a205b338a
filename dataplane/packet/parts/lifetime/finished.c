#include "dataplane/packet/parts/lifetime/finished.h"

#include "dataplane/packet/parts/lifetime/lifetime.h"

#define STEPS_MAX 1024U // of the hand in one search

// While finished flows have one entry in this many, recent ones go before the table is full. That
// keeps new flows in batches, and leaves the reserves of pressure.h free.
#define PLENTY_ONE_IN 16U

void finished_count_import(struct stage *stage, uint16_t service, const struct flow *flow)
{
    if (flow_is_finished(flow_state_of(stage->flows, flow)))
        finished_count(stage->finished, &stage->counters, service, flow->member,
                       flow->flags & FLOW_TWO_WAY, 1);
    else
        lifetime_count_active(stage, service, flow->member, 1);
}

void finished_count_ended(struct stage *stage, const struct flow_freed *flows, size_t count)
{
    struct tally *vips = stage->counters.vips, *members = stage->counters.members;
    uint64_t *vip_finished = stage->counters.vip_finished;
    uint64_t *member_finished = stage->counters.member_finished;
    uint32_t finished = 0;
    for (const struct flow_freed *flow = flows; flow < flows + count; flow++) {
        if (flow_is_finished(flow->state)) {
            stats_add(&vip_finished[flow->service], UINT64_MAX);
            stats_add(&member_finished[flow->member], UINT64_MAX);
            finished++;
        } else {
            stats_add(&vips[flow->service].flows, UINT64_MAX);
            stats_add(&members[flow->member].flows, UINT64_MAX);
        }
    }
    const uint32_t entries = flows->pair ? 2 * finished : finished;
    stage->finished->entries -= entries;
    stage->finished->freed += entries;
}

static uint32_t minus(uint32_t entries, uint32_t fewer)
{
    return entries > fewer ? entries - fewer : 0;
}

// Returns the latest marked time after which `entries` have finished, or else the earliest.
static uint32_t time_before_latest(const struct finished *finished, uint32_t entries)
{
    const uint32_t total = finished->entries + finished->freed - entries;
    const struct finished_mark *mark = &finished->marks[finished->last_mark];
    for (uint32_t i = 1; i < FINISHED_MARKS && (int32_t)(mark->total - total) > 0; i++)
        mark = &finished->marks[(finished->last_mark - i) % FINISHED_MARKS];
    return mark->time_ms;
}

// The marks span twice as many entries as are finished now.
void finished_review(struct finished *finished, uint32_t now_ms)
{
    const uint32_t total = finished->entries + finished->freed;
    const uint32_t spacing = 2 * finished->entries / FINISHED_MARKS + 1;
    if (total - finished->marks[finished->last_mark].total >= spacing) {
        finished->last_mark = (finished->last_mark + 1) % FINISHED_MARKS;
        finished->marks[finished->last_mark] = (struct finished_mark){now_ms, total};
    }
    const uint32_t oldest_ms =
        time_before_latest(finished, finished->entries - finished->entries / 4);
    if (now_ms - oldest_ms < now_ms - finished->oldest_ms)
        finished->oldest_ms = oldest_ms;
    finished->review_at = total + finished->freed + spacing;
}

// Frees finished flows that have been silent for `age_ms`. Returns true if that was enough.
static bool search(struct stage *stage, const struct finished_demand *demand, uint32_t age_ms,
                   struct flow_reclaim *reclaim)
{
    const uint32_t *timeouts_ms = stage->tables->timeouts_ms;
    if (flow_table_used(stage->flows) <= reclaim->used_max)
        return true;
    for (uint32_t states = FLOW_FINISHED_STATES; states;) {
        const size_t state = bitset_pop(&states);
        reclaim->within_ms[false][state] = reclaim->within_ms[true][state] =
            age_ms > 0 ? (int32_t)minus(timeouts_ms[state], age_ms) : INT32_MAX;
    }
    // A two-way connection cannot do without its entry, so a RST that may be forged is not enough.
    if (age_ms < TCP_TRIAL_MS)
        reclaim->within_ms[true][FLOW_TCP_RESET] =
            (int32_t)minus(timeouts_ms[FLOW_TCP_RESET], TCP_TRIAL_MS);
    if (demand->one_way)
        flow_burst_reclaim(stage->flows, demand->keys, demand->one_way, reclaim);
    flow_reclaim(stage->flows, &stage->finished->hand, reclaim);
    return flow_table_used(stage->flows) <= reclaim->used_max;
}

// Returns the number of entries above which the oldest flows go, although new ones would still fit.
// Until PROBATION_ANSWER_MS, a second query from the same port may wait for its answer.
static uint32_t soft_limit(const struct stage *stage, uint32_t age_ms, uint32_t count)
{
    const uint32_t capacity = flow_table_capacity(stage->flows);
    if (age_ms >= PROBATION_ANSWER_MS && stage->finished->searched_ms != stage->now_ms)
        return minus(FINISHED_CROWDED(capacity), 2 * count);
    if (stage->finished->entries > capacity / PLENTY_ONE_IN)
        return minus(PRESSURE_ONE_WAY_MAX(capacity), 2 * count);
    return capacity;
}

void finished_make_room(struct stage *stage, const struct finished_demand *demand,
                        uint32_t used_max)
{
    struct finished *finished = stage->finished;
    if (finished->entries == 0)
        return;
    finished_turn(finished, stage->now_ms);
    const uint32_t *timeouts_ms = stage->tables->timeouts_ms;
    const uint32_t longest_ms =
        RTE_MAX(timeouts_ms[FLOW_TCP_CLOSING], timeouts_ms[FLOW_UDP_ANSWERED]);
    const uint32_t age_ms = RTE_MIN(stage->now_ms - finished->oldest_ms, longest_ms);
    struct flow_reclaim reclaim = {.now_ms = stage->now_ms,
                                   .steps = STEPS_MAX / 4,
                                   .used_max =
                                       RTE_MIN(used_max, soft_limit(stage, age_ms, demand->count))};
    if (search(stage, demand, age_ms, &reclaim))
        return;
    finished->searched_ms = stage->now_ms;
    // Flows are younger than the marks say if they have had packets since they finished.
    finished->oldest_ms = stage->now_ms - age_ms / 8 * 7;
    // Younger ones go only if the new flow would be refused.
    reclaim.used_max = used_max;
    if (search(stage, demand, age_ms / 2, &reclaim))
        return;
    reclaim.steps = STEPS_MAX;
    search(stage, demand, 0, &reclaim);
    while (flow_table_used(stage->flows) > used_max && finished->latest_count > 0) {
        const uint32_t at = (finished->latest_end - finished->latest_count--) % FINISHED_LATEST;
        flow_reclaim_pair(stage->flows, finished->latest[at], &reclaim);
    }
}

bool finished_admit_import(struct stage *stage, enum flow_state state, uint32_t entries,
                           uint32_t used_max)
{
    const uint32_t wanted = flow_table_used(stage->flows) + entries;
    if (wanted <= used_max)
        return true;
    if (flow_is_finished(state) || wanted - stage->finished->entries > used_max)
        return false;
    const uint32_t most = flow_table_capacity(stage->flows) - entries;
    finished_make_room(stage, &(struct finished_demand){.count = 1}, most);
    return flow_table_used(stage->flows) <= most;
}
