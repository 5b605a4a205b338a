// Which member of a pool a newcomer gets: who the client had last, where the pool has affinity,
// else who the balancer says, or the hash in its stead.
#include <netinet/in.h>
#include <string.h>

#include "base/balance/costs.h"
#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/parts/select/balance_hash.h"
#include "dataplane/packet/parts/select/clients.h"
#include "dataplane/packet/parts/select/select.h"

// The flow counts that one worker may read for one pool. Each can be a cache miss on both sides.
#define SURVEY_READS_PER_SECOND 250000U
#define SURVEY_READS_BURST      16384U

static uint64_t balance_hash(const struct tables *tables, const struct newcomer *newcomer)
{
    uint64_t words[BALANCE_WORDS_MAX];
    balance_words(tables, newcomer->endpoint, newcomer->words, newcomer->v4, words);
    return siphash13_words(tables->balance_key, words, balance_word_count(newcomer->v4));
}

// By the client alone where all of its flows are to go to one member.
uint64_t choose_hash(const struct stage *stage, const struct newcomer *newcomer,
                     const struct tables_pool *pool)
{
    if (!pool->balancer->ops->by_source && pool->affinity_ms == 0)
        return balance_hash(stage->tables, newcomer);
    uint64_t words[2];
    struct flow_key key = newcomer_key(newcomer);
    client_words(&key.peer, pool, words);
    return siphash13_words(stage->tables->balance_key, words, 2);
}

// What begins no connection goes where one would go that is not known any more: where a balancer
// goes by turns or loads, its hash says where. So does what begins one while its flow may be
// forgotten before its next packet comes, and so do services whose new flows have no entries.
static bool goes_by_hash(const struct stage *stage, const struct newcomer *newcomer)
{
    enum pressure_mode mode = pressure_mode(stage, newcomer->endpoint);
    if (mode == PRESSURE_STATELESS ||
        probation_is_pressed(&stage->probations[probation_set_of(newcomer->protocol)],
                             stage->now_ms))
        return true;
    return newcomer->protocol == IPPROTO_TCP
               ? tcp_first_state(newcomer->tcp_flags) != FLOW_TCP_OPENING
               : mode == PRESSURE_SETTLING;
}

// Returns true if this pick may sum the counts of all workers. A worker that exceeds the budget
// gets so many new flows that its own are a fair sample.
static bool may_survey(struct stage *stage, const struct tables_pool *pool)
{
    const uint32_t workers = stage->tables->workers;
    const uint32_t servers = pool->policy->samples ? pool->policy->samples : pool->member_count;
    return workers > 1 && budget_take(&stage->cursors[pool->slot].surveys,
                                      SURVEY_READS_PER_SECOND / (workers * servers),
                                      SURVEY_READS_BURST / (workers * servers), stage->now_ms);
}

static inline __attribute__((always_inline)) struct balance_request
make_request(struct stage *stage, const struct newcomer *newcomer, const struct tables_pool *pool,
             const struct balancer *balancer)
{
    const bool needs_hash = balancer->ops->by_hash || balancer->ops->by_load;
    struct balance_turns *turns = &stage->cursors[pool->slot].turns;
    if (balancer->ops->by_turn)
        balance_turns_claim(turns, &stage->turn_counters[pool->slot], stage->now_ms);
    const bool surveys = balancer->ops->by_load && may_survey(stage, pool);
    return (struct balance_request){
        .hash = needs_hash ? choose_hash(stage, newcomer, pool) : 0,
        .loads = {.values = &stage->flow_counts[surveys ? 0 : stage->worker],
                  .workers = surveys ? stage->tables->workers : 1,
                  .slots = pool->members,
                  .stride = sizeof(struct tally) / sizeof(uint64_t)},
        .cursor = &turns->cursor,
    };
}

static uint16_t pick_by(struct stage *stage, const struct newcomer *newcomer,
                        const struct tables_pool *pool, const struct balancer *balancer)
{
    const struct balance_request request = make_request(stage, newcomer, pool, balancer);
    uint32_t picked = balancer_pick(balancer, &request);
    return picked == BALANCE_NONE ? CHOOSE_NONE : (uint16_t)pool->members[picked];
}

struct room_costs {
    struct balance_costs base;
    const struct tables_pool *pool;
    const struct balance_loads *loads; // NULL unless the balancer goes by load
    bool (*has_room)(void *context, uint16_t member);
    void *context;
};

static uint64_t room_cost_of(const struct balance_costs *base, uint32_t index)
{
    const struct room_costs *costs = (const struct room_costs *)base;
    if (costs->pool->weights[index].weight == 0 ||
        !costs->has_room(costs->context, (uint16_t)costs->pool->members[index]))
        return BALANCE_CLOSED;
    const uint64_t load = costs->loads ? balance_load(costs->loads, index) : 0;
    return load > 0 ? load + 1 : 0; // idle members tie, whatever their weights
}

uint16_t choose_with_room(struct stage *stage, const struct newcomer *newcomer,
                          const struct tables_pool *pool,
                          bool (*has_room)(void *context, uint16_t member), void *context)
{
    const bool instead = pool->by_hash && goes_by_hash(stage, newcomer);
    const struct balancer *balancer = instead ? pool->by_hash : pool->balancer;
    struct balance_request request = make_request(stage, newcomer, pool, balancer);
    request.hash = choose_hash(stage, newcomer, pool); // balancers by turn may draw with it
    const struct room_costs costs = {.base = {.of = room_cost_of, .members = pool->member_count},
                                     .pool = pool,
                                     .loads = balancer->ops->by_load ? &request.loads : NULL,
                                     .has_room = has_room,
                                     .context = context};
    uint32_t picked = balancer_pick_by_cost(balancer, &request, &costs.base);
    return picked == BALANCE_NONE ? CHOOSE_NONE : (uint16_t)pool->members[picked];
}

static uint16_t pick(struct stage *stage, const struct newcomer *newcomer,
                     const struct tables_pool *pool)
{
    bool instead = pool->by_hash && goes_by_hash(stage, newcomer);
    return pick_by(stage, newcomer, pool, instead ? pool->by_hash : pool->balancer);
}

// Without an entry, a client's flows can agree on a server only by its hash.
uint16_t choose_without_flow(struct stage *stage, const struct newcomer *newcomer,
                             const struct tables_pool *pool)
{
    if (!pool->balancer)
        return CHOOSE_NONE;
    return pick_by(stage, newcomer, pool, pool->by_hash ? pool->by_hash : pool->balancer);
}

static uint16_t choose_by_affinity(struct stage *stage, const struct newcomer *newcomer,
                                   const struct tables_pool *pool)
{
    // The entry stays as it is, so that the client can return to its server.
    if (pool->uses_fallback)
        return choose_without_flow(stage, newcomer, pool);
    uint64_t hash = newcomer->client_hash;
    if (hash == 0) {
        const struct flow_key key = newcomer_key(newcomer);
        hash = client_hash(stage->owner_key, &key.peer, pool);
    }
    struct affinity_update update = {
        .hash = hash, .now_ms = stage->now_ms, .expires_ms = stage->now_ms + pool->affinity_ms};
    const uint32_t last = affinity_find(stage->affinities, update.hash, stage->now_ms);
    const bool stays = client_may_stay(stage->tables, pool, last);
    update.member = stays ? last : pick(stage, newcomer, pool);
    // A FIN or RST begins no connection. A stateless VIP is under a flood, and adds no clients.
    if (update.member == CHOOSE_NONE || (newcomer->tcp_flags & (WIRE_TCP_FIN | WIRE_TCP_RST)) ||
        (!stays && admit_is_stateless(stage, newcomer->endpoint)))
        return (uint16_t)update.member;
    const uint32_t agreed = affinity_assign(stage->affinities, &update, last);
    if (agreed == AFFINITY_NONE && pool->by_hash)
        return choose_without_flow(stage, newcomer, pool);
    // Another worker may have been first, and it may have newer tables.
    bool yields = agreed != update.member && client_may_stay(stage->tables, pool, agreed);
    return (uint16_t)(yields ? agreed : update.member);
}

const struct balancer *choose_balancer(const struct stage *stage, uint16_t service)
{
    const struct tables_service *of = &stage->tables->services[service];
    const struct tables_pool *pool = of->pool;
    if (!pool || !pool->balancer || pool->affinity_ms > 0 ||
        limit_has_connections(stage->tables, service))
        return NULL;
    bool instead =
        pool->by_hash &&
        (admit_is_stateless(stage, service) ||
         probation_is_pressed(&stage->probations[probation_set_of(of->protocol)], stage->now_ms));
    const struct balancer *balancer = instead ? pool->by_hash : pool->balancer;
    if (!balancer->ops->by_hash || balancer->ops->by_source)
        return NULL;
    // A balancer has a server either for every hash or for none.
    static const struct balance_request any = {.hash = 0};
    return balancer_pick(balancer, &any) != BALANCE_NONE ? balancer : NULL;
}

uint16_t choose_member(struct stage *stage, const struct newcomer *newcomer,
                       const struct tables_pool *pool)
{
    if (!pool->balancer)
        return CHOOSE_NONE;
    return pool->affinity_ms > 0 ? choose_by_affinity(stage, newcomer, pool)
                                 : pick(stage, newcomer, pool);
}

uint16_t choose_by_hash(struct stage *stage, const struct newcomer *newcomer,
                        const struct tables_pool *pool)
{
    bool by_hash = pool->balancer &&
                   (pool->balancer->ops->by_hash || admit_is_stateless(stage, newcomer->endpoint));
    return by_hash ? pick(stage, newcomer, pool) : CHOOSE_NONE;
}
