// Applies a route's settings to a rule set, and compiles the expressions that they put to use.
#include <stdlib.h>

#include "base/memory.h"
#include "dataplane/stream/filter/waf/engine/inspect_priv.h"
#include "dataplane/stream/filter/waf/engine/load_priv.h"

#define POLICY_MEMORY_MAX  (64U << 20)
#define FIRST_LEVEL_GROUPS 6U // as bits

// Returns false if no rule names the variable.
static bool add_preset(struct loader *loader, struct waf_policy *policy, const char *name,
                       struct preset preset)
{
    preset.slot = load_find_slot(policy->rules, span_of_string(name));
    if (preset.slot == SLOT_NONE)
        return false;
    preset.value = span_of_string(load_copy(loader, preset.value));
    *APPEND(loader, policy->presets) = preset;
    return true;
}

static bool add_number(struct loader *loader, struct waf_policy *policy, const char *name,
                       enum preset_kind kind, uint32_t number)
{
    char text[16];
    snprintf(text, sizeof(text), "%u", number);
    return add_preset(loader, policy, name,
                      (struct preset){.kind = kind, .value = span_of_string(text)});
}

// Versions 4 and 3 of the Core Rule Set have their own names. Both refuse every request if the
// level of the rules that run is below the level of those that block.
static void set_level(struct loader *loader, struct waf_policy *policy, uint32_t level)
{
    bool is_read = add_number(loader, policy, "blocking_paranoia_level", PRESET_FIXED, level);
    is_read |= add_number(loader, policy, "paranoia_level", PRESET_FIXED, level);
    if (!is_read)
        load_fail(loader, "no rule reads tx.blocking_paranoia_level or tx.paranoia_level");
    add_number(loader, policy, "detection_paranoia_level", PRESET_MINIMUM, level);
    add_number(loader, policy, "executing_paranoia_level", PRESET_MINIMUM, level);
}

static void extend_list(struct loader *loader, struct waf_policy *policy, const char *name,
                        const char *const *items, uint32_t count, const char *quote)
{
    size_t size = 1;
    for (uint32_t i = 0; i < count; i++)
        size += 1 + strlen(items[i]) + (2 * strlen(quote));
    char *text = load_allocate(loader, size), *end = text;
    for (uint32_t i = 0; i < count; i++)
        end = stpcpy(stpcpy(stpcpy(stpcpy(end, " "), quote), items[i]), quote);
    const struct preset preset = {
        .kind = PRESET_ADDITION, .value = span_of_string(text), .outlasts_route = true};
    if (count > 0 && !add_preset(loader, policy, name, preset))
        load_fail(loader, "no rule reads tx.%s", name);
}

// Version 3 has the exclusions, and runs them on request. Version 4 has them in plugins, which run
// unless they are turned off.
static void set_application(struct loader *loader, struct waf_policy *policy,
                            const struct waf_application *application)
{
    char plugin[128], builtin[128];
    snprintf(plugin, sizeof(plugin), "%s-rule-exclusions-plugin_enabled", application->name);
    snprintf(builtin, sizeof(builtin), "crs_exclusions_%s", application->name);
    const struct preset preset = {.kind = PRESET_FIXED,
                                  .value = span_of_string(application->is_enabled ? "1" : "0"),
                                  .outlasts_route = application->is_enabled};
    if (!add_preset(loader, policy, plugin, preset) && application->is_enabled &&
        !add_preset(loader, policy, builtin, preset))
        load_fail(loader,
                  "the rules have no exclusions for %s; version 4 of the Core Rule Set needs its "
                  "plugin %s-rule-exclusions",
                  application->name, application->name);
}

static void add_exclusion(struct loader *loader, struct waf_policy *policy,
                          const struct waf_exclusion *source)
{
    struct exclusion exclusion = {.tag = source->tag, .target.variable = VAR_NONE};
    if (source->target)
        exclusion.target = load_target(loader, load_copy(loader, span_of_string(source->target)));
    if (source->last_id > 0)
        *APPEND(loader, exclusion.ranges) = (struct id_range){source->first_id, source->last_id};
    if (!load_select_rules(loader, policy->rules, &exclusion)) {
        if (source->tag)
            load_fail(loader, "no rule has the tag '%.100s'", source->tag);
        load_fail(loader, "no rule has an id from %u to %u", source->first_id, source->last_id);
    }
    exclusion.tag = NULL; // it is borrowed
    *APPEND(loader, policy->exclusions) = exclusion;
}

static void read_options(struct loader *loader, struct waf_policy *policy,
                         const struct waf_policy_options *options)
{
    if (options->paranoia_level > 0)
        set_level(loader, policy, options->paranoia_level);
    if (options->threshold > 0 &&
        !add_number(loader, policy, THRESHOLD_VARIABLE, PRESET_FIXED, options->threshold))
        load_fail(loader, "no rule reads tx." THRESHOLD_VARIABLE);
    extend_list(loader, policy, "allowed_methods", options->methods, options->method_count, "");
    extend_list(loader, policy, "allowed_request_content_type", options->content_types,
                options->content_type_count, "|");
    for (uint32_t i = 0; i < options->application_count; i++)
        set_application(loader, policy, &options->applications[i]);
    for (uint32_t i = 0; i < options->exclusion_count; i++)
        add_exclusion(loader, policy, &options->exclusions[i]);
}

static bool try_to_read(struct loader *loader, struct waf_policy *policy,
                        const struct waf_policy_options *options)
{
    if (setjmp(loader->failed))
        return false;
    read_options(loader, policy, options);
    return true;
}

// The rule files can set the paranoia level too, so an ordinary request shows which groups run.
static uint32_t find_needed_groups(const struct waf_policy *policy)
{
    const struct waf_header host = {span_of_string("Host"), span_of_string("localhost")};
    const struct waf_request request = {.method = span_of_string("GET"),
                                        .target = span_of_string("/?a=b"),
                                        .protocol = span_of_string("HTTP/1.1"),
                                        .headers = &host,
                                        .header_count = 1,
                                        .body = span_of("", 0)};
    struct waf_scratch *scratch = waf_scratch_create();
    struct waf_result result;
    if (!scratch)
        return UINT32_MAX;
    run_inspection(policy, scratch, &request, WAF_FULL, &result);
    uint32_t groups = result.verdict == WAF_PASS ? scratch->run.missing_groups : UINT32_MAX;
    waf_scratch_destroy(scratch);
    return groups | FIRST_LEVEL_GROUPS;
}

void waf_policy_compile(const struct waf_policy *policy)
{
    for (uint32_t i = GROUP_PHRASES + 1; i < GROUPS; i++) {
        if (policy->needed_groups >> i & 1 && policy->rules->groups[i].set)
            expressions_compile(policy->rules->groups[i].set);
    }
}

enum error waf_policy_create(struct waf_rules *rules, const struct waf_policy_options *options,
                             struct waf_policy **policy, error_buffer message)
{
    struct waf_policy *created = memory_need(sizeof(*created));
    *created = (struct waf_policy){.rules = rules, .region.limit = POLICY_MEMORY_MAX};
    struct loader loader = {.errbuf = message, .region = &created->region};
    if (!try_to_read(&loader, created, options)) {
        waf_policy_destroy(created);
        return ERROR_INVALID;
    }
    created->needed_groups = find_needed_groups(created);
    *policy = created;
    return ERROR_NONE;
}

void waf_policy_destroy(struct waf_policy *policy)
{
    if (policy)
        region_fini(&policy->region);
    free(policy);
}
