// Loads a rule set, and resolves what its rules say about each other.
#include <stdlib.h>

#include "base/memory.h"
#include "dataplane/stream/filter/waf/engine/load_priv.h"

#define RULES_MEMORY_MAX (256U << 20)
#define COUNTER_ROWS     128U // further threads share them

static struct intern_table live_rules = {.lock = PTHREAD_MUTEX_INITIALIZER};
static _Atomic uint32_t counting_threads;

// An unused cache line separates the rows.
static size_t row_length(const struct waf_rules *rules)
{
    return rules->all.count + (64 / sizeof(struct rule_counters));
}

static void apply_update(struct loader *loader, struct update *update)
{
    const struct waf_rule_info *place = &update->directive->info;
    if (!load_select_rules(loader, loader->rules, &update->selection)) {
        load_list_rule(loader, loader->rule = update->directive);
        load_skip_rule(loader, "the directive selects no rule");
        return;
    }
    if (update->added.targets.count == 0)
        loader->rules->allows_body_error |= update->selection.allows_body_error;
    for (uint32_t i = 0; i < loader->rules->all.count; i++) {
        struct rule *rule = loader->rule = loader->rules->all.items[i];
        if (!bit_is_set(update->selection.rules, i))
            continue;
        if (update->added.targets.count == 0) {
            load_skip_rule(loader, "removed at %s:%u", place->file, place->line);
            rule->info.is_expected = rule->is_core;
        }
        for (uint32_t k = 0; rule->link.targets.count > 0 && k < update->added.targets.count; k++)
            *APPEND(loader, rule->link.targets) = update->added.targets.items[k];
    }
}

// Returns the index of the rule after the marker.
static uint32_t find_marker(struct loader *loader, const struct rule *rule)
{
    for (uint32_t i = 0; i < loader->markers.count; i++) {
        const struct marker *marker = &loader->markers.items[i];
        if (marker->index > rule->index && strcmp(marker->name, rule->skip_after) == 0)
            return marker->index;
    }
    loader->file = rule->info.file;
    loader->line = rule->info.line;
    load_fail(loader, "no SecMarker '%.60s' follows this rule", rule->skip_after);
}

// `skip` also counts the rules of the phase that are not loaded.
static uint32_t count_skipped(struct loader *loader, const struct rule *rule)
{
    const struct waf_rules *rules = loader->rules;
    uint32_t end = rule->skip_after ? find_marker(loader, rule) : rules->all.count;
    uint32_t left = rule->skip_after ? UINT32_MAX : rule->skip, count = 0;
    for (uint32_t i = rule->index + 1; i < end && left > 0; i++) {
        const struct waf_rule_info *info = &rules->all.items[i]->info;
        if (info->id != 0 && info->phase == rule->info.phase) {
            left--;
            count += !info->not_loaded;
        }
    }
    return count;
}

static bool is_bookkeeping(const struct rule *rule)
{
    bool has_macro = rule->location.parts.count > 0;
    for (uint32_t i = 0; i < rule->link.assignments.count; i++) {
        const struct assignment *assignment = &rule->link.assignments.items[i];
        has_macro |= assignment->name.parts.count + assignment->value.parts.count > 0;
    }
    return !has_macro && !rule->logs && !rule->link.next;
}

static bool reads_only_body(const struct link *link)
{
    static const char variables[] =
        "ARGS_POST* FILES* MULTIPART_* XML REQUEST_BODY* REQBODY_ERROR*";
    for (uint32_t i = 0; i < link->targets.count; i++) {
        const struct target *target = &link->targets.items[i];
        if (target->counts || load_find_word(variables, waf_variable_names[target->variable]) < 0)
            return false;
    }
    return link->targets.count > 0;
}

// Returns true if the rule can neither match nor set a variable.
static bool needs_body_too_early(const struct rule *rule)
{
    const struct link *link = &rule->link;
    while (link->next && link->assignments.count == 0 && !reads_only_body(link))
        link = link->next;
    return rule->info.phase == 1 && reads_only_body(link);
}

// Version 3 of the Core Rule Set has rules for sampling, IP reputation and DoS protection.
static bool is_never_run(const struct rule *rule)
{
    uint32_t id = rule->info.id, file = id / 1000;
    return rule->is_core &&
           (rule->info.phase > PHASES || file == 901 || file == 910 || file == 912 || id == 949100);
}

static void finish_rule(struct loader *loader, struct rule *rule)
{
    struct waf_rules *rules = loader->rules;
    rule->info.tags = rule->tags.items;
    rule->info.tag_count = rule->tags.count;
    if (rule->info.not_loaded) {
        rule->info.is_expected |= is_never_run(rule);
        return;
    }
    if (rule->disruption == DO_DEFAULT)
        rule->disruption = rule->default_disruption;
    if (rule->location.source.size > 0 && rule->status / 100 != 3)
        rule->status = 302;
    rule->status = rule->status ? rule->status : 403;
    rule->link.is_bookkeeping = is_bookkeeping(rule);
    for (struct link *link = &rule->link; link; link = link->next) {
        for (uint32_t i = 0; i < link->transform_count; i++)
            link->triggers |= waf_transform_triggers(link->transforms[i]);
        for (uint32_t i = 0; !rule->is_core && i < link->targets.count; i++)
            rules->reads_raw_body |= link->targets.items[i].variable == VAR_REQUEST_BODY;
        for (uint32_t i = 0; i < link->exclusions.count; i++)
            load_select_rules(loader, rules, &link->exclusions.items[i]);
    }
    *APPEND(loader, rules->phases[rule->info.phase - 1]) = rule;
    rule->after_match = rules->phases[rule->info.phase - 1].count + count_skipped(loader, rule);
}

static void read_rules(struct loader *loader)
{
    struct waf_rules *rules = loader->rules;
    for (uint32_t i = 0; i < CAPTURES; i++)
        load_slot(loader, span_of(&"0123456789"[i], 1));
    for (uint32_t i = 0; i < loader->files->count; i++)
        load_include(loader, loader->files->paths[i], false);
    for (uint32_t i = 0; i < loader->updates.count; i++)
        apply_update(loader, &loader->updates.items[i]);
    for (uint32_t i = 0; i < rules->all.count; i++) {
        loader->rule = rules->all.items[i];
        if (!loader->rule->is_core && needs_body_too_early(loader->rule))
            load_skip_rule(loader, "phase 1 does not see the body; write phase:2");
    }
    for (uint32_t i = 0; i < rules->all.count; i++)
        finish_rule(loader, rules->all.items[i]);
    // Version 4 of the Core Rule Set has the first name, and version 3 the second.
    rules->score_slot = load_find_slot(rules, span_of_string("blocking_inbound_anomaly_score"));
    if (rules->score_slot == SLOT_NONE)
        rules->score_slot = load_find_slot(rules, span_of_string("anomaly_score"));
    rules->threshold_slot = load_find_slot(rules, span_of_string(THRESHOLD_VARIABLE));
}

static bool try_to_read(struct loader *loader)
{
    if (setjmp(loader->failed)) {
        globfree(&loader->found);
        return false;
    }
    read_rules(loader);
    return true;
}

static void destroy(struct waf_rules *rules)
{
    for (uint32_t i = 0; i < GROUPS; i++)
        expressions_release(rules->groups[i].set);
    region_fini(&rules->region);
    free(rules->counters);
    free(rules);
}

enum error waf_rules_load(const struct waf_files *files, struct waf_rules **rules,
                          error_buffer message)
{
    struct waf_rules *read = memory_need(sizeof(*read));
    *read = (struct waf_rules){.region.limit = RULES_MEMORY_MAX};
    struct loader loader = {
        .errbuf = message, .region = &read->region, .rules = read, .files = files};
    if (!try_to_read(&loader)) {
        destroy(read);
        return ERROR_INVALID;
    }
    struct span key = span_of(read->digest, sizeof(read->digest));
    *rules = (struct waf_rules *)intern_find(&live_rules, key);
    if (*rules) {
        destroy(read);
        return ERROR_NONE;
    }
    struct group *phrases = &read->groups[GROUP_PHRASES];
    phrases->set = expressions_create_phrases(phrases->texts.items, phrases->texts.count);
    if (!phrases->set && phrases->texts.count > 0) {
        snprintf(message, ERRBUF_SIZE, "the phrases of the @pm rules are too many or too long");
        destroy(read);
        return ERROR_INVALID;
    }
    for (struct group *group = phrases + 1; group < read->groups + GROUPS; group++) {
        if (group->texts.count > 0)
            group->set = expressions_create(group->texts.items, group->texts.count);
    }
    read->counters = calloc(COUNTER_ROWS * row_length(read), sizeof(*read->counters));
    if (!read->counters) {
        destroy(read);
        return error_explain(message, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    }
    intern_add(&live_rules, &read->entry, key);
    *rules = read;
    return ERROR_NONE;
}

void waf_rules_release(struct waf_rules *rules)
{
    if (rules && intern_release(&rules->entry))
        destroy(rules);
}

bool waf_rules_are_compiling(const struct waf_rules *rules)
{
    for (const struct group *group = rules->groups; group < rules->groups + GROUPS; group++) {
        if (group->set && expressions_state(group->set) == EXPRESSIONS_COMPILING)
            return true;
    }
    return false;
}

uint32_t waf_rules_count(const struct waf_rules *rules)
{
    return rules->all.count;
}

const struct waf_rule_info *waf_rules_info(const struct waf_rules *rules, uint32_t index)
{
    CHECK(index < rules->all.count);
    return &rules->all.items[index]->info;
}

struct waf_rule_stats waf_rules_stats(const struct waf_rules *rules, uint32_t index)
{
    CHECK(index < rules->all.count);
    struct waf_rule_stats sum = {0};
    for (uint32_t row = 0; row < counting_threads && row < COUNTER_ROWS; row++) {
        const struct rule_counters *counters = &rules->counters[(row * row_length(rules)) + index];
        sum.hits += counters->hits;
        sum.time_ns += counters->time_ns;
    }
    return sum;
}

struct rule_counters *waf_rule_counters(const struct waf_rules *rules, const struct rule *rule)
{
    static _Thread_local uint32_t row = COUNTER_ROWS;
    if (row == COUNTER_ROWS)
        row = counting_threads++ % COUNTER_ROWS;
    return &rules->counters[(row * row_length(rules)) + rule->index];
}
