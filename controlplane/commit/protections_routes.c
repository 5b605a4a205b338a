// Follows the requests of each guarded route through the new list of routes. One walk finds a guard
// that was deleted, a route that was removed or narrowed, and an open route that now comes first.
//
// Listeners, hosts and paths are compared by what they match. Regular expressions and other
// conditions are only compared for equality, so a message says "can reach".
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/text.h"
#include "base/config/model/guards.h"
#include "base/config/model/listeners.h"
#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "controlplane/commit/protections.h"

// A configuration as the clients of one listener see it, with the guards that its routes inherit.
struct view {
    const struct config *config;
    uint32_t listener; // CONFIG_NONE: all listeners, none of which has guards
};

static struct config_route_ref route_at(struct view view, uint32_t index)
{
    const struct config *config = view.config;
    if (view.listener == CONFIG_NONE)
        return (struct config_route_ref){config, &config->http_routes[index]};
    return (struct config_route_ref){
        config, config_route_on(config, &config->listeners[view.listener], index)};
}

static bool has_route(struct view view, uint32_t index)
{
    return view.listener == CONFIG_NONE ||
           config_route_applies(view.config, &view.config->http_routes[index], view.listener);
}

// ---- What a route matches.

// All texts that start with `text`, or only that one. `is_segment`: as in "/admin/*".
struct selector {
    struct span text;
    bool is_prefix, is_segment, is_regex;
};

// A list of a route's conditions, of which a request must meet one. An empty list matches all.
struct dimension {
    uint32_t (*count)(struct config_route_ref route);
    bool (*includes)(struct config_route_ref a, uint32_t i, struct config_route_ref b, uint32_t j);
};

static uint32_t count_listeners(struct config_route_ref route)
{
    return route.self->listener_count;
}

static bool listener_includes(struct config_route_ref a, uint32_t i, struct config_route_ref b,
                              uint32_t j)
{
    return strcmp(a.config->listeners[a.self->listeners[i]].name,
                  b.config->listeners[b.self->listeners[j]].name) == 0;
}

static uint32_t count_methods(struct config_route_ref route)
{
    return route.self->method_count;
}

static bool method_includes(struct config_route_ref a, uint32_t i, struct config_route_ref b,
                            uint32_t j)
{
    return strcmp(a.self->methods[i], b.self->methods[j]) == 0;
}

static uint32_t count_clients(struct config_route_ref route)
{
    return route.self->from_count;
}

static bool client_includes(struct config_route_ref a, uint32_t i, struct config_route_ref b,
                            uint32_t j)
{
    return a.self->from[i].length <= b.self->from[j].length &&
           ip_prefix_contains(&a.self->from[i], &b.self->from[j].address);
}

static uint32_t count_hosts(struct config_route_ref route)
{
    return route.self->host_count + route.self->host_pattern_count;
}

static const char *host_at(const struct config_http_route *route, uint32_t i)
{
    return i < route->host_count ? route->hosts[i] : route->host_patterns[i - route->host_count];
}

static bool host_includes(struct config_route_ref a, uint32_t i, struct config_route_ref b,
                          uint32_t j)
{
    const char *wide = host_at(a.self, i);
    const char *narrow = host_at(b.self, j);
    if (wide[0] != '*' || strlen(narrow) < strlen(wide))
        return strcasecmp(wide, narrow) == 0;
    return strcasecmp(wide + 1, narrow + strlen(narrow) - strlen(wide + 1)) == 0;
}

static uint32_t count_paths(struct config_route_ref route)
{
    return config_route_count_paths(route.self);
}

static struct selector path_at(const struct config_http_route *route, uint32_t i)
{
    if (i < route->path_count) {
        struct span text = span_of_string(route->paths[i]);
        bool is_tree = text.size >= 2 && text.data[text.size - 1] == '*';
        text.size -= is_tree ? 2 : 0;
        return (struct selector){text, .is_prefix = is_tree, .is_segment = is_tree};
    }
    i -= route->path_count;
    if (i < route->prefix_count)
        return (struct selector){span_of_string(route->prefixes[i]), .is_prefix = true};
    return (struct selector){span_of_string(route->patterns[i - route->prefix_count]),
                             .is_regex = true};
}

static bool path_includes(struct config_route_ref a, uint32_t i, struct config_route_ref b,
                          uint32_t j)
{
    struct selector wide = path_at(a.self, i);
    struct selector narrow = path_at(b.self, j);
    if (wide.is_prefix && wide.text.size <= 1) // "/*" or "/"
        return true;
    if (wide.is_regex != narrow.is_regex || narrow.text.size < wide.text.size ||
        !span_equal(span_of(narrow.text.data, wide.text.size), wide.text))
        return false;
    if (narrow.text.size > wide.text.size)
        return wide.is_prefix && (!wide.is_segment || narrow.text.data[wide.text.size] == '/');
    return !narrow.is_prefix || (wide.is_prefix && (narrow.is_segment || !wide.is_segment));
}

static const struct dimension dimensions[] = {
    {count_paths, path_includes},         {count_hosts, host_includes},
    {count_listeners, listener_includes}, {count_methods, method_includes},
    {count_clients, client_includes},
};

#define DIMENSIONS COUNT_OF(dimensions)

// Returns how many entries of `narrow` are included in an entry of `wide`.
static uint32_t count_included(const struct dimension *dimension, struct config_route_ref wide,
                               struct config_route_ref narrow)
{
    uint32_t included = 0;
    for (uint32_t j = 0; j < dimension->count(narrow); j++) {
        uint32_t i = 0;
        while (i < dimension->count(wide) && !dimension->includes(wide, i, narrow, j))
            i++;
        included += i < dimension->count(wide);
    }
    return included;
}

static bool overlaps(struct config_route_ref a, struct config_route_ref b)
{
    for (const struct dimension *each = dimensions; each < dimensions + DIMENSIONS; each++) {
        if (each->count(a) > 0 && each->count(b) > 0 && count_included(each, a, b) == 0 &&
            count_included(each, b, a) == 0)
            return false;
    }
    return true;
}

// Returns true if `narrow` starts with all conditions of `wide`.
static bool has_conditions(const struct config_condition *wide, uint32_t wide_count,
                           const struct config_condition *narrow, uint32_t narrow_count)
{
    bool has = wide_count <= narrow_count;
    for (uint32_t i = 0; has && i < wide_count; i++)
        has = string_equal(wide[i].name, narrow[i].name) &&
              string_equal(wide[i].value, narrow[i].value) &&
              string_equal(wide[i].regex, narrow[i].regex) && wide[i].negate == narrow[i].negate;
    return has;
}

static bool has_whens(const struct config_http_route *wide, const struct config_http_route *narrow)
{
    bool has = wide->when_count <= narrow->when_count;
    for (uint32_t i = 0; has && i < wide->when_count; i++) {
        const struct config_when *a = &wide->when[i];
        const struct config_when *b = &narrow->when[i];
        has = string_equal(a->variable, b->variable) && string_equal(a->value, b->value) &&
              string_equal(a->regex, b->regex) && a->negate == b->negate &&
              a->network_count == b->network_count;
        for (uint32_t j = 0; has && j < a->network_count; j++)
            has = a->networks[j].length == b->networks[j].length &&
                  ip_equal(&a->networks[j].address, &b->networks[j].address);
    }
    return has;
}

// Returns true if `wide` matches every request that `narrow` matches.
static bool covers(struct config_route_ref wide, struct config_route_ref narrow)
{
    for (const struct dimension *each = dimensions; each < dimensions + DIMENSIONS; each++) {
        uint32_t count = each->count(narrow);
        if (each->count(wide) > 0 && (count == 0 || count_included(each, wide, narrow) < count))
            return false;
    }
    const struct config_http_route *a = wide.self;
    const struct config_http_route *b = narrow.self;
    return has_conditions(a->headers, a->header_count, b->headers, b->header_count) &&
           has_conditions(a->cookies, a->cookie_count, b->cookies, b->cookie_count) &&
           has_conditions(a->queries, a->query_count, b->queries, b->query_count) &&
           has_whens(a, b);
}

// ---- What guards a route.

static void add_once(json_t *lost, json_t *message)
{
    json_object_set(lost, json_string_value(message), message);
    json_decref(message);
}

// Adds a message to the set `lost` for each guard of `old` that `new` lacks. `lost` may be NULL.
// Returns true if there is such a guard.
static bool report(struct config_route_ref old, struct config_route_ref new, json_t *lost)
{
    const struct config_http_route *had = old.self;
    const struct config_http_route *has = new.self;
    bool was_route = had->index != CONFIG_NONE, is_route = has->index != CONFIG_NONE;
    bool is_same = was_route == is_route && strcmp(had->name, has->name) == 0;
    const char *guards[CONFIG_GUARD_KINDS] = {
        had->answer.status >= 400 && had->answer.status < 500 ? "the denial" : NULL};
    size_t count = 1;
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->find_loss)
            guards[count++] = (*each)->find_loss(old, new);
    }
    // protections.c compares the rate limits of one route by name.
    if (!is_same && had->rate_limit_count > 0 && has->rate_limit_count == 0)
        guards[count++] = "rate limiting";
    bool lacks = false;
    for (size_t i = 0; has->answer.status < 400 && i < count; i++) {
        lacks |= guards[i] != NULL;
        if (!guards[i] || !lost)
            continue;
        add_once(lost,
                 json_sprintf("%s %s: %s is switched off%s%s", was_route ? "route" : "listener",
                              had->name, guards[i],
                              is_same    ? ""
                              : is_route ? " for requests that can reach route "
                                         : " for requests that can reach the backend of listener ",
                              is_same ? "" : has->name));
    }
    return lacks;
}

// ---- The walk.

// A listener's `backend` acts as a last route of that listener. `*index` is the listener's.
static struct config_http_route fallback_of(const struct config *config, uint32_t *index)
{
    struct config_http_route route = config->listeners[*index].defaults;
    route.listeners = index;
    route.listener_count = 1;
    return route;
}

// `index` is the old route's position, and `places` is as place_routes() returns it.
static void follow(struct config_route_ref old, uint32_t index, struct view after,
                   const uint32_t *places, json_t *lost)
{
    const struct config *config = after.config;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        struct config_route_ref new = route_at(after, i);
        // No client reaches an internal route, so only its own guards count.
        bool is_internal = old.self->internal == CONFIG_ON || new.self->internal == CONFIG_ON;
        if (places[i] < index || (is_internal && strcmp(old.self->name, new.self->name) != 0) ||
            !has_route(after, i) || !overlaps(old, new))
            continue;
        report(old, new, lost);
        if (covers(new, old))
            return;
    }
    for (uint32_t i = 0; old.self->internal != CONFIG_ON && i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        if (listener->backend == CONFIG_NONE ||
            (after.listener != CONFIG_NONE && after.listener != i))
            continue;
        const struct config_http_route fallback = fallback_of(config, &i);
        struct config_route_ref new = {config, &fallback};
        if (overlaps(old, new) &&
            (old.self->listener_count > 0 || listener->protocol == old.self->protocol))
            report(old, new, lost);
    }
}

// Returns, for each new route, its old index if it matches no more than it did, or CONFIG_NONE.
// Such a route takes no request from the routes that came after it. The caller frees the array.
static uint32_t *place_routes(const struct config *before, const struct config *after,
                              const json_t *indexes)
{
    uint32_t *places = memory_need((after->http_route_count + 1U) * sizeof(*places));
    for (uint32_t i = 0; i < after->http_route_count; i++) {
        const json_t *found = json_object_get(indexes, after->http_routes[i].name);
        uint32_t index = (uint32_t)json_integer_value(found);
        places[i] = found && covers((struct config_route_ref){before, &before->http_routes[index]},
                                    (struct config_route_ref){after, &after->http_routes[i]})
                        ? index
                        : CONFIG_NONE;
    }
    return places;
}

static bool has_backend(const struct config *config, uint32_t backend, const char *name)
{
    return backend != CONFIG_NONE && strcmp(config->backends[backend].name, name) == 0;
}

// Reports a listener that opens a way to a backend whose routes all had guards.
static void check_fallback(const struct config *before, const struct config *after,
                           uint32_t listener, json_t *lost)
{
    const char *backend = after->backends[after->listeners[listener].backend].name;
    const struct config_http_route fallback = fallback_of(after, &listener);
    const struct config_route_ref new = {after, &fallback};
    uint32_t last = CONFIG_NONE;
    for (uint32_t i = 0; i < before->listener_count; i++) {
        if (has_backend(before, before->listeners[i].backend, backend))
            return;
    }
    for (uint32_t i = 0; i < before->http_route_count; i++) {
        if (!has_backend(before, before->http_routes[i].backend, backend))
            continue;
        if (!report((struct config_route_ref){before, &before->http_routes[i]}, new, NULL))
            return;
        last = i;
    }
    if (last != CONFIG_NONE)
        add_once(lost,
                 json_sprintf("listener %s: backend %s is reachable without the guards of route %s",
                              fallback.name, backend, before->http_routes[last].name));
}

// Reports a route that a listener has gained, if it had more guards on each of its old listeners.
static void check_gained(struct view before, struct view after, uint32_t index,
                         const json_t *indexes, json_t *lost)
{
    const struct config *config = before.config;
    struct config_route_ref new = route_at(after, index), old = {config, NULL};
    const json_t *found = json_object_get(indexes, new.self->name);
    uint32_t at = (uint32_t)json_integer_value(found);
    if (!found || has_route(before, at))
        return;
    for (struct view view = {config, 0}; view.listener < config->listener_count; view.listener++) {
        if (!has_route(view, at))
            continue;
        old = route_at(view, at);
        if (!report(old, new, NULL))
            return;
    }
    if (old.self)
        report(old, new, lost);
}

static void compare_views(struct view before, struct view after, const uint32_t *places,
                          const json_t *indexes, json_t *lost)
{
    static const struct config_http_route open;
    const struct config *config = before.config;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        struct config_route_ref old = route_at(before, i);
        if (has_route(before, i) &&
            report(old, (struct config_route_ref){after.config, &open}, NULL))
            follow(old, i, after, places, lost);
    }
    if (before.listener == CONFIG_NONE)
        return;
    for (uint32_t i = 0; i < after.config->http_route_count; i++) {
        if (has_route(after, i))
            check_gained(before, after, i, indexes, lost);
    }
    if (config->listeners[before.listener].backend != CONFIG_NONE)
        follow((struct config_route_ref){config, &config->listeners[before.listener].defaults},
               config->http_route_count, after, places, lost);
}

static bool has_listener_guards(const struct config *config)
{
    bool has = false;
    for (uint32_t i = 0; i < config->listener_count; i++)
        has |= config->listeners[i].defaults.guards != 0;
    return has;
}

// Clients know a listener by its address. A new one is compared with the old one of its protocol
// that has the fewest guards.
static uint32_t find_predecessor(const struct config *before,
                                 const struct config_listener *listener)
{
    uint32_t found = CONFIG_NONE;
    int best = INT_MIN;
    for (uint32_t i = 0; i < before->listener_count; i++) {
        const struct config_listener *old = &before->listeners[i];
        bool has_address = string_equal(old->address.path, listener->address.path) &&
                           old->address.port == listener->address.port &&
                           ip_equal(&old->address.address, &listener->address.address);
        int score = has_address ? 2
                    : strcmp(old->name, listener->name) == 0
                        ? 1
                        : -__builtin_popcount(old->defaults.guards);
        if (old->protocol == listener->protocol && score > best) {
            best = score;
            found = i;
        }
    }
    return found;
}

void protections_compare_routes(const struct config *before, const struct config *after,
                                json_t *lost)
{
    json_auto_t *indexes = json_object(); // of the old routes, by name
    for (uint32_t i = 0; i < before->http_route_count; i++)
        json_object_set_new(indexes, before->http_routes[i].name, json_integer(i));
    uint32_t *places = place_routes(before, after, indexes);
    json_t *messages = json_object();
    bool by_listener = has_listener_guards(before) || has_listener_guards(after);
    if (!by_listener)
        compare_views((struct view){before, CONFIG_NONE}, (struct view){after, CONFIG_NONE}, places,
                      indexes, messages);
    for (uint32_t i = 0; i < after->listener_count; i++) {
        uint32_t old = by_listener ? find_predecessor(before, &after->listeners[i]) : CONFIG_NONE;
        if (old != CONFIG_NONE)
            compare_views((struct view){before, old}, (struct view){after, i}, places, indexes,
                          messages);
        if (after->listeners[i].backend != CONFIG_NONE)
            check_fallback(before, after, i, messages);
    }
    JSON_FOR_EACH_FIELD (key, message, messages)
        json_array_append_new(lost, json_pack("{s:O}", "message", message));
    json_decref(messages);
    free(places);
}
