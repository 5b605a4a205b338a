// Chooses the active server of each backend whose other servers stand by. The main thread chooses,
// from health checks and drains alone, so that all workers agree.

#include "base/log.h"
#include "dataplane/stream/worker/streams_priv.h"

struct candidates {
    const struct config *config;
    const struct config_backend *backend;
    const struct placement *placement;
    const uint32_t *slots; // of the backend's servers
};

// From best to worst.
enum fitness {
    FITNESS_UP,
    FITNESS_UNCHECKED,
    FITNESS_DOWN,
    FITNESS_DRAINED
};

static enum fitness fitness_of(const struct candidates *of, uint32_t index)
{
    const struct config_server *server = &of->backend->servers[index];
    const struct health_table *health = of->placement->health;
    uint32_t slot = of->slots[index];
    if (server->state != CONFIG_MEMBER_ACTIVE || server->weight == 0 ||
        atomic_load(&of->placement->drained[slot]))
        return FITNESS_DRAINED;
    if (health_is_down(health, slot) || health->members[slot].unresolved)
        return FITNESS_DOWN;
    return health_is_held(health, slot) ? FITNESS_UNCHECKED : FITNESS_UP;
}

// Returns the first server by priority that is at least as fit as `worst`, and that `among` does
// not exclude. Its slot is 0 if there is none.
static struct active_server find_best(const struct candidates *of, enum fitness worst,
                                      struct active_server among)
{
    struct active_server best = {0};
    for (uint32_t i = 0; i < of->backend->server_count; i++) {
        const struct config_server *server = &of->backend->servers[i];
        if (fitness_of(of, i) <= worst && (!best.slot || server->priority < best.priority) &&
            !active_server_excludes(among, of->backend, server, of->slots[i]))
            best = (struct active_server){of->slots[i], server->priority};
    }
    return best;
}

// Returns true if most servers of a backend have passed their checks.
static bool has_majority(const struct candidates *of, uint32_t backend)
{
    const struct health_table *health = of->placement->health;
    const uint32_t *slots = of->placement->slots[LEDGER_SERVER];
    for (uint32_t i = 0; i < backend; i++)
        slots += of->config->backends[i].server_count;
    uint32_t voters = of->config->backends[backend].server_count;
    uint32_t votes = 0;
    for (uint32_t i = 0; i < voters; i++) {
        const struct health *voter = &health->members[slots[i]];
        votes += voter->checked && !voter->unresolved && !health_is_down(health, slots[i]) &&
                 !health_awaits_verdict(health, slots[i]);
    }
    return 2 * votes > voters;
}

static struct active_server choose(const struct candidates *of, struct active_server current)
{
    for (uint32_t i = 0;
         config_backend_balancer(of->backend)->has_standby && i < of->backend->server_count; i++) {
        const struct config_server *server = &of->backend->servers[i];
        if (server->elected_by != CONFIG_NONE && fitness_of(of, i) == FITNESS_UP &&
            has_majority(of, server->elected_by))
            return (struct active_server){of->slots[i], server->priority};
    }
    const struct active_server all = {0};
    // An unchecked server keeps its turn, or the first check to finish would decide.
    struct active_server kept = find_best(of, FITNESS_UNCHECKED, current);
    if (kept.slot && (!of->backend->failback || !current.slot))
        return kept;
    // But it does not displace a server that is up.
    bool serves = find_best(of, FITNESS_UP, current).slot != 0;
    struct active_server best = find_best(of, serves ? FITNESS_UP : FITNESS_UNCHECKED, all);
    // If all are down, a panic still reaches only one.
    if (!best.slot)
        best = find_best(of, FITNESS_DOWN, current);
    if (!best.slot)
        best = find_best(of, FITNESS_DOWN, all);
    return best.slot ? best : find_best(of, FITNESS_DRAINED, current);
}

// Returns the choice of the previous process or of the server's old name, or else `before`.
static struct active_server restore(const struct candidates *of, struct active_server before)
{
    const struct health_context *context = of->placement->health->context;
    for (size_t i = 0; context && i < context->current_count; i++) {
        if (strcmp(context->current[i].pool, of->backend->name) != 0)
            continue;
        for (uint32_t j = 0; j < of->backend->server_count; j++) {
            if (strcmp(context->current[i].member, of->backend->servers[j].name) == 0)
                return (struct active_server){of->slots[j], of->backend->servers[j].priority};
        }
    }
    return before;
}

static void update(struct health_table *health, const struct candidates *of,
                   _Atomic struct active_server *active)
{
    const struct config_backend *backend = of->backend;
    const struct active_server before = atomic_load(active), current = restore(of, before);
    struct active_server chosen = {0};
    if (config_backend_has_standby(backend))
        chosen = choose(of, current);
    for (uint32_t i = 0; i < backend->server_count; i++) {
        const struct config_server *server = &backend->servers[i];
        uint32_t slot = of->slots[i];
        health->members[slot].is_standby = active_server_excludes(chosen, backend, server, slot);
        if (slot == chosen.slot && active_server_excludes(current, backend, server, slot))
            log_info("backend failed over", LOG_STRING("backend", backend->name),
                     LOG_STRING("to", server->name));
    }
    if (chosen.slot != before.slot || chosen.priority != before.priority) {
        atomic_store(active, chosen);
        health_announce(health);
    }
}

void streams_choose_active(struct streams *streams, const struct config *config,
                           const struct placement *placement, uint32_t backend,
                           uint32_t first_server)
{
    const struct candidates of = {.config = config,
                                  .backend = &config->backends[backend],
                                  .placement = placement,
                                  .slots = placement->slots[LEDGER_SERVER] + first_server};
    update(ledger_health(streams->ledger), &of,
           &placement->active[placement->slots[LEDGER_BACKEND][backend]]);
    streams->has_resets |= of.backend->reset_connections != CONFIG_RESET_NEVER;
    for (uint32_t i = 0; i < of.backend->server_count; i++)
        streams->has_voters |= of.backend->servers[i].elected_by != CONFIG_NONE;
}

const char *streams_active_server(const struct streams *streams, uint32_t backend,
                                  uint32_t first_server)
{
    const struct config_backend *config = &streams->config->backends[backend];
    const struct active_server active =
        atomic_load(&streams->placement->active[streams_slot(streams, LEDGER_BACKEND, backend)]);
    for (uint32_t i = 0; i < config->server_count; i++) {
        if (streams_slot(streams, LEDGER_SERVER, first_server + i) == active.slot)
            return config->servers[i].name;
    }
    return NULL;
}

void streams_reset_unusable(struct streams *streams)
{
    for (uint32_t i = 0; streams->has_resets && i < streams->worker_count; i++) {
        atomic_store(&streams->workers[i].servers_changed, true);
        transport_wake(streams->workers[i].transport);
    }
}
