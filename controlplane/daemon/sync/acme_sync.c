// Carries challenges and issued certificates (controlplane/acme) to this node's data plane, and
// tells the cluster which certificates that data plane wants. A cluster without `acme` or
// `local-ca` gets no command from here.
#include <inttypes.h>
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "controlplane/acme/crypto.h"
#include "controlplane/acme/limit.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/acme/wish.h"
#include "controlplane/daemon/controlplane.h"
#include "controlplane/daemon/sync/acme_priv.h"

// A reload of a hand-edited file, or a deleted certificate file, does not change the revision.
#define POLL_NS        (5 * NANOSECONDS_PER_SECOND)
#define REVIEW_NS      (1 * NANOSECONDS_PER_SECOND)
#define FILES_PER_CALL 16U
#define LABEL_SIZE     256

_Static_assert(FILES_PER_CALL *ACME_CHAIN_BYTES_MAX <= IPC_REQUEST_BYTES_MAX / 2,
               "a call also has the keys and the challenges");

static void *init(void *context)
{
    struct acme_sync *sync = context;
    acme_state_init(&sync->state);
    return &sync->state;
}

static void fini(void *context)
{
    struct acme_sync *sync = context;
    acme_jobs_fini(&sync->jobs);
    json_decref(sync->plane);
    acme_state_fini(&sync->state);
}

static void plane_changed(void *context, bool has_restarted)
{
    struct acme_sync *sync = context;
    json_decref(sync->plane);
    sync->plane = NULL;
    sync->call_ns = 0;
}

// Returns the file that the data plane lacks for a certificate, or NULL. Its first line identifies
// it. After the restore of an old backup, the data plane keeps its newer certificate, unless
// that is from a local CA, which may be another one than the backup's.
static json_t *missing_file(const struct acme_sync *sync, const json_t *wish)
{
    const char *id = get_text(wish, "id");
    const json_t *issued = json_object_get(json_object_get(sync->state.certificates, id), "issued");
    if (get_unsigned(issued, "not_after_ms") <= clock_realtime_ms())
        return NULL;
    char label[LABEL_SIZE];
    uint64_t not_before_ms = get_unsigned(issued, "not_before_ms");
    snprintf(label, sizeof(label), "%s %" PRIu64 " %s\n", id, not_before_ms,
             get_text_or(issued, "serial", ""));
    const char *stored = get_text_or(wish, "label", "");
    bool has_newer = !acme_wish_is_local(wish) && strncmp(stored, id, strlen(id)) == 0 &&
                     strtoull(stored + strlen(id), NULL, 10) > not_before_ms;
    if (has_newer || strcmp(stored, label) == 0)
        return NULL;
    return json_sprintf("%s%s%s", label, get_text_or(issued, "chain", ""),
                        get_text_or(issued, "key", ""));
}

static json_t *missing_files(const struct acme_sync *sync)
{
    json_t *files = json_object();
    JSON_FOR_EACH_FIELD (name, wish, json_object_get(sync->plane, "wanted")) {
        const json_t *fallback = acme_wish_fallback(&sync->state, wish, clock_realtime_ms());
        json_t *file = json_object_size(files) < FILES_PER_CALL
                           ? missing_file(sync, fallback ? fallback : wish)
                           : NULL;
        if (file)
            json_object_set_new(files, name, file);
    }
    return files;
}

// Returns the local CA's certificate once it has issued all that the data plane wants, or NULL. A
// script can thus wait for the CA's file, and then connect.
static const char *local_ca_to_send(const struct acme_sync *sync)
{
    json_t *local = json_object_get(sync->plane, "local");
    JSON_FOR_EACH_FIELD (name, wish, local) {
        if (!acme_wish_is_granted(&sync->state, wish, clock_realtime_ms()))
            return NULL;
    }
    const json_t *ca = acme_state_account(&sync->state, ACME_LOCAL_CA);
    return json_object_size(local) > 0 ? get_text(ca, "certificate") : NULL;
}

static void set_result(struct acme_sync *sync, const char *error)
{
    if (sync->plane && error[0] && strcmp(error, sync->base.result) != 0)
        log_error("ACME certificate not applied to the data plane", LOG_STRING("why", error));
    sync_set_result(&sync->base, sync->sent_version, error);
}

static void take_reply(void *context, const json_t *result, const char *code, const char *message)
{
    struct acme_sync *sync = context;
    bool was_known = sync->plane != NULL;
    json_decref(sync->plane);
    sync->plane = json_deep_copy(result);
    sync->review_ns = 0;
    const char *directory = get_text(json_object_get(result, "settings"), "directory");
    json_t *wanted = json_object_get(sync->plane, "wanted");
    json_t *local = json_object_get(sync->plane, "local");
    json_object_update(wanted, local);
    JSON_FOR_EACH_FIELD (name, wish, wanted)
        acme_wish_complete(&sync->state, name, wish,
                           json_object_get(local, name) ? ACME_LOCAL_CA : directory,
                           clock_realtime_ms());
    const char *error =
        get_text_or(result, "error", message ? message : "the data plane does not respond");
    json_t *files = missing_files(sync);
    if (error[0] || json_object_size(files) == 0)
        set_result(sync, error);
    else
        sync->call_ns = 0;
    if (!was_known && local_ca_to_send(sync)) // the call could not have included it
        sync->call_ns = 0;
    json_decref(files);
}

static bool needs_call(void *context, uint64_t now_ns)
{
    const struct acme_sync *sync = context;
    return now_ns >= sync->call_ns || sync->sent_version != sync->state.version;
}

static void call(void *context, uint64_t now_ns)
{
    struct acme_sync *sync = context;
    sync->sent_version = sync->state.version;
    sync->call_ns = now_ns + POLL_NS;
    json_t *thumbprints = json_object();
    JSON_FOR_EACH_FIELD (directory, account, sync->state.accounts) {
        const json_t *current = acme_state_account(&sync->state, directory);
        json_object_set(thumbprints, directory, json_object_get(current, "thumbprint"));
    }
    json_t *arguments =
        json_pack("{s:O*, s:o, s:o, s:s*}", "challenges",
                  json_object_get(sync->state.job, "challenges"), "thumbprints", thumbprints,
                  "files", missing_files(sync), "local_ca", local_ca_to_send(sync));
    sync->base.call_reloads = json_object_size(json_object_get(arguments, "files")) > 0;
    if (!sync_call(&sync->base, "acme.follow", arguments, now_ns))
        take_reply(sync, NULL, NULL, "the data plane is not running");
}

// Returns what the data plane wants, or NULL if that is unknown or equal to `known`.
static json_t *changed_wishes(const struct acme_sync *sync, const json_t *known)
{
    json_t *wanted = acme_wishes_publish(&sync->state, json_object_get(sync->plane, "wanted"));
    if (sync->plane && (known ? !json_equal(wanted, known) : json_object_size(wanted) > 0))
        return wanted;
    json_decref(wanted);
    return NULL;
}

static const char *find_departed(const struct acme_sync *sync)
{
    JSON_FOR_EACH_FIELD (name, node, sync->state.nodes) {
        if (strcmp(name, sync->base.node.name) != 0 &&
            !cluster_has_member(sync->base.node.cluster, name))
            return name;
    }
    return NULL;
}

static void report(void *context, uint64_t now_ns)
{
    struct acme_sync *sync = context;
    struct sync *base = &sync->base;
    acme_jobs_turn(sync, now_ns);
    if (now_ns < sync->review_ns || !sync_can_report(base, now_ns) ||
        cluster_knowledge(base->node.cluster) != CLUSTER_CURRENT)
        return;
    const json_t *known = json_object_get(sync->state.nodes, base->node.name);
    json_t *wanted = changed_wishes(sync, json_object_get(known, "wanted"));
    json_t *error = ipc_text(base->result);
    const char *departed = find_departed(sync);
    if (wanted)
        sync_report(base, "acme.want",
                    json_pack("{s:s, s:o}", "node", base->node.name, "wanted", wanted));
    else if (base->seen > 0 && (base->seen != get_unsigned(known, "version") ||
                                !json_equal(error, json_object_get(known, "error"))))
        sync_report(base, "acme.report",
                    json_pack("{s:s, s:I, s:O}", "node", base->node.name, "version",
                              (json_int_t)base->seen, "error", error));
    else if (departed)
        sync_report(base, "acme.want", json_pack("{s:s}", "node", departed));
    else
        sync->review_ns = now_ns + REVIEW_NS;
    json_decref(error);
}

static void measure_certificates(const struct acme_sync *sync, struct metrics *metrics,
                                 const char *metric, const char *help, bool is_time)
{
    const struct stats_family family = {.name = metric, .help = help, .type = STATS_GAUGE};
    const json_t *node = json_object_get(sync->state.nodes, sync->base.node.name);
    json_t *limits = acme_limits(sync->state.certificates, clock_realtime_ms());
    metrics_begin(metrics, &family);
    JSON_FOR_EACH_FIELD (name, wish, json_object_get(node, "wanted")) {
        // The cluster learns of a removal later than this node, and only with a quorum.
        if (acme_wish_is_unnamed(name, wish) ||
            (sync->plane && !json_object_get(json_object_get(sync->plane, "wanted"), name)))
            continue;
        const json_t *entry = acme_wish_entry(&sync->state, wish);
        uint64_t hold_ms = get_unsigned(acme_limit_for(limits, wish, entry), "hold_ms");
        struct metrics_labels labels = {""};
        metrics_label(&labels, "certificate", name);
        metrics_number(metrics, &family, labels.text,
                       is_time ? MAX(acme_due_ms(wish, entry), hold_ms) / 1000
                               : acme_is_failing(entry));
    }
    json_decref(limits);
}

static void measure(const void *context, struct metrics *metrics)
{
    const struct acme_sync *sync = context;
    metrics_single(metrics, "weir_acme_issued_total", STATS_COUNTER,
                   "Certificates that this node has obtained from the CA.", sync->jobs.issued);
    metrics_single(metrics, "weir_acme_failures_total", STATS_COUNTER,
                   "ACME orders of this node that have failed.", sync->jobs.failed);
    metrics_single(metrics, "weir_acme_refused", STATS_GAUGE,
                   "1 while this node's data plane cannot store or load an issued certificate.",
                   sync->plane && sync->base.result[0]);
    measure_certificates(sync, metrics, "weir_acme_failing",
                         "1 if the last order of the certificate has failed.", false);
    measure_certificates(sync, metrics, "weir_acme_next_order_timestamp_seconds",
                         "Unix time of the certificate's next renewal or retry.", true);
}

static bool is_behind(const void *context)
{
    const struct acme_sync *sync = context;
    const struct plane_view plane = plane_view(sync->base.node.plane);
    if (!plane.up || !json_object_get(sync->state.nodes, sync->base.node.name))
        return false;
    return sync->plane ? plane.revision != sync->base.plane_revision
                       : sync->base.call.client != NULL;
}

static const struct sync_method methods[] = {{.name = NULL}};

const struct sync_kind acme_kind = {
    .size = sizeof(struct acme_sync),
    .machine = &acme_machine,
    .methods = methods,
    .init = init,
    .fini = fini,
    .adjust_backup = acme_adjust_backup,
    .plane_changed = plane_changed,
    .needs_call = needs_call,
    .call = call,
    .take_reply = take_reply,
    .report = report,
    .measure = measure,
    .is_behind = is_behind,
};
