// What the API answers.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ipc/budgets.h"
#include "base/ipc/json_get.h"
#include "base/os/acceptor.h"
#include "base/os/clock.h"
#include "base/timestamp.h"
#include "controlplane/daemon/api/cluster_metrics.h"
#include "controlplane/daemon/controlplane.h"
#include "controlplane/metrics/metrics.h"

enum own {
    ANSWERS,
    SCRAPES,
    BUDGET_USED,
    BUDGET_SIZE,
};

static const struct stats_family families[] = {
    [ANSWERS] = {.name = "weir_controlplane_requests_total",
                 .help = "API requests to the control plane, by status class.",
                 .type = STATS_COUNTER},
    [SCRAPES] = {.name = "weir_controlplane_scrape_duration_seconds",
                 .help = "Time spent generating earlier responses to /metrics.",
                 .type = STATS_HISTOGRAM},
    [BUDGET_USED] = {.name = "weir_budget_used",
                     .help = "Descriptors, MiB of memory or threads that a daemon uses.",
                     .type = STATS_GAUGE},
    [BUDGET_SIZE] = {.name = "weir_budget_size",
                     .help = "How much of the resource the daemon can use at full service.",
                     .type = STATS_GAUGE},
};

static void tell_build(struct metrics *metrics, const char *name, const char *help,
                       const char *version)
{
    struct metrics_labels labels = {.text = ""};
    metrics_label(&labels, "version", version);
    metrics_info(metrics, name, help, labels.text);
}

static void tell_plane(struct metrics *metrics, const struct plane_view *plane, struct node *node)
{
    metrics_single(metrics, "weir_up", STATS_GAUGE,
                   "1 if the control plane is connected to its data plane.", plane->up);
    if (!plane->up)
        return; // what it counted ends with it: its series end, too
    tell_build(metrics, "weir_build", "Version of the data plane.", plane->version);
    metrics_single(metrics, "weir_config_revision", STATS_GAUGE,
                   "The running revision, or a count of reloads.", plane->revision);
    if (node)
        metrics_single(metrics, "weir_config_files_differ", STATS_GAUGE,
                       "1 while the files differ from what runs.", node_files_differ(node));
    const json_t *faults = json_object_get(plane->heartbeat, "metrics"), *fault;
    for (size_t i = 0; (fault = json_array_get(faults, i)); i++) {
        const char *name = get_text_or(fault, "name", "");
        metrics_single(metrics, name, strstr(name, "_total") ? STATS_COUNTER : STATS_GAUGE,
                       get_text_or(fault, "help", ""), get_unsigned(fault, "value"));
    }
}

static void write_budgets(struct metrics *metrics, const json_t *heartbeat)
{
    static const char *const daemons[] = {"dataplane", "controlplane"};
    json_t *rows[] = {json_object_get(heartbeat, "budgets"), budgets_measure(false)}, *row;
    for (int family = BUDGET_USED; family <= BUDGET_SIZE; family++) {
        metrics_begin(metrics, &families[family]);
        for (size_t i = 0; i < COUNT_OF(daemons); i++) {
            for (size_t j = 0; (row = json_array_get(rows[i], j)); j++) {
                struct metrics_labels labels = {.text = ""};
                metrics_label(&labels, "daemon", daemons[i]);
                metrics_label(&labels, "resource", get_text_or(row, "resource", ""));
                metrics_number(metrics, &families[family], labels.text,
                               get_unsigned(row, family == BUDGET_USED ? "used" : "budget"));
            }
        }
    }
    json_decref(rows[1]);
    metrics_single(metrics, "weir_controlplane_accept_pauses_total", STATS_COUNTER,
                   "Times that the control plane left a new client waiting.", acceptors_pauses());
}

static void tell_dates(struct metrics *metrics, const struct api *api)
{
    static const struct stats_family dates[] = {
        {.name = "weir_controlplane_certificate_expiry_timestamp_seconds",
         .help = "Unix time at which the API's certificate, or its CA file for clients, expires.",
         .type = STATS_GAUGE},
        {.name = "weir_controlplane_certificate_lifetime_seconds",
         .help = "Length of that validity period.",
         .type = STATS_GAUGE}};
    json_t *files = api_list_files(api);
    for (size_t family = 0; family < COUNT_OF(dates); family++) {
        metrics_begin(metrics, &dates[family]);
        JSON_FOR_EACH (file, files) {
            struct metrics_labels labels = {.text = ""};
            metrics_label(&labels, "kind", get_flag(file, "is_ca") ? "ca" : "chain");
            metrics_label(&labels, "certificate", get_text_or(file, "file", ""));
            metrics_number(metrics, &dates[family], labels.text,
                           get_unsigned(file, "not_after") -
                               (family > 0 ? get_unsigned(file, "not_before") : 0));
        }
    }
    json_decref(files);
}

static void tell_own(struct metrics *metrics, struct controlplane *controlplane)
{
    static const char *const classes[API_CLASSES] = {
        [2] = "code=\"2xx\"", [4] = "code=\"4xx\"", [5] = "code=\"5xx\""};
    tell_build(metrics, "weir_controlplane_build", "Version of the control plane.", WEIR_VERSION);
    metrics_begin(metrics, &families[ANSWERS]);
    for (size_t i = 0; i < API_CLASSES; i++) {
        if (classes[i])
            metrics_number(metrics, &families[ANSWERS], classes[i],
                           api_counts(controlplane->api)->answers[i]);
    }
    metrics_begin(metrics, &families[SCRAPES]);
    metrics_histogram(metrics, &families[SCRAPES], "", &controlplane->scrapes);
    write_budgets(metrics, plane_view(controlplane->plane).heartbeat);
    tell_cluster(metrics, controlplane->cluster, controlplane->folder);
    node_status_measure(controlplane, metrics);
    controlplane->refused += metrics->refused;
    metrics_single(metrics, "weir_controlplane_refused_samples_total", STATS_COUNTER,
                   "Samples omitted because of an invalid name or label.", controlplane->refused);
    health_measure(controlplane->health, metrics);
    for (size_t i = 0; i < SYNC_KINDS; i++) {
        if (controlplane->syncs[i]->kind->measure)
            controlplane->syncs[i]->kind->measure(controlplane->syncs[i], metrics);
    }
    tell_updates(metrics, controlplane);
    tell_dates(metrics, controlplane->api);
    metrics_single(metrics, "weir_controlplane_wrong_tokens_total", STATS_COUNTER,
                   "API requests with an unknown, revoked or expired token.",
                   api_counts(controlplane->api)->wrong_tokens);
    metrics_single(
        metrics, "weir_controlplane_audit_missing_total", STATS_COUNTER,
        "Events missing from the audit log because of the denial rate limit or a full disk.",
        audit_missing(controlplane->audit) + audit_missing(controlplane->strangers));
}

// An answer to /metrics on its way: first how the data plane does, then its segments piece by
// piece, then what is counted here.
struct scrape {
    struct controlplane *controlplane; // borrowed
    struct metrics metrics;
    bool begun;
    struct plane_segments *segments; // acquired; NULL: it is away
    uint32_t segment;                // the next piece's
    struct metrics_place place;
    uint64_t spent_ns;
};

static bool write_piece(struct scrape *scrape)
{
    if (!scrape->begun) {
        struct plane_view plane = plane_view(scrape->controlplane->plane);
        tell_plane(&scrape->metrics, &plane, scrape->controlplane->node);
        scrape->segments = plane.segments;
        if (plane.segments)
            plane_segments_acquire(plane.segments);
        scrape->begun = true;
        return true;
    }
    if (scrape->segments && scrape->segment < scrape->segments->count) {
        const struct stats_reader *reader = scrape->segments->readers[scrape->segment];
        if (!metrics_segment(&scrape->metrics, reader, &scrape->place)) {
            scrape->place = (struct metrics_place){.family = 0};
            scrape->segment++;
        }
        return true;
    }
    tell_own(&scrape->metrics, scrape->controlplane);
    metrics_end(&scrape->metrics);
    return false;
}

static bool write_scrape(void *pieces, FILE *out)
{
    struct scrape *scrape = pieces;
    uint64_t began_ns = clock_monotonic_ns();
    scrape->metrics.out = out;
    bool more = write_piece(scrape);
    scrape->spent_ns += clock_monotonic_ns() - began_ns;
    if (!more)
        histogram_add((uint64_t *)&scrape->controlplane->scrapes, scrape->spent_ns);
    return more;
}

static void release_scrape(void *pieces)
{
    struct scrape *scrape = pieces;
    plane_segments_release(scrape->segments);
    free(scrape->metrics.filter.include);
    free(scrape->metrics.filter.exclude);
    free(scrape);
}

struct name_list {
    char **names;
    bool is_valid;
};

static void add_name(void *context, const char *name)
{
    struct name_list *list = context;
    list->is_valid &= metrics_filter_add(list->names, name);
}

static bool read_names(const struct api_request *request, const char *parameter, char **names)
{
    struct name_list list = {.names = names, .is_valid = true};
    api_query_each(request, parameter, add_name, &list);
    return list.is_valid;
}

// Returns true while the control plane's own series may include what a reload has removed.
static bool metrics_are_behind(const struct controlplane *controlplane)
{
    bool is_behind = health_catch_up(controlplane->health);
    for (size_t i = 0; i < SYNC_KINDS; i++) {
        const struct sync *sync = controlplane->syncs[i];
        is_behind |= sync->kind->is_behind && sync->kind->is_behind(sync);
    }
    return is_behind;
}

static void get_metrics(void *context, const struct api_request *request, struct api_answer *answer)
{
    struct scrape *scrape = calloc(1, sizeof(*scrape));
    if (!scrape)
        return;
    if (!read_names(request, "name[]", &scrape->metrics.filter.include) ||
        !read_names(request, "exclude[]", &scrape->metrics.filter.exclude)) {
        release_scrape(scrape);
        api_answer_problem(
            answer, 400, "invalid-arguments", "example: ?name[]=weir_up&name[]=weir_route_*",
            "each `name[]` and `exclude[]` must be one metric name, or a prefix and `*`");
        return;
    }
    scrape->controlplane = context;
    scrape->metrics.format = metrics_choose(request->accept);
    *answer = (struct api_answer){.status = 200,
                                  .type = metrics_media_type(scrape->metrics.format),
                                  .write = write_scrape,
                                  .release = release_scrape,
                                  .pieces = scrape,
                                  .is_behind = metrics_are_behind(context)};
}

static json_t *time_text(uint64_t realtime_ns)
{
    char text[TIMESTAMP_SIZE];
    return json_string(timestamp_format((time_t)(realtime_ns / NANOSECONDS_PER_SECOND), text));
}

static void get_status(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct controlplane *controlplane = context;
    struct plane_view plane = plane_view(controlplane->plane);
    uint64_t uptime_ns = clock_monotonic_ns() - controlplane->started_ns;
    json_t *dataplane = json_pack("{s:b, s:o}", "up", plane.up, "since", time_text(plane.since_ns));
    if (plane.up)
        json_object_update_new(dataplane,
                               json_pack("{s:s, s:s, s:I, s:b}", "name", plane.name, "version",
                                         plane.version, "revision", (json_int_t)plane.revision,
                                         "stuck", node_status_is_stuck(controlplane)));
    else
        json_object_set_new(dataplane, "why", json_string(plane.why));
    json_object_update(dataplane, json_object_get(plane.heartbeat, "config"));
    if (plane.up && controlplane->node)
        json_object_set_new(dataplane, "files_differ",
                            json_boolean(node_files_differ(controlplane->node)));
    const char *refused = controlplane->node ? node_refused_update(controlplane->node) : NULL;
    const char *files =
        rights_sees_secrets(request->caller) ? file_store_directory(controlplane->store) : NULL;
    api_answer_json(answer,
                    json_pack("{s:s, s:s, s:I, s:o, s:b, s:I, s:s?, s:s*}", "name",
                              controlplane->name, "version", WEIR_VERSION, "uptime_s",
                              (json_int_t)(uptime_ns / NANOSECONDS_PER_SECOND), "dataplane",
                              dataplane, "applies_commits", controlplane->node != NULL,
                              "active_revision", (json_int_t)commit_active(controlplane->commit),
                              "refused_update", refused, "files_directory", files));
}

static void get_health(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct controlplane *controlplane = context;
    health_show(controlplane->health, clock_monotonic_ns(), answer);
    answer->is_behind = health_catch_up(controlplane->health);
}

static void get_description(void *context, const struct api_request *request,
                            struct api_answer *answer)
{
    api_answer_json(answer, api_describe(controlplane_routes, WEIR_VERSION));
}

// A probe cannot always choose its Host, and the page has the form that asks for a token.
const char *const controlplane_any_host_paths[] = {"/", "/ui/{file}", "/v1/ready",
                                                   "/v1/ready/dataplane", NULL};

const struct api_route controlplane_routes[] = {
    {"GET", "/metrics", get_metrics,
     "Prometheus metrics of the data plane and the control plane. The query parameters `name[]` "
     "and `exclude[]` select metrics.",
     "OpenMetrics if the client accepts it, otherwise the Prometheus text format.", "text/plain",
     RIGHTS_NOBODY},
    {"GET", "/v1/status", get_status, "Status of this control plane and its data plane.",
     "Names, versions, uptime and the running revision.", "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/ready", get_ready, "Readiness of the whole node; 503 names the cause.",
     "The data plane runs the active revision, and the cluster accepts changes through this node.",
     "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/ready/dataplane", get_data_plane_ready,
     "Readiness to serve traffic, which does not depend on quorum.",
     "The data plane is running, and is not stuck, stopping or drained.", "application/json",
     RIGHTS_NOBODY},
    {"GET", "/v1/cluster", get_cluster, "The cluster's nodes and its leader.",
     "The nodes' states and the Raft state as this node sees them.", "application/json",
     RIGHTS_NOBODY},
    {"GET", "/v1/health", get_health, "Health check results.",
     "Per server: state, age, last failure and the nodes that check it.", "application/json",
     RIGHTS_NOBODY},
    {"GET", "/v1/discovery", get_discovery, "Servers discovered through DNS or files.",
     "Each source with its servers and errors.", "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/cache/purges", get_purges, "The latest cache purges, as this node sees them.",
     "Each purge with the nodes that have yet to apply it.", "application/json", RIGHTS_VIEWER},
    {"GET", "/v1/config", get_config,
     "The active configuration. With If-None-Match and `?wait=30s`, waits for the next revision.",
     "The configuration text, or 304 if the ETag matches.", "application/yaml", RIGHTS_VIEWER},
    {"GET", "/", get_page_file, "The status page.", "An HTML document.", "text/html",
     RIGHTS_NOBODY},
    {"GET", "/ui/{file}", get_page_file, "A script, style sheet or image of the status page.",
     "The file.", "*/*", RIGHTS_NOBODY},
    {"GET", "/v1/whoami", get_caller, "The caller's name and role.",
     "The role is `nobody` without credentials.", "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/traffic", get_traffic, "Sums of the data plane's metrics, for charts.",
     "Counters and latency histograms.", "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/traffic/history", get_history, "The same sums for the last hour.",
     "One sample every 30 seconds.", "application/json", RIGHTS_NOBODY},
    {"GET", "/v1/dataplane/{table}", get_table,
     "One page of a table: vips, pools, pool-servers, shares, bgp, flow-sync, vrrp, listeners, "
     "routes, backends, servers, certificates, bans, block-lists, logins, rate-limits, "
     "waiting-rooms, cache-tiers, cache-routes, log, topics or groups. Query parameters: search, "
     "state, parent, names, offset and limit.",
     "The rows, and how many match.", "application/json", RIGHTS_VIEWER},
    {"GET", "/v1/openapi.json", get_description, "This document.", "An OpenAPI document.",
     "application/json", RIGHTS_NOBODY},
    {"POST", "/v1/cluster/token", add_member,
     "Creates a single-use join token that is valid for one hour.",
     "The token and the peer address to join.", "application/json", RIGHTS_ADMIN},
    {"POST", "/v1/", ask_cluster, "Calls a method of the cluster.",
     "The method's result, once a quorum has confirmed it.", "application/json", RIGHTS_VIEWER},
    {.method = NULL},
};
