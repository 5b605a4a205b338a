// Keeps this node's table of PostgreSQL primaries (controlplane/health/postgres/primaries.h) in a
// file and in step with the cluster's, and serves `postgres.accept`. The file protects the node
// while the cluster cannot store a record: without a quorum, or with a node of an older release.
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "controlplane/daemon/health/health_priv.h"
#include "controlplane/daemon/node/writer.h"
#include "controlplane/daemon/services.h"
#include "controlplane/health/postgres/targets.h"

#define RETRY_NS (1ULL * NANOSECONDS_PER_SECOND)
// After a start, the node waits this long for the cluster's table before it relies on its own.
#define CATCH_UP_NS (10ULL * NANOSECONDS_PER_SECOND)
#define RECORDS_MAX 256U // in one command

struct postgres_state {
    struct primaries shared; // the cluster's table
    char path[PATH_MAX];     // empty until the service has started
    struct writer writer;
    uint64_t saved, proposed;     // `changes` of this node's table at the last write and proposal
    uint64_t merged;              // `changes` of the cluster's table at the last merge
    uint64_t save_ns, propose_ns; // times of the next attempts
    uint64_t catch_up_ns;         // end of the wait for the cluster's table
    bool is_proposing;
};

static struct machine_seat create_state(struct controlplane *controlplane)
{
    struct postgres_state *sync = controlplane->postgres = memory_need(sizeof(*sync));
    *sync = (struct postgres_state){0};
    primaries_init(&sync->shared);
    return (struct machine_seat){&primaries_machine, &sync->shared};
}

static void destroy_state(struct controlplane *controlplane)
{
    if (controlplane->postgres)
        primaries_fini(&controlplane->postgres->shared);
    free(controlplane->postgres);
}

static enum error start(struct controlplane *controlplane, const char *const *values, char *why)
{
    struct postgres_state *sync = controlplane->postgres;
    struct primaries *table = targets_primaries(controlplane->health->targets);
    snprintf(sync->path, sizeof(sync->path), "%s/primaries.json", controlplane->folder);
    sync->writer.ring = transport_ring(controlplane->transport);
    sync->catch_up_ns = clock_monotonic_ns() + CATCH_UP_NS;
    table->is_incomplete = true;
    if (!file_may_exist(sync->path))
        return ERROR_NONE;
    json_t *state = json_load_file(sync->path, 0, NULL);
    if (primaries_machine.load(table, state) != ERROR_NONE)
        log_error("cannot read the file of PostgreSQL primaries: using only the cluster's records",
                  LOG_STRING("path", sync->path));
    json_decref(state);
    sync->saved = table->changes;
    return ERROR_NONE;
}

// The caller frees the text.
static char *encode(const struct primaries *table)
{
    json_t *state = primaries_machine.save(table);
    char *text = json_dumps(state, JSON_COMPACT);
    json_decref(state);
    return text;
}

static void log_unsaved(const struct postgres_state *sync, int error)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ULL * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "cannot save the file of PostgreSQL primaries",
                LOG_STRING("path", sync->path), LOG_STRING("why", strerror(error)));
}

static void save_at_stop(struct controlplane *controlplane)
{
    const struct postgres_state *sync = controlplane->postgres;
    if (!sync || !sync->path[0])
        return;
    const struct primaries *table = targets_primaries(controlplane->health->targets);
    if (sync->writer.busy)
        close(sync->writer.fd);
    else if (sync->saved == table->changes && !sync->writer.system_error)
        return;
    char *text = encode(table);
    if (!file_replace(sync->path, span_of_string(text), WRITER_FILE_MODE))
        log_unsaved(sync, errno);
    free(text);
}

static void save(struct postgres_state *sync, const struct primaries *table, uint64_t now_ns)
{
    bool retries = sync->writer.system_error && now_ns >= sync->save_ns;
    if (sync->writer.busy || (sync->saved == table->changes && !retries))
        return;
    if (sync->writer.system_error)
        log_unsaved(sync, sync->writer.system_error);
    char *text = encode(table);
    writer_begin(&sync->writer, sync->path, span_of_string(text));
    free(text);
    sync->saved = table->changes;
    sync->save_ns = now_ns + RETRY_NS;
}

// Proposes the records of the checked servers that the cluster lacks. ERROR_EMPTY: there are none.
static enum error propose(const struct controlplane *controlplane, size_t max,
                          cluster_answered *answered, void *context)
{
    uint32_t count;
    const struct target *all = targets_all(controlplane->health->targets, &count);
    json_t *records = json_object();
    for (uint32_t i = 0; i < count && json_object_size(records) < max; i++) {
        const struct postgres_server *server = &all[i].findings.postgres;
        const struct primary_claim claim = postgres_claim(server);
        if (server->next)
            primaries_collect(server->primaries, &controlplane->postgres->shared, &claim, records);
    }
    json_t *arguments = json_pack("{s:o}", "records", records);
    enum error error = json_object_size(records) == 0
                           ? ERROR_EMPTY
                           : cluster_ask(controlplane->cluster, "primary.merge", arguments, NULL,
                                         answered, context);
    json_decref(arguments);
    return error;
}

static void on_proposed(void *context, const json_t *answer)
{
    struct postgres_state *sync = context;
    sync->is_proposing = false;
    sync->propose_ns = json_object_get(answer, "error") ? clock_monotonic_ns() + RETRY_NS : 0;
}

static uint64_t turn(struct controlplane *controlplane, uint64_t now_ns)
{
    struct health *health = controlplane->health;
    struct postgres_state *sync = controlplane->postgres;
    struct primaries *table = targets_primaries(health->targets);
    const struct primaries *shared = &sync->shared;
    enum cluster_knowledge knowledge = cluster_knowledge(controlplane->cluster);
    bool is_incomplete = knowledge == CLUSTER_FORGETFUL && now_ns < sync->catch_up_ns;
    if (sync->merged != shared->changes || table->is_incomplete != is_incomplete) {
        sync->merged = shared->changes;
        table->is_incomplete = is_incomplete;
        primaries_merge(table, shared->records);
        targets_review_primaries(health->targets, now_ns);
        health_wake(health);
    }
    if (knowledge == CLUSTER_CURRENT && !sync->is_proposing &&
        (sync->proposed != table->changes || now_ns >= sync->propose_ns)) {
        sync->proposed = table->changes;
        sync->propose_ns = now_ns + RETRY_NS;
        sync->is_proposing = propose(controlplane, RECORDS_MAX, on_proposed, sync) == ERROR_NONE;
    }
    save(sync, table, now_ns);
    return UINT64_MAX;
}

struct acceptance {
    cluster_answered *answered;
    void *context;
    json_t *result; // owned
};

// Takes `result`. The decision is in effect on this node even if the cluster has not stored it.
static json_t *conclude(json_t *result, const char *problem)
{
    json_object_update_new(result,
                           json_pack("{s:b, s:s*}", "replicated", !problem, "problem", problem));
    return result;
}

static void on_accepted(void *context, const json_t *answer)
{
    struct acceptance *acceptance = context;
    const json_t *error = json_object_get(answer, "error");
    const char *problem = error ? get_text_or(error, "message", "") : NULL;
    json_t *message = json_pack("{s:o}", "result", conclude(acceptance->result, problem));
    acceptance->answered(acceptance->context, message);
    json_decref(message);
    free(acceptance);
}

static bool accept_primary(const struct controlplane *controlplane, const json_t *arguments,
                           cluster_answered *answered, void *context, struct ipc_reply *reply)
{
    struct health *health = controlplane->health;
    const char *backend = get_text(arguments, "backend");
    const char *server = get_text(arguments, "server");
    const struct target *target =
        targets_accept_primary(health->targets, backend, server, clock_realtime_ms(), reply);
    if (!target)
        return false;
    uint64_t timeline = target->findings.postgres.report.timeline;
    log_warning("PostgreSQL server accepted as the primary", LOG_STRING("backend", backend),
                LOG_STRING("server", server), LOG_UINT("timeline", timeline));
    targets_review_primaries(health->targets, clock_monotonic_ns());
    health_wake(health);
    struct acceptance *acceptance = memory_need(sizeof(*acceptance));
    *acceptance =
        (struct acceptance){.answered = answered,
                            .context = context,
                            .result = json_pack("{s:s, s:s, s:I}", "backend", backend, "server",
                                                server, "timeline", (json_int_t)timeline)};
    enum error error = propose(controlplane, SIZE_MAX, on_accepted, acceptance);
    if (error) {
        reply->result = conclude(acceptance->result, error_text(error));
        free(acceptance);
    }
    return !error;
}

const struct service postgres_service = {
    .create_state = create_state,
    .destroy_state = destroy_state,
    .start = start,
    .turn = turn,
    .destroy = save_at_stop,
    .method = "postgres.accept",
    .handle = accept_primary,
};
