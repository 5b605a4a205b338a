#include "controlplane/import/haproxy/syntax.h"

#include <ctype.h>
#include <errno.h>

enum hap_phase hap_phase_of(const char *keyword)
{
    static const struct {
        const char *prefix;
        enum hap_phase phase;
    } rules[] = {
        {"tcp-request connection", HAP_CONNECTION},
        {"tcp-request session", HAP_SESSION},
        {"tcp-request content", HAP_CONTENT},
        {"tcp-response content", HAP_FILTERS},
        {"filter", HAP_FILTERS},
        {"capture", HAP_MONITOR},
        {"block", HAP_MONITOR},
        {"http-request", HAP_REQUEST},
        {"req", HAP_LEGACY},
        {"stats", HAP_STATS},
        {"redirect", HAP_REDIRECT},
        {"http-response", HAP_RESPONSE},
        {"rsp", HAP_RESPONSE},
        {"http-after-response", HAP_AFTER_RESPONSE},
    };
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        if (string_after(keyword, rules[i].prefix))
            return rules[i].phase;
    }
    return HAP_PHASES;
}

char *hap_lower(struct hap *hap, const char *text)
{
    char *copy = hap_text(hap, "%s", text);
    for (char *at = copy; *at; at++)
        *at = (char)tolower((uint8_t)*at);
    return copy;
}

const char *hap_next(const char ***words)
{
    return **words ? *(*words)++ : "";
}

size_t hap_count(const char **words)
{
    size_t count = 0;
    while (words[count])
        count++;
    return count;
}

const char *hap_argument(const struct hap_line *line, size_t index)
{
    for (size_t i = 0; line && line->arguments[i]; i++) {
        if (i == index)
            return line->arguments[i];
    }
    return "";
}

const char *hap_parameter(const struct hap_line *line, const char *name)
{
    const char *value = NULL;
    for (const char **words = line ? line->arguments : NULL; words && *words;) {
        if (hap_is(hap_next(&words), name))
            value = *words ? *words : "";
    }
    return value;
}

void hap_index_put(json_t *index, const char *key, const void *item)
{
    json_object_set_new_nocheck(index, key,
                                json_stringn_nocheck((const char *)&item, sizeof(item)));
}

void *hap_index_get(const json_t *index, const char *key)
{
    void *item = NULL;
    const char *bytes = get_text(index, key);
    if (bytes)
        memcpy((void *)&item, bytes, sizeof(item));
    return item;
}

struct hap_section *hap_section(struct hap *hap, const char *type, const char *name)
{
    return hap_index_get(hap->sections, hap_text(hap, "%s %s", type, name));
}

struct hap_line *hap_setting(const struct hap_section *section, const char *keyword)
{
    for (; section; section = section->defaults) {
        struct hap_line *line = hap_index_get(section->index, keyword);
        if (line) {
            line->is_used = true;
            return line->is_off ? NULL : line;
        }
    }
    return NULL;
}

bool hap_is_http(const struct hap_section *section)
{
    return hap_is(hap_argument(hap_setting(section, "mode"), 0), "http");
}

struct hap_line *hap_next_line(const struct hap_section *section, struct hap_cursor *cursor)
{
    cursor->line = cursor->line ? cursor->line->next : NULL;
    while (!cursor->line && cursor->section != section) {
        const struct hap_section *heir = section;
        while (heir->defaults != cursor->section)
            heir = heir->defaults;
        *cursor = (struct hap_cursor){heir, heir->head->next};
    }
    return cursor->line;
}

uint64_t hap_number(struct hap *hap, const struct hap_line *line, const char *text)
{
    char *end;
    uint64_t number = strtoull(text, &end, 10);
    if (isdigit((uint8_t)*text) && !*end && number <= INT32_MAX)
        return number;
    hap_report(hap, line, IMPORT_ERROR, "`%s` is not a number from 0 to %d", text, INT32_MAX);
    return 0;
}

uint64_t hap_duration_ms(struct hap *hap, const struct hap_line *line, const char *text)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"", 1},
                 {"us", 0},
                 {"ms", 1},
                 {"s", 1000},
                 {"m", 60000},
                 {"h", HAP_HOUR_MS},
                 {"d", 24 * HAP_HOUR_MS}};
    char *end;
    uint64_t number = strtoull(text, &end, 10);
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        const char *rest = string_after(end, units[i].name);
        if (!isdigit((uint8_t)*text) || number > UINT32_MAX || !rest || (*rest && rest == end))
            continue;
        if (*rest)
            hap_report(hap, line, IMPORT_TRANSLATED, "HAProxy reads `%s` as `%.*s`", text,
                       (int)(rest - text), text);
        return units[i].ms ? number * units[i].ms : (number + 999) / 1000;
    }
    hap_report(hap, line, IMPORT_ERROR, "`%s` is not a duration", text);
    return 0;
}

void hap_check_duration(struct hap *hap, const struct hap_line *line, const char *name,
                        const char *context, const char *text)
{
    if (import_has_form(hap->import, name, context, (const char *[]){"1s"}, 1) &&
        !import_has_form(hap->import, name, context, (const char *[]){"word"}, 1))
        hap_duration_ms(hap, line, text);
}

uint64_t hap_timeout_ms(struct hap *hap, const struct hap_section *section, const char *keyword,
                        uint64_t max_ms)
{
    const struct hap_line *line = hap_setting(section, keyword);
    uint64_t ms = line ? hap_duration_ms(hap, line, hap_argument(line, 0)) : 0;
    if (line && ms > max_ms)
        hap_report(hap, line, IMPORT_TRANSLATED, "it is lowered to Weir's maximum of %u s",
                   (unsigned)(max_ms / 1000));
    return ms == 0 || ms > max_ms ? max_ms : ms;
}

void hap_set_duration(json_t *map, const char *key, uint64_t ms, uint64_t default_ms)
{
    const uint64_t min_ms = 10;
    if (ms != default_ms)
        import_set_duration(map, key, MAX(min_ms, ms));
}

json_t *hap_statuses(struct hap *hap, const bool set[static HAP_STATUS_END])
{
    json_t *ranges = hap_array(hap);
    for (int status = 0; status < HAP_STATUS_END; status++) {
        int first = status;
        while (status < HAP_STATUS_END && set[status])
            status++;
        if (status > first)
            json_array_append_new(ranges, status == first + 1
                                              ? json_integer(first)
                                              : json_sprintf("%d-%d", first, status - 1));
    }
    return ranges;
}

struct hap_address hap_address(struct hap *hap, const char *text)
{
    const char *at = text[0] == '/' ? NULL : strchr(text, '@');
    const char *family = at ? import_copy(hap->import, text, (size_t)(at - text)) : "tcp";
    text = at ? at + 1 : text;
    if (hap_is(family, "unix|uxst") || (!at && text[0] == '/'))
        return (struct hap_address){hap_text(hap, "unix:%s", import_path(hap->import, text)), ""};
    if (hap_is(family, "abns|abnsz")) // it joins two proxies of one file
        return (struct hap_address){hap_text(hap, "unix:/run/weir/%s.sock", text), ""};
    if (!hap_is(family, "ip|ipv4|ipv6|tcp|tcp4|tcp6"))
        return (struct hap_address){NULL, ""};
    char *host = hap_text(hap, "%s", text);
    char *colon = strrchr(host, ':');
    struct hap_address address = {host, ""};
    if (colon && !strchr(colon, ']')) {
        *colon = '\0';
        address.port = colon + 1;
    }
    if (!*host || hap_is(host, "*"))
        address.host = strchr(family, '6') ? "[::]" : "0.0.0.0";
    else if (*host != '[' && strchr(host, ':'))
        address.host = hap_text(hap, "[%s]", host);
    return address;
}

const char *hap_path(struct hap *hap, const char *base, const char *path)
{
    const struct hap_line *line = hap_setting(hap->global, base);
    if (path && line && path[0] != '/')
        path = hap_text(hap, "%s/%s", hap_argument(line, 0), path);
    return path ? import_path(hap->import, path) : NULL;
}

json_t *hap_read_list(struct hap *hap, const struct hap_line *line, const char *path)
{
    json_t *files = import_map(hap->shared, "files");
    if (json_object_get(files, path))
        return json_object_get(files, path);
    struct import_file *file = import_read(hap->import, path);
    if (!file) {
        hap_report(hap, line, IMPORT_UNSUPPORTED, "cannot read %s: %s", path, strerror(errno));
        return NULL;
    }
    for (char *rest = file->text; rest;) {
        char *text = strsep(&rest, "\n");
        text += strspn(text, " \t");
        for (size_t length = strlen(text); length > 0 && isspace((uint8_t)text[length - 1]);)
            text[--length] = '\0';
        if (*text && *text != '#')
            import_add(files, path, text);
    }
    return import_list(files, path);
}

bool hap_read_options(struct hap *hap, const struct hap_line *line, const char *kind,
                      const char **words, json_t *options)
{
    bool is_safe = true, may_be_value = false; // of the previous option, which has no forms
    while (*words) {
        const char *option = hap_next(&words), *name = hap_text(hap, "%s %s", kind, option);
        const struct import_directive *row = import_directive_find(hap->import, name);
        bool has_value = row && row->forms && !import_has_form(hap->import, name, kind, words, 0);
        const char *value = has_value ? hap_next(&words) : "";
        if (row && import_has_form(hap->import, name, kind, &value, has_value)) {
            if (row->kind != IMPORT_TRANSLATED)
                import_report(hap->import, line->place, IMPORT_HARMLESS, name, "%s",
                              row->kind == IMPORT_HARMLESS ? row->text : "Weir does the same");
            if (string_after(option, "no-") || hap_is(option, "enabled"))
                import_set(options, *option == 'e' ? "disabled" : option + 3, NULL);
            import_set(options, option, value);
        } else if (row || !may_be_value) {
            bool is_guard = row ? row->kind == IMPORT_DENIED : hap_is(kind, "bind");
            hap_check_duration(hap, line, name, kind, value);
            import_report_form(hap->import, line->place,
                               is_guard ? IMPORT_DENIED : IMPORT_UNSUPPORTED, name, kind);
            is_safe &= !is_guard;
        }
        may_be_value = !row || (row->kind > IMPORT_HARMLESS && !row->forms);
    }
    return is_safe;
}

bool hap_read_global_options(struct hap *hap, const char *kind, json_t *options)
{
    const char *keyword = hap_text(hap, "ssl-default-%s-options", kind);
    bool is_safe = true;
    for (struct hap_line *line = hap->global->head; line; line = line->next) {
        if (hap_is(line->keyword, keyword)) {
            line->is_used = true;
            is_safe &= hap_read_options(hap, line, kind, line->arguments, options);
        }
    }
    return is_safe;
}

json_t *hap_object(struct hap *hap)
{
    return import_keep(hap->import, json_object());
}

json_t *hap_array(struct hap *hap)
{
    return import_keep(hap->import, json_array());
}

const char *hap_share(struct hap *hap, const char *list, const char *name, json_t *entry)
{
    json_t *known = import_map(import_map(hap->shared, list), name);
    const char *contents = import_fingerprint(hap->import, entry);
    if (!get_text(known, contents)) {
        json_t *added = import_add_map(hap->import->output, list);
        import_set(known, contents, import_name(hap->import, list, name));
        import_set(added, "name", get_text(known, contents));
        import_set_place(added, hap->place);
        json_object_update(added, entry);
    }
    return get_text(known, contents);
}
