// Writes tests as the conditions of routes and header edits, or as maps.
#include <ctype.h>

#include "base/check.h"
#include "base/config/model/model.h"
#include "controlplane/import/haproxy/logic.h"

#define ALTERNATIVES_MAX 16 // in one regular expression; more become a map
#define METHODS_MAX      16

static const char *pattern_at(const struct hap_test *test, size_t index)
{
    return json_string_value(json_array_get(test->patterns, index));
}

static const char *quote(struct hap *hap, const struct hap_test *test, const char *pattern)
{
    if (test->match == HAP_DIR || test->match == HAP_DOM) {
        const char *delimiters = test->match == HAP_DIR ? "/?" : "/?.:";
        pattern += strspn(pattern, delimiters);
        size_t length = strlen(pattern);
        while (length > 0 && strchr(delimiters, pattern[length - 1]))
            length--;
        pattern = import_copy(hap->import, pattern, length);
    }
    return test->match == HAP_REG ? pattern : import_regex_quote(hap->import, pattern);
}

// Returns the size of the escape, character class or single character at `at`.
static size_t item_size(const char *at)
{
    if (*at != '[')
        return *at == '\\' && at[1] ? 2 : 1;
    const char *first = at + 1 + (at[1] == '^'), *end = first;
    while (*end && (*end != ']' || end == first)) {
        const char *posix = string_after(end, "[:") ? strstr(end, ":]") : NULL;
        end = posix ? posix + 2 : end + (*end == '\\' && end[1] ? 2 : 1);
    }
    return (size_t)(end - at) + (*end != '\0');
}

// Turns an expression for one value into one for the whole list. Returns NULL if that fails.
static const char *within(struct hap *hap, const struct hap_test *test, const char *regex)
{
    const struct hap_list *list = test->list;
    const char *other = hap_text(hap, "[^%s]", list->separators);
    bool is_anchored = list->is_named && *regex == '^';
    char *body = import_allocate(hap->import, (strlen(regex) * 16) + 1), *out = body;
    int depth = 0;
    for (const char *at = regex + is_anchored; *at; at += item_size(at)) {
        depth += (*at == '(') - (*at == ')');
        if (list->is_named && (*at == '^' || (*at == '|' && depth == 0 && is_anchored)))
            return NULL;
        if (strchr("^$.", *at))
            out = stpcpy(out, *at == '^' ? list->start : *at == '$' ? list->end : other);
        else if (string_after(at, "[^") && at[2])
            out += sprintf(out, "[^%s%s%.*s", list->separators, strchr("-]", at[2]) ? "\\" : "",
                           (int)item_size(at) - 2, at + 2);
        else
            out = mempcpy(out, at, item_size(at));
    }
    const char *flag = test->ignores_case ? "(?i)" : "";
    if (!list->is_named || is_anchored)
        return hap_text(hap, "%s%s%s", is_anchored ? list->start : "", flag, body);
    return hap_text(hap, "%s%s*(?:%s%s)", list->start, other, flag, body);
}

static const char *anchor(struct hap *hap, const struct hap_test *test, const char *regex)
{
    static const char *const anchors[HAP_REG + 1][2] = {
        [HAP_STR] = {"^", "$"},
        [HAP_BEG] = {"^", ""},
        [HAP_END] = {"", "$"},
        [HAP_SUB] = {"", ""},
        [HAP_DIR] = {"(?:^|[/?])", "(?:[/?]|$)"},
        [HAP_DOM] = {"(?:^|[/?.:])", "(?:[/?.:]|$)"},
        [HAP_REG] = {"", ""},
    };
    CHECK(test->match <= HAP_REG);
    regex = hap_text(hap, "%s%s%s", anchors[test->match][0], regex, anchors[test->match][1]);
    if (test->list)
        return within(hap, test, regex);
    return test->ignores_case ? hap_text(hap, "(?i)%s", regex) : regex;
}

bool hap_can_spell(struct hap *hap, const struct hap_test *test)
{
    for (size_t i = 0; test->list && i < json_array_size(test->patterns); i++) {
        if (test->match > HAP_REG || !anchor(hap, test, quote(hap, test, pattern_at(test, i))))
            return false;
    }
    return true;
}

// Returns one expression for all patterns, or NULL if they need a map.
static const char *regex_of(struct hap *hap, const struct hap_test *test)
{
    size_t count = json_array_size(test->patterns);
    CHECK(count > 0);
    if (count > (test->match == HAP_REG ? 1 : ALTERNATIVES_MAX))
        return NULL;
    const char *regex = quote(hap, test, pattern_at(test, 0));
    for (size_t i = 1; i < count; i++)
        regex = hap_text(hap, "%s|%s", regex, quote(hap, test, pattern_at(test, i)));
    return anchor(hap, test, count > 1 ? hap_text(hap, "(?:%s)", regex) : regex);
}

void hap_spell_entry(struct hap *hap, json_t *map, const struct hap_test *test, const char *pattern,
                     const char *value)
{
    bool is_text = test->match == HAP_STR && !test->list;
    if (is_text && test->ignores_case)
        import_set(map, "ignore-case", "on");
    json_t *entry = import_add_map(map, "entries");
    if (is_text || test->match == HAP_IP)
        import_set(entry, is_text ? "equals" : "network", pattern);
    else
        import_set(entry, "regex", anchor(hap, test, quote(hap, test, pattern)));
    import_set(entry, "value", value);
}

const char *hap_spell_map(struct hap *hap, const char *name, json_t *map)
{
    return hap_text(hap, "{map:%s}", hap_share(hap, "maps", name, map));
}

static const char *choose(struct hap *hap, const struct hap_test *test, const char *value,
                          const char *otherwise)
{
    CHECK(test->match <= HAP_BOOL);
    if (test->is_negated) {
        const char *other = value;
        value = otherwise;
        otherwise = other;
    }
    json_t *map = hap_object(hap);
    import_set(map, "from", test->subject);
    import_set(map, "default", *otherwise ? otherwise : NULL);
    if (test->match > HAP_IP)
        hap_spell_entry(hap, map, &(struct hap_test){.match = HAP_REG},
                        test->match == HAP_BOOL ? "[^0]" : ".", value);
    for (size_t i = 0; i < json_array_size(test->patterns); i++)
        hap_spell_entry(hap, map, test, pattern_at(test, i), value);
    return hap_spell_map(hap, "acl", map);
}

const char *hap_spell_choice(struct hap *hap, const struct hap_condition *condition,
                             const char *value, const char *otherwise)
{
    if (!condition || hap_implies(NULL, condition))
        return condition ? value : otherwise;
    if (!condition->next && !condition->term->next)
        return choose(hap, &condition->term->test, value, otherwise);
    // Maps nest only so deep. Each test therefore gives a digit, and each term a word.
    struct hap_test any = {.match = HAP_REG, .subject = "", .patterns = hap_array(hap)};
    for (; condition && !hap->import->failed; condition = condition->next) {
        for (const struct hap_term *term = condition->term; term; term = term->next)
            any.subject = hap_text(hap, "%s%s%s", any.subject, choose(hap, &term->test, "1", "0"),
                                   !term->next && condition->next ? " " : "");
    }
    json_array_append_new(any.patterns, json_string("\\b1+\\b"));
    return choose(hap, &any, value, otherwise);
}

void hap_spell_when(struct hap *hap, json_t *owner, const struct hap_test *test)
{
    CHECK(test->match <= HAP_BOOL);
    json_t *when = import_add_map(owner, "when");
    import_set(when, "variable", test->subject);
    if (test->match == HAP_FOUND) {
        import_set(when, "value", "");
    } else if (test->match == HAP_IP) {
        json_object_set(when, "networks", test->patterns);
    } else if (test->match == HAP_STR && !test->list && json_array_size(test->patterns) == 1) {
        import_set(when, "value", pattern_at(test, 0));
        import_set(when, "ignore-case", test->ignores_case ? "on" : NULL);
    } else if (test->match != HAP_BOOL) {
        import_set(when, "regex", regex_of(hap, test));
        if (!get_text(when, "regex")) {
            import_set(when, "variable", choose(hap, test, "1", ""));
            return;
        }
    }
    if (test->is_negated != (test->match == HAP_FOUND))
        import_set(when, "negate", "on");
}

// Returns true if each pattern begins with `prefix`, and then has only letters, digits and `marks`.
static bool is_plain(const struct hap_test *test, const char *prefix, const char *marks)
{
    for (size_t i = 0; i < json_array_size(test->patterns); i++) {
        const char *at = string_after(pattern_at(test, i), prefix);
        if (!at || strstr(pattern_at(test, i), "//") || strstr(at, ".."))
            return false;
        while (*at && (isalnum((uint8_t)*at) || strchr(marks, *at)))
            at++;
        if (*at)
            return false;
    }
    return true;
}

// `hosts` ignores the port, the case and a final dot, and HAProxy does not. A deny route may.
static bool spell_hosts(struct hap *hap, json_t *route, const struct hap_test *test, bool denies)
{
    bool is_suffix = test->match == HAP_END;
    if ((test->match != HAP_STR && !is_suffix) || json_object_get(route, "hosts") ||
        !is_plain(test, is_suffix ? "." : "", ".-_"))
        return false;
    for (size_t i = 0; i < json_array_size(test->patterns); i++) {
        const char *host = pattern_at(test, i);
        if (hap_is(strrchr(host, '.'), ".") ||
            (!test->ignores_case && strcmp(host, hap_lower(hap, host)) != 0))
            return false;
    }
    for (size_t i = 0; i < json_array_size(test->patterns); i++)
        import_add(route, "hosts",
                   hap_text(hap, "%s%s", is_suffix ? "*" : "", pattern_at(test, i)));
    if (!denies && !hap_is(test->subject, "{host}"))
        json_array_append_new(import_list(route, "when"),
                              json_pack("{ss ss ss}", "variable", test->subject, "regex",
                                        test->ignores_case ? "[:%]|\\.$" : "[:%A-Z]|\\.$", "negate",
                                        "on"));
    return true;
}

static bool spell_paths(struct hap *hap, json_t *route, const struct hap_test *test)
{
    if (test->match > HAP_REG || json_object_get(route, "paths") ||
        json_object_get(route, "path-prefixes") || json_object_get(route, "path-regex"))
        return false;
    if (test->match <= HAP_BEG && !test->ignores_case && is_plain(test, "/", "/.-_~")) {
        json_object_set(route, test->match == HAP_STR ? "paths" : "path-prefixes", test->patterns);
        return true;
    }
    const char *regex = regex_of(hap, test);
    if (regex)
        import_add(route, "path-regex", regex);
    return regex != NULL;
}

// In `methods`, GET covers HEAD.
static bool spell_methods(json_t *route, const struct hap_test *test)
{
    bool has_get = false;
    bool has_head = false;
    for (size_t i = 0; i < json_array_size(test->patterns); i++) {
        has_get |= strcasecmp(pattern_at(test, i), "GET") == 0;
        has_head |= strcasecmp(pattern_at(test, i), "HEAD") == 0;
    }
    return test->match == HAP_STR && (!has_get || has_head) && !json_object_get(route, "methods") &&
           json_array_size(test->patterns) <= METHODS_MAX &&
           json_object_set(route, "methods", test->patterns) == 0;
}

// This key tells an empty header from a missing one, and tests each line.
static bool spell_header(struct hap *hap, json_t *route, const struct hap_test *test)
{
    const char *name = string_after(test->subject, "{header:");
    size_t length = name ? strcspn(name, "}") : 0;
    const char *regex = name && test->match <= HAP_REG ? regex_of(hap, test) : NULL;
    if (!name || !hap_is(name + length, "}") || (!regex && test->match != HAP_FOUND))
        return false;
    json_t *condition = import_add_map(route, "headers");
    import_set(condition, "name", import_copy(hap->import, name, length));
    import_set(condition, "regex", regex);
    import_set(condition, "negate", test->is_negated ? "on" : NULL);
    return true;
}

static bool spell_list(struct hap *hap, json_t *route, const struct hap_test *test,
                       const json_t *action)
{
    const json_t *status = json_object_get(json_object_get(action, "respond"), "status");
    if (test->is_negated || test->list || json_array_size(test->patterns) > CONFIG_MATCHES_MAX)
        return false;
    if (hap_is(test->subject, "{host}|{authority}|{header:Host}|{sni}"))
        return spell_hosts(hap, route, test, json_integer_value(status) == 403);
    if (hap_is(test->subject, "{path}")) {
        if (json_object_get(action, "rewrite") || !spell_paths(hap, route, test))
            return false;
        if (json_integer_value(status) < 400)
            hap_spell_when(hap, import_map(route, "#exact"), test);
        import_list(route, "when"); // before the action
        return true;
    }
    if (hap_is(test->subject, "{method}"))
        return spell_methods(route, test);
    return hap_is(test->subject, "{client}") && test->match == HAP_IP &&
           !json_object_get(route, "from") && json_object_set(route, "from", test->patterns) == 0;
}

void hap_spell_route(struct hap *hap, json_t *route, const struct hap_test *test,
                     const json_t *action, bool is_http)
{
    if ((is_http && hap_is(test->subject, "{sni}")) || // `hosts` would test the Host header
        (!spell_list(hap, route, test, action) && !spell_header(hap, route, test)))
        hap_spell_when(hap, route, test);
}

static bool has_conditional_edits(const json_t *owner)
{
    const json_t *edits = json_object_get(owner, "request-headers");
    for (size_t i = 0; i < json_array_size(edits); i++) {
        if (json_object_get(json_array_get(edits, i), "when"))
            return true;
    }
    return false;
}

void hap_spell_exact_paths(json_t *routes, const json_t *listener)
{
    bool may_matter = has_conditional_edits(listener);
    for (size_t i = json_array_size(routes); i-- > 0;) {
        json_t *route = json_array_get(routes, i);
        json_t *exact = json_object_get(json_object_get(route, "#exact"), "when");
        may_matter |= has_conditional_edits(route);
        if (exact && may_matter) {
            json_object_del(route, "paths");
            json_object_del(route, "path-prefixes");
            json_object_del(route, "path-regex");
            json_array_extend(import_list(route, "when"), exact);
        }
        may_matter |= json_object_get(route, "respond") || json_object_get(route, "rewrite") ||
                      json_object_get(route, "authentication") ||
                      json_object_get(route, "rate-limits");
    }
}
