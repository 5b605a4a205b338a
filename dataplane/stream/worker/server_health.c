// Keeps the health table in step with the stream plane's servers and their addresses. Main thread.
#include "dataplane/stream/worker/streams_priv.h"

_Static_assert(HEALTH_ADDRESSES_MAX >= NAMES_ADDRESSES_MAX, "each address needs a health entry");

struct backend_slots {
    const struct config_backend *backend;
    const struct placement *placement;
    const uint32_t *slots; // of its servers
};

static uint32_t server_slot(const void *context, uint32_t index, bool *enabled)
{
    const struct backend_slots *of = context;
    const struct config_server *server = &of->backend->servers[index];
    uint32_t slot = of->slots[index];
    *enabled = server->state == CONFIG_MEMBER_ACTIVE && server->weight > 0 &&
               !atomic_load(&of->placement->drained[slot]);
    return slot;
}

static void review(struct streams *streams, const struct config_backend *backend,
                   const struct placement *placement, uint32_t first_server)
{
    struct backend_slots of = {.backend = backend,
                               .placement = placement,
                               .slots = placement->slots[LEDGER_SERVER] + first_server};
    if (backend->health.check != CONFIG_HEALTH_NONE)
        health_review(ledger_health(streams->ledger), backend->server_count, server_slot, &of);
}

// A choice may depend on the review of a later backend, whose servers vote.
void streams_review_health(struct streams *streams, const struct config *config,
                           const struct placement *placement)
{
    const struct config_backend *backends = config->backends;
    for (uint32_t i = 0, first = 0; i < config->backend_count; first += backends[i++].server_count)
        review(streams, &backends[i], placement, first);
    for (uint32_t i = 0, first = 0; i < config->backend_count; first += backends[i++].server_count)
        streams_choose_active(streams, config, placement, i, first);
}

void streams_review_backend(struct streams *streams, uint32_t backend, uint32_t first_server)
{
    review(streams, &streams->config->backends[backend], streams->placement, first_server);
    streams_choose_active(streams, streams->config, streams->placement, backend, first_server);
}

static void track_backend(struct streams *streams, const struct config_backend *backend,
                          const uint32_t *slots)
{
    for (uint32_t i = 0; i < backend->server_count; i++) {
        const struct config_server *server = &backend->servers[i];
        const char *host = server->address.host;
        struct ip_address addresses[HEALTH_ADDRESSES_MAX];
        const struct health_server tracked = {
            .pool = backend->name,
            .member = server->name,
            .endpoint = server->address,
            .checked = backend->health.check != CONFIG_HEALTH_NONE &&
                       server->state != CONFIG_MEMBER_MAINTENANCE,
            .required = backend->require_health,
            .addresses = addresses,
            .address_count = host ? streams_host_addresses(streams, host, addresses) : 0};
        health_track(ledger_health(streams->ledger), slots[i], &tracked);
    }
}

void streams_retrack_backend(struct streams *streams, const struct config_backend *backend,
                             const struct placement *servers, const uint32_t *before,
                             uint32_t count)
{
    struct health_table *table = ledger_health(streams->ledger);
    track_backend(streams, backend, servers->slots[LEDGER_SERVER]);
    ledger_restore(streams->ledger, servers);
    for (uint32_t i = 0; i < count; i++) {
        if (health_retire(table, before[i]))
            streams_hide_server(streams, before[i]);
    }
    health_next_round(table);
    streams->hosts_version++;
}

void streams_track_health(struct streams *streams, const struct config *config,
                          const struct placement *placement)
{
    struct health_table *table = ledger_health(streams->ledger);
    const uint32_t *slots = placement->slots[LEDGER_SERVER];
    for (uint32_t i = 0; i < config->backend_count; i++) {
        track_backend(streams, &config->backends[i], slots);
        slots += config->backends[i].server_count;
    }
    ledger_restore(streams->ledger, placement);
    health_end_round(table);
    streams_review_health(streams, config, placement);
    streams->hosts_version++;
}

const struct health_table *streams_health(const struct streams *streams)
{
    return ledger_health(streams->ledger);
}

bool streams_is_down(const struct streams *streams, const char *backend, const char *server)
{
    return ledger_is_down(streams->ledger, backend, server);
}

uint32_t streams_host_addresses(const struct streams *streams, const char *host,
                                struct ip_address out[static HEALTH_ADDRESSES_MAX])
{
    const struct proxy_names *names = names_known(streams->names);
    return names->find(names, host, out, HEALTH_ADDRESSES_MAX);
}

const struct ip_address *streams_host_fallback(const struct streams *streams, const char *host,
                                               uint32_t index)
{
    const struct proxy_names *names = names_known(streams->names);
    return names->fallback(names, host, index);
}

uint64_t streams_hosts_version(const struct streams *streams)
{
    return streams->hosts_version;
}
