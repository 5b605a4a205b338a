#include "dataplane/stream/filter/waf/firewall.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/edit/stored.h"
#include "base/config/features/waf/waf.h"
#include "base/config/model/guards.h"
#include "base/log.h"
#include "dataplane/stream/filter/waf/unloaded.h"

#define APPLICATIONS_MAX 64U    // that the routes name together
#define EXCLUSIONS_MAX   65536U // of one route: pairs of a rule and a place

// The engine's options for one route, with the texts that they point to.
struct policy_draft {
    struct waf_policy_options options;
    struct waf_exclusion exclusions[EXCLUSIONS_MAX]; // each owns its `target`
    struct waf_application applications[APPLICATIONS_MAX];
    enum error error;
};

static void add_exclusion(struct policy_draft *draft, struct waf_exclusion exclusion,
                          const char *collection, const char *name)
{
    char *target = NULL;
    if (draft->options.exclusion_count == EXCLUSIONS_MAX)
        draft->error = ERROR_INVALID;
    else if (!draft->error && collection &&
             asprintf(&target, "%s%s%s", collection, name ? ":" : "", name ? name : "") < 0)
        draft->error = ERROR_NO_MEMORY;
    if (draft->error)
        return;
    exclusion.target = target;
    draft->exclusions[draft->options.exclusion_count++] = exclusion;
}

static void add_places(struct policy_draft *draft, const struct config_waf_exclusion *source,
                       struct waf_exclusion rules)
{
    const struct config_waf_list lists[] = {source->parameters, source->cookies, source->headers};
    static const char *const collections[][5] = {
        {"ARGS", "ARGS_NAMES", "FILES", "FILES_NAMES"},
        {"REQUEST_COOKIES", "REQUEST_COOKIES_NAMES"},
        {"REQUEST_HEADERS", "REQUEST_HEADERS_NAMES"},
    };
    if (lists[0].count + lists[1].count + lists[2].count + source->variables.count == 0)
        add_exclusion(draft, rules, NULL, NULL);
    for (uint32_t i = 0; i < source->variables.count; i++)
        add_exclusion(draft, rules, source->variables.items[i], NULL);
    for (size_t kind = 0; kind < COUNT_OF(lists); kind++) {
        for (uint32_t i = 0; i < lists[kind].count; i++) {
            for (const char *const *collection = collections[kind]; *collection; collection++)
                add_exclusion(draft, rules, *collection, lists[kind].items[i]);
        }
    }
}

static void add_exclusions(struct policy_draft *draft, const struct config_waf_exclusion *source,
                           uint32_t count)
{
    for (; count > 0; count--, source++) {
        struct waf_exclusion rules = {.tag = NULL};
        if (source->rules.count + source->tags.count == 0)
            add_places(draft, source, rules);
        for (uint32_t i = 0; i < source->rules.count; i++) {
            CHECK(config_waf_parse_ids(source->rules.items[i], &rules.first_id, &rules.last_id));
            add_places(draft, source, rules);
        }
        for (uint32_t i = 0; i < source->tags.count; i++)
            add_places(draft, source, (struct waf_exclusion){.tag = source->tags.items[i]});
    }
}

static void add_applications(struct policy_draft *draft, struct config_waf_list names,
                             bool is_enabled)
{
    uint32_t *count = &draft->options.application_count;
    for (uint32_t i = 0; i < names.count && *count < APPLICATIONS_MAX; i++) {
        uint32_t at = 0;
        while (at < *count && strcmp(draft->applications[at].name, names.items[i]) != 0)
            at++;
        if (at == *count)
            draft->applications[(*count)++] = (struct waf_application){names.items[i], is_enabled};
    }
}

static enum error compile_policy(const struct firewall *firewall, struct firewall_policy *policy,
                                 char message[static ERRBUF_SIZE])
{
    const struct config_route_waf *settings = policy->settings;
    const struct config_waf *common = &firewall->config->waf;
    struct policy_draft *draft = malloc(sizeof(*draft));
    if (!draft)
        return ERROR_NO_MEMORY;
    draft->error = ERROR_NONE;
    draft->options = (struct waf_policy_options){
        .paranoia_level = settings->paranoia_level,
        .threshold = settings->threshold,
        .methods = (const char *const *)settings->methods.items,
        .method_count = settings->methods.count,
        .content_types = (const char *const *)settings->content_types.items,
        .content_type_count = settings->content_types.count,
        .applications = draft->applications,
        .exclusions = draft->exclusions};
    // The exclusions for an application that only other routes name are off.
    add_applications(draft, settings->applications, true);
    for (uint32_t i = 0; i < config_route_variant_count(firewall->config); i++)
        add_applications(draft, config_route_variant(firewall->config, i)->waf.applications, false);
    add_exclusions(draft, common->exclusions, common->exclusion_count);
    add_exclusions(draft, settings->exclusions, settings->exclusion_count);
    enum error error = draft->error;
    if (error)
        snprintf(message, ERRBUF_SIZE,
                 "too many exclusions; use ranges, tags or regular expressions");
    else
        error = waf_policy_create(firewall->rules, &draft->options, &policy->engine, message);
    for (uint32_t i = 0; i < draft->options.exclusion_count; i++)
        free((void *)(uintptr_t)draft->exclusions[i].target);
    free(draft);
    return error;
}

static bool lists_equal(struct config_waf_list a, struct config_waf_list b)
{
    bool equal = a.count == b.count;
    for (uint32_t i = 0; equal && i < a.count; i++)
        equal = strcmp(a.items[i], b.items[i]) == 0;
    return equal;
}

static bool settings_equal(const struct config_route_waf *a, const struct config_route_waf *b)
{
    bool equal = a->mode == b->mode && a->paranoia_level == b->paranoia_level &&
                 a->threshold == b->threshold && a->body_bytes == b->body_bytes &&
                 a->large_body == b->large_body && a->compressed_body == b->compressed_body &&
                 a->malformed_body == b->malformed_body && lists_equal(a->methods, b->methods) &&
                 lists_equal(a->content_types, b->content_types) &&
                 lists_equal(a->applications, b->applications) &&
                 a->exclusion_count == b->exclusion_count;
    for (uint32_t i = 0; equal && i < a->exclusion_count; i++) {
        const struct config_waf_exclusion *x = &a->exclusions[i], *y = &b->exclusions[i];
        equal = lists_equal(x->rules, y->rules) && lists_equal(x->tags, y->tags) &&
                lists_equal(x->parameters, y->parameters) && lists_equal(x->cookies, y->cookies) &&
                lists_equal(x->headers, y->headers) && lists_equal(x->variables, y->variables);
    }
    return equal;
}

static enum error add_route(struct firewall *firewall, uint32_t index, char *errbuf)
{
    const struct config_http_route *route = config_route_variant(firewall->config, index);
    struct firewall_policy *policy = firewall->policies;
    while (policy && !settings_equal(policy->settings, &route->waf))
        policy = policy->next;
    firewall->by_route[index] = policy;
    if (policy)
        return ERROR_NONE;
    policy = malloc(sizeof(*policy));
    if (!policy)
        return ERROR_NO_MEMORY;
    *policy = (struct firewall_policy){.next = firewall->policies, .settings = &route->waf};
    firewall->by_route[index] = firewall->policies = policy;
    error_buffer message;
    enum error error = compile_policy(firewall, policy, message);
    if (error == ERROR_INVALID)
        snprintf(errbuf, ERRBUF_SIZE, "`waf` of route %s: %.400s", route->name, message);
    return error;
}

static uint32_t append_paths(const char **paths, uint32_t count, struct config_waf_list list)
{
    for (uint32_t i = 0; i < list.count; i++)
        paths[count++] = list.items[i];
    return count;
}

static enum error load_rules(const struct config *config, struct waf_rules **rules, char *errbuf)
{
    const struct config_waf *waf = &config->waf;
    const char *paths[3 * CONFIG_WAF_FILES_MAX];
    uint32_t count = append_paths(paths, append_paths(paths, 0, waf->rules_before), waf->rule_set);
    if (waf->rule_set.count == 0) {
        if (access(CONFIG_WAF_RULE_SET, F_OK) < 0 && errno == ENOENT) {
            snprintf(errbuf, ERRBUF_SIZE,
                     CONFIG_WAF_RULE_SET
                     " is missing: install the package modsecurity-crs, or set waf.rule-set");
            return ERROR_INVALID;
        }
        paths[count++] = CONFIG_WAF_RULE_SET;
    }
    struct waf_stored_file stored[CONFIG_STORED_FILES_MAX];
    struct waf_files files = {paths, append_paths(paths, count, waf->rules_after), stored, 0};
    struct span listing = config_stored_listing(config_source(config));
    for (struct waf_stored_file *file = stored;
         files.stored_count < CONFIG_STORED_FILES_MAX &&
         config_stored_take_entry(&listing, &file->reference, &file->path);
         file++)
        files.stored_count++;
    return waf_rules_load(&files, rules, errbuf);
}

static uint64_t largest_body_size(const struct config *config)
{
    uint64_t max = 0;
    for (uint32_t i = 0; i < config->listener_count; i++)
        max = MAX(max, config->listeners[i].limits.body_bytes);
    for (uint32_t i = 0; i < config->http_route_count; i++)
        max = MAX(max, config->http_routes[i].body_bytes);
    return max;
}

// Sets `*failed` to the route whose settings are invalid.
static enum error init(struct firewall *firewall, const struct config *config,
                       const struct config_http_route **failed, char *errbuf)
{
    *firewall = (struct firewall){
        .config = config,
        .by_route = calloc(config_route_variant_count(config), sizeof(struct firewall_policy *)),
        .max_body_bytes = largest_body_size(config),
    };
    if (!firewall->by_route)
        return ERROR_NO_MEMORY;
    enum error error = load_rules(config, &firewall->rules, errbuf);
    for (uint32_t i = 0; !error && i < config_route_variant_count(config); i++) {
        if (config_route_variant(config, i)->waf.mode != CONFIG_WAF_OFF)
            error = add_route(firewall, i, errbuf);
        if (error)
            *failed = config_route_variant(config, i);
    }
    return error;
}

static void fini(struct firewall *firewall)
{
    for (struct firewall_policy *policy = firewall->policies, *next; policy; policy = next) {
        next = policy->next;
        waf_policy_destroy(policy->engine);
        free(policy);
    }
    waf_rules_release(firewall->rules);
    free(firewall->by_route);
}

enum error firewall_create(const struct config *config, struct firewall **firewall, char *errbuf)
{
    const struct config_http_route *route = config_waf_first_route(config);
    *firewall = NULL;
    if (!route)
        return ERROR_NONE;
    struct firewall *self = malloc(sizeof(*self));
    if (!self)
        return ERROR_NO_MEMORY;
    enum error error = init(self, config_hold(config), &route, errbuf);
    intern_add(NULL, &self->references, span_of(NULL, 0));
    if (error)
        firewall_release(self);
    else
        *firewall = self;
    return error;
}

void firewall_release(struct firewall *firewall)
{
    if (!firewall || !intern_release(&firewall->references))
        return;
    fini(firewall);
    config_destroy((struct config *)(uintptr_t)firewall->config);
    free(firewall);
}

static void warn_unloaded(struct reader *reader, const struct waf_rules *rules,
                          const struct config_http_route *route)
{
    char message[UNLOADED_TEXT_SIZE];
    for (uint32_t index = 0; unloaded_next(rules, &index, message);)
        config_warn(reader, &route->waf.written.mode, route, message, UNLOADED_REMEDY);
    if (unloaded_summarize_expected(rules, message)) {
        char line[UNLOADED_TEXT_SIZE + 16];
        snprintf(line, sizeof(line), "note: %s", message);
        log_print(LOG_INFO, line);
    }
}

void firewall_validate(const struct config *config, struct reader *reader)
{
    const struct config_http_route *route = config_waf_first_route(config);
    struct firewall firewall;
    error_buffer message;
    if (!route)
        return;
    enum error error = init(&firewall, config, &route, message);
    if (error == ERROR_INVALID)
        config_complain(reader, &route->waf.written.mode, route, message,
                        firewall.rules
                            ? "correct the setting; `weirctl show waf --all` lists the rules"
                            : "provide valid rule files");
    if (!error)
        warn_unloaded(reader, firewall.rules, route);
    fini(&firewall);
}
