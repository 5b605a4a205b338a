// Runs the rules of both request phases in order. As in libmodsecurity 3, a link's assignments run
// for each value that matches, and its other actions once the whole chain has matched.
#include <stdlib.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/waf/engine/inspect_priv.h"

#define QUICK_WORK 3000000
#define FULL_WORK  300000000
#define MEMORY_MAX (256U << 20)
// One request in this many measures the time of each rule.
#define SAMPLE_INTERVAL 64U

static void exclude(struct run *run, const struct exclusion *exclusion)
{
    if (exclusion->target.variable != VAR_NONE) {
        struct active_exclusion *active = run_allocate(run, sizeof(*active));
        *active = (struct active_exclusion){run->exclusions, exclusion};
        run->exclusions = active;
        return;
    }
    run->allows_body_error |= exclusion->allows_body_error;
    for (size_t i = 0; i < bits_size(run->rules->all.count) / sizeof(uint64_t); i++)
        run->removed[i] |= exclusion->rules[i];
}

// ARGS also stands for ARGS_GET and ARGS_POST, and likewise for their names.
static bool covers(struct run *run, const struct target *target, enum variable variable,
                   struct span key)
{
    _Static_assert(VAR_ARGS == 0 && VAR_ARGS_NAMES == 1, "values and names alternate");
    bool is_same = target->variable == variable ||
                   (variable <= VAR_ARGS_POST_NAMES && target->variable == variable % 2);
    return is_same && run_selects(run, target, key);
}

static bool is_excluded(struct run *run, const struct link *link, enum variable variable,
                        struct span key)
{
    for (uint32_t i = 0; i < link->targets.count; i++) {
        if (link->targets.items[i].excludes && covers(run, &link->targets.items[i], variable, key))
            return true;
    }
    for (const struct active_exclusion *at = run->exclusions; at; at = at->next) {
        run_charge(run, 5);
        if (bit_is_set(at->exclusion->rules, run->rule->index) &&
            covers(run, &at->exclusion->target, variable, key))
            return true;
    }
    return false;
}

// Once the list is full, only a rule that ends the request replaces its last entry.
static void report(struct run *run, const struct place *place, uint32_t score)
{
    const struct rule *rule = run->rule;
    struct waf_result *result = run->result;
    struct waf_match *next = run->scratch->matches + result->match_count;
    const char *variable = waf_variable_names[place->variable];
    if (result->match_count > 0 && next[-1].rule == &rule->info &&
        next[-1].excerpt.variable == variable && span_equal(next[-1].excerpt.key, place->key)) {
        next[-1].score += score;
        return;
    }
    if (result->match_count == WAF_MATCHES_MAX && rule->disruption != DO_DENY)
        return;
    uint32_t count = rule->message.parts.count;
    struct waf_message_part *parts = run_allocate(run, count * sizeof(*parts));
    for (uint32_t i = 0; i < count; i++) {
        const struct macro_part *part = &rule->message.parts.items[i];
        parts[i] = (struct waf_message_part){part->text, run_read_macro(run, &part->target)};
    }
    struct waf_match match = {
        &rule->info, {variable, place->key, place->value, place->data}, parts, count, score};
    result->match_count += result->match_count < WAF_MATCHES_MAX;
    run->scratch->matches[result->match_count - 1] = match;
}

// A later link of a chain is reported at the place in the request that its value stems from, or
// else at the place of the link before it.
static const struct place *place_of(const struct run *run, const struct link *link,
                                    const struct value *value, const struct place *origin)
{
    const struct value *earlier = run->collections[VAR_MATCHED_VARS].last;
    if (link != &run->rule->link && value->place && value->place->rule == run->rule)
        return value->place;
    if (link != &run->rule->link && origin->variable > VAR_REQUEST_COOKIES_NAMES &&
        earlier->place->variable < VAR_TX)
        return earlier->place;
    return origin;
}

static void act_on_match(struct run *run, const struct link *link, enum variable variable,
                         const struct value *value, struct text *text, struct span data)
{
    if (link->is_bookkeeping) {
        for (uint32_t i = 0; i < link->assignments.count; i++)
            run_assign(run, &link->assignments.items[i], NULL);
        return;
    }
    struct place *origin = run_allocate(run, sizeof(*origin));
    *origin = (struct place){run->rule, variable, value->key, value->text->bytes, data};
    const struct place *place = place_of(run, link, value, origin);
    const struct span name[] = {span_of_string(waf_variable_names[variable]), span_of(":", 1),
                                value->key};
    struct value *match = run_add(run, VAR_MATCHED_VARS,
                                  value->key.size > 0 ? run_join(run, name, 3) : name[0], text);
    match->place = place;
    match->origin = value->origin ? value->origin : origin;
    uint32_t score = 0;
    run_charge(run, 100 + (100 * (uint64_t)link->assignments.count));
    for (uint32_t i = 0; i < link->assignments.count; i++)
        score += run_assign(run, &link->assignments.items[i], place);
    if (!link->next && run->rule->logs)
        report(run, place, score);
}

// Nearly all texts end at the first test, so the exclusions are checked only after it.
static inline bool test_text(struct run *run, const struct link *link, enum variable variable,
                             const struct value *value, struct text *text)
{
    bool is_candidate = text_is_candidate(run, text, link);
    if ((!is_candidate && !link->negated) || is_excluded(run, link, variable, value->key))
        return false;
    struct span data = text->bytes;
    if ((is_candidate && run_operator(run, link, text, &data)) == link->negated)
        return false;
    act_on_match(run, link, variable, value, text, data);
    return true;
}

static inline bool test_value(struct run *run, const struct link *link, enum variable variable,
                              const struct value *value)
{
    struct text *text = value->text;
    bool matched = false;
    if (link->triggers != 0 && (text_classes(text) & link->triggers)) {
        for (uint32_t i = 0; i < link->transform_count; i++) {
            struct text *next = text_transform(run, text, link->transforms[i]);
            if (link->multi_match && next != text)
                matched |= test_text(run, link, variable, value, text);
            text = next;
        }
    }
    return test_text(run, link, variable, value, text) || matched;
}

static bool test_target(struct run *run, const struct link *link, const struct target *target)
{
    struct collection values = run_values(run, target);
    bool takes_all = target->slot != SLOT_NONE || (target->key.size == 0 && !target->regex);
    bool matched = false;
    int64_t count = 0;
    run_charge(run, 20 + (15 * (uint64_t)values.count));
    for (const struct value *value = values.first; values.count-- > 0; value = value->next) {
        if (!value->text || (!takes_all && !run_selects(run, target, value->key)))
            continue;
        if (target->counts)
            count++;
        else
            matched |= test_value(run, link, target->variable, value);
    }
    if (!target->counts)
        return matched;
    const struct value number = {.key = target->key,
                                 .text = text_create(run, run_format(run, count))};
    return test_value(run, link, target->variable, &number);
}

// The Core Rule Set is meant for parsed values, and reads raw bodies only in addition. It must not
// refuse the upload of a large file.
static void note_cut_body(struct run *run, const struct link *link, enum variable variable)
{
    bool is_cut = (variable == VAR_REQUEST_BODY && run->is_raw_body_cut) ||
                  (variable == VAR_REQUEST_BODY_LENGTH && run->is_length_cut);
    if (is_cut && !run->rule->is_core && run->mode == ENGINE_ON &&
        !is_excluded(run, link, variable, span_of("", 0)))
        run->result->lacked_body = true;
}

static bool test_link(struct run *run, const struct link *link)
{
    bool matched = link->targets.count == 0;
    if (matched) {
        const struct value none = {.key = span_of("", 0), .text = text_create(run, span_of("", 0))};
        act_on_match(run, link, VAR_NONE, &none, none.text, none.key);
    }
    for (uint32_t i = 0; i < link->targets.count; i++) {
        const struct target *target = &link->targets.items[i];
        bool is_empty = target->variable < VAR_TX && run->collections[target->variable].count == 0;
        if (target->excludes || (is_empty && !target->counts))
            continue;
        note_cut_body(run, link, target->variable);
        matched |= test_target(run, link, target);
    }
    return matched;
}

static void apply_controls(struct run *run, const struct link *link)
{
    for (uint32_t i = 0; i < link->exclusions.count; i++)
        exclude(run, &link->exclusions.items[i]);
    if (link->mode != ENGINE_UNCHANGED)
        run->mode = link->mode;
    if (link->body_type)
        run_set_body_type(run, link->body_type);
    if (link->sets_body_access)
        run->reads_body = link->body_access;
}

static bool run_rule(struct run *run, const struct rule *rule)
{
    run->rule = rule;
    run->collections[VAR_MATCHED_VARS] = (struct collection){0};
    for (const struct link *link = &rule->link; link; link = link->next) {
        if (!test_link(run, link))
            return false;
    }
    for (const struct link *link = &rule->link; link; link = link->next)
        apply_controls(run, link);
    return true;
}

static bool time_rule(struct run *run, const struct rule *rule)
{
    uint64_t began_ns = clock_monotonic_ns();
    bool matched = run_rule(run, rule);
    waf_rule_counters(run->rules, rule)->time_ns +=
        (clock_monotonic_ns() - began_ns) * SAMPLE_INTERVAL;
    return matched;
}

static void deny(struct run *run, const struct rule *rule)
{
    run->result->location = run_expand(run, &rule->location);
    run->result->verdict = WAF_BLOCK;
    run->result->status = rule->status;
    run->result->rule_id = rule->info.id;
}

// Returns false if a rule has ended the inspection.
static bool run_phase(struct run *run, uint32_t phase)
{
    bool is_sampled = run->request->random % SAMPLE_INTERVAL == 1;
    for (uint32_t at = 0; at < run->rules->phases[phase].count;) {
        const struct rule *rule = run->rules->phases[phase].items[at++];
        if (bit_is_set(run->removed, rule->index) ||
            !(is_sampled ? time_rule(run, rule) : run_rule(run, rule)))
            continue;
        if (run->mode == ENGINE_OFF)
            return false;
        if (run->mode == ENGINE_ON && rule->disruption == DO_DENY)
            deny(run, rule);
        if (run->mode == ENGINE_ON && rule->disruption >= DO_DENY)
            return rule->disruption == DO_ALLOW_PHASE;
        at = rule->after_match;
    }
    return true;
}

static void *allocate_zeros(struct run *run, size_t size)
{
    return memset(run_allocate(run, size), 0, size);
}

static void apply_policy(struct run *run, const struct waf_policy *policy, bool is_earlier)
{
    CHECK(policy->rules == run->rules);
    for (uint32_t i = 0; i < policy->exclusions.count; i++)
        exclude(run, &policy->exclusions.items[i]);
    for (uint32_t i = 0; i < policy->presets.count; i++) {
        if (!is_earlier || policy->presets.items[i].outlasts_route)
            run_preset(run, &policy->presets.items[i]);
    }
}

static void run_request(struct run *run, const struct waf_policy *policy)
{
    run->slots = (struct tx_variable **)allocate_zeros(run, run->rules->slots.count *
                                                                sizeof(struct tx_variable *));
    run->removed = allocate_zeros(run, bits_size(run->rules->all.count));
    apply_policy(run, policy, false);
    for (uint32_t i = 0; i < run->request->earlier_count; i++)
        apply_policy(run, run->request->earlier[i], true);
    run_read_head(run);
    if (!run_phase(run, 0))
        return;
    run->rule = NULL;
    run_read_body(run);
    if (run_phase(run, 1) && run->body_error && !run->allows_body_error && run->mode == ENGINE_ON) {
        run->result->verdict = WAF_MALFORMED;
        run->result->problem = run->body_error;
    }
}

void run_inspection(const struct waf_policy *policy, struct waf_scratch *scratch,
                    const struct waf_request *request, enum waf_effort effort,
                    struct waf_result *result)
{
    region_reset(&scratch->region);
    *result = (struct waf_result){.verdict = WAF_PASS, .matches = scratch->matches};
    scratch->run = (struct run){.rules = policy->rules,
                                .request = request,
                                .scratch = scratch,
                                .result = result,
                                .effort = effort,
                                .work = effort == WAF_QUICK ? QUICK_WORK : FULL_WORK,
                                .mode = ENGINE_ON,
                                .reads_body = true,
                                .allows_body_error = policy->rules->allows_body_error};
    if (setjmp(scratch->stopped) == 0)
        run_request(&scratch->run, policy);
}

void waf_inspect(const struct waf_policy *policy, struct waf_scratch *scratch,
                 const struct waf_request *request, enum waf_effort effort,
                 struct waf_result *result)
{
    const struct waf_rules *rules = policy->rules;
    run_inspection(policy, scratch, request, effort, result);
    if (result->verdict == WAF_DEFERRED)
        return;
    result->score = (uint32_t)run_tx_number(&scratch->run, rules->score_slot);
    result->threshold = (uint32_t)run_tx_number(&scratch->run, rules->threshold_slot);
    for (uint32_t i = 0; i < result->match_count; i++) {
        if (i == 0 || result->matches[i].rule != result->matches[i - 1].rule)
            waf_rule_counters(rules, (const struct rule *)result->matches[i].rule)->hits++;
    }
}

struct waf_scratch *waf_scratch_create(void)
{
    struct waf_scratch *scratch = calloc(1, sizeof(*scratch));
    if (!scratch)
        return NULL;
    scratch->region.limit = MEMORY_MAX;
    scratch->scans = expressions_scratch_create();
    scratch->matcher = waf_matcher_create();
    random_os_bytes(&scratch->seed, sizeof(scratch->seed));
    if (scratch->scans && scratch->matcher)
        return scratch;
    waf_scratch_destroy(scratch);
    return NULL;
}

void waf_scratch_destroy(struct waf_scratch *scratch)
{
    if (!scratch)
        return;
    region_fini(&scratch->region);
    expressions_scratch_destroy(scratch->scans);
    waf_matcher_destroy(scratch->matcher);
    free(scratch);
}
