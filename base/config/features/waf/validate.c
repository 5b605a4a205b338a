// Checks `waf` at the top level and in routes. The data plane checks the rule files.
#include <string.h>

#include "base/bytes/byte_writer.h"
#include "base/config/features/waf/waf.h"
#include "base/config/files.h"
#include "base/config/model/guards.h"
#include "base/config/model/listeners.h"
#include "base/config/validate/warn_priv.h"

static void check_exclusion(struct reader *reader, const struct config_waf_exclusion *exclusion)
{
    const struct config_waf_list *rules = &exclusion->rules;
    uint32_t places = exclusion->parameters.count + exclusion->cookies.count +
                      exclusion->headers.count + exclusion->variables.count;
    if (rules->count + exclusion->tags.count + places == 0)
        complain(reader, validate_node_of(reader, exclusion, exclusion),
                 "this exclusion is empty\nadd `rules`, `tags`, `parameters`, `cookies` or "
                 "`headers`");
    for (uint32_t i = 0, first, last; i < rules->count; i++) {
        if (!config_waf_parse_ids(rules->items[i], &first, &last))
            complain(reader, validate_node_of(reader, &rules->items[i], exclusion),
                     "invalid rule ID\nwrite a number or a range, as in `942100` or "
                     "`942000-942999`");
    }
}

static void check_route(struct reader *reader, const struct config_http_route *route)
{
    const struct config *config = reader->config;
    const struct config_route_waf *waf = &route->waf;
    for (uint32_t i = 0; i < waf->exclusion_count; i++)
        check_exclusion(reader, &waf->exclusions[i]);
    for (uint32_t i = 0; i < waf->methods.count; i++) {
        const char *method = waf->methods.items[i];
        if (method[strspn(method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_")])
            complain(reader, validate_node_of(reader, &waf->methods.items[i], route),
                     "invalid method\nwrite one method for each list item, in upper case");
    }
    for (uint32_t i = 0; i < waf->content_types.count; i++) {
        const char *type = waf->content_types.items[i];
        if (!strchr(type, '/') || type[strspn(type, "abcdefghijklmnopqrstuvwxyz0123456789/+-._")])
            complain(reader, validate_node_of(reader, &waf->content_types.items[i], route),
                     "invalid media type\nwrite it in lower case, without `*` or parameters");
    }
    for (uint32_t i = 0; waf->mode != CONFIG_WAF_OFF && i < config->listener_count; i++) {
        if (config->listeners[i].protocol != CONFIG_STREAM_HTTP &&
            config_route_applies(config, route, i))
            warn(reader, validate_node_of(reader, &waf->written.mode, route),
                 "`waf` has no effect on listener %s, which does not speak HTTP\nname only HTTP "
                 "listeners in the route's `listeners`",
                 config->listeners[i].name);
    }
}

static void validate_waf(struct reader *reader)
{
    const struct config *config = reader->config;
    const struct config_waf *waf = &config->waf;
    if (reader->problems->count > 0)
        return;
    bool blocks = false;
    for (uint32_t i = 0; i < config_route_variant_count(config); i++) {
        check_route(reader, config_route_variant(config, i));
        blocks |= config_route_variant(config, i)->waf.mode == CONFIG_WAF_ON;
    }
    for (uint32_t i = 0; i < waf->exclusion_count; i++)
        check_exclusion(reader, &waf->exclusions[i]);
    if (waf->ban_after.count == 0 && waf->ban_ns > 0)
        complain(reader, validate_node_of(reader, &waf->ban_ns, waf),
                 "`ban-for` needs `ban-after`\nadd it, as in `ban-after: 20/m`");
    uint32_t files = waf->rules_before.count + waf->rule_set.count + waf->rules_after.count;
    if (files + waf->exclusion_count > 0 && !config_waf_first_route(config))
        warn(reader, validate_node_of(reader, waf, waf),
             "`waf` has no effect, because no route uses it\nadd `waf: on` to a route");
    else if (!blocks)
        WARN_NO_EFFECT(reader, waf->ban_after, "unless a route blocks requests",
                       "set `waf: on` in a route");
}

// Paths with wildcards and included files are known only to the rule loader.
static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    const struct config_waf *waf = &config->waf;
    if (!config_waf_first_route(config))
        return;
    const struct config_waf_list lists[] = {waf->rules_before, waf->rule_set, waf->rules_after};
    static const char *const keys[] = {"waf.rules-before", "waf.rule-set", "waf.rules-after"};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        for (uint32_t j = 0; j < lists[i].count; j++) {
            if (!strpbrk(lists[i].items[j], "*?["))
                config_offer_input(walk, &lists[i].items[j], waf, keys[i]);
        }
    }
}

// Sets the keys that `own` has written, apart from its lists.
static void override_waf(struct config_route_waf *waf, const struct config_route_waf *own)
{
    if (own->written.mode)
        waf->mode = own->written.mode - 1;
    if (own->written.large_body)
        waf->large_body = own->written.large_body - 1;
    if (own->written.compressed_body)
        waf->compressed_body = own->written.compressed_body - 1;
    if (own->written.malformed_body)
        waf->malformed_body = own->written.malformed_body - 1;
    if (own->written.body_bytes)
        waf->body_bytes = own->written.body_bytes;
    if (own->paranoia_level)
        waf->paranoia_level = own->paranoia_level;
    if (own->threshold)
        waf->threshold = own->threshold;
}

static void resolve_waf(struct config_route_waf *waf)
{
    uint64_t keys = waf->written.mode + waf->written.large_body + waf->written.compressed_body +
                    waf->written.malformed_body + waf->written.body_bytes + waf->paranoia_level +
                    waf->threshold + waf->methods.count + waf->content_types.count +
                    waf->applications.count + waf->exclusion_count;
    if (keys == 0) // `waf: {}` must differ from an absent section
        waf->written.mode = CONFIG_WAF_ON + 1;
    waf->mode = CONFIG_WAF_ON;
    waf->body_bytes = CONFIG_WAF_BODY_BYTES;
    override_waf(waf, waf);
}

static void *join(struct reader *reader, const void *first, size_t first_size, const void *second,
                  size_t second_size)
{
    uint8_t *joined = arena_take(reader->model, first_size + second_size + 1);
    append_span(append_span(joined, span_of(first, first_size)), span_of(second, second_size));
    return joined;
}

static struct config_waf_list join_lists(struct reader *reader, struct config_waf_list first,
                                         struct config_waf_list second)
{
    return (struct config_waf_list){
        .items = (char **)join(reader, (const void *)first.items, first.count * sizeof(char *),
                               (const void *)second.items, second.count * sizeof(char *)),
        .count = first.count + second.count};
}

// Returns the listener's settings with the keys that a route has written. Lists add up.
static struct config_route_waf extend_waf(struct reader *reader, struct config_route_waf waf,
                                          const struct config_route_waf *own)
{
    override_waf(&waf, own);
    waf.methods = join_lists(reader, waf.methods, own->methods);
    waf.content_types = join_lists(reader, waf.content_types, own->content_types);
    waf.applications = join_lists(reader, waf.applications, own->applications);
    waf.exclusions = join(reader, waf.exclusions, waf.exclusion_count * sizeof(*waf.exclusions),
                          own->exclusions, own->exclusion_count * sizeof(*own->exclusions));
    waf.exclusion_count += own->exclusion_count;
    return waf;
}

static uint32_t count_exclusions(struct config_route_ref route)
{
    return route.self->waf.exclusion_count + route.config->waf.exclusion_count;
}

static void resolve(struct reader *reader, struct config_http_route *route)
{
    bool is_given = validate_section_given(reader, &route->waf);
    if (is_given)
        resolve_waf(&route->waf);
    validate_set_guard(route, CONFIG_GUARD_WAF, route->waf.mode != CONFIG_WAF_OFF, is_given);
}

static void inherit(struct reader *reader, struct config_http_route *route,
                    const struct config_http_route *defaults)
{
    if (route->inherited & CONFIG_GUARD_WAF)
        route->waf = defaults->waf;
    else if (route->guards & defaults->guards & CONFIG_GUARD_WAF)
        route->waf = extend_waf(reader, defaults->waf, &route->waf);
}

static const char *guard_value(struct config_route_ref route, uint32_t index)
{
    if (index > 0)
        return NULL;
    return route.self->waf.mode == CONFIG_WAF_ON ? "on" : "detect";
}

static const char *find_loss(struct config_route_ref from, struct config_route_ref to)
{
    const struct config_route_waf *had = &from.self->waf;
    const struct config_route_waf *has = &to.self->waf;
    if (had->mode == CONFIG_WAF_OFF)
        return NULL;
    if (has->mode == CONFIG_WAF_OFF)
        return "the WAF";
    if (had->mode == CONFIG_WAF_ON && has->mode == CONFIG_WAF_DETECT)
        return "blocking by the WAF";
    if (has->large_body > had->large_body || has->compressed_body > had->compressed_body ||
        has->malformed_body > had->malformed_body)
        return "the WAF's refusal of bodies that it cannot inspect";
    if (had->paranoia_level > 1 && has->paranoia_level < had->paranoia_level)
        return "the WAF's higher paranoia level";
    return count_exclusions(to) > count_exclusions(from) ? "a part of the WAF's rules" : NULL;
}

static void list_protections(const struct config *config, struct config_protections *list)
{
    const struct config_waf *waf = &config->waf;
    if (!config_waf_first_route(config))
        return;
    list->begin_object(list, "waf");
    list->add(list, waf->ban_after.count > 0, "`ban-after`");
    list->add_files(list, "rule file", waf->rules_before.items, waf->rules_before.count);
    list->add_files(list, "rule file", waf->rule_set.items, waf->rule_set.count);
    list->add_files(list, "rule file", waf->rules_after.items, waf->rules_after.count);
}

static bool only_extends(const struct config_http_route *route,
                         const struct config_http_route *other)
{
    return route->waf.mode == other->waf.mode;
}

const struct config_feature config_feature_waf = {
    .list_protections = list_protections,
    .rule_file_prefix = "waf.",
    .only_extends = only_extends,
    .resolve = resolve,
    .validate = validate_waf,
    .visit_files = visit_files,
    .guard = CONFIG_GUARD_WAF,
    .guard_key = "waf",
    .inherit = inherit,
    .guard_value = guard_value,
    .find_loss = find_loss,
};
