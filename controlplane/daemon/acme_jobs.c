// Claims the ACME work that is due, runs it as a job, and commits the job's checkpoints and result.
// The leader goes first. Another node steps in for a certificate that the leader does not want, or
// while the leader's data plane is down.
#include "base/clock.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/daemon/acme_priv.h"

#define SCAN_NS      (200 * NANOSECONDS_PER_MILLISECOND)
#define RETRY_NS     (1 * NANOSECONDS_PER_SECOND)
#define FOLLOWER_NS  (2 * NANOSECONDS_PER_SECOND)
#define HEARTBEAT_NS (ACME_LEASE_MS / 4 * NANOSECONDS_PER_MILLISECOND)
#define ROLLOUT_NS   (10 * NANOSECONDS_PER_SECOND) // for challenges to reach all data planes

void acme_jobs_fini(struct acme_jobs *jobs)
{
    acme_job_destroy(jobs->running);
    json_decref(jobs->input);
    jobs->running = NULL;
    jobs->input = NULL;
    jobs->resume_ns = 0;
}

// Takes `arguments`.
static void propose(struct acme_sync *sync, const char *command, json_t *arguments,
                    cluster_answered *answered)
{
    struct acme_jobs *jobs = &sync->jobs;
    uint64_t now_ns = clock_monotonic_ns();
    json_object_set_new(arguments, "token", json_integer((json_int_t)jobs->token));
    jobs->ask_ns = now_ns + RETRY_NS;
    jobs->heartbeat_ns = now_ns + HEARTBEAT_NS;
    jobs->is_asking = cluster_ask(sync->base.node.cluster, command, arguments, NULL, answered,
                                  sync) == ERROR_NONE;
    json_decref(arguments);
}

// Returns the command's result, or NULL.
static const json_t *take_answer(struct acme_sync *sync, const json_t *answer)
{
    const json_t *result = json_object_get(answer, "result");
    sync->jobs.is_asking = false;
    if (result)
        sync->jobs.ask_ns = 0;
    return result;
}

static void on_heartbeat(void *context, const json_t *answer)
{
    take_answer(context, answer);
}

static void on_checkpoint(void *context, const json_t *answer)
{
    struct acme_sync *sync = context;
    if (take_answer(sync, answer))
        sync->jobs.resume_ns = clock_monotonic_ns() + ROLLOUT_NS;
}

static void on_finished(void *context, const json_t *answer)
{
    struct acme_sync *sync = context;
    struct acme_jobs *jobs = &sync->jobs;
    if (!take_answer(sync, answer))
        return;
    const json_t *result = acme_job_result(jobs->running);
    const char *name = get_text(jobs->input, "name");
    const char *serial = get_text(json_object_get(result, "issued"), "serial");
    const char *error = get_text(result, "error");
    bool is_order = get_flag(jobs->input, "is_order");
    jobs->issued += serial != NULL;
    jobs->failed += is_order && !serial;
    if (serial)
        log_info("ACME certificate issued", LOG_STRING("certificate", name),
                 LOG_STRING("serial", serial));
    else if (error)
        log_warning(is_order ? "ACME order failed" : "ACME renewal information is unavailable",
                    LOG_STRING("certificate", name), LOG_STRING("why", error));
    acme_jobs_fini(jobs);
}

static void on_claimed(void *context, const json_t *answer)
{
    struct acme_sync *sync = context;
    struct acme_jobs *jobs = &sync->jobs;
    const json_t *lease = take_answer(sync, answer);
    if (!lease)
        return;
    json_t *input = jobs->input;
    const char *id = get_text(json_object_get(input, "wish"), "id");
    const char *directory = get_text_or(json_object_get(input, "settings"), "directory", "");
    jobs->token = get_unsigned(lease, "token");
    json_object_set(input, "is_order", json_object_get(lease, "is_order"));
    json_object_set(input, "entry", json_object_get(sync->state.certificates, id));
    json_object_set(input, "account", json_object_get(sync->state.accounts, directory));
    jobs->running = acme_job_start(input);
    if (!jobs->running)
        log_error("cannot start the ACME thread");
    else if (get_flag(lease, "is_order"))
        log_info("ordering an ACME certificate", LOG_STRING("certificate", get_text(input, "name")),
                 LOG_STRING("directory", directory));
}

// Returns the name of the certificate to work on, or NULL. Orders come before checks, and those
// that keep failing come after the others.
static const char *find_due(const struct acme_sync *sync)
{
    uint64_t now_ms = clock_realtime_ns() / NANOSECONDS_PER_MILLISECOND;
    const char *best = NULL;
    uint64_t best_rank = UINT64_MAX;
    const char *name;
    const json_t *wish;
    json_object_foreach(json_object_get(sync->plane, "wanted"), name, wish)
    {
        const json_t *entry = json_object_get(sync->state.certificates, get_text(wish, "id"));
        enum acme_task task = acme_task_of(entry, now_ms);
        uint64_t rank = task == ACME_TASK_ORDER ? get_unsigned(entry, "attempts") : UINT32_MAX;
        if (task != ACME_TASK_NONE && rank < best_rank) {
            best = name;
            best_rank = rank;
        }
    }
    return best;
}

static void claim(struct acme_sync *sync, uint64_t now_ns)
{
    struct acme_jobs *jobs = &sync->jobs;
    const struct cluster *cluster = sync->base.node.cluster;
    jobs->ask_ns = now_ns + SCAN_NS;
    bool may_claim =
        json_object_size(sync->state.job) == 0 && cluster_knowledge(cluster) == CLUSTER_CURRENT;
    const char *name = may_claim ? find_due(sync) : NULL;
    if (!name || jobs->due_since_ns == 0)
        jobs->due_since_ns = name ? now_ns : 0;
    if (!name || (!cluster_view(cluster).leads && now_ns < jobs->due_since_ns + FOLLOWER_NS))
        return;
    json_t *wish = json_object_get(json_object_get(sync->plane, "wanted"), name);
    json_decref(jobs->input);
    jobs->input = json_pack("{s:s, s:O, s:O?}", "name", name, "wish", wish, "settings",
                            json_object_get(sync->plane, "settings"));
    propose(sync, "acme.begin",
            json_pack("{s:s, s:s}", "node", sync->base.node.name, "id", get_text(wish, "id")),
            on_claimed);
}

static bool is_rolled_out(const struct acme_sync *sync)
{
    json_t *members = cluster_members(sync->base.node.cluster);
    bool is_complete = true;
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member)
    {
        const json_t *report = json_object_get(sync->state.nodes, get_text(member, "name"));
        is_complete &=
            get_flag(member, "away") || get_unsigned(report, "version") >= sync->state.version;
    }
    json_decref(members);
    return is_complete;
}

static void supervise(struct acme_sync *sync, uint64_t now_ns)
{
    struct acme_jobs *jobs = &sync->jobs;
    const json_t *result = acme_job_result(jobs->running);
    const json_t *checkpoint = acme_job_checkpoint(jobs->running);
    if (get_unsigned(sync->state.job, "token") != jobs->token) { // the lease has expired
        acme_job_cancel(jobs->running);
        if (result)
            acme_jobs_fini(jobs);
    } else if (result) {
        propose(sync, "acme.finish", json_deep_copy(result), on_finished);
    } else if (checkpoint && jobs->resume_ns == 0) {
        propose(sync, "acme.progress", json_deep_copy(checkpoint), on_checkpoint);
    } else if (checkpoint && (!json_object_get(checkpoint, "challenges") ||
                              now_ns >= jobs->resume_ns || is_rolled_out(sync))) {
        jobs->resume_ns = 0;
        acme_job_resume(jobs->running);
    } else if (now_ns >= jobs->heartbeat_ns) {
        propose(sync, "acme.progress", json_object(), on_heartbeat);
    }
}

void acme_jobs_turn(struct acme_sync *sync, uint64_t now_ns)
{
    if (sync->jobs.is_asking || now_ns < sync->jobs.ask_ns)
        return;
    if (sync->jobs.running)
        supervise(sync, now_ns);
    else
        claim(sync, now_ns);
}
