// Reads a rule's operator, and adds its patterns to the groups that Hyperscan compiles.
#include "base/bytes/list_reader.h"
#include "dataplane/stream/filter/waf/engine/load_priv.h"

#define LONG_EXPRESSION 3000U // bytes
#define PARANOIA_TAG    "paranoia-level/"

// In the order of enum operator_kind.
static const char operators[] =
    "unconditionalMatch noMatch rx pm streq contains containsWord beginsWith endsWith within eq ge "
    "gt le lt ipMatch validateByteRange validateUrlEncoding validateUtf8Encoding detectSQLi "
    "detectXSS";
static const char unsupported[] =
    "fuzzyHash geoLookup gsbLookup inspectFile rbl rsub rxGlobal validateDTD validateHash "
    "validateSchema verify*";

static void add_pattern(struct loader *loader, struct link *link, uint32_t index, const char *text)
{
    struct group *group = &loader->rules->groups[index];
    if (link->group == GROUP_NONE)
        link->bit = loader->rules->bit_count++;
    link->group = (uint8_t)index;
    *APPEND(loader, group->texts) = text;
    *APPEND(loader, group->bits) = link->bit;
}

static uint32_t paranoia_level_of(const struct rule *rule)
{
    for (uint32_t i = 0; i < rule->tags.count; i++) {
        int index = load_find_word(PARANOIA_TAG "2 " PARANOIA_TAG "3 " PARANOIA_TAG "4",
                                   rule->tags.items[i]);
        if (index >= 0)
            return (uint32_t)index + 2;
    }
    return 1;
}

static void load_expression(struct loader *loader, struct link *link, const char *text)
{
    bool is_broad = false;
    struct waf_regex *regex = load_regex(loader, text, false);
    bool is_long = strlen(text) >= LONG_EXPRESSION;
    if (is_long)
        waf_regex_add_start_table(loader->region, regex, text);
    link->regex = regex;
    for (uint32_t i = 0; i < link->targets.count; i++) {
        const struct target *target = &link->targets.items[i];
        is_broad |= target->variable <= VAR_REQUEST_BODY &&
                    (target->key.size == 0 || target->variable == VAR_XML);
    }
    // Newer versions of PCRE2 read "{,n}" and "{ n }" as quantifiers, and Hyperscan does not.
    if (is_broad && !strstr(text, "{,") && !strstr(text, "{ "))
        add_pattern(loader, link, (2 * paranoia_level_of(loader->rule)) - !is_long,
                    is_long ? waf_find_tail(loader->region, text) : text);
}

static void add_item(struct loader *loader, struct link *link, char *item)
{
    if (link->kind == OP_PM) {
        add_pattern(loader, link, GROUP_PHRASES, item);
    } else if (link->kind == OP_IP_MATCH) {
        if (ip_network_parse(load_trim(item), APPEND(loader, link->networks)))
            load_fail(loader, "'%.60s' is not an address or a network", item);
    } else {
        struct id_range range = load_range(loader, item, UINT8_MAX);
        for (uint32_t byte = range.first; byte <= range.last; byte++)
            bit_set(link->bytes, byte);
    }
}

static void add_lines(struct loader *loader, struct link *link, const char *path)
{
    const char *rule_file = loader->file, *resolved = load_resolve(loader, path);
    const uint32_t rule_line = loader->line;
    char *text = load_read(loader, resolved);
    // Spaces and quotes are part of a phrase.
    struct list_reader reader = {.rest = span_of_string(text), .keeps_spaces = link->kind == OP_PM};
    loader->file = resolved;
    for (struct span entry; list_reader_next(&reader, &entry);) {
        loader->line = reader.line;
        if (link->kind == OP_PM || !(reader.fault = list_clean_field(&entry)))
            add_item(loader, link, list_terminate(text, entry));
    }
    loader->line = reader.line;
    if (reader.fault)
        load_fail(loader, "%s", reader.fault);
    loader->file = rule_file;
    loader->line = rule_line;
}

static void load_list(struct loader *loader, struct link *link, char *text, bool of_files)
{
    for (char *item; (item = strsep(&text, link->kind == OP_PM ? " \t" : " \t,")) != NULL;) {
        if (*item && of_files)
            add_lines(loader, link, item);
        else if (*item)
            add_item(loader, link, item);
    }
    if (link->kind == OP_PM && link->group == GROUP_NONE)
        link->kind = OP_NEVER;
}

void load_operator(struct loader *loader, struct link *link, char *text)
{
    link->negated = text[0] == '!';
    text += link->negated;
    const char *name = "rx";
    if (text[0] == '@') {
        name = strsep(&text, " \t") + 1;
        text = text ? text + strspn(text, " \t") : load_allocate(loader, 1);
    }
    int from_file = load_find_word("pmFromFile pmf ipMatchFromFile ipMatchF", name);
    int kind = strcasecmp(name, "strmatch") == 0 ? OP_CONTAINS : load_find_word(operators, name);
    if (from_file >= 0)
        kind = from_file < 2 ? OP_PM : OP_IP_MATCH;
    if (kind < 0 && load_find_word(unsupported, name) < 0)
        load_fail(loader, "unknown operator '@%.60s'", name);
    if (kind < 0)
        load_skip_rule(loader, "the operator @%s is not supported", name);
    if (loader->rule->info.not_loaded)
        return;
    link->kind = (enum operator_kind)kind;
    if (kind == OP_PM || kind == OP_IP_MATCH || kind == OP_BYTE_RANGE) {
        load_list(loader, link, text, from_file >= 0);
        return;
    }
    link->argument = load_macro_text(loader, text);
    if (kind == OP_RX && link->argument.parts.count == 0)
        load_expression(loader, link, text);
    if (kind >= OP_SQLI && !waf_injection_load())
        load_fail(loader, "@%s needs libmodsecurity.so.3; install the package libmodsecurity3",
                  name);
}
