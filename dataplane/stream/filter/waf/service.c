// The firewall's metrics, and what a reload reports of its rules.
#include "dataplane/stream/filter/waf/service.h"

#include "base/config/features/waf/waf.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/waf/firewall.h"
#include "dataplane/stream/filter/waf/recent.h"
#include "dataplane/stream/filter/waf/unloaded.h"

#define FIREWALL_RULE_SLOTS 4096U // rules with metrics of their own

enum metric {
    METRIC_REQUESTS,
    METRIC_RULES,
    METRIC_RULE_HITS,
    METRIC_RULE_TIME
};

static const struct stats_family families[] = {
    {"weir_waf_requests_total", "Requests that the firewall inspected, by result.", STATS_COUNTER,
     FIREWALL_OUTCOMES, false},
    {"weir_waf_rules", "Firewall rules and directives, by whether they are loaded.", STATS_GAUGE, 2,
     false},
    {"weir_waf_rule_hits_total", "Requests that a firewall rule matched.", STATS_COUNTER,
     FIREWALL_RULE_SLOTS, false},
    {"weir_waf_rule_nanoseconds_total", "Time spent on a firewall rule, estimated by sampling.",
     STATS_COUNTER, FIREWALL_RULE_SLOTS, false},
};

struct waf_process {
    uint64_t publish_ns; // when the metrics of the rules are next published
    bool has_started;
    bool has_new_rules; // the reload has not reported them yet
};

// Unchanged rule files keep their compiled rules, so the address identifies a version.
static const struct waf_rules *rules_of(const struct firewall *firewall)
{
    return firewall ? firewall->rules : NULL;
}

static bool loads_rule_files(const struct config *config)
{
    return config_waf_first_route(config);
}

static void start(const struct service_context *context)
{
    char label[32];
    for (uint32_t i = 0; i < FIREWALL_OUTCOMES; i++) {
        snprintf(label, sizeof(label), "result=\"%s\"", firewall_outcome_names[i]);
        service_label(context, METRIC_REQUESTS, i, label);
    }
}

static void label_rule(const struct service_context *context, uint32_t index,
                       const struct waf_rule_info *rule)
{
    char label[32] = "";
    if (rule && rule->id != 0 && !rule->not_loaded)
        snprintf(label, sizeof(label), "rule=\"%u\"", rule->id);
    for (enum metric family = METRIC_RULE_HITS; family <= METRIC_RULE_TIME; family++) {
        stats_set(service_slot(context, family, index), 0);
        service_label(context, family, index, label);
    }
}

static void commit(const struct service_context *context)
{
    struct waf_process *process = context->state;
    const struct firewall *firewall = context->shared;
    const struct waf_rules *rules = rules_of(firewall);
    for (const struct firewall_policy *at = firewall ? firewall->policies : NULL; at; at = at->next)
        waf_policy_compile(at->engine);
    bool differs = rules != rules_of(context->running);
    process->has_new_rules = process->has_started && rules && differs;
    process->has_started = true;
    if (!differs)
        return;
    for (uint32_t i = 0; i < FIREWALL_RULE_SLOTS; i++)
        label_rule(context, i,
                   rules && i < waf_rules_count(rules) ? waf_rules_info(rules, i) : NULL);
    static const char *const labels[] = {"state=\"loaded\"", "state=\"not-loaded\""};
    uint32_t counts[2] = {0};
    for (uint32_t i = 0; rules && i < waf_rules_count(rules); i++) {
        const struct waf_rule_info *rule = waf_rules_info(rules, i);
        counts[rule->not_loaded != NULL]++;
        if (rule->not_loaded && !rule->is_expected)
            log_warning("firewall rule not loaded", LOG_UINT("id", rule->id),
                        LOG_STRING("file", rule->file), LOG_UINT("line", rule->line),
                        LOG_STRING("reason", rule->not_loaded));
    }
    for (uint32_t i = 0; i < 2; i++) {
        stats_set(service_slot(context, METRIC_RULES, i), counts[i]);
        service_label(context, METRIC_RULES, i, rules ? labels[i] : "");
    }
    if (rules)
        log_info("firewall rules loaded", LOG_UINT("rules", counts[0]),
                 LOG_UINT("not_loaded", counts[1]), LOG_STRING("see", "weirctl show waf"));
}

// The rules that are never loaded are mentioned only when the rule files change.
static void report(const struct service_context *context, const struct service_report *report)
{
    struct waf_process *process = context->state;
    const struct waf_rules *rules = rules_of(context->shared);
    char message[UNLOADED_TEXT_SIZE];
    if (!rules)
        return;
    uint32_t index = 0;
    for (uint32_t count = 0; count < CONFIG_PROBLEMS_MAX && unloaded_next(rules, &index, message);
         count++)
        report->warn(report, message, UNLOADED_REMEDY);
    if (report->is_dry_run) {
        if (rules != rules_of(context->running) && unloaded_summarize_expected(rules, message))
            report->warn(report, message, "");
    } else if (process->has_new_rules) {
        process->has_new_rules = false;
        json_object_set_new(report->result, "waf_rules_reloaded", json_true());
    }
}

static uint64_t turn(const struct service_context *context, uint64_t now_ns)
{
    struct waf_process *process = context->state;
    const struct firewall *firewall = context->shared;
    if (!firewall)
        return UINT64_MAX;
    if (now_ns < process->publish_ns)
        return process->publish_ns;
    process->publish_ns = now_ns + NANOSECONDS_PER_SECOND;
    for (uint32_t i = 0; i < waf_rules_count(firewall->rules) && i < FIREWALL_RULE_SLOTS; i++) {
        struct waf_rule_stats stats = waf_rules_stats(firewall->rules, i);
        stats_set(service_slot(context, METRIC_RULE_HITS, i), stats.hits);
        stats_set(service_slot(context, METRIC_RULE_TIME, i), stats.time_ns);
    }
    return process->publish_ns;
}

const struct filter_service waf_service = {
    .state_size = sizeof(struct waf_process),
    .metrics = {METRIC_FAMILIES(families)},
    .views =
        (const struct service_view[]){{"show.waf", show_waf, VIEW_NEEDS_STREAMS, NULL},
                                      {"waf.explain", show_waf_request, VIEW_NEEDS_STREAMS, NULL},
                                      {.method = NULL}},
    .check = firewall_validate,
    .loads_rule_files = loads_rule_files,
    .start = start,
    .commit = commit,
    .report = report,
    .turn = turn,
};
