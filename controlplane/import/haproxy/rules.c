// Runs the rules of one section in HAProxy's order of evaluation.
#include "controlplane/import/haproxy/rules.h"

// `previous` is NULL for the first step.
static struct hap_step *insert_step(struct hap_program *program, struct hap_step *previous,
                                    const struct hap_term *term)
{
    struct hap *hap = program->scope.hap;
    struct hap_step *step = import_allocate(hap->import, sizeof(*step));
    struct hap_step **link = previous ? &previous->next : &program->steps;
    *step = (struct hap_step){
        .line = program->scope.line, .condition = hap_if_term(hap, term), .next = *link};
    *link = step;
    program->last = step->next ? program->last : step;
    return step;
}

// Returns true if a test gives the same result for all requests that have one value of the key.
static bool concerns_key(struct hap *hap, const struct hap_test *test, const char *key)
{
    const char *its_key = hap_is(test->subject, "{client}") ? "address"
                          : hap_is(test->subject, "{path}")
                              ? "path"
                              : get_text(import_map(hap->shared, "keys"), test->subject);
    return hap_is(its_key, key);
}

// HAProxy counts all that it tracks, and Weir only what a limit applies to. That is the same if the
// rule applies to each tracked request, apart from its tests of the key.
static bool counts_alike(struct hap *hap, const struct hap_test *limit,
                         const struct hap_condition *rule)
{
    const struct hap_condition *limited = NULL;
    for (; rule; rule = rule->next) {
        const struct hap_condition *others = &hap_always;
        bool has_limit = false;
        for (const struct hap_term *at = rule->term; at; at = at->next) {
            if (at->test.patterns == limit->patterns)
                has_limit = true;
            else if (!concerns_key(hap, &at->test, get_text(limit->patterns, "key")))
                others = hap_and(hap, others, hap_if(hap, at->test));
        }
        limited = has_limit ? hap_or(hap, others, limited) : limited;
    }
    const struct hap_condition *tracked = limit->tracker->condition;
    while (tracked && hap_implies(tracked->term, limited))
        tracked = tracked->next;
    return !tracked;
}

static const char *realm_of(const struct hap_scope *scope)
{
    const char *realm = hap_parameter(scope->line, "realm");
    return realm ? realm : scope->phase == HAP_STATS ? "HAProxy Statistics" : scope->section->name;
}

// Returns the test that a request must pass to escape this term of the rule, or NULL.
static struct hap_test *gate_of(const struct hap_scope *scope, const struct hap_condition *rule,
                                const struct hap_term *term)
{
    struct hap *hap = scope->hap;
    const struct hap_term *gates = hap_without(hap, term, HAP_STR, HAP_BOOL);
    const char *keyword = scope->line->keyword;
    if (!gates || strstr(keyword, "redirect") || hap_in_response(scope))
        return NULL;
    struct hap_test *gate = import_allocate(hap->import, sizeof(*gate));
    *gate = gates->test;
    gate->is_negated = !gate->is_negated;
    if (gate->match == HAP_EXCEEDS && gate->is_negated && !gates->next) {
        if (counts_alike(hap, gate, rule))
            return gate;
        hap_report(hap, scope->line, IMPORT_DENIED,
                   "a limit would count only the requests that meet the rule's other conditions; "
                   "give the `track-sc` rule the same conditions");
        return NULL;
    }
    // With several lists, a user of any of them passes.
    gate->patterns = hap_object(hap);
    for (; gates; gates = gates->next) {
        if (gates->test.match != HAP_USER || !gates->test.is_negated)
            return NULL;
        json_object_update(gate->patterns, gates->test.patterns);
    }
    gate->realm = gate->realm ? gate->realm : realm_of(scope);
    if (!strstr(keyword, "auth"))
        hap_report(hap, scope->line, IMPORT_TRANSLATED, "a client without a login gets 401");
    return gate;
}

// A limit that spares some networks needs no route of its own. Returns what is left of the term.
static const struct hap_term *exempt_networks(struct hap *hap, struct hap_test *gate,
                                              const struct hap_term *term)
{
    const size_t exempt_max = 256;
    if (gate->match != HAP_EXCEEDS || !term || term->next || !term->test.is_negated ||
        term->test.match != HAP_IP || !hap_is(term->test.subject, "{client}") ||
        json_array_size(term->test.patterns) > exempt_max)
        return term;
    gate->patterns = import_keep(hap->import, json_copy(gate->patterns));
    json_object_set(gate->patterns, "exempt", term->test.patterns);
    return NULL;
}

// A limit applies where the tracking begins, so that it counts what the rules in between end.
static void add_gate(struct hap_program *program, struct hap_test *gate,
                     const struct hap_term *term)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const struct hap_line *start = gate->match == HAP_EXCEEDS ? gate->tracker->line : NULL;
    struct hap_step *previous = start ? gate->tracker->previous : program->last;
    for (const struct hap_step *at = previous ? previous->next : program->steps; start && at;
         at = at->next) {
        if (at->response)
            hap_report(hap, scope->line, IMPORT_TRANSLATED,
                       "the limit applies from line %u on, where the tracking begins",
                       start->place.line);
    }
    if (gate->match == HAP_EXCEEDS && scope->is_http && !hap_parameter(scope->line, "429"))
        hap_report(hap, scope->line, IMPORT_TRANSLATED, "the status is 429");
    insert_step(program, previous, exempt_networks(hap, gate, term))->gate = gate;
}

void hap_end_request(struct hap_program *program, const struct hap_condition *rule,
                     json_t *response)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    for (const struct hap_condition *condition = rule; condition; condition = condition->next) {
        const struct hap_test *test = hap_find_from(condition->term, HAP_STATUS);
        const struct hap_term *rest = hap_without(hap, condition->term, HAP_STATUS, HAP_UNKNOWN);
        struct hap_test *gate = response ? gate_of(scope, rule, condition->term) : NULL;
        if (gate) {
            add_gate(program, gate, rest);
        } else if (response && !test) {
            insert_step(program, program->last, rest)->response = response;
        } else {
            json_t *denial = hap_object(hap);
            hap_report(hap, scope->line, IMPORT_DENIED, "cannot translate %s",
                       test ? hap_describe(test) : "this action");
            import_deny(denial, 403);
            insert_step(program, program->last, rest)->response = denial;
        }
    }
}

static void track(struct hap_program *program, struct hap_tracker *tracker,
                  const struct hap_condition *condition)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const char *table = hap_parameter(scope->line, "table");
    struct hap_sample sample = hap_sample(scope, hap_argument(scope->line, 0), false);
    const char *text = sample.text;
    struct hap_tracker added = {.table = scope->section,
                                .condition = condition,
                                .phase = scope->phase,
                                .is_backend = scope->is_backend,
                                .line = scope->line,
                                .previous = program->last};
    if (table)
        added.table =
            hap_section(hap, hap_section(hap, "backend", table) ? "backend" : "frontend", table);
    if (hap_is(text, "{client}"))
        added.key = "address";
    else if (hap_is(text, "{authority}|{host}|{sni}"))
        added.key = "host";
    else if (!text || sample.is_lowered || strchr(text + (*text != '\0'), '{'))
        added.key = NULL;
    else if (hap_is(text, "{path}") || string_after(text, "{header:") ||
             string_after(text, "{cookie:") || string_after(text, "{query:"))
        added.key = import_copy(hap->import, text + 1, strlen(text) - 2);
    else
        added.key = get_text(import_map(hap->shared, "keys"), text);
    // The first rule that matches takes the counter.
    if (!tracker->condition)
        *tracker = added;
    else if (added.key && hap_is(tracker->key, added.key) && tracker->table == added.table)
        tracker->condition = hap_or(hap, tracker->condition, condition);
    else if (!hap_implies(NULL, tracker->condition))
        tracker->key = NULL;
}

static bool declares_capture(const struct hap_line *line)
{
    return (strstr(line->keyword, "capture") || hap_is(line->keyword, "declare")) &&
           hap_parameter(line, "len") && !hap_is(hap_argument(line, 0), "response|cookie") &&
           !hap_is(hap_argument(line, 1), "response");
}

// Captures serve the log, but `capture.req.hdr` reads them too, by their order in the file.
static void capture(struct hap_scope *scope, const struct hap_condition *condition)
{
    const struct hap_line *line = scope->line;
    const char *expression = hap_argument(line, 0);
    hap_report(scope->hap, line, IMPORT_HARMLESS, "the access log has its own fields");
    if (!declares_capture(line))
        return;
    uint32_t index = 0;
    for (const struct hap_line *at = scope->section->head; at && at != line; at = at->next)
        index += declares_capture(at);
    if (hap_is(expression, "request"))
        expression = hap_text(scope->hap, "req.fhdr(%s)", hap_argument(line, 2));
    hap_bind(scope, hap_text(scope->hap, "%u", index),
             hap_implies(NULL, condition) ? hap_sample(scope, expression, false).text : NULL,
             &hap_always);
}

static void use_cache(struct hap_program *program, const struct hap_condition *condition)
{
    struct hap *hap = program->scope.hap;
    const struct hap_line *line = program->scope.line;
    const struct hap_section *cache = hap_section(hap, "cache", hap_argument(line, 0));
    const struct hap_line *size = hap_setting(cache, "total-max-size");
    const struct hap_line *age = hap_setting(cache, "max-age");
    const struct hap_line *store = hap_setting(program->scope.section, "http-response cache-store");
    if (!size || !store || store->condition || !hap_implies(NULL, condition)) {
        hap_report(hap, line, IMPORT_UNSUPPORTED, "only a cache without conditions is translated");
        return;
    }
    const uint64_t min_mib = 16;
    uint64_t mib = hap_number(hap, size, hap_argument(size, 0));
    uint64_t age_ms = 1000 * (age ? hap_number(hap, age, hap_argument(age, 0)) : 60);
    import_set_size(import_map(hap->import->output, "cache"), "memory", MAX(min_mib, mib) << 20);
    import_set_duration(import_map(program->proxied, "cache"), "max-lifetime", age_ms);
    import_set_duration(import_map(program->proxied, "cache"), "max-heuristic-lifetime", age_ms);
    hap_report(hap, line, IMPORT_TRANSLATED, "Weir's own rules decide which responses are stored");
}

// Returns false if the action does not end the request.
static bool run_final_action(struct hap_program *program, const char *action,
                             const struct hap_condition *condition)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    json_t *response = NULL;
    if (hap_is(action, "deny|block|reject|silent-drop|tarpit")) {
        response = hap_return(scope, hap_is(action, "tarpit") ? 500 : 403);
        if (scope->is_http && !hap_is(action, "deny|block"))
            hap_report(hap, scope->line, IMPORT_TRANSLATED,
                       "the client gets an error response at once");
    } else if (hap_is(action, "return")) {
        response = hap_return(scope, 200);
    } else if (hap_is(action, "auth")) {
        response = hap_respond(hap, 401);
        hap_add_header(response, "WWW-Authenticate",
                       hap_text(hap, "Basic realm=\"%s\"", hap_literal(hap, realm_of(scope))));
    } else if (hap_is(action, "redirect")) {
        response = hap_redirect(scope);
        if (response && hap_parameter(scope->line, "ignore-empty")) {
            const char *location = get_text(import_map(response, "respond"), "location");
            condition = hap_and(hap, condition, hap_if_text(hap, location, HAP_FOUND, NULL));
        }
    } else {
        return false;
    }
    hap_end_request(program, condition, response);
    return true;
}

static void run_action(struct hap_program *program, const char *action,
                       const struct hap_condition *condition)
{
    struct hap_scope *scope = &program->scope;
    const struct hap_line *line = scope->line;
    const struct import_directive *row = import_directive_find(scope->hap->import, line->keyword);
    if (!row || row->kind == IMPORT_DENIED || (line->is_unknown && !hap_in_response(scope)))
        hap_end_request(program, condition, NULL); // it may refuse requests
    else if (line->is_unknown || hap_is(action, "cache-store"))
        return;
    else if (hap_is(action, "capture"))
        capture(scope, condition);
    else if (row->kind != IMPORT_TRANSLATED)
        import_report_unused(scope->hap->import, line->place, line->keyword);
    else if (string_after(action, "track-sc"))
        track(program, &scope->trackers[action[strlen(action) - 1] - '0'], condition);
    else if (hap_is(action, "cache-use"))
        use_cache(program, condition);
    else if (hap_is(action, "use-service"))
        hap_serve_metrics(program, condition);
    else if (hap_is(action, "set-src"))
        hap_set_source(program, condition);
    else if (!run_final_action(program, action, condition))
        hap_edit(program, action, condition);
}

// Runs the phase's rules from `cursor` to the end of `section`, for the requests in `reached`.
static void run_rules(struct hap_program *program, const struct hap_section *section,
                      struct hap_cursor cursor, const struct hap_condition *reached)
{
    struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    for (struct hap_line *line; (line = hap_next_line(section, &cursor)) && !hap->import->failed;) {
        if (hap_phase_of(line->keyword) != scope->phase ||
            (scope->phase == HAP_STATS && !string_after(line->keyword, "stats http-request")))
            continue;
        const char *space = strrchr(line->keyword, ' ');
        const char *action = space ? space + 1 : line->keyword;
        scope->line = line;
        const struct hap_condition *own = hap_line_condition(scope);
        const struct hap_condition *condition = hap_and(hap, own, reached);
        line->is_used |= condition != NULL;
        if (hap_is(action, "allow|accept") && scope->phase != HAP_FILTERS && !line->is_unknown)
            reached = hap_and(hap, reached, hap_not(hap, own));
        else if (condition)
            run_action(program, action, condition);
    }
}

static void run_stats(struct hap_program *program, bool inherits)
{
    const struct hap_section *section = hap_stats_section(&program->scope, inherits);
    if (!section)
        return;
    const struct hap_condition *condition = hap_stats_condition(&program->scope, section);
    run_rules(program, section, (struct hap_cursor){.section = section->defaults}, condition);
    hap_serve_stats(program, section, condition);
}

static void run_phase(struct hap_program *program, enum hap_phase phase, bool inherits)
{
    struct hap_scope *scope = &program->scope;
    const struct hap_section *section = scope->section;
    scope->phase = phase;
    if (phase == HAP_MONITOR && !scope->is_backend &&
        (scope->line = hap_setting(section, "monitor-uri")))
        hap_end_request(program,
                        hap_if_text(scope->hap, "{target}", HAP_STR, hap_argument(scope->line, 0)),
                        hap_respond(scope->hap, 200));
    if (phase == HAP_STATS)
        run_stats(program, inherits);
    else
        run_rules(program, section,
                  (struct hap_cursor){.section = inherits ? NULL : section->defaults}, &hap_always);
}

bool hap_accepts_proxy_header(const struct hap_scope *scope)
{
    for (size_t i = 0; i < json_array_size(scope->listeners); i++) {
        if (json_object_get(json_array_get(scope->listeners, i), "accept-proxy-protocol"))
            return true;
    }
    return false;
}

// These rules run before the PROXY header is read. Weir has no variables for the peer's addresses.
static void run_connection_phase(struct hap_program *program, bool inherits)
{
    static const char *const names[] = {"{client}", "{client_port}", "{port}"};
    size_t count = hap_accepts_proxy_header(&program->scope) ? COUNT_OF(names) : 0;
    for (size_t i = 0; i < count; i++)
        hap_bind(&program->scope, names[i], NULL, &hap_always);
    run_phase(program, HAP_CONNECTION, inherits);
    for (size_t i = 0; i < count; i++)
        hap_bind(&program->scope, names[i], names[i], &hap_always);
}

struct hap_program hap_run(struct hap_scope scope, bool inherits)
{
    struct hap_program program = {
        .scope = scope, .always = hap_object(scope.hap), .proxied = hap_object(scope.hap)};
    if (!scope.is_backend)
        run_connection_phase(&program, inherits);
    for (enum hap_phase phase = scope.is_backend ? HAP_CONTENT : HAP_SESSION;
         phase < (scope.is_http ? HAP_PHASES : HAP_MONITOR); phase++)
        run_phase(&program, phase, inherits);
    program.scope.phase = HAP_REDIRECT; // `use_backend` follows it
    return program;
}
