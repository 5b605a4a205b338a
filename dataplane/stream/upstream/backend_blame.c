// Decides whether a failure counts against its server, by the rules of resilience/blame.h. Each
// worker notes its successes in its own cell, and a failure looks for them in all cells.
#include "dataplane/resilience/defaults.h"
#include "dataplane/stream/upstream/backend_priv.h"

// A server that has served nothing for this long, while others have, is the cause of its 500s.
#define LEFT_BEHIND_NS (10000 * RESILIENCE_MS)

// An entry of `served_targets` is a time whose low bits are replaced by high bits of the target.
#define TAG_BITS 24U
#define TAG_MASK ((1ULL << TAG_BITS) - 1)

static uint64_t tag_of(uint64_t target)
{
    return target >> (64 - TAG_BITS);
}

static void note_served(struct backend *backend, uint64_t target, uint64_t now_ns)
{
    cell_store(&backend->cell->served_targets[target % BLAME_TARGETS],
               (now_ns & ~TAG_MASK) | tag_of(target));
}

// Returns a recent time at which a worker got a good response for the target, or 0.
static uint64_t find_served(const struct backend *backend, uint64_t target, uint64_t now_ns)
{
    for (uint32_t i = 0; i < backend->node->worker_count; i++) {
        uint64_t entry =
            cell_load(&backend->shared->cells[i].served_targets[target % BLAME_TARGETS]);
        if ((entry & TAG_MASK) == tag_of(target) && blame_is_recent(entry & ~TAG_MASK, now_ns))
            return entry & ~TAG_MASK;
    }
    return 0;
}

static enum outcome attribute_failure(const struct attempt *attempt, enum outcome outcome,
                                      uint64_t now_ns)
{
    const struct backend *backend = attempt->server->backend;
    struct shared_backend *shared = backend->shared;
    const uint64_t targets[] = {attempt->path, attempt->url};
    uint64_t served_ns = server_served_ns(attempt->server);
    bool counts = true, is_servable = false;
    for (uint32_t i = attempt->path == attempt->url; i < 2; i++) {
        uint64_t target_served_ns = find_served(backend, targets[i], now_ns);
        now_ns = shared_lock(shared, now_ns);
        if (target_served_ns)
            blame_record_success(&shared->blame, targets[i], target_served_ns);
        counts &= blame_record_failure(&shared->blame, targets[i], served_ns, now_ns);
        is_servable = blame_is_servable(&shared->blame, targets[i], now_ns);
        shared_unlock(shared);
    }
    if (!counts)
        return OUTCOME_ABANDONED;
    if (outcome != OUTCOME_FAULT)
        return outcome;
    // Bad input often causes a 500, so the breaker needs evidence that the server is the cause.
    bool is_broken = is_servable || cells_max(backend->node, &shared->cells->served_ns,
                                              sizeof(*shared->cells)) > served_ns + LEFT_BEHIND_NS;
    return is_broken ? OUTCOME_ERROR : OUTCOME_FAULT;
}

enum outcome backend_attribute(const struct attempt *attempt, enum outcome outcome, uint64_t now_ns)
{
    struct backend *backend = attempt->server->backend;
    if (!attempt->connected || attempt->path == 0 || outcome == OUTCOME_ABANDONED)
        return outcome;
    // A single server with `panic: 0` is configured to fail fast, whatever the cause.
    if (backend->server_count == 1 && backend->config->panic == 0)
        return outcome;
    if (outcome != OUTCOME_SUCCESS)
        return attribute_failure(attempt, outcome, now_ns);
    note_served(backend, attempt->path, now_ns);
    note_served(backend, attempt->url, now_ns);
    return outcome;
}
