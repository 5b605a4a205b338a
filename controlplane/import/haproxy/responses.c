// Translates the responses that HAProxy makes or changes itself: redirects, fixed pages, error
// files and compression.
#include "controlplane/import/haproxy/rules.h"

#define BODY_BYTES_MAX 8192

json_t *hap_respond(struct hap *hap, uint64_t status)
{
    json_t *route = hap_object(hap);
    import_set_number(import_map(route, "respond"), "status", status);
    return route;
}

void hap_add_header(json_t *route, const char *name, const char *value)
{
    bool adds = strcasecmp(name, "set-cookie") == 0 ||
                hap_edits_name(import_list(route, "response-headers"), name);
    json_t *edit = import_add_map(route, "response-headers");
    import_set(edit, "name", name);
    import_set(edit, "value", value);
    import_set(edit, "add", adds ? "on" : NULL);
}

static const char *location_of(const struct hap_scope *scope)
{
    struct hap *hap = scope->hap;
    const struct hap_line *line = scope->line;
    const char *text = hap_parameter(line, "location|prefix|scheme");
    if (text)
        text = hap_is(line->keyword, "redirect") ? hap_literal(hap, text)
                                                 : hap_format(scope, text, false).text;
    // Weir lets no header choose the host.
    if (!text || strstr(text, "//{header:") || strstr(text, "//{map:last-"))
        return NULL;
    if (hap_parameter(line, "location"))
        return text;
    const char *host = hap_value(scope, "{authority}");
    const char *rest =
        hap_sample(scope, hap_parameter(line, "drop-query") ? "path" : "url", false).text;
    if (rest && hap_parameter(line, "append-slash"))
        rest = hap_replace(hap, rest, "/$", rest, hap_text(hap, "%s/", rest));
    if (!host || !rest)
        return NULL;
    if (hap_parameter(line, "scheme"))
        return hap_text(hap, "%s://%s%s", text, host, rest);
    return hap_text(hap, "%s%s", hap_is(text, "/") ? "" : text, rest);
}

json_t *hap_redirect(const struct hap_scope *scope)
{
    struct hap *hap = scope->hap;
    const char *code = hap_parameter(scope->line, "code");
    const char *cookie = hap_parameter(scope->line, "set-cookie|clear-cookie");
    const char *location = location_of(scope);
    if (!location)
        return NULL;
    json_t *route = hap_respond(hap, code ? hap_number(hap, scope->line, code) : 302);
    import_set(import_map(route, "respond"), "location", location);
    if (!hap_is(code, "301|308"))
        hap_add_header(route, "Cache-Control", "no-cache");
    if (cookie)
        hap_add_header(
            route, "Set-Cookie",
            hap_text(hap, "%s; path=/;%s", hap_literal(hap, cookie),
                     cookie == hap_parameter(scope->line, "set-cookie") ? "" : " Max-Age=0;"));
    return route;
}

static void add_page(struct hap *hap, json_t *owner, uint64_t status, const char *path,
                     const char *type)
{
    json_t *pages = import_list(owner, "error-pages");
    for (size_t i = json_array_size(pages); i-- > 0;) {
        if (get_unsigned(json_array_get(pages, i), "status") == status)
            json_array_remove(pages, i);
    }
    json_t *page = import_add_map(owner, "error-pages");
    import_set_number(page, "status", status);
    import_set(page, "file", import_path(hap->import, path));
    import_set(page, "content-type", type);
}

static bool set_body(const struct hap_scope *scope, json_t *respond, const char *kind,
                     const char *body)
{
    if (strstr(kind, "file")) {
        const struct import_file *file = import_read(scope->hap->import, body);
        body = file ? file->text : NULL;
    }
    if (body && string_after(kind, "lf-")) {
        body = hap_format(scope, body, false).text;
        import_set(respond, "variables", "on");
    }
    import_set(respond, "body", body);
    return body && strlen(body) <= BODY_BYTES_MAX && !strchr(body, '\x7f');
}

json_t *hap_return(const struct hap_scope *scope, uint64_t status)
{
    struct hap *hap = scope->hap;
    const char *code = hap_parameter(scope->line, "status|deny_status");
    const char *type = hap_parameter(scope->line, "content-type");
    status = code ? hap_number(hap, scope->line, code) : status;
    json_t *route = hap_respond(hap, status);
    json_t *respond = import_map(route, "respond");
    if (strstr(scope->line->keyword, "return") &&
        !hap_parameter(scope->line, "default-errorfiles|errorfile|file"))
        import_set(respond, "body", "");
    for (const char **words = scope->line->arguments; *words;) {
        const char *word = hap_next(&words);
        const char *value = hap_is(word, "default-errorfiles") ? "" : hap_next(&words);
        if (hap_is(word, "hdr")) {
            const char *text = hap_format(scope, hap_next(&words), false).text;
            if (!text)
                return NULL;
            if (strcasecmp(value, "location") == 0)
                import_set(respond, "location", text);
            else
                hap_add_header(route, value, text);
        } else if (hap_is(word, "file|errorfile") && status >= 400) {
            add_page(hap, route, status, value, type);
        } else if (!hap_is(word, "status|deny_status|content-type|default-errorfiles")) {
            import_set(respond, "content-type", type);
            if (hap_is(word, "errorfile") || !set_body(scope, respond, word, value))
                return NULL;
        }
    }
    return route;
}

static void add_errorfile(struct hap *hap, const struct hap_line *line, json_t *owner)
{
    const char *code = hap_argument(line, 0);
    const char *path = hap_argument(line, 1);
    uint64_t status = hap_number(hap, line, code);
    if (hap_is(path, "/dev/null")) {
        hap_report(hap, line, IMPORT_HARMLESS, "Weir sends its own page");
    } else if (status < 400) {
        hap_report(hap, line, IMPORT_UNSUPPORTED, "the status must be 400 or more");
    } else {
        add_page(hap, owner, status, path, NULL);
        json_t *checked = import_map(import_map(hap->shared, "errorfiles"), code);
        const struct import_file *file =
            get_text(checked, path) ? NULL : import_read(hap->import, path);
        import_set(checked, path, "");
        if (file && strtoull(file->text + strcspn(file->text, " "), NULL, 10) != status)
            hap_report(hap, line, IMPORT_UNSUPPORTED, "the file has another status; Weir sends %s",
                       code);
    }
}

void hap_error_pages(struct hap *hap, const struct hap_section *section, json_t *owner)
{
    struct hap_cursor cursor = {0};
    for (struct hap_line *line; (line = hap_next_line(section, &cursor));) {
        line->is_used |= hap_is(line->keyword, "errorfile|errorfiles");
        if (hap_is(line->keyword, "errorfile"))
            add_errorfile(hap, line, owner);
        if (!hap_is(line->keyword, "errorfiles"))
            continue;
        const struct hap_section *group = hap_section(hap, "http-errors", hap_argument(line, 0));
        if (!group)
            hap_report(hap, line, IMPORT_ERROR, "no `http-errors` section has this name");
        for (const struct hap_line *page = group ? group->head->next : NULL; page;
             page = page->next) {
            if (!*hap_argument(line, 1) || hap_parameter(line, hap_argument(page, 0)))
                add_errorfile(hap, page, owner);
        }
    }
}

void hap_compression(struct hap *hap, const struct hap_section *section, json_t *owner)
{
    const struct hap_line *algorithms = hap_setting(section, "compression algo");
    if (!hap_parameter(algorithms, "gzip|deflate|raw-deflate"))
        return;
    json_t *compression = import_map(owner, "compression");
    import_add(compression, "encodings", "gzip");
    import_set_size(compression, "min-size", 0);
    for (struct hap_line *line = hap_setting(section, "compression type"); line;
         line = line->previous) {
        line->is_used = true;
        for (const char **type = line->arguments; *type; type++) // HAProxy compares prefixes
            import_add(compression, "types",
                       hap_text(hap, "%.*s%s", (int)strcspn(*type, ";"), *type,
                                hap_is(strchr(*type, '/'), "/") ? "*" : ""));
    }
}
