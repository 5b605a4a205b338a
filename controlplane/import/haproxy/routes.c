// Turns a frontend's steps, its choice of a backend, and that backend's steps into routes. Each
// function here gets a term, and writes routes that take every request for which the term holds.
#include "base/check.h"
#include "base/config/model/model.h"
#include "controlplane/import/haproxy/proxies.h"
#include "controlplane/import/haproxy/rules.h"

#define IDLE_MAX_MS (168 * HAP_HOUR_MS)

struct choice {
    const struct hap_line *line;
    const struct hap_condition *condition;
    struct hap_section *backend; // NULL: there is none
    bool denies;                 // its backend is missing, or its condition is not supported
    struct choice *next;
};

struct frontend {
    struct hap *hap;
    struct hap_section *section, *default_backend;
    json_t *listeners; // of TCP: only one
    struct hap_program program;
    struct choice *choices, **choices_end;
    json_t *routes;
    uint64_t idle_ms; // of TCP connections
    struct hap_reads reads;
    const struct hap_condition *taken;  // the requests that logins and limits have routed so far
    const struct hap_line *forward_for; // NULL: there is none
    bool routes_forward_for;            // it follows the edits of a backend, so each route has it
};

// Where a request is after the choice of a backend.
struct destination {
    const struct choice *choice;
    struct hap_program program;
};

static void follow(struct frontend *frontend, const struct destination *destination,
                   const struct hap_step *step, const struct hap_term *term);

static void add_route(struct frontend *frontend, const struct hap_line *line, const char *name,
                      const struct hap_term *term, json_t *action)
{
    struct hap *hap = frontend->hap;
    bool is_http = frontend->program.scope.is_http;
    if (hap_implies(term, frontend->taken))
        return;
    json_t *route = json_object();
    const struct hap_test *tls = NULL;
    import_set(route, "name", name);
    hap->place = line->place;
    import_set_place(route, line->place);
    import_list(route, "listeners");
    for (const struct hap_term *at = term; at; at = at->next) {
        frontend->reads.hello |= hap_is(at->test.subject, "{protocol}");
        if (hap_is(at->test.subject, "{tls_version}"))
            tls = &at->test;
        else if (at->test.match <= HAP_BOOL)
            hap_spell_route(hap, route, &at->test, action, is_http);
    }
    JSON_FOR_EACH (listener, frontend->listeners) {
        if (!tls || tls->is_negated == !json_object_get(listener, "tls"))
            import_add(route, "listeners", get_text(listener, "name"));
    }
    const struct hap_test *unknown = hap_find_from(term, HAP_UNKNOWN);
    if (unknown || json_array_size(frontend->routes) +
                           json_array_size(import_list(hap->import->output, "routes")) >=
                       CONFIG_HTTP_ROUTES_MAX)
        hap_report(hap, frontend->section->head, IMPORT_ERROR,
                   "its rules need too many routes or conditions");
    json_object_update(route, hap_spell_gates(hap, route, term) ? action : hap_respond(hap, 401));
    json_array_append_new(frontend->routes, route);
}

// Edits add up. Otherwise the route keeps its own keys.
static void merge(json_t *route, json_t *keys)
{
    JSON_FOR_EACH_FIELD (key, value, keys) {
        if (hap_is(key, "request-headers|response-headers")) {
            for (size_t i = 0; i < json_array_size(value); i++)
                hap_append_edit(import_list(route, key), json_array_get(value, i));
        } else if (hap_is(key, "response-cookies|response-locations")) {
            json_array_extend(import_list(route, key), value);
        } else if (!json_object_get(route, key)) {
            json_object_set(route, key, value);
        }
    }
}

static uint64_t tunnel_idle_ms(const struct frontend *frontend, const struct hap_section *backend)
{
    struct hap *hap = frontend->hap;
    if (hap_setting(backend, "timeout tunnel"))
        return hap_timeout_ms(hap, backend, "timeout tunnel", IDLE_MAX_MS);
    return hap_timeout_ms(hap, backend, "timeout server",
                          hap_timeout_ms(hap, frontend->section, "timeout client", IDLE_MAX_MS));
}

static void set_target(struct hap_scope scope, const struct hap_term *term, json_t *route)
{
    scope.known = term;
    const char *host = hap_value(&scope, "{authority}");
    const char *path = hap_value(&scope, "{path}");
    const char *query = hap_value(&scope, "{query}");
    if (path && query && !hap_is(query, "{query}"))
        path = hap_text(scope.hap, "%s?%s%s", path, query,
                        *query && !strstr(query, "{query}") ? "?" : "");
    if (path && !hap_is(path, "{path}"))
        import_set(import_map(route, "rewrite"), "path", path);
    else
        import_set(route, "preserve-target", "on");
    if (host && *host && !hap_is(host, "{authority}"))
        import_set(import_map(route, "rewrite"), "host", host);
    if (json_object_get(route, "rewrite"))
        import_set(import_map(route, "rewrite"), "keep-location", "on");
}

// Weir applies the listener's edits first, and HAProxy its `http-after-response` rules last.
static void repeat_after_response(const struct frontend *frontend, json_t *action)
{
    const json_t *last = json_object_get(frontend->program.always, "response-headers");
    json_t *edits = import_list(action, "response-headers");
    json_t *overriding = hap_array(frontend->hap);
    for (size_t i = 0; i < json_array_size(edits); i++) {
        if (!get_text(json_array_get(edits, i), "add"))
            json_array_append(overriding, json_array_get(edits, i));
    }
    JSON_FOR_EACH (edit, last) {
        if (!hap_edits_name(get_text(edit, "add") ? overriding : edits, get_text(edit, "name")))
            continue;
        hap_append_edit(edits, edit);
        if (!get_text(edit, "add"))
            json_array_append(overriding, edit);
    }
}

static void add_response(struct frontend *frontend, const struct destination *destination,
                         const struct hap_line *line, const char *name, const struct hap_term *term,
                         json_t *response)
{
    json_t *action = hap_object(frontend->hap);
    json_t *inherited = destination ? json_copy(destination->program.always) : NULL;
    json_object_del(inherited, "request-headers");
    json_object_del(inherited, "compression");
    merge(action, response);
    merge(action, inherited);
    json_decref(inherited);
    repeat_after_response(frontend, action);
    add_route(frontend, line, name, term, action);
}

static void forward(struct frontend *frontend, const struct destination *destination,
                    const struct hap_term *term)
{
    struct hap *hap = frontend->hap;
    struct hap_section *backend = destination->choice->backend;
    const struct hap_line *line = destination->choice->line;
    const struct hap_scope *scope = &destination->program.scope;
    if (!backend || !backend->backend) {
        json_t *response = hap_respond(hap, 503);
        if (destination->choice->denies)
            import_deny(response, 503);
        add_response(frontend, destination, line,
                     backend ? backend->name
                             : hap_text(hap, "%s-no-backend", frontend->section->name),
                     term, response);
        return;
    }
    backend->port = !backend->port || backend->port == scope->port ? scope->port : UINT32_MAX;
    uint64_t idle_ms = tunnel_idle_ms(frontend, backend);
    json_t *action = hap_object(hap);
    import_set(action, "backend", backend->backend);
    if (scope->is_http) {
        merge(action, destination->program.proxied);
        merge(action, frontend->program.proxied);
        merge(action, destination->program.always);
        repeat_after_response(frontend, action);
        set_target(*scope, term, action);
        hap_set_duration(action, "upgrade-idle-timeout", idle_ms, frontend->idle_ms);
        if (hap_setting(frontend->section, "option http-buffer-request") ||
            hap_setting(backend, "option http-buffer-request"))
            import_set(import_map(action, "buffering"), "request", "on");
    } else {
        if (frontend->idle_ms && idle_ms != frontend->idle_ms)
            hap_report(hap, frontend->section->head, IMPORT_TRANSLATED,
                       "all its connections get the longest idle timeout of its backends");
        frontend->idle_ms = MAX(idle_ms, frontend->idle_ms);
    }
    add_route(frontend, line, backend->name, term, action);
}

// Returns true if a backend may change what the frontend's `option forwardfor` does.
static bool backends_change_forwarding(const struct frontend *frontend)
{
    const struct hap_line *outer = frontend->forward_for;
    const char *name = hap_parameter(outer, "header");
    for (const struct hap_section *at = frontend->hap->global; at; at = at->next) {
        if (at == frontend->section || !hap_is(at->head->keyword, "defaults|backend|listen"))
            continue;
        for (const struct hap_line *line = at->head->next; line; line = line->next) {
            if (hap_is(line->keyword, "option forwardfor")
                    ? line != outer && (*line->arguments || *outer->arguments)
                    : hap_phase_of(line->keyword) == HAP_REQUEST &&
                          (strstr(line->keyword, "set-src") || hap_parameter(line, "-m") ||
                           strcasecmp(hap_argument(line, 0), name ? name : "X-Forwarded-For") == 0))
                return true;
        }
    }
    return false;
}

// Adds the backend's settings, as far as the listeners do not have them.
static void add_http_settings(const struct frontend *frontend, struct hap_program *program)
{
    struct hap *hap = frontend->hap;
    const struct hap_section *backend = program->scope.section;
    const struct hap_line *inner = hap_setting(backend, "option forwardfor");
    if (frontend->routes_forward_for)
        hap_forward_for(program, frontend->forward_for, inner);
    hap_error_pages(hap, backend, program->always);
    hap_compression(hap, backend, program->always);
    for (const char *const *key = (const char *const[]){"error-pages", "compression", NULL}; *key;
         key++) {
        if (json_equal(json_object_get(program->always, *key),
                       json_object_get(frontend->program.always, *key)))
            json_object_del(program->always, *key);
    }
}

static void enter(struct frontend *frontend, const struct choice *choice,
                  const struct hap_term *term)
{
    struct hap *hap = frontend->hap;
    struct hap_section *backend = choice->backend;
    struct destination destination = {
        choice, {.scope = frontend->program.scope, .always = hap_object(hap)}};
    struct hap_scope *scope = &destination.program.scope;
    if (backend && backend != frontend->section) {
        scope->section = backend;
        scope->known = term;
        destination.program = hap_run(*scope, backend->defaults != frontend->section->defaults);
    }
    if (backend && scope->is_http)
        add_http_settings(frontend, &destination.program);
    if (backend && !scope->is_http && hap_is_http(backend)) {
        scope->line = choice->line;
        hap_end_request(&destination.program,
                        hap_unknown(hap, "an HTTP backend behind a TCP frontend"), NULL);
    }
    follow(frontend, &destination, destination.program.steps, term);
}

static void choose(struct frontend *frontend, const struct hap_term *term)
{
    struct hap *hap = frontend->hap;
    for (const struct choice *choice = frontend->choices; choice && !hap->import->failed;
         choice = choice->next) {
        if (hap_implies(term, choice->condition)) {
            enter(frontend, choice, term);
            return;
        }
        for (const struct hap_condition *at =
                 hap_and(hap, hap_if_term(hap, term), choice->condition);
             at; at = at->next)
            enter(frontend, choice, at->term);
    }
}

// `destination` is NULL for the steps of the frontend.
static void follow(struct frontend *frontend, const struct destination *destination,
                   const struct hap_step *step, const struct hap_term *term)
{
    struct hap *hap = frontend->hap;
    const struct hap_section *section =
        (destination ? &destination->program : &frontend->program)->scope.section;
    for (; step && !hap->import->failed; step = step->next) {
        const struct hap_condition *gate = step->gate ? hap_if(hap, *step->gate) : NULL;
        const struct hap_condition *both = hap_and(hap, hap_if_term(hap, term), step->condition);
        if (!both || hap_implies(term, gate))
            continue;
        const struct hap_condition *gated = gate ? hap_and(hap, both, gate) : both;
        const char *action = strrchr(step->line->keyword, ' ');
        action = hap_phase_of(step->line->keyword) == HAP_STATS ? "status-page"
                 : action                                       ? action + 1
                                                                : step->line->keyword;
        if (gate && !hap_find_from(gated->term, HAP_UNKNOWN))
            follow(frontend, destination, step->next, gated->term);
        else
            add_response(frontend, destination, step->line,
                         hap_text(hap, "%s-%s", section->name, action), gated->term,
                         step->response);
        if (hap_implies(term, step->condition))
            return;
        if (gate) {
            struct hap_condition *taken = import_allocate(hap->import, sizeof(*taken));
            *taken = (struct hap_condition){both->term, frontend->taken};
            frontend->taken = taken;
        }
    }
    if (destination)
        forward(frontend, destination, term);
    else
        choose(frontend, term);
}

static struct choice *add_choice(struct frontend *frontend, const struct hap_condition *condition,
                                 struct hap_section *backend)
{
    struct choice *choice = import_allocate(frontend->hap->import, sizeof(*choice));
    *choice = (struct choice){frontend->program.scope.line, condition, backend, .next = NULL};
    *frontend->choices_end = choice;
    frontend->choices_end = &choice->next;
    return choice;
}

static void add_named_choice(struct frontend *frontend, const struct hap_condition *condition,
                             struct hap_test test, const char *name)
{
    bool is_lowered = test.ignores_case;
    test.ignores_case = false;
    struct hap *hap = frontend->hap;
    struct hap_section *backend = hap_section(hap, "backend", name);
    bool is_known = hap_normalize(hap, &test, is_lowered);
    if (!is_known || json_array_size(test.patterns) > 0)
        add_choice(
            frontend,
            hap_and(hap, condition, is_known ? hap_if(hap, test) : hap_unknown(hap, "the map")),
            backend ? backend : frontend->default_backend);
}

// The name of the backend comes from the request. An unknown name selects the default backend.
static void add_dynamic_choices(struct frontend *frontend, const struct hap_condition *condition,
                                struct hap_sample name)
{
    struct hap *hap = frontend->hap;
    const json_t *entries = json_object_get(name.map, "entries");
    const char *otherwise = get_text(name.map, "default");
    struct hap_test test = {.subject = name.text, .ignores_case = name.is_lowered};
    // Routes test a map's keys themselves, or each route would search the whole map.
    bool is_exact = get_text(json_array_get(entries, 0), "equals") != NULL;
    if (is_exact)
        test = (struct hap_test){.subject = get_text(name.map, "from"),
                                 .ignores_case = get_text(name.map, "ignore-case") != NULL};
    json_t *keys = hap_object(hap); // by backend
    JSON_FOR_EACH (entry, entries) {
        json_t *regex = json_object_get(entry, "regex");
        if (regex)
            add_named_choice(
                frontend, condition,
                (struct hap_test){.match = HAP_REG,
                                  .subject = get_text(name.map, "from"),
                                  .patterns = import_keep(hap->import, json_pack("[O]", regex))},
                get_text(entry, "value"));
        else
            import_add(keys, get_text(entry, "value"),
                       get_text(entry, is_exact ? "equals" : "value"));
    }
    for (const struct hap_section *at = hap->global; !name.map && at; at = at->next) {
        if (hap_is(at->head->keyword, "backend|listen") &&
            hap_is_http(at) == frontend->program.scope.is_http &&
            strncmp(at->name, name.text, strcspn(name.text, "{")) == 0)
            import_add(keys, at->name, at->name);
    }
    JSON_FOR_EACH_FIELD (key, patterns, keys) {
        test.patterns = patterns;
        add_named_choice(frontend, condition, test, key);
    }
    struct hap_section *backend = otherwise ? hap_section(hap, "backend", otherwise) : NULL;
    add_choice(frontend, condition, backend ? backend : frontend->default_backend);
}

static struct hap_section *backend_of(struct hap *hap, const struct hap_line *line)
{
    struct hap_section *backend = hap_section(hap, "backend", hap_argument(line, 0));
    if (!backend)
        hap_report(hap, line, IMPORT_UNSUPPORTED,
                   "there is no backend `%s`; name all files of the configuration",
                   hap_argument(line, 0));
    return backend;
}

static bool may_refuse(const struct frontend *frontend, const struct hap_section *backend)
{
    struct hap_scope scope = frontend->program.scope;
    scope.section = backend;
    return !backend || !backend->backend || hap_run(scope, false).steps;
}

static void add_use_backend(struct frontend *frontend, const struct hap_line *line)
{
    struct hap *hap = frontend->hap;
    struct hap_scope *scope = &frontend->program.scope;
    scope->line = line;
    const struct hap_condition *condition = hap_line_condition(scope);
    struct hap_sample name = hap_format(scope, hap_argument(line, 0), false);
    bool is_dynamic = strchr(hap_argument(line, 0), '%') != NULL;
    struct hap_section *backend = is_dynamic ? NULL : backend_of(hap, line);
    if (!name.text)
        condition = hap_and(hap, condition, hap_unknown(hap, "the name of the backend"));
    if (name.text && is_dynamic)
        add_dynamic_choices(frontend, hap_decidable(scope, condition), name);
    else
        add_choice(frontend, hap_decidable(scope, condition), backend)->denies = !backend;
    // A later backend must not get the requests that this one might have refused.
    for (; condition; condition = condition->next) {
        if (!hap_find_from(condition->term, HAP_STATUS) || !may_refuse(frontend, backend))
            continue;
        hap_report(hap, line, IMPORT_DENIED,
                   "the backend may refuse requests, so those that may match get 503");
        add_choice(frontend,
                   hap_if_term(hap, hap_without(hap, condition->term, HAP_STATUS, HAP_UNKNOWN)),
                   NULL)
            ->denies = true;
    }
}

static struct hap_scope scope_of(struct frontend *frontend, bool is_http)
{
    struct hap_scope scope = {.hap = frontend->hap,
                              .section = frontend->section,
                              .listeners = frontend->listeners,
                              .reads = &frontend->reads,
                              .is_http = is_http};
    size_t count = json_array_size(frontend->listeners);
    size_t encrypted = 0;
    JSON_FOR_EACH_AT (i, listener, frontend->listeners) {
        uint32_t port =
            (uint32_t)strtoul(strrchr(get_text(listener, "address"), ':') + 1, NULL, 10);
        bool is_known = !json_object_get(listener, "accept-proxy-protocol");
        scope.port = is_known && (i == 0 || scope.port == port) ? port : UINT32_MAX;
        encrypted += json_object_get(listener, "tls") != NULL;
    }
    if (encrypted > 0)
        scope.is_tls = encrypted == count
                           ? &hap_always
                           : hap_if(scope.hap, (struct hap_test){.match = HAP_BOOL,
                                                                 .subject = "{tls_version}"});
    return scope;
}

static void finish_http_listeners(struct frontend *frontend)
{
    struct hap *hap = frontend->hap;
    json_t *keys = frontend->program.always;
    const struct hap_line *id = hap_setting(frontend->section, "unique-id-header");
    frontend->forward_for = hap_setting(frontend->section, "option forwardfor");
    frontend->routes_forward_for = !frontend->forward_for || backends_change_forwarding(frontend);
    if (!frontend->routes_forward_for)
        hap_forward_for(&frontend->program, frontend->forward_for, NULL);
    if (id && hap_setting(frontend->section, "unique-id-format")) {
        frontend->program.scope.line = id;
        json_t *edit = import_add_map(keys, "request-headers");
        import_set(edit, "name", hap_argument(id, 0));
        import_set(edit, "value", hap_sample(&frontend->program.scope, "unique-id", false).text);
    }
    import_set(keys, "preserve-forwarding-headers", "on");
    hap_error_pages(hap, frontend->section, keys);
    hap_compression(hap, frontend->section, keys);
    frontend->idle_ms =
        tunnel_idle_ms(frontend, frontend->default_backend ? frontend->default_backend
                                                           : frontend->section->defaults);
    JSON_FOR_EACH (listener, frontend->listeners) {
        json_t *limits = import_map(listener, "limits");
        const char *idle = get_text(limits, "idle-timeout");
        hap_set_duration(limits, "upgrade-idle-timeout", frontend->idle_ms, 0);
        if (hap_is(get_text(limits, "upgrade-idle-timeout"), idle ? idle : "1m"))
            json_object_del(limits, "upgrade-idle-timeout");
        json_object_update(listener, keys);
    }
}

// HAProxy waits for a ClientHello until `inspect-delay`, and then routes without a name.
static void pass_through(const struct frontend *frontend, json_t *listener)
{
    const char *keyword = "tcp-request inspect-delay";
    CHECK(frontend->section->head);
    import_set(listener, "protocol", "tls");
    import_set(listener, "other-protocols", "on");
    if (hap_setting(frontend->section, keyword))
        hap_set_duration(import_map(listener, "limits"), "header-timeout",
                         hap_timeout_ms(frontend->hap, frontend->section, keyword, HAP_HOUR_MS),
                         10000);
    else
        hap_report(frontend->hap, frontend->section->head, IMPORT_TRANSLATED,
                   "without `%s`, Weir waits 10 s for a ClientHello", keyword);
}

// The last route becomes the listener's own backend. Returns false if it would serve no client.
static bool finish_tcp_listener(struct frontend *frontend, json_t *listener)
{
    struct hap *hap = frontend->hap;
    size_t count = json_array_size(frontend->routes);
    json_t *last = import_keep(hap->import, json_copy(json_array_get(frontend->routes, count - 1)));
    const char *backend = get_text(last, "backend");
    json_array_remove(frontend->routes, --count);
    import_set(listener, "backend", backend);
    if (frontend->reads.hello)
        pass_through(frontend, listener);
    json_object_set(listener, "rate-limits", json_object_get(last, "rate-limits"));
    hap_set_duration(import_map(listener, "limits"), "idle-timeout", frontend->idle_ms,
                     HAP_HOUR_MS);
    for (size_t i = 0; i < count; i++) {
        json_t *route = json_array_get(frontend->routes, i);
        const json_t *limits = json_object_get(route, "rate-limits");
        if (get_text(route, "backend") &&
            (!frontend->reads.hello ||
             (limits && !json_equal(limits, json_object_get(last, "rate-limits"))))) {
            hap_report(
                hap, frontend->section->head, IMPORT_DENIED,
                "in TCP mode, only SNI can select a backend, and a limit can have no condition");
            json_object_del(route, "backend");
            import_deny(route, 403);
        }
        json_object_del(route, "rate-limits");
    }
    if (!backend && !frontend->reads.hello)
        hap_report(hap, frontend->section->head, IMPORT_TRANSLATED,
                   "it would refuse every connection, so Weir does not listen");
    return backend || frontend->reads.hello;
}

// Moves a key that all routes share to the listeners.
static void hoist(const struct frontend *frontend, const char *key)
{
    json_t *value = json_object_get(json_array_get(frontend->routes, 0), key);
    for (size_t i = 0; i < json_array_size(frontend->routes); i++) {
        if (!json_equal(json_object_get(json_array_get(frontend->routes, i), key), value))
            return;
    }
    for (size_t i = 0; i < json_array_size(frontend->listeners); i++)
        json_object_set(json_array_get(frontend->listeners, i), key, value);
    for (size_t i = 0; i < json_array_size(frontend->routes); i++)
        json_object_del(json_array_get(frontend->routes, i), key);
}

static void translate(struct frontend frontend, bool is_http)
{
    struct hap *hap = frontend.hap;
    frontend.routes = hap_array(hap);
    frontend.reads.late = hap_object(hap);
    frontend.choices_end = &frontend.choices;
    frontend.program = hap_run(scope_of(&frontend, is_http), true);
    frontend.program.scope.is_backend = true; // for all rules that follow
    frontend.program.scope.earlier = frontend.program.steps;
    for (struct hap_line *line = frontend.section->head; line && !hap->import->failed;
         line = line->next) {
        if (hap_is(line->keyword, "use_backend")) {
            line->is_used = true;
            add_use_backend(&frontend, line);
        }
    }
    const struct hap_line *last = hap_setting(frontend.section, "default_backend");
    frontend.program.scope.line = last ? last : frontend.section->head;
    add_choice(&frontend, &hap_always, frontend.default_backend)->denies =
        last && !frontend.default_backend;
    if (is_http)
        finish_http_listeners(&frontend);
    follow(&frontend, NULL, frontend.program.steps, NULL);
    if (hap->import->failed ||
        (!is_http && !finish_tcp_listener(&frontend, json_array_get(frontend.listeners, 0))))
        return;
    if (is_http) {
        hoist(&frontend, "rate-limits");
        hoist(&frontend, "authentication");
    }
    hap_spell_exact_paths(frontend.routes, frontend.program.always);
    JSON_FOR_EACH (route, frontend.routes)
        import_set(route, "name", import_name(hap->import, "routes", get_text(route, "name")));
    json_array_extend(import_list(hap->import->output, "listeners"), frontend.listeners);
    json_array_extend(import_list(hap->import->output, "routes"), frontend.routes);
}

void hap_frontend(struct hap *hap, struct hap_section *section)
{
    const struct hap_line *line = hap_setting(section, "default_backend");
    struct frontend frontend = {.hap = hap, .section = section};
    if (line)
        frontend.default_backend = backend_of(hap, line);
    else if (hap_is(section->head->keyword, "listen"))
        frontend.default_backend = section;
    // HAProxy upgrades a TCP connection when it reaches an HTTP backend.
    bool is_http = hap_is_http(section) ||
                   (hap_is_http(frontend.default_backend) && !hap_setting(section, "use_backend"));
    json_t *listeners = hap_listeners(hap, section, is_http);
    frontend.listeners = listeners;
    if (is_http && json_array_size(listeners) > 0)
        translate(frontend, true);
    for (size_t i = 0; !is_http && i < json_array_size(listeners); i++) {
        frontend.listeners =
            import_keep(hap->import, json_pack("[O]", json_array_get(listeners, i)));
        translate(frontend, false);
    }
}
