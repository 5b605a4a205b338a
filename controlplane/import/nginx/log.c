// `access_log` and `log_format`. Weir has one access log, which takes the first path and format.
#include <ctype.h>

#include "base/os/privilege.h"
#include "controlplane/import/nginx/nginx_priv.h"

#define FORMAT_LENGTH_MAX 511

static const struct {
    const char *variables, *field;
} fields[] = {
    {"remote_addr", "{client}"},
    {"remote_user", "{user}"},
    {"time_local|time_iso8601", "{time}"},
    {"request", "{method} {path} HTTP/{http_version}"},
    {"request_method", "{method}"},
    {"request_uri|uri", "{path}"},
    {"server_protocol", "HTTP/{http_version}"},
    {"host|http_host|server_name|ssl_preread_server_name", "{host}"},
    {"status", "{status}"},
    {"bytes_sent|body_bytes_sent", "{sent_bytes}"},
    {"request_length|bytes_received", "{received_bytes}"},
    {"http_referer", "{referrer}"},
    {"http_user_agent", "{user_agent}"},
    {"request_id", "{id}"},
    {"request_time|session_time", "{whole_us}"},
    {"upstream_connect_time", "{connect_us}"},
    {"upstream_header_time|upstream_response_time", "{first_byte_us}"},
    {"upstream_addr", "{server}"},
    {"upstream_cache_status", "{cache}"},
};

// Finds the parameter that an expression such as `[?&]api[-_]key=` hides, in both spellings.
static bool find_masked(struct nginx *nginx, const char *regex, json_t *masked)
{
    regex = nginx_replace(nginx, nginx_replace(nginx, regex, "\\", ""), ")=", "=");
    for (const char *const *mark = (const char *const[]){"_", "-", NULL}; *mark; mark++) {
        const char *text =
            nginx_replace(nginx, nginx_replace(nginx, regex, "[-_]", *mark), "[_-]", *mark);
        const char *end = strchr(text, '='), *start = end;
        while (start && start > text && (isalnum((uint8_t)start[-1]) || strchr("-_", start[-1])))
            start--;
        if (start == end)
            return false;
        import_set(masked, import_copy(nginx->import, start, (size_t)(end - start)), "");
    }
    return true;
}

// A map that hides query parameters becomes `mask-params`. Any other map is not logged.
static const char *field_of(struct nginx *nginx, const char *name, json_t *masked)
{
    const struct directive *map;
    for (int depth = 0; (map = nginx_definition(nginx, "map", FORMAT("$%s", name))); depth++) {
        if (depth == IMPORT_DEPTH_MAX || map->args[0][0] != '$')
            return NULL;
        for (const struct directive *entry = map->first; entry; entry = entry->next) {
            if (!is(entry->name, "default") && !find_masked(nginx, entry->name, masked))
                return NULL;
        }
        name = map->args[0] + 1;
    }
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        if (import_is_among(name, FORMAT("(?i)%s", fields[i].variables)))
            return fields[i].field;
    }
    return NULL;
}

static const char *read_format(struct nginx *nginx, const struct directive *format, json_t *masked)
{
    const char *line = "";
    bool is_usable = true;
    for (size_t i = 1 + starts(format->args[1], "escape="); i < format->count; i++) {
        for (const char *at = format->args[i]; *at && !nginx->import->failed;) {
            const char *part;
            if (*at == '$') {
                const char *name = nginx_variable_name(nginx, &at);
                part = field_of(nginx, name, masked);
                is_usable &= *at != '$';
                if (!part)
                    REPORT(format, TRANSLATED, "Weir logs `-` for $%s", name);
            } else {
                part = import_copy(nginx->import, at, strcspn(at, "$"));
                at += strlen(part);
                is_usable &= !strpbrk(part, "{}\t\n");
            }
            line = FORMAT("%.*s%s", FORMAT_LENGTH_MAX + 1, line, part ? part : "-");
        }
    }
    is_usable &= strlen(line) <= FORMAT_LENGTH_MAX && strchr(line, '{');
    REPORT(format, TRANSLATED, "%s",
           is_usable ? "Weir logs times in ISO 8601 and durations in microseconds"
                     : "Weir's own JSON format takes its place");
    return is_usable ? line : "json";
}

static void read_log(struct nginx *nginx, const struct directive *line, json_t *masked)
{
    const char *path = line->args[0];
    if (is(path, "off") || is(path, "/dev/null"))
        return;
    if (starts(path, "syslog:") || strchr(path, '$')) {
        REPORT(line, UNSUPPORTED, "the access log needs a fixed path");
        return;
    }
    const struct directive *definition = nginx_definition(nginx, "log_format", line->args[1]);
    const char *format = definition ? read_format(nginx, definition, masked) : "common";
    json_t *log = import_map(import_map(nginx->import->output, "stream"), "access-log");
    path = import_path(nginx->import, path);
    if (starts(path, "/var/log/") && !starts(path, WEIR_LOGS_DIRECTORY "/")) {
        path = FORMAT(WEIR_LOGS_DIRECTORY "/%s", basename(path));
        REPORT(line, TRANSLATED, "the log moves to /var/log/weir, where Weir's unit can write");
    }
    if (!json_object_get(log, "path")) {
        import_set(log, "path", path);
        import_set(log, "format", format);
    } else if (!is(get_text(log, "path"), path) || !is(get_text(log, "format"), format)) {
        REPORT(line, TRANSLATED, "Weir has one access log with one format: %s",
               get_text(log, "path"));
    }
}

static void read_logs(struct nginx *nginx, const struct directive *block, json_t *masked)
{
    FOR_EACH (line, nginx_own(block, "access_log"))
        read_log(nginx, line, masked);
    for (const struct directive *inner = block->first; inner; inner = inner->next)
        read_logs(nginx, inner, masked);
}

void nginx_translate_log(struct nginx *nginx)
{
    json_t *masked = PACK("{}");
    read_logs(nginx, nginx->top, masked);
    JSON_FOR_EACH_FIELD (name, unused, masked)
        import_add(import_map(import_map(nginx->import->output, "stream"), "access-log"),
                   "mask-params", name);
}
