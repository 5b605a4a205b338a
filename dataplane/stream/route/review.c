#include "dataplane/stream/route/review.h"

#include "dataplane/stream/route/example.h"
#include "dataplane/stream/route/route_priv.h"

#define EXAMPLE_SIZE 512U
#define ENDINGS_MAX  32U
#define STEPS_MAX    2000000 // routes that are compared; later guards are not reviewed

struct example {
    size_t size;
    uint8_t text[EXAMPLE_SIZE];
};

struct review {
    const struct config *config;
    struct reader *reader;
    struct router *router;
    int64_t steps;
    // What the expressions match that do not start with `^`, such as `.php`.
    struct example endings[ENDINGS_MAX];
    uint32_t ending_count;

    const struct config_http_route *guard; // under review
    char host[ROUTE_HOST_MAX + 1];
    // The result of find_taker().
    const struct config_http_route *taker;
    uint8_t lacks; // the guards that it does not have
};

static struct byte_writer output_of(struct example *example)
{
    return (struct byte_writer){example->text, example->size, sizeof(example->text), false};
}

static struct span span_of_example(const struct example *example)
{
    return span_of(example->text, example->size);
}

static struct example join(struct example example, struct span text)
{
    struct byte_writer out = output_of(&example);
    bytes_put(&out, text);
    example.size = out.size;
    return example;
}

static struct example join_text(struct example example, const char *text)
{
    return join(example, span_of_string(text));
}

static bool ends_in(const struct example *example, const char *end)
{
    return span_ends_with(span_of(example->text, example->size), span_of_string(end));
}

static struct example example_of_regex(const char *pattern)
{
    struct example example = {.size = 0};
    struct byte_writer out = output_of(&example);
    regex_example(pattern, &out);
    example.size = out.size;
    return example;
}

// Returns a path for entry `i` of the route's three lists of paths.
static struct example example_of_entry(const struct config_http_route *route, uint32_t i)
{
    static const struct example empty, any = {sizeof(EXAMPLE_NAME), "/" EXAMPLE_NAME};
    if (!config_route_has_paths(route))
        return any;
    if (i < route->path_count)
        return join(empty, span_of(route->paths[i], strcspn(route->paths[i], "*")));
    i -= route->path_count;
    if (i < route->prefix_count)
        return join_text(empty, route->prefixes[i]);
    const struct example found = example_of_regex(route->patterns[i - route->prefix_count]);
    return join(found.size > 0 && found.text[0] == '/' ? empty : any, span_of_example(&found));
}

static bool has_methods_of(const struct config_http_route *route,
                           const struct config_http_route *guard, bool all)
{
    static char *const usual[] = {"GET", "POST"};
    char *const *methods = guard->method_count > 0 ? guard->methods : usual;
    uint32_t count = guard->method_count > 0 ? guard->method_count : 2;
    uint32_t shared = 0;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < route->method_count; j++)
            shared += strcasecmp(methods[i], route->methods[j]) == 0;
    }
    return route->method_count == 0 ||
           (all ? guard->method_count > 0 && shared >= count : shared > 0);
}

// A redirect, a denial or a reroute serves nothing itself.
static bool serves(const struct config_http_route *route)
{
    return route->files.root || config_route_forwards(route) ||
           (route->answer.status > 0 && route->answer.status < 300);
}

// A route that names a guard, if only to turn it off, is a deliberate exception to it.
static uint8_t lacking_on(const struct review *review, const struct config_http_route *route,
                          uint32_t listener)
{
    const struct config_listener *on = &review->config->listeners[listener];
    const struct config_http_route *variant =
        route ? config_route_on(review->config, on, route->index) : &on->defaults;
    uint8_t kept = variant->guards | variant->overrides;
    // Inheritance is no replacement for the settings of a route, unless those only extend it.
    uint8_t inherited = variant->inherited;
    const struct config_http_route *guard =
        config_route_on(review->config, on, review->guard->index);
    CONFIG_FOR_EACH_FEATURE (feature) {
        if ((*feature)->only_extends && (*feature)->only_extends(variant, guard))
            inherited &= (uint8_t)~(*feature)->guard;
    }
    return review->guard->guards & (uint8_t)~(kept & ~inherited);
}

static bool guards_on(const struct review *review, uint32_t listener)
{
    return review->config->listeners[listener].protocol == CONFIG_STREAM_HTTP &&
           config_route_applies(review->config, review->guard, listener);
}

// A route with conditions is an exception for some clients. One that takes only some methods or
// listeners counts only if it takes every path there, and the guard is for certain paths.
static void consider(void *context, const struct config_http_route *route)
{
    struct review *review = context;
    const struct config_http_route *guard = review->guard;
    review->steps -= 1 + review->config->listener_count;
    if (review->taker || route == guard) {
        review->taker = review->taker ? review->taker : guard;
        return;
    }
    if (config_route_is_named(route) || config_route_has_conditions(route) ||
        route->host_pattern_count > 0 || !has_methods_of(route, guard, false))
        return;
    bool takes_all = has_methods_of(route, guard, true);
    bool takes_some = false;
    uint8_t lacks = 0;
    for (uint32_t i = 0; i < review->config->listener_count; i++) {
        if (!guards_on(review, i))
            continue;
        bool applies = config_route_applies(review->config, route, i);
        takes_all &= applies;
        takes_some |= applies;
        lacks |= applies ? lacking_on(review, route, i) : 0;
    }
    bool is_wider = !config_route_has_paths(route) && config_route_has_paths(guard);
    if (takes_some && (takes_all || (is_wider && serves(route) && lacks))) {
        review->taker = route;
        review->lacks = serves(route) && route->internal == CONFIG_OFF ? lacks : 0;
    }
}

// Returns true if a route serves `path` without a guard of the route under review.
static bool find_taker(struct review *review, const struct example *path)
{
    review->taker = NULL;
    review->lacks = 0;
    router_visit_url(review->router, span_of_string(review->host), span_of_example(path), consider,
                     review);
    return review->lacks != 0;
}

// Returns false if the guard protects a backend or a directory that `backend` and `taker` are not.
static bool may_share_origin(const struct config_http_route *guard,
                             const struct config_http_route *taker, uint32_t backend)
{
    return (!config_route_root(guard) && guard->backend == CONFIG_NONE) ||
           config_routes_share_root(taker, guard) ||
           (backend != CONFIG_NONE && backend == guard->backend) ||
           (taker && taker->split_count > 0);
}

static const char *first_guard_name(uint8_t guards)
{
    return config_guard_name(guards & -guards);
}

static void warn_of_taker(struct review *review, const struct example *path)
{
    char message[EXAMPLE_SIZE + 256], remedy[256];
    const char *key = first_guard_name(review->lacks);
    bool is_filter = !(review->lacks & (CONFIG_GUARD_DENY | CONFIG_GUARD_INTERNAL));
    snprintf(message, sizeof(message),
             "this route's guard (%s) does not protect %.*s: route %s matches it first", key,
             (int)path->size, path->text, review->taker->name);
    snprintf(remedy, sizeof(remedy), "move this route before %s%s%s%s", review->taker->name,
             is_filter ? ", or set `" : "", is_filter ? key : "",
             is_filter ? "` on that one too, if only to `off`" : "");
    if (review->guard->files.root && review->taker->cgi.root) // moving it would send their source
        snprintf(remedy, sizeof(remedy),
                 "put a route for these scripts with the same guard before %s, or set `%s` on that "
                 "one, if only to `off`",
                 review->taker->name, key);
    config_warn(review->reader, review->guard->name, review->guard, message, remedy);
}

static bool guard_matches(struct review *review, const struct example *path)
{
    return router_path_matches(review->router, review->guard, span_of_example(path));
}

// An expression such as `\.php$` takes a part of every directory. Files need only the guards that
// keep a client out.
static bool review_endings(struct review *review, const struct example *name)
{
    const uint8_t for_files =
        CONFIG_GUARD_DENY | CONFIG_GUARD_INTERNAL | CONFIG_GUARD_AUTHENTICATION;
    for (uint32_t i = 0; i < review->ending_count; i++) {
        const struct example path = join(*name, span_of_example(&review->endings[i]));
        if (!guard_matches(review, &path) || !find_taker(review, &path) ||
            !may_share_origin(review->guard, review->taker, review->taker->backend))
            continue;
        if (!config_route_has_paths(review->guard) && !review->taker->cgi.root)
            continue; // a guard for the rest of a site is not meant for its assets
        review->lacks &= config_route_forwards(review->taker) ? UINT8_MAX : for_files;
        if (review->lacks) {
            warn_of_taker(review, &path);
            return true;
        }
    }
    return false;
}

// Returns the name of the route or listener that serves `below` without the guard, or NULL. A route
// that is made for the paths below is deliberate.
static const char *find_open_route(struct review *review, const struct example *exact,
                                   const struct example *below)
{
    static const struct example elsewhere = {sizeof(EXAMPLE_NAME), "/" EXAMPLE_NAME};
    const struct config_http_route *guard = review->guard;
    if (find_taker(review, below)) {
        const struct config_http_route *taker = review->taker;
        // Weir applies the guards of a script to its path info, and a file has none.
        bool is_covered = ends_in(exact, ".php") && config_route_root(taker);
        return !is_covered && may_share_origin(guard, taker, taker->backend) &&
                       router_path_matches(review->router, taker, span_of_example(&elsewhere))
                   ? taker->name
                   : NULL;
    }
    for (uint32_t i = 0; !review->taker && i < review->config->listener_count; i++) {
        const struct config_listener *listener = &review->config->listeners[i];
        review->lacks = lacking_on(review, NULL, i);
        if (guards_on(review, i) && listener->backend != CONFIG_NONE && review->lacks &&
            may_share_origin(guard, NULL, listener->backend))
            return listener->name;
    }
    return NULL;
}

static bool review_below(struct review *review, const struct example *exact,
                         const struct example *below)
{
    const struct config_http_route *guard = review->guard;
    const uint8_t *name = memrchr(exact->text, '/', exact->size);
    bool is_file = name && memchr(name, '.', (size_t)(exact->text + exact->size - name)) &&
                   !ends_in(exact, ".php");
    bool is_local = guard->answer.status > 0 && !guard->files.root && !config_route_forbids(guard);
    if (exact->size <= 1 || is_file || is_local || guard->internal == CONFIG_ON)
        return false;
    const char *open = find_open_route(review, exact, below);
    if (!open)
        return false;
    char message[EXAMPLE_SIZE + 256], remedy[(2 * EXAMPLE_SIZE) + 128];
    int size = (int)exact->size - ends_in(exact, "/");
    snprintf(message, sizeof(message),
             "this route's guard (%s) does not protect the paths below it: %s %s serves %.*s",
             first_guard_name(review->lacks), review->taker ? "route" : "the backend of listener",
             open, (int)below->size, below->text);
    snprintf(remedy, sizeof(remedy),
             "write `paths: [%.*s/*]`, which includes %.*s; or give the paths below it a route",
             size, exact->text, size, exact->text);
    config_warn(review->reader, guard->name, guard, message, remedy);
    return true;
}

// Returns true if it has warned.
static bool review_entry(struct review *review, uint32_t entry)
{
    const struct example start = example_of_entry(review->guard, entry);
    const struct example below =
        join_text(start, ends_in(&start, "/") ? EXAMPLE_NAME : "/" EXAMPLE_NAME);
    bool is_directory = guard_matches(review, &below);
    const struct example *path = is_directory ? &below : &start;
    if (!is_directory && !guard_matches(review, &start))
        return false;
    if (find_taker(review, path)) {
        warn_of_taker(review, path);
        return true;
    }
    if (review->taker != review->guard ||
        !(config_route_has_paths(review->guard) || review->guard->files.root))
        return false;
    return is_directory ? review_endings(review, &below) : review_below(review, &start, &below);
}

static bool review_host(struct review *review, const char *host)
{
    const struct config_http_route *guard = review->guard;
    uint32_t count = config_route_count_paths(guard);
    snprintf(review->host, sizeof(review->host), "%s%s", host[0] == '*' ? EXAMPLE_NAME : "",
             host + (host[0] == '*'));
    for (uint32_t i = 0; (i < count || i == 0) && review->steps > 0; i++) {
        if (review_entry(review, i))
            return true;
    }
    return false;
}

static void review_route(struct review *review)
{
    const struct config_http_route *guard = review->guard;
    bool warned = guard->host_count == 0 && review_host(review, "");
    for (uint32_t i = 0; !warned && i < guard->host_count; i++)
        warned = review_host(review, guard->hosts[i]);
    if (guard->host_count + guard->host_pattern_count > 0 || guard->backend == CONFIG_NONE ||
        !config_route_has_paths(guard))
        return;
    // A guard for all hosts is also meant for a host that an earlier route sends to its backend.
    for (uint32_t i = 0; !warned && i < guard->index && review->steps-- > 0; i++) {
        const struct config_http_route *route = &review->config->http_routes[i];
        if (route->host_count > 0 && route->backend == guard->backend &&
            !config_route_has_paths(route))
            warned = review_host(review, route->hosts[0]);
    }
}

static void find_endings(struct review *review, const struct config_http_route *route)
{
    for (uint32_t i = 0; serves(route) && i < route->pattern_count; i++) {
        const char *pattern = route->patterns[i];
        if (review->ending_count == ENDINGS_MAX ||
            (pattern[0] == '^' && !strstr(pattern, ".*") && !strstr(pattern, ".+")))
            continue;
        struct example *ending = &review->endings[review->ending_count++];
        *ending = example_of_regex(pattern);
    }
}

static bool is_reviewed(const struct config_http_route *route)
{
    return route->guards && !route->is_hidden && !config_route_is_named(route) &&
           route->protocol == CONFIG_STREAM_HTTP;
}

void route_review_guards(const struct config *config, struct reader *reader)
{
    uint32_t end = config->http_route_count;
    while (end > 0 && !is_reviewed(&config->http_routes[end - 1]))
        end--;
    struct http_routes *table = NULL;
    error_buffer errbuf;
    if (end == 0 || http_routes_create(config, &table, errbuf) != ERROR_NONE)
        return; // preparing the configuration reports that error
    struct review review = {
        .config = config, .reader = reader, .router = router_create(table), .steps = STEPS_MAX};
    for (uint32_t i = 0; review.router && i < end && review.steps > 0; i++) {
        review.guard = &config->http_routes[i];
        if (is_reviewed(review.guard))
            review_route(&review);
        find_endings(&review, review.guard);
    }
    router_destroy(review.router);
    http_routes_destroy(table);
}
