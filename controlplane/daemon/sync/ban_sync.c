// Carries the cluster's bans (controlplane/ban) to this node's data plane, and the data plane's
// automatic bans to the cluster.
#include <string.h>

#include "base/ipc/ban_request.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/ban/ban.h"
#include "controlplane/daemon/controlplane.h"

#define RESULT_APPLIED  "applied"
#define RESULT_NO_PLANE "no-data-plane"

#define COLLECT_NS (100 * NANOSECONDS_PER_MILLISECOND) // if a rate limit can ban clients
#define MEASURE_NS (2 * NANOSECONDS_PER_SECOND)        // otherwise

// Each run of the data plane gets the whole table once, and then ends the cluster's other bans.
enum listing {
    LISTING_DUE,
    LISTING_RUNS,
    LISTING_ENDS, // with the call in flight
    LISTING_DONE,
};

struct ban_sync {
    struct sync base;
    struct cluster_bans bans;

    enum listing listing;
    uint64_t applied, sent; // the version that the data plane has, and has after the call
    json_int_t serial;      // of the last ban that was collected from the data plane
    uint64_t poll_ns;       // when to call even if the cluster has no change
    json_t *counts;         // owned; of the last reply, which is at most 2 s old, or NULL

    json_t *unshared; // owned; automatic bans that the cluster does not have yet, or NULL
    bool is_sharing;
};

static void *init(void *context)
{
    struct ban_sync *sync = context;
    cluster_bans_init(&sync->bans);
    return &sync->bans;
}

static void fini(void *context)
{
    struct ban_sync *sync = context;
    cluster_bans_fini(&sync->bans);
    json_decref(sync->counts);
    json_decref(sync->unshared);
}

static void fail(struct ban_sync *sync, const char *result)
{
    if (sync->applied < sync->bans.version)
        sync_set_result(&sync->base, sync->bans.version, result);
    sync_delay_calls(&sync->base);
}

// A node draws a new member ID when it is restored or joins a cluster.
static void add_listing(struct ban_sync *sync, json_t *arguments)
{
    if (sync->listing == LISTING_DUE || sync->listing == LISTING_DONE)
        return;
    bool is_last = sync->sent == sync->bans.version;
    sync->listing = is_last ? LISTING_ENDS : LISTING_RUNS;
    json_object_update_new(arguments,
                           json_pack("{s:I, s:b, s:b}", "member",
                                     (json_int_t)cluster_view(sync->base.node.cluster).id, "first",
                                     sync->applied == 0, "last", is_last));
}

static bool needs_call(void *context, uint64_t now_ns)
{
    const struct ban_sync *sync = context;
    return sync->applied < sync->bans.version ||
           (plane_view(sync->base.node.plane).up && now_ns >= sync->poll_ns);
}

static void call_plane(void *context, uint64_t now_ns)
{
    struct ban_sync *sync = context;
    if (sync->listing == LISTING_DUE &&
        sync_is_authoritative(&sync->base, sync->bans.manual_version)) {
        sync->listing = LISTING_RUNS;
        sync->applied = 0;
    }
    const struct cluster_bans *bans = &sync->bans;
    uint64_t now_ms = cluster_time_ms(sync->base.node.cluster);
    sync->sent = sync->applied;
    json_t *rows = sync->applied < bans->version
                       ? cluster_bans_next(bans, sync->applied, now_ms, &sync->sent)
                       : json_array();
    json_t *arguments = json_pack("{s:o, s:I, s:I}", "bans", rows, "latest",
                                  (json_int_t)bans->version, "after", sync->serial);
    add_listing(sync, arguments);
    if (!sync_call(&sync->base, "bans.follow", arguments, now_ns))
        fail(sync, RESULT_NO_PLANE);
}

static void take_reply(void *context, const json_t *result, const char *code, const char *message)
{
    struct ban_sync *sync = context;
    if (!result) {
        fail(sync, message ? message : RESULT_NO_PLANE);
        return;
    }
    const char *refusal = get_text(result, "refused");
    json_t *automatic = json_object_get(result, "automatic");
    if (sync->sent > sync->applied)
        sync_set_result(&sync->base, sync->sent, refusal ? refusal : RESULT_APPLIED);
    sync->applied = sync->sent;
    if (sync->listing == LISTING_ENDS)
        sync->listing = LISTING_DONE;
    if (!sync->unshared) {
        sync->serial = get_integer(result, "serial");
        if (json_array_size(automatic) > 0)
            sync->unshared = json_pack("{s:O}", "bans", automatic);
    }
    json_decref(sync->counts);
    sync->counts = json_incref(json_object_get(result, "counts"));
    bool collects = get_flag(result, "bans_automatically");
    sync->poll_ns = clock_monotonic_ns() + (collects ? COLLECT_NS : MEASURE_NS);
}

static void plane_changed(void *context, bool has_restarted)
{
    struct ban_sync *sync = context;
    if (has_restarted) {
        sync->listing = LISTING_DUE;
        sync->applied = 0;
        sync->serial = 0;
        json_decref(sync->counts);
        sync->counts = NULL;
    }
    sync->poll_ns = sync->base.retry_ns = 0;
}

static void on_shared(void *context, const json_t *answer)
{
    struct ban_sync *sync = context;
    sync->is_sharing = false;
    if (json_object_get(answer, "error")) {
        sync_delay_proposals(&sync->base);
        sync->serial = 0; // collects them again, without those that have ended meanwhile
    }
    json_decref(sync->unshared);
    sync->unshared = NULL;
}

static void share(struct ban_sync *sync, uint64_t now_ns)
{
    if (!sync->unshared || sync->is_sharing || now_ns < sync->base.propose_ns)
        return;
    sync->is_sharing = cluster_ask(sync->base.node.cluster, "ban.share", sync->unshared, NULL,
                                   on_shared, sync) == ERROR_NONE;
    if (!sync->is_sharing)
        sync_delay_proposals(&sync->base);
}

static const char *result_of(const void *context, const char *node, uint64_t version)
{
    const struct ban_sync *sync = context;
    return cluster_bans_result(&sync->bans, node, version);
}

// Only manual changes have a request that waits, so automatic bans cause no reports.
static void report(void *context, uint64_t now_ns)
{
    struct sync *base = context;
    struct ban_sync *sync = context;
    uint64_t version = sync->bans.manual_version;
    const char *known = result_of(sync, base->node.name, version);
    bool is_news =
        version > 0 && base->seen >= version && (!known || strcmp(known, base->result) != 0);
    if (is_news && sync_can_report(base, now_ns))
        sync_report(base, "ban.report",
                    json_pack("{s:s, s:I, s:o}", "node", base->node.name, "seen",
                              (json_int_t)base->seen, "result", ipc_text(base->result)));
    share(sync, now_ns);
}

static bool is_applied(const char *result)
{
    return strcmp(result, RESULT_APPLIED) == 0;
}

static void conclude(void *context, const json_t *committed, json_t *nodes, struct ipc_reply *reply)
{
    reply->result = json_deep_copy(committed);
    json_object_set(reply->result, "nodes", nodes);
}

static void measure(const void *context, struct metrics *metrics)
{
    const struct ban_sync *sync = context;
    static const struct {
        const char *key, *name;
        enum stats_type type;
        const char *help;
    } rows[] = {
        {"manual", "weir_bans_manual", STATS_GAUGE, "Manual bans in force on this node."},
        {"automatic", "weir_bans_automatic", STATS_GAUGE, "Automatic bans in force on this node."},
        {"listed", "weir_block_list_entries", STATS_GAUGE, "Entries of all block lists."},
        {"issued", "weir_bans_issued_total", STATS_COUNTER,
         "Bans that this node's rate limits have issued."},
        {"protected", "weir_bans_protected_total", STATS_COUNTER,
         "Automatic bans not issued because the address is protected."},
        {"overflowed", "weir_bans_overflowed_total", STATS_COUNTER,
         "Automatic bans not issued because of the limits on their number and rate."},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        json_int_t value = get_integer(sync->counts, rows[i].key);
        metrics_single(metrics, rows[i].name, rows[i].type, rows[i].help, (uint64_t)value);
    }
}

json_int_t count_banned(const struct controlplane *self)
{
    const json_t *counts = ((const struct ban_sync *)self->syncs[SYNC_BANS])->counts;
    return get_integer(counts, "manual") + get_integer(counts, "automatic") +
           get_integer(counts, "listed");
}

static json_t *prepare(const json_t *arguments, struct ipc_reply *refusal)
{
    struct ban_request parsed;
    return ban_request_read(arguments, &parsed, refusal) ? json_deep_copy(arguments) : NULL;
}

static const struct sync_method methods[] = {
    {"ban.add", "ban.add", prepare},
    {"ban.remove", "ban.remove", prepare},
    {.name = NULL},
};

const struct sync_kind ban_kind = {
    .size = sizeof(struct ban_sync),
    .machine = &ban_machine,
    .methods = methods,
    .remedy = "see weirctl show bans on another node",
    .init = init,
    .fini = fini,
    .adjust_backup = cluster_bans_adjust_backup,
    .plane_changed = plane_changed,
    .needs_call = needs_call,
    .call = call_plane,
    .take_reply = take_reply,
    .report = report,
    .result_of = result_of,
    .is_applied = is_applied,
    .conclude = conclude,
    .measure = measure,
};
