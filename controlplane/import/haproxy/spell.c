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

static const char *anchor(struct hap *hap, const struct hap_test *test, const char *regex)
{
    static const char *const anchors[HAP_REG + 1][4] = {
        // Before and after the pattern, and the same in a list.
        [HAP_STR] = {"^", "$", "(?:^|,) *", " *(?:,|$)"},
        [HAP_BEG] = {"^", "", "(?:^|,) *", ""},
        [HAP_END] = {"", "$", "", " *(?:,|$)"},
        [HAP_SUB] = {"", "", "", ""},
        [HAP_DIR] = {"(?:^|[/?])", "(?:[/?]|$)", "(?:^|[/?]|, *)", "(?:[/?,]|$)"},
        [HAP_DOM] = {"(?:^|[/?.:])", "(?:[/?.:]|$)", "(?:^|[/?.:]|, *)", "(?:[/?.:,]|$)"},
        [HAP_REG] = {"", "", "", ""},
    };
    CHECK(test->match <= HAP_REG);
    enum hap_match match = test->match;
    if (match == HAP_REG && test->is_list) { // its own anchors apply to each value
        bool begins = *regex == '^';
        size_t length = strlen(regex += begins);
        bool ends = length > 1 && regex[length - 1] == '$' && regex[length - 2] != '\\';
        regex = import_copy(hap->import, regex, length - ends);
        match = (const enum hap_match[2][2]){{HAP_SUB, HAP_END}, {HAP_BEG, HAP_STR}}[begins][ends];
    }
    const char *const *pair = &anchors[match][test->is_list ? 2 : 0];
    return hap_text(hap, "%s%s%s%s", test->ignores_case ? "(?i)" : "", pair[0], regex, pair[1]);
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
    bool is_text = test->match == HAP_STR && !test->is_list;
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
    } else if (test->match == HAP_STR && !test->is_list && json_array_size(test->patterns) == 1) {
        import_set(when, "value", pattern_at(test, 0));
        import_set(when, "ignore-case", test->ignores_case ? "on" : NULL);
    } else if (test->match != HAP_BOOL) {
        import_set(when, "regex", regex_of(hap, test));
        if (!import_get(when, "regex")) {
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
        const char *at = hap_after(pattern_at(test, i), prefix);
        if (!at || strstr(pattern_at(test, i), "//") || strstr(at, ".."))
            return false;
        while (*at && (isalnum((uint8_t)*at) || strchr(marks, *at)))
            at++;
        if (*at)
            return false;
    }
    return true;
}

static bool spell_hosts(struct hap *hap, json_t *route, const struct hap_test *test)
{
    bool is_suffix = test->match == HAP_END;
    if ((test->match != HAP_STR && !is_suffix) || json_object_get(route, "hosts") ||
        !is_plain(test, is_suffix ? "." : "", ".-_"))
        return false;
    for (size_t i = 0; i < json_array_size(test->patterns); i++)
        import_add(route, "hosts",
                   hap_text(hap, "%s%s", is_suffix ? "*" : "", pattern_at(test, i)));
    return true;
}

static bool spell_paths(struct hap *hap, json_t *route, const struct hap_test *test, bool rewrites)
{
    if (test->match > HAP_REG || json_object_get(route, "paths") ||
        json_object_get(route, "path-prefixes") || json_object_get(route, "path-regex"))
        return false;
    if (test->match <= (rewrites ? HAP_STR : HAP_BEG) && !test->ignores_case &&
        is_plain(test, "/", "/.-_~")) {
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

// Returns the name in a template that is exactly one variable of this kind, or NULL.
static const char *name_in(struct hap *hap, const char *subject, const char *kind)
{
    const char *name = hap_after(subject, kind);
    size_t length = name ? strcspn(name, "}") : 0;
    return name && hap_is(name + length, "}") ? import_copy(hap->import, name, length) : NULL;
}

// These keys tell an empty value from a missing one, and a deny route tests every occurrence.
static bool spell_named(struct hap *hap, json_t *route, const struct hap_test *test)
{
    static const char *const kinds[][2] = {
        {"{header:", "headers"}, {"{cookie:", "cookies"}, {"{query:", "query-params"}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        const char *name = name_in(hap, test->subject, kinds[i][0]);
        const char *regex = name && test->match <= HAP_REG ? regex_of(hap, test) : NULL;
        if (!name || (!regex && test->match != HAP_FOUND))
            continue;
        json_t *condition = import_add_map(route, kinds[i][1]);
        import_set(condition, "name", name);
        import_set(condition, "regex", regex);
        import_set(condition, "negate", test->is_negated ? "on" : NULL);
        return true;
    }
    return false;
}

static bool spell_list(struct hap *hap, json_t *route, const struct hap_test *test,
                       const char *host, bool rewrites)
{
    if (test->is_negated || json_array_size(test->patterns) > CONFIG_MATCHES_MAX)
        return false;
    if (hap_is(test->subject, host))
        return spell_hosts(hap, route, test);
    if (hap_is(test->subject, "{path}"))
        return spell_paths(hap, route, test, rewrites);
    if (hap_is(test->subject, "{method}"))
        return spell_methods(route, test);
    return hap_is(test->subject, "{client}") && test->match == HAP_IP &&
           !json_object_get(route, "from") && json_object_set(route, "from", test->patterns) == 0;
}

void hap_spell_route(struct hap *hap, json_t *route, const struct hap_test *test, const char *host,
                     bool rewrites)
{
    if (!spell_list(hap, route, test, host, rewrites) && !spell_named(hap, route, test))
        hap_spell_when(hap, route, test);
}
