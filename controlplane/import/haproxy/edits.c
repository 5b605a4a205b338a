// Translates the actions that change headers, the target or variables.
#include <fnmatch.h>

#include "base/config/config.h"
#include "controlplane/import/haproxy/rules.h"

struct edit {
    const char *name;
    const char *value; // NULL removes the header
    bool adds;
};

// Weir cannot change the case of a value. That matters for anything but a host name.
static const char *text_of(const struct hap_scope *scope, struct hap_sample sample)
{
    if (sample.is_lowered && !hap_is(sample.text, "{authority}|{host}"))
        return NULL;
    if (sample.is_lowered)
        hap_report(scope->hap, scope->line, IMPORT_TRANSLATED, "the host name keeps its case");
    return sample.text;
}

void hap_assign(struct hap_scope *scope, const char *name, const char *value,
                const struct hap_condition *condition)
{
    for (const struct hap_condition *at = condition; at; at = at->next) {
        if (hap_find_from(at->term, HAP_STATUS))
            value = NULL;
    }
    hap_bind(scope, name, value, condition);
}

// A rewrite may confine a client, so a request that would lose it is denied.
static void assign_target(struct hap_program *program, const char *name, const char *value,
                          const struct hap_condition *condition)
{
    struct hap_scope *scope = &program->scope;
    const struct hap_condition *known = NULL;
    for (; condition; condition = condition->next) {
        const struct hap_condition *one = hap_if_term(scope->hap, condition->term);
        if (!value || hap_find_from(condition->term, HAP_STATUS))
            hap_end_request(program, one, NULL);
        else
            known = hap_or(scope->hap, known, one);
    }
    if (known)
        hap_bind(scope, name, value, known);
}

bool hap_edits_name(const json_t *list, const char *name)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *other = get_text(json_array_get(list, i), "name");
        if (fnmatch(other, name, FNM_CASEFOLD) == 0 || fnmatch(name, other, FNM_CASEFOLD) == 0)
            return true;
    }
    return false;
}

void hap_append_edit(json_t *list, json_t *edit)
{
    edit = json_copy(edit);
    // Only an entry with `when` overrides the earlier ones of its list.
    if (json_object_get(edit, "statuses") && !json_object_get(edit, "when") &&
        !get_text(edit, "add") && hap_edits_name(list, get_text(edit, "name")))
        import_set(import_add_map(edit, "when"), "variable", "{listener}");
    bool is_certain = !json_object_get(edit, "when") && !json_object_get(edit, "statuses");
    for (size_t i = json_array_size(list); is_certain && i <= CONFIG_EDITS_MAX && i-- > 0;) {
        const json_t *earlier = json_array_get(list, i);
        if (strcasecmp(get_text(earlier, "name"), get_text(edit, "name")) != 0)
            continue;
        if (get_text(edit, "add") && json_object_size(earlier) > 1)
            break;
        json_object_del(edit, "add"); // it follows a removal
        json_array_remove(list, i);
    }
    json_array_append_new(list, edit);
}

static void add_edit(struct hap_program *program, struct edit edit, const struct hap_term *term,
                     json_t *statuses)
{
    const struct hap_scope *scope = &program->scope;
    bool of_servers = scope->phase == HAP_RESPONSE;
    json_t *list = import_list(of_servers ? program->proxied : program->always,
                               hap_in_response(scope) ? "response-headers" : "request-headers");
    json_t *entry = hap_object(scope->hap);
    import_set(entry, "name", edit.name);
    import_set(entry, "value", edit.value);
    import_set(entry, "add", edit.adds ? "on" : NULL);
    if (statuses)
        json_object_set(entry, "statuses", statuses);
    for (; term; term = term->next)
        hap_spell_when(scope->hap, entry, &term->test);
    hap_append_edit(list, entry);
}

static void add_edits(struct hap_program *program, struct edit edit,
                      const struct hap_condition *condition)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const struct hap_term *only = condition && !condition->next ? condition->term : NULL;
    if (only && !only->next && only->test.match == HAP_STATUS && !only->test.is_negated) {
        add_edit(program, edit, NULL, only->test.patterns);
        return;
    }
    // The server may trust a header that HAProxy replaces, so the client's own must not pass.
    for (const struct hap_condition *at = condition; at && !edit.adds && !hap_in_response(scope);
         at = at->next) {
        if (hap_find_from(at->term, HAP_STATUS))
            add_edit(program, (struct edit){.name = edit.name},
                     hap_without(hap, at->term, HAP_STATUS, HAP_UNKNOWN), NULL);
    }
    condition = hap_decidable(scope, condition);
    if (condition && condition->next) // one entry, so that a header is not added twice
        condition =
            hap_if(hap, (struct hap_test){.match = HAP_BOOL,
                                          .subject = hap_spell_choice(hap, condition, "1", "")});
    if (condition)
        add_edit(program, edit, condition->term, NULL);
}

// Its forms append attributes to Set-Cookie, or replace the start of Location.
static void replace_in_response(struct hap_program *program, const struct hap_condition *condition)
{
    struct hap *hap = program->scope.hap;
    const struct hap_line *line = program->scope.line;
    const char *from = hap_argument(line, 1), *to = hap_argument(line, 2);
    if (!hap_implies(NULL, condition)) {
        hap_report(hap, line, IMPORT_UNSUPPORTED, "it can have no condition");
    } else if (strcasecmp(hap_argument(line, 0), "location") == 0) {
        json_t *location = import_add_map(program->proxied, "response-locations");
        if (*from != '^')
            hap_report(hap, line, IMPORT_TRANSLATED, "only the start of the URL is compared");
        from += *from == '^';
        import_set(location, "from", import_copy(hap->import, from, strcspn(from, "(")));
        import_set(location, "to", import_copy(hap->import, to, strcspn(to, "\\")));
    } else {
        json_t *cookie = import_add_map(program->proxied, "response-cookies");
        const char *same_site = strstr(to = hap_lower(hap, to), "samesite=");
        import_set(cookie, "secure", strstr(to, "secure") ? "on" : NULL);
        import_set(cookie, "http-only", strstr(to, "httponly") ? "on" : NULL);
        if (same_site)
            import_set(cookie, "same-site",
                       import_copy(hap->import, same_site + 9, strcspn(same_site + 9, "; ")));
    }
}

static const char *replace(const struct hap_scope *scope, const char *from, size_t index)
{
    const char *value =
        text_of(scope, hap_format(scope, hap_argument(scope->line, index + 1), true));
    return hap_replace(scope->hap, from, hap_argument(scope->line, index), value, from);
}

static bool repeats_alt_svc(const struct hap_scope *scope, struct edit edit)
{
    if (!hap_in_response(scope) || !edit.value || strcasecmp(edit.name, "alt-svc") != 0)
        return false;
    for (size_t i = 0; i < json_array_size(scope->listeners); i++) {
        if (import_repeats_alt_svc(scope->hap->import, json_array_get(scope->listeners, i),
                                   edit.value))
            return true;
    }
    return false;
}

// Returns the value of a request header after the edit, for the rules that follow.
static const char *value_after(const struct hap_scope *scope, const char *variable,
                               struct edit edit)
{
    const char *before = edit.adds ? hap_value(scope, variable) : "";
    if (!before || !edit.value)
        return NULL;
    const char *both = hap_text(scope->hap, "%s, %s", before, edit.value);
    return *before ? hap_replace(scope->hap, before, ".", both, edit.value) : edit.value;
}

// An empty value removes the header, and NULL stands for one that cannot be translated.
static void edit_header(struct hap_program *program, struct edit edit,
                        const struct hap_condition *condition)
{
    struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const char *variable = hap_header_variable(hap, edit.name);
    bool is_request = !hap_in_response(scope),
         is_host = is_request && hap_is(variable, "{authority}");
    bool removes = edit.value && !*edit.value;
    if (is_request && removes &&
        (fnmatch(edit.name, "upgrade", FNM_CASEFOLD) == 0 ||
         fnmatch(edit.name, "connection", FNM_CASEFOLD) == 0))
        hap_end_request(
            program, hap_and(hap, condition, hap_if_text(hap, "{header:Upgrade}", HAP_FOUND, NULL)),
            NULL);
    if (is_host) {
        assign_target(program, variable, removes || edit.adds ? NULL : edit.value, condition);
        return;
    }
    if (config_is_written_by_codec(edit.name) || repeats_alt_svc(scope, edit)) {
        hap_report(hap, scope->line, IMPORT_HARMLESS, "Weir writes `%s` itself", edit.name);
        return;
    }
    if (is_request && edit.adds) // for has_added_line()
        hap_bind(scope, hap_text(hap, "+%s", variable), "", &hap_always);
    if (is_request)
        hap_assign(scope, variable, value_after(scope, variable, edit), condition);
    if (!edit.value)
        hap_report(hap, scope->line, IMPORT_UNSUPPORTED, "cannot translate the value%s",
                   is_request ? ", so the header is removed" : "");
    if (edit.value && !removes)
        add_edits(program, edit, condition);
    else if (edit.value ? !edit.adds : is_request)
        add_edits(program, (struct edit){.name = edit.name}, condition);
}

// The form of the expression is a name with optional anchors, and one group of alternatives.
static void remove_by_regex(struct hap_program *program, const char *regex,
                            const struct hap_condition *condition)
{
    struct hap *hap = program->scope.hap;
    bool open_start = *regex != '^' || string_after(regex, "^.*");
    bool open_end = !strchr(regex, '$') || strstr(regex, ".*$");
    char *rest = hap_text(hap, "%s", regex + strspn(regex, "^.*"));
    rest[strcspn(rest, ".$")] = '\0';
    const char *start = strsep(&rest, "(");
    char *group = rest ? strsep(&rest, ")") : hap_text(hap, "%s", "");
    while (group) {
        const char *name = hap_text(hap, "%s%s%s%s%s", open_start ? "*" : "", start,
                                    strsep(&group, "|"), rest ? rest : "", open_end ? "*" : "");
        edit_header(program, (struct edit){name, "", false}, condition);
    }
}

static void remove_headers(struct hap_program *program, const struct hap_condition *condition)
{
    const struct hap_scope *scope = &program->scope;
    const char *name = hap_argument(scope->line, 0), *method = hap_argument(scope->line, 2);
    if (hap_is(method, "reg"))
        remove_by_regex(program, name, condition);
    else if (strpbrk(name, "*:"))
        hap_report(scope->hap, scope->line, IMPORT_HARMLESS, "HAProxy takes this for a plain name");
    else
        edit_header(
            program,
            (struct edit){hap_text(scope->hap, "%s%s%s", hap_is(method, "end|sub") ? "*" : "", name,
                                   hap_is(method, "beg|sub") ? "*" : ""),
                          "", false},
            condition);
}

static bool has_added_line(const struct hap_scope *scope, const char *variable)
{
    const struct hap_binding *at = scope->bindings;
    while (at && !(*at->name == '+' && strcasecmp(at->name + 1, variable) == 0))
        at = at->previous;
    return at != NULL;
}

static void set_header(struct hap_program *program, const char *action,
                       const struct hap_condition *condition)
{
    struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const char *argument = hap_argument(scope->line, 1);
    struct edit edit = {hap_argument(scope->line, 0), NULL, strstr(action, "add") != NULL};
    const char *variable = hap_header_variable(hap, edit.name), *old = hap_value(scope, variable);
    if (hap_is(action, "reqadd|rspadd")) {
        size_t length = strcspn(edit.name, ":");
        edit.value = hap_literal(hap, edit.name + length + strspn(edit.name + length, ": "));
        edit.name = import_copy(hap->import, edit.name, length);
    } else if (string_after(action, "replace")) {
        // HAProxy changes each line of a header, and Weir has only the joined lines.
        edit.value = has_added_line(scope, variable) ? NULL : replace(scope, old, 1);
        if (old && !hap_is(variable, "{authority}"))
            condition =
                *old ? hap_and(hap, condition, hap_if_text(hap, old, HAP_FOUND, NULL)) : NULL;
    } else {
        edit.value = text_of(scope, hap_format(scope, argument, false));
    }
    scope->lowers_host |= hap_is(variable, "{authority}") && strstr(argument, ",lower]") &&
                          hap_implies(NULL, condition);
    edit_header(program, edit, condition);
}

static void edit_target(struct hap_program *program, const char *action,
                        const struct hap_condition *condition)
{
    const struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const char *part = strchr(action, '-') + 1;
    bool is_whole = hap_is(part, "uri|pathq");
    const char *value =
        string_after(action, "set-")
            ? text_of(scope, hap_format(scope, hap_argument(scope->line, 0), false))
            : replace(scope, hap_sample(scope, is_whole ? "url" : part, false).text, 0);
    if (is_whole && strstr(hap_argument(scope->line, 0), "://"))
        value = NULL;
    if (is_whole && value) {
        assign_target(program, "{path}", hap_replace(hap, value, "^([^?]*)", "{1}", NULL),
                      condition);
        assign_target(program, "{query}", hap_replace(hap, value, "\\?(.*)", "{1}", NULL),
                      condition);
    } else {
        assign_target(program, hap_text(hap, "{%s}", part), value, condition);
    }
}

// A variable of the session would outlast the request that meets the condition.
static void set_variable(struct hap_scope *scope, const char *action,
                         const struct hap_condition *condition)
{
    const char *name = hap_argument(scope->line, 0) + 1;
    const char *argument = hap_argument(scope->line, 1);
    const char *value =
        text_of(scope, hap_is(action, "set-var") ? hap_sample(scope, argument, false)
                                                 : hap_format(scope, argument, false));
    if (strchr(name, ',') || string_after(name, "proc.") ||
        (string_after(name, "sess.") && scope->is_http && !hap_implies(NULL, condition)))
        value = NULL;
    name = import_copy(scope->hap->import, name, strcspn(name, ",)"));
    if (scope->is_backend && get_text(scope->reads->late, name))
        hap_report(scope->hap, scope->line, IMPORT_UNSUPPORTED,
                   "the frontend's response rules do not get the new value");
    const char *before = hap_value(scope, name);
    if (value && before && *before && hap_is(action, "set-var")) // a missing sample changes nothing
        condition = hap_and(scope->hap, condition, hap_if_text(scope->hap, value, HAP_FOUND, NULL));
    hap_assign(scope, name, value, condition);
    if (!scope->bindings->value)
        hap_report(scope->hap, scope->line, IMPORT_HARMLESS,
                   "left out; each rule that reads the variable is reported");
}

void hap_edit(struct hap_program *program, const char *action,
              const struct hap_condition *condition)
{
    if (strstr(action, "set-var"))
        set_variable(&program->scope, action, condition);
    else if (hap_is(action, "del-header"))
        remove_headers(program, condition);
    else if (hap_is(action, "replace-header") && hap_in_response(&program->scope))
        replace_in_response(program, condition);
    else if (strstr(action, "-header") || hap_is(action, "replace-value|reqadd|rspadd"))
        set_header(program, action, condition);
    else
        edit_target(program, action, condition);
}

// The backend's name of the header counts, and the exceptions of both.
void hap_forward_for(struct hap_program *program, const struct hap_line *outer,
                     const struct hap_line *inner)
{
    struct hap_scope *scope = &program->scope;
    struct hap *hap = scope->hap;
    const struct hap_line *lines[] = {outer ? outer : inner, inner ? inner : outer};
    if (!lines[0])
        return;
    const char *name = hap_parameter(lines[1], "header");
    name = name ? name : "X-Forwarded-For";
    scope->line = lines[1];
    const struct hap_condition *skips = NULL;
    for (size_t i = 0; i < 2; i++) {
        const char *except = hap_parameter(lines[i], "except");
        if (except && (i == 0 || lines[0] != lines[1]))
            skips = hap_or(hap, skips, hap_acl(scope, (const char *[]){"src", except, NULL}));
    }
    if (hap_parameter(lines[0], "if-none") && hap_parameter(lines[1], "if-none"))
        skips = hap_or(
            hap, skips,
            hap_acl(scope, (const char *[]){hap_text(hap, "hdr(%s)", name), "-m", "found", NULL}));
    const char *client = hap_value(scope, "{client}");
    add_edits(program, (struct edit){name, client ? client : "{client}", true},
              hap_not(hap, skips));
}
