// Selects the server for a request.
//
// Servers fall into tiers, and a request gets a server of the best tier that has one it has not
// tried. Breakers and ejection therefore only rank servers: by default they never fail a request
// that some server could serve. If the servers of the best tier are at their limits, the request
// waits for them instead of going to a worse tier.
#include "dataplane/balance/costs.h"
#include "dataplane/balance/panic.h"
#include "dataplane/balance/warmup.h"
#include "dataplane/resilience/defaults.h"
#include "dataplane/stream/upstream/backend_priv.h"

// The most unhealthy servers that one request tries. Bounds the work while a large backend is down.
#define LAST_RESORTS_MAX 16u

// How often the clients that belong to a refusing server try it despite its open breaker. They then
// return to it at the same moment on all workers, instead of alternating between two servers.
#define AFFINITY_PROBE_NS (100 * RESILIENCE_MS)

// A server that has responded to nobody for this long, with this many new requests, may hang. It is
// avoided long before the first of them times out.
#define STALL_NS       (3000 * RESILIENCE_MS)
#define STALL_REQUESTS 3u

// Peak EWMA estimates of equal servers differ by this much through noise alone.
#define NOISE_FACTOR   2u
#define NOISE_NS       (5 * RESILIENCE_MS)
#define NOISE_FAILURES 0.01f

enum tier {
    TIER_HEALTHY,
    TIER_EJECTED,
    TIER_BREAKER_OPEN,
    TIER_DOWN, // by health checks
};

struct search {
    const struct attempt *attempt;
    uint64_t hash;
    uint64_t now_ns;
    enum tier tier; // the worst one that is acceptable
    bool full;      // an acceptable server was at its limit
};

struct costs {
    struct balance_costs base;
    const struct backend *backend;
    const struct backend_group *group;
    struct search *search;
    bool *passed_over; // set if a usable server was avoided; NULL: avoid none
};

// With `panic: 0`, requests queue for a server whose breaker has all its trials in flight.
static bool waits_for_trials(const struct server *server, uint64_t now_ns)
{
    const struct backend *backend = server->backend;
    return server->breaker.state == BREAKER_HALF_OPEN && backend->config->panic == 0 &&
           !breaker_admits(&server->breaker, server_breaker_limits(server), now_ns);
}

static bool is_full(const struct server *server, uint64_t now_ns)
{
    const struct backend *backend = server->backend;
    return server->latency.awaiting >= backend->requests_max ||
           server->latency.outstanding >= backend->connections_max ||
           waits_for_trials(server, now_ns);
}

// `affinity`: the request belongs to this server by its hash or its cookie.
static enum tier tier_of(const struct server *server, bool affinity, uint64_t now_ns)
{
    const struct ejection_member *member = server_member(server);
    if (member->down)
        return TIER_DOWN;
    if (!breaker_admits(&server->breaker, server_breaker_limits(server), now_ns) &&
        !waits_for_trials(server, now_ns)) {
        bool probes = affinity && server->reachability == SERVER_REFUSING &&
                      now_ns - server->connect_failed_ns >= AFFINITY_PROBE_NS;
        if (!probes)
            return TIER_BREAKER_OPEN;
    }
    return member->ejected ? TIER_EJECTED : TIER_HEALTHY;
}

// A threshold that the operator has raised spreads the load over all servers.
static enum tier first_tier(const struct backend *backend)
{
    return backend->panics && backend->panic_percent > BALANCE_PANIC_LAST_RESORT ? TIER_DOWN
                                                                                 : TIER_HEALTHY;
}

// A failed health check may be deliberate, as on a database replica. Only a panic overrides it.
static enum tier last_tier(const struct backend *backend)
{
    if (backend->panics)
        return TIER_DOWN;
    return backend->panic_percent > 0 ? TIER_BREAKER_OPEN : TIER_EJECTED;
}

bool backend_is_full(const struct backend *backend, uint64_t now_ns)
{
    if (backend_rests(backend, now_ns))
        return false;
    enum tier first = first_tier(backend), best = last_tier(backend);
    bool full = false, room = false;
    for (uint32_t i = 0; i < backend->server_count; i++) {
        struct server *server = &backend->servers[i];
        enum tier tier = tier_of(server, false, now_ns);
        tier = tier < first ? first : tier;
        if (tier > best || !server_is_enabled(server, now_ns))
            continue;
        if (tier < best)
            full = room = false;
        best = tier;
        *(is_full(server, now_ns) ? &full : &room) = true;
        if (room && best == first)
            return false;
    }
    return full && !room;
}

// A connection failure of any request since this search began stands for one of this request. So
// the request needs no list of the servers that refused it, however many there are.
static bool was_tried(const struct attempt *attempt, const struct server *server)
{
    if (attempt->tries == 0)
        return false;
    for (uint32_t i = 0; i < attempt->runs; i++) {
        if (attempt->ran_on[i] == server)
            return true;
    }
    return server->connect_failed_ns >= attempt->search_ns;
}

static bool is_in_slow_start(const struct costs *costs, struct server *server)
{
    uint64_t next_ns, whole_ns = costs->backend->config->slow_start_ns;
    if (whole_ns == 0 || server->returned_ns == 0)
        return false;
    const struct search *search = costs->search;
    uint32_t held_back = balance_held_back(server->returned_ns, whole_ns, search->now_ns, &next_ns);
    if (held_back == 0)
        server->returned_ns = 0;
    return balance_passes_over(held_back, search->hash);
}

static bool is_stalled(const struct server *server, uint64_t now_ns)
{
    return server->latency.unanswered >= STALL_REQUESTS &&
           now_ns - server->latency.silent_ns >= STALL_NS;
}

static bool has_just_failed(const struct server *server)
{
    return server->reachability != SERVER_REACHABLE || server->breaker.errors_in_row > 0 ||
           server->breaker.state != BREAKER_CLOSED;
}

// Returns true if another server should get the request, provided that there is one.
static bool is_avoided(const struct costs *costs, struct server *server)
{
    const struct backend *backend = costs->backend;
    const struct backend_group *group = costs->group;
    if (is_in_slow_start(costs, server))
        return true;
    if (!backend->by_hash)
        return is_stalled(server, costs->search->now_ns) ||
               (costs->search->attempt->tries > 0 && has_just_failed(server));
    uint32_t factor = backend->config->hash_balance_factor;
    return factor > 0 && group->weight > 0 &&
           server->latency.outstanding >=
               balance_bound(group->outstanding, server->config->weight, group->weight, factor);
}

// Without bounded loads, a request waits for the server of its hash instead of moving.
static bool keeps_affinity(const struct backend *backend)
{
    return backend->by_hash && backend->config->hash_balance_factor == 0;
}

static uint64_t cost_of(const struct balance_costs *base, uint32_t index)
{
    const struct costs *costs = (const struct costs *)base;
    const struct backend *backend = costs->backend;
    struct server *server = &backend->servers[costs->group->servers[index]];
    struct search *search = costs->search;
    uint64_t now_ns = search->now_ns;
    if (!server_is_enabled(server, now_ns) || was_tried(search->attempt, server) ||
        tier_of(server, backend->by_hash, now_ns) > search->tier)
        return BALANCE_CLOSED;
    if (is_full(server, now_ns) && !keeps_affinity(backend)) {
        search->full = true;
        return BALANCE_CLOSED;
    }
    if (costs->passed_over && is_avoided(costs, server)) {
        *costs->passed_over = true;
        return BALANCE_CLOSED;
    }
    return backend->config->balancer == CONFIG_STREAM_TWO_CHOICES
               ? latency_cost(&server->latency, LATENCY_HALF_LIFE_NS, now_ns)
               : server->latency.outstanding;
}

// An idle server that works keeps its share of the requests unless it is clearly slower.
static bool is_good_enough(const struct balance_costs *base, uint32_t index, uint64_t cost_ns,
                           uint64_t other_cost_ns)
{
    const struct costs *costs = (const struct costs *)base;
    const struct latency *latency = &costs->backend->servers[costs->group->servers[index]].latency;
    return latency->outstanding == 0 && latency->failures < NOISE_FAILURES &&
           cost_ns <= NOISE_FACTOR * other_cost_ns + NOISE_NS;
}

static struct server *pick_of_group(struct backend *backend, struct backend_group *group,
                                    struct search *search)
{
    bool passed_over = false;
    struct costs costs = {
        .base = {.of = cost_of, .is_good_enough = is_good_enough, .members = group->count},
        .backend = backend,
        .group = group,
        .search = search,
        .passed_over = &passed_over,
    };
    const struct balance_request request = {.hash = search->hash, .cursor = &group->cursor};
    const struct balance_cursor before = group->cursor;
    uint32_t index = balancer_pick_by_cost(group->balancer, &request, &costs.base);
    if (index == BALANCE_NONE && passed_over) {
        costs.passed_over = NULL;
        index = balancer_pick_by_cost(group->balancer, &request, &costs.base);
    }
    if (index != BALANCE_NONE)
        return &backend->servers[group->servers[index]];
    group->cursor =
        before; // or round robin could land on the same server of the next tier each time
    return NULL;
}

// Tries the group that the priority shares select, then all others in their order.
static struct server *pick_of_tier(struct backend *backend, struct search *search)
{
    uint32_t first =
        backend->group_count > 1 ? balance_groups_pick(&backend->shares, search->hash) : 0;
    struct server *server = pick_of_group(backend, &backend->groups[first], search);
    for (uint32_t g = 0; !server && g < backend->group_count; g++) {
        if (g != first)
            server = pick_of_group(backend, &backend->groups[g], search);
    }
    return server;
}

// The bound server also keeps its clients while it is drained, so that their sessions can end.
static struct server *pick_bound(const struct search *search)
{
    struct server *server = search->attempt->tries == 0 ? search->attempt->bound : NULL;
    bool usable = server && !server->is_barred && server->config->weight > 0 &&
                  server->config->state != CONFIG_MEMBER_MAINTENANCE &&
                  tier_of(server, true, search->now_ns) <= search->tier;
    return usable ? server : NULL;
}

// Beyond `retry.attempts`, a request goes on connecting only while that has taken little time.
static bool may_search(const struct backend *backend, const struct search *search)
{
    const struct attempt *attempt = search->attempt;
    const struct config_backend *config = backend->config;
    if (attempt->tries < config->retry.tries)
        return true;
    uint64_t elapsed_ns = search->now_ns - attempt->search_ns;
    if (search->tier == TIER_HEALTHY)
        return elapsed_ns < config->response_ns;
    return attempt->last_resorts < LAST_RESORTS_MAX && elapsed_ns < config->connections.connect_ns;
}

static struct server *pick(struct backend *backend, struct search *search)
{
    if (backend->group_count == 0)
        return NULL;
    for (search->tier = first_tier(backend); may_search(backend, search); search->tier++) {
        struct server *server = pick_bound(search);
        if (!server)
            server = pick_of_tier(backend, search);
        if (server && is_full(server, search->now_ns)) {
            search->full = true;
            return NULL;
        }
        if (server || search->full)
            return server;
        if (search->tier == TIER_HEALTHY)
            backend_update_panic(backend, search->now_ns); // a drain may have changed it
        if (search->tier >= last_tier(backend))
            break;
    }
    return NULL;
}

bool backend_try_elsewhere(struct attempt *attempt, uint64_t now_ns)
{
    struct backend *backend = attempt->server->backend;
    if (backend->by_hash || attempt->bound || attempt->runs + 1 >= backend->retry.tries)
        return false;
    for (uint32_t i = 0; i < attempt->server->group->count; i++) {
        struct server *other = &backend->servers[attempt->server->group->servers[i]];
        if (other == attempt->server || !server_is_enabled(other, now_ns) ||
            was_tried(attempt, other) || tier_of(other, false, now_ns) != TIER_HEALTHY ||
            has_just_failed(other) || other->served_ns == 0)
            continue;
        attempt->ran_on[attempt->runs++] = attempt->server;
        return true;
    }
    return false;
}

bool backend_has_untried(const struct attempt *attempt, uint64_t now_ns)
{
    const struct backend *backend = attempt->server->backend;
    for (uint32_t i = 0; i < backend->server_count; i++) {
        struct server *other = &backend->servers[i];
        // A backup server may never be tried otherwise, so an old failure does not count.
        bool refuses = other->reachability != SERVER_REACHABLE &&
                       now_ns - other->connect_failed_ns < backend->config->breaker.open_ns;
        if (server_is_enabled(other, now_ns) && !was_tried(attempt, other) && !refuses &&
            tier_of(other, false, now_ns) <= first_tier(backend))
            return true;
    }
    return false;
}

// Returns true if the backend breaker admits the request. A request that was admitted before the
// breaker changed its state must be admitted again.
static bool pass_backend_breaker(struct backend *backend, struct attempt *attempt,
                                 struct random *random, uint64_t now_ns)
{
    if (!backend_has_breaker(backend) ||
        (attempt->within && attempt->pass == backend->overall.ticket))
        return true;
    backend_leave(attempt, random, now_ns);
    if (!breaker_admits(&backend->overall, &backend->overall_limits, now_ns))
        return false;
    attempt->within = backend;
    attempt->outcome = OUTCOME_ABANDONED;
    attempt->waited_ns = 0;
    backend_report_overall(backend, breaker_begin(&backend->overall, &backend->overall_limits,
                                                  random, now_ns, &attempt->pass));
    return true;
}

static void assign(struct attempt *attempt, struct server *server, struct random *random,
                   uint64_t now_ns)
{
    struct backend *backend = server->backend;
    attempt->server = attempt->last = server;
    attempt->next = server->attempts;
    attempt->at = &server->attempts;
    if (attempt->next)
        attempt->next->at = &attempt->next;
    server->attempts = attempt;
    attempt->began_ns = attempt->asked_ns = now_ns;
    latency_begin(&server->latency, now_ns);
    server->group->outstanding++;
    stats_add(&server_counts(server)->active, 1);
    attempt->connected = attempt->answered = attempt->judged = false;
    attempt->shortage = REFUSAL_NONE;
    if (attempt->tries++ == 0) {
        budget_request(&backend->budget, &backend->budget_limits, now_ns);
        stats_add(&backend->counts->requests, 1);
    } else {
        stats_add(&backend->counts->retries, 1);
    }
    enum breaker_reason reason = breaker_begin(&server->breaker, server_breaker_limits(server),
                                               random, now_ns, &attempt->ticket);
    if (reason != BREAKER_UNCHANGED)
        backend_report_breaker(server, reason);
}

enum backend_verdict backend_pick(struct backend *backend, struct attempt *attempt, uint64_t hash,
                                  struct random *random, uint64_t now_ns)
{
    backend_refresh(backend, now_ns);
    if (!pass_backend_breaker(backend, attempt, random, now_ns))
        return BACKEND_OPEN;
    if (attempt->tries == 0)
        attempt->search_ns = now_ns;
    // With the client's hash, two-choices would always choose between the same two servers.
    struct search search = {.attempt = attempt,
                            .hash = backend->by_hash ? hash : random_next(random),
                            .now_ns = now_ns};
    struct server *server = pick(backend, &search);
    if (!server)
        return search.full ? BACKEND_FULL : BACKEND_DOWN;
    attempt->last_resorts += search.tier > TIER_HEALTHY;
    assign(attempt, server, random, now_ns);
    return BACKEND_PICKED;
}
