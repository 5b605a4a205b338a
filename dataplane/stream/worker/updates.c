// Gives backends other servers or addresses between two reloads (upstream/update.h). Main thread.
#include <stdlib.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/wakeup.h"
#include "dataplane/stream/worker/streams_priv.h"

// The changes of one call. Each array is by backend.
struct batch {
    uint32_t *counts;              // the previous number of servers; CONFIG_NONE: it is unchanged
    struct placement **placements; // borrowed from the updates
    struct backend_set **firsts;   // the updates of worker 0
    struct worker_change changes[CONFIG_STREAM_CORES_MAX];
};

// A backend's last resort depends on whether its fallback has servers.
static void add_dependents(const struct config *config, uint32_t *counts)
{
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const uint32_t fallback = config->backends[i].fallback;
        if (counts[i] == CONFIG_NONE && fallback != CONFIG_NONE &&
            counts[fallback] != CONFIG_NONE &&
            !counts[fallback] != !config->backends[fallback].server_count)
            counts[i] = config->backends[i].server_count;
    }
}

static enum error prepare_worker(struct streams *streams, uint32_t worker, struct batch *batch)
{
    const struct backend_parts parts = streams_backend_parts(streams, worker);
    const unsigned arena = stream_worker_enter_heap(&streams->workers[worker]);
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < streams->config->backend_count; i++) {
        struct backend_set *update = NULL;
        if (batch->counts[i] != CONFIG_NONE)
            error = backend_update_create(streams->config, streams->placement, i, &parts,
                                          batch->firsts[i], &update);
        if (!update)
            continue;
        update->next = batch->changes[worker].updates;
        batch->changes[worker].updates = update;
        batch->firsts[i] = worker == 0 ? update : batch->firsts[i];
        batch->placements[i] = update->placement;
    }
    stream_worker_leave_heap(&streams->workers[worker], arena);
    return error;
}

// `before` has the slots of the previous servers.
static void commit(struct streams *streams, const struct batch *batch, const uint32_t *before)
{
    const struct config *config = streams->config;
    for (uint32_t i = 0, first = 0; i < config->backend_count; i++) {
        if (batch->placements[i])
            streams_retrack_backend(streams, &config->backends[i], batch->placements[i], before,
                                    batch->counts[i]);
        if (batch->placements[i] && !streams->has_voters)
            streams_review_backend(streams, i, first);
        before += batch->placements[i] ? batch->counts[i] : config->backends[i].server_count;
        first += config->backends[i].server_count;
    }
    if (streams->has_voters)
        streams_review_health(streams, config, streams->placement);
    streams_hand_out(streams, batch->changes);
    for (uint32_t i = 0, first = 0; i < config->backend_count; i++) {
        if (batch->placements[i])
            streams_publish_backend(streams, i, first);
        first += config->backends[i].server_count;
    }
}

enum error streams_update_servers(struct streams *streams, uint32_t *counts)
{
    if (streams_find_stalled(streams))
        return ERROR_TIMEOUT;
    const struct config *config = streams->config;
    struct batch batch = {
        .counts = counts,
        .placements = calloc(config->backend_count + 1U, sizeof(struct placement *)),
        .firsts = calloc(config->backend_count + 1U, sizeof(struct backend_set *))};
    uint32_t *before = NULL;
    enum error error = batch.placements && batch.firsts ? ERROR_NONE : ERROR_NO_MEMORY;
    add_dependents(config, counts);
    for (uint32_t w = 0; !error && w < streams->worker_count; w++)
        error = prepare_worker(streams, w, &batch);
    if (!error)
        error = ledger_replace_servers(streams->ledger, streams->placement, config,
                                       batch.placements, counts, &before);
    if (!error)
        commit(streams, &batch, before);
    for (uint32_t w = 0; error && w < streams->worker_count; w++)
        backend_updates_destroy(batch.changes[w].updates);
    free(before);
    free((void *)batch.placements);
    free((void *)batch.firsts);
    return error;
}

static enum error update_addresses(struct streams *streams)
{
    const struct config *config = streams->config;
    uint32_t *counts = calloc(config->backend_count + 1U, sizeof(*counts));
    if (!counts)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < config->backend_count; i++)
        counts[i] = names_have_changed(streams->names, &config->backends[i])
                        ? config->backends[i].server_count
                        : CONFIG_NONE;
    const enum error error = streams_update_servers(streams, counts);
    free(counts);
    return error;
}

uint64_t streams_follow_names(struct streams *streams, uint64_t now_ns)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    uint64_t due_ns = now_ns + MAIN_POLL_NS;
    if (streams_find_stalled(streams) || !names_turn(streams->names, now_ns, &due_ns))
        return due_ns;
    const enum error error = update_addresses(streams);
    if (!error) {
        names_settle(streams->names);
        return now_ns; // a worker may have stalled meanwhile
    }
    log_limited(&limit, LOG_WARNING,
                "new DNS addresses not applied yet; servers keep the previous ones",
                LOG_STRING("why", error_text(error)));
    return now_ns + NANOSECONDS_PER_SECOND;
}
