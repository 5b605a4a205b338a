// Clients choose the names in a log. So a name reaches the YAML only if it is made of harmless
// characters, or as a regular expression in which all others are escaped.
#include "controlplane/cli/commands/stream/waf_suggest.h"

#include <ctype.h>
#include <string.h>

#include "base/bytes/text.h"
#include "base/config/edit/secrets.h"
#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"

#define UPPER     "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS    "0123456789"
#define PLAIN     UPPER DIGITS "abcdefghijklmnopqrstuvwxyz_-."
#define NAME_SIZE 256U // as in the schema

// Rules of the Core Rule Set that have a key of their own.
enum {
    RULE_METHOD = 911100,
    RULE_CONTENT_TYPE = 920420,
};

static bool consists_of(const char *text, const char *characters)
{
    return *text && !text[strspn(text, characters)];
}

static void count(json_t *parent, const char *group, const char *key)
{
    add_to_number(get_or_add(parent, group, json_object), key, 1);
}

// One exclusion covers all elements of a JSON array. Returns false if the name cannot be written.
static bool spell_name(const char *name, char out[static NAME_SIZE])
{
    if (!*name || strcmp(name, CONFIG_MASK) == 0 || strstr(name, "..."))
        return false;
    if (consists_of(name, PLAIN "[]") && !strstr(name, "array_"))
        return snprintf(out, NAME_SIZE, "%s", name) < (int)NAME_SIZE;
    char *end = stpcpy(out, "/^");
    while (*name && end < out + NAME_SIZE - sizeof("array_\\d+$/")) {
        unsigned char byte = (unsigned char)*name;
        if (string_starts_with(name, "array_") && isdigit((unsigned char)name[6])) {
            end = stpcpy(end, "array_\\d+");
            name += 6 + strspn(name + 6, DIGITS);
            continue;
        }
        end += snprintf(end, 5,
                        strchr(".[]", byte)   ? "\\%c"
                        : strchr(PLAIN, byte) ? "%c"
                                              : "\\x%02x",
                        byte);
        name++;
    }
    memcpy(end, "$/", sizeof("$/"));
    return !*name;
}

static const char *kind_of(const char *variable)
{
    if (string_starts_with(variable, "ARGS") || string_starts_with(variable, "FILES"))
        return "parameters";
    if (string_starts_with(variable, "REQUEST_COOKIES"))
        return "cookies";
    return string_starts_with(variable, "REQUEST_HEADERS") ? "headers" : NULL;
}

static bool add_content_type(json_t *route, const char *value)
{
    char type[NAME_SIZE];
    snprintf(type, sizeof(type), "%.*s", (int)strcspn(value, "; "), value);
    for (char *at = type; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    if (!consists_of(type, PLAIN "/+") || !strchr(type, '/'))
        return false;
    count(route, "allow-content-types", type);
    return true;
}

static bool add_match(json_t *route, const json_t *record, const json_t *match)
{
    json_int_t rule = get_integer(match, "rule");
    const char *method = get_text_or(record, "method", "");
    const char *variable = get_text_or(match, "variable", "");
    const char *kind = kind_of(variable);
    char id[24], name[NAME_SIZE];
    snprintf(id, sizeof(id), "%" JSON_INTEGER_FORMAT, rule);
    if (rule == RULE_CONTENT_TYPE)
        return add_content_type(
            route, get_text_or(json_object_get(record, "waf_details"), "content_type", ""));
    if (rule == RULE_METHOD && consists_of(method, UPPER "-_"))
        count(route, "allow-methods", method);
    else if (!kind && rule != RULE_METHOD && consists_of(variable, UPPER "_"))
        count(get_or_add(route, "variables", json_object), variable, id);
    else if (!kind && rule != RULE_METHOD)
        count(route, "rules", id);
    else if (kind && spell_name(get_text_or(match, "name", ""), name))
        count(get_or_add(route, kind, json_object), name, id);
    else
        return false;
    return true;
}

// The rule that evaluates the anomaly score is no cause. Without it, nothing would be blocked.
static bool is_cause(const json_t *details, const json_t *match)
{
    return get_integer(match, "score") > 0 ||
           (get_integer(match, "rule") == get_integer(details, "rule") &&
            strcmp(get_text_or(match, "variable", "TX"), "TX") != 0);
}

bool waf_suggestions_add(json_t *routes, const json_t *record)
{
    const json_t *details = json_object_get(record, "waf_details");
    const char *name = get_text_or(details, "route", "");
    const char *setting = get_text_or(details, "setting", "");
    if (!consists_of(name, PLAIN))
        return false;
    json_t *route = get_or_add(routes, name, json_object);
    bool has_cause = consists_of(setting, PLAIN);
    bool complete =
        get_integer(details, "omitted") == 0 && (has_cause || !get_text(details, "problem"));
    if (has_cause)
        count(route, "allow", setting);
    JSON_FOR_EACH (match, json_object_get(details, "matches")) {
        if (get_integer(details, "rule") == 0 || !is_cause(details, match))
            continue;
        has_cause = true;
        complete &= add_match(route, record, match);
    }
    if (json_object_size(route) == 0)
        json_object_del(routes, name);
    return has_cause && complete;
}

// Ends a line with a list of the keys, and with the largest count as a comment.
static void print_list(json_t *counts, const char *end, FILE *out)
{
    const char *separator = "[";
    json_int_t max = 0;
    JSON_FOR_EACH_FIELD (key, value, counts) {
        fprintf(out, "%s%s", separator, key);
        separator = ", ";
        max = json_integer_value(value) > max ? json_integer_value(value) : max;
    }
    fprintf(out, "]%s  # matches: %" JSON_INTEGER_FORMAT "\n", end, max);
}

static void print_exclusions(json_t *route, FILE *out)
{
    static const char *const kinds[] = {"parameters", "cookies", "headers", "variables", NULL};
    const char *heading = "      exclusions:\n";
    for (const char *const *kind = kinds; *kind; kind++) {
        JSON_FOR_EACH_FIELD (name, rules, json_object_get(route, *kind)) {
            fprintf(out, "%s        - {%s: ['%s'], rules: ", heading, *kind, name);
            print_list(rules, "}", out);
            heading = "";
        }
    }
    if (json_object_get(route, "rules")) {
        fprintf(out, "%s        - {rules: ", heading);
        print_list(json_object_get(route, "rules"), "}", out);
    }
}

void waf_suggestions_print(json_t *routes, FILE *out)
{
    static const char *const lists[] = {"allow-methods", "allow-content-types", NULL};
    fputs("routes:\n", out);
    JSON_FOR_EACH_FIELD (name, route, routes) {
        fprintf(out, "  - name: %s\n    waf:\n", name);
        for (const char *const *list = lists; *list; list++) {
            if (!json_object_get(route, *list))
                continue;
            fprintf(out, "      %s: ", *list);
            print_list(json_object_get(route, *list), "", out);
        }
        JSON_FOR_EACH_FIELD (setting, requests, json_object_get(route, "allow"))
            fprintf(out,
                    "      %s: allow  # matches: %" JSON_INTEGER_FORMAT
                    "; such bodies are then inspected only in part, or not at all\n",
                    setting, json_integer_value(requests));
        print_exclusions(route, out);
    }
}
