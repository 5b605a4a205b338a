// What people and Prometheus are told of servers' health.
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/text.h"
#include "base/os/clock.h"
#include "controlplane/daemon/health/health_priv.h"
#include "controlplane/health/other_role.h"

static json_t *checkers_of(const struct health *health, const struct target *target)
{
    const char *names[SHARE_CHECKERS + 1];
    uint32_t count = 0;
    for (uint32_t left = target->checkers | 1 /* this node */; left; left &= left - 1)
        names[count++] = targets_member(health->targets, (uint32_t)__builtin_ctz(left));
    qsort(names, count, sizeof(*names), string_pointer_order);
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(list, ipc_text(names[i]));
    return list;
}

void health_format_address(const struct target *target, char out[static HEALTH_ADDRESS_SIZE])
{
    const struct config_endpoint *at = &target->at;
    if (at->path)
        snprintf(out, HEALTH_ADDRESS_SIZE, "%s", at->path);
    else if (target->unresolved)
        snprintf(out, HEALTH_ADDRESS_SIZE, "%s:%u", at->host, at->port);
    else
        ip_port_format(&at->address, at->port, out);
}

static json_t *server_of(const struct health *health, const struct target *target, uint64_t now_ns)
{
    json_t *server = json_pack("{s:s, s:s, s:s, s:I, s:o}", "pool", target->pool, "member",
                               target->member, "state", health_state_text(target->verdict), "age_s",
                               (json_int_t)((now_ns - target->since_ns) / NANOSECONDS_PER_SECOND),
                               "checked_by", checkers_of(health, target));
    char address[HEALTH_ADDRESS_SIZE];
    health_format_address(target, address);
    json_object_set_new(server, "address", ipc_text(address));
    if (target->reason[0])
        json_object_set_new(server, "reason", ipc_text(target->reason));
    return server;
}

void health_show(const struct health *health, uint64_t now_ns, struct api_answer *answer)
{
    uint32_t count;
    const struct target *all = targets_all(health->targets, &count);
    const struct target **placed = calloc(count + 1, sizeof(*placed)); // as the file has them
    json_t *servers = json_array();
    for (uint32_t i = 0; placed && i < count; i++)
        placed[all[i].place] = &all[i];
    for (uint32_t i = 0; placed && i < count; i++)
        json_array_append_new(servers, server_of(health, placed[i], now_ns));
    free(placed);
    api_answer_json(answer, json_pack("{s:o}", "servers", servers));
}

enum family {
    SERVER_UP,
    OTHER_ROLE,
    SERVERS,
    CHECKS,
    DURATIONS,
    TRANSITIONS,
};

static const struct stats_family families[] = {
    [SERVER_UP] = {.name = "weir_health_server_up",
                   .help = "1 if this address of a server passes its health checks on this node, 0 "
                           "if it fails them or its host name does not resolve. Absent until the "
                           "first verdict.",
                   .type = STATS_GAUGE},
    [OTHER_ROLE] = {.name = "weir_health_server_other_role",
                    .help =
                        "1 for a server that is down only because of its role: as a `database`, "
                        "or as a `voter` of elected-by.",
                    .type = STATS_GAUGE},
    [SERVERS] = {.name = "weir_health_servers",
                 .help = "Health-checked server addresses, by their state on this node.",
                 .type = STATS_GAUGE},
    [CHECKS] = {.name = "weir_health_checks_total",
                .help = "Health checks run by this node, by outcome.",
                .type = STATS_COUNTER},
    [DURATIONS] = {.name = "weir_health_check_duration_seconds",
                   .help = "Duration of health checks.",
                   .type = STATS_HISTOGRAM},
    [TRANSITIONS] = {.name = "weir_health_transition_duration_seconds",
                     .help =
                         "Time from a change of a server's health until the data plane applied it.",
                     .type = STATS_HISTOGRAM},
};

// The labels are those of the data plane's metrics for the same server, so that queries can join.
static struct metrics_labels labels_of(const struct target *target)
{
    struct metrics_labels labels = {.text = ""};
    char address[HEALTH_ADDRESS_SIZE];
    health_format_address(target, address);
    metrics_label(&labels, target->connections ? "backend" : "pool", target->pool);
    metrics_label(&labels, target->connections ? "server" : "member", target->member);
    metrics_label(&labels, "address", address);
    return labels;
}

static void measure_servers(const struct health *health, struct metrics *metrics)
{
    uint32_t count;
    const struct target *all = targets_all(health->targets, &count);
    metrics_begin(metrics, &families[SERVER_UP]);
    for (const struct target *target = all; target && target < all + count; target++) {
        if (target->verdict == HEALTH_UNKNOWN && !target->unresolved)
            continue;
        const struct metrics_labels labels = labels_of(target);
        metrics_number(metrics, &families[SERVER_UP], labels.text, target->verdict == HEALTH_UP);
    }
    enum other_role *roles = other_roles_find(health->targets);
    metrics_begin(metrics, &families[OTHER_ROLE]);
    for (uint32_t i = 0; roles && i < count; i++) {
        if (roles[i] == OTHER_ROLE_NONE)
            continue;
        struct metrics_labels labels = labels_of(&all[i]);
        metrics_label(&labels, "role", roles[i] == OTHER_ROLE_VOTER ? "voter" : "database");
        metrics_number(metrics, &families[OTHER_ROLE], labels.text, 1);
    }
    free(roles);
}

void health_measure(const struct health *health, struct metrics *metrics)
{
    static const char *const states[] = {[HEALTH_UNKNOWN] = "state=\"unknown\"",
                                         [HEALTH_UP] = "state=\"up\"",
                                         [HEALTH_DOWN] = "state=\"down\""};
    struct probes_counts counts = probes_counts(health->probes);
    measure_servers(health, metrics);
    metrics_begin(metrics, &families[SERVERS]);
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
        metrics_number(metrics, &families[SERVERS], states[i], targets_counts(health->targets)[i]);
    metrics_begin(metrics, &families[CHECKS]);
    metrics_number(metrics, &families[CHECKS], "outcome=\"good\"", health->checks[HEALTH_PASSED]);
    metrics_number(metrics, &families[CHECKS], "outcome=\"failed\"", health->checks[HEALTH_FAILED]);
    metrics_number(metrics, &families[CHECKS], "outcome=\"unresolved\"",
                   health->checks[HEALTH_UNRESOLVED]);
    metrics_number(metrics, &families[CHECKS], "outcome=\"local-shortage\"",
                   health->checks[HEALTH_SHORTAGE]);
    metrics_single(metrics, "weir_health_postponed_checks_total", STATS_COUNTER,
                   "Health checks delayed by the limit on concurrent checks.",
                   targets_delayed(health->targets));
    metrics_single(metrics, "weir_health_cut_answers_total", STATS_COUNTER,
                   "Health check responses that were cut off at 64 KiB.", counts.cut);
    metrics_single(metrics, "weir_health_malformed_messages_total", STATS_COUNTER,
                   "Malformed health messages received from other nodes.", health->malformed);
    metrics_begin(metrics, &families[DURATIONS]);
    metrics_histogram(metrics, &families[DURATIONS], "", &health->durations);
    metrics_begin(metrics, &families[TRANSITIONS]);
    metrics_histogram(metrics, &families[TRANSITIONS], "", &health->transitions);
}
