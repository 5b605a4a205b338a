// Translates health checks. Weir's TCP check sends once and expects one reply, so the steps of a
// dialogue are sent together.
#include <ctype.h>
#include <regex.h>

#include "base/bytes/escape.h"
#include "base/config/model/model.h"
#include "controlplane/import/haproxy/proxies.h"

#define CHECKS                                                                                    \
    "option httpchk|option tcp-check|option ssl-hello-chk|option pgsql-check|option mysql-check|" \
    "option redis-check|option smtpchk|option ldap-check|option external-check"

struct check {
    struct hap *hap;
    const struct hap_section *section;
    json_t *health;
    bool uses_tls, sends_proxy, has_connected, is_binary;
    const char *send, *send_hex;
};

static const char *hex_of(struct hap *hap, const char *text)
{
    char *hex = import_allocate(hap->import, (2 * strlen(text)) + 1);
    escape_hex((const uint8_t *)text, strlen(text), hex);
    return hex;
}

static void add_header(struct check *check, const char *name, const char *value)
{
    if (strcasecmp(name, "host") == 0 && !strchr(value, ':')) {
        import_set(check->health, "host", value);
    } else if (*name) {
        json_t *header = import_add_map(check->health, "request-headers");
        import_set(header, "name", name);
        import_set(header, "value", value);
    }
}

static void set_request(struct check *check, const char *method, const char *path)
{
    if (path && strstr(path, "://"))
        path = strchr(strstr(path, "://") + 3, '/');
    if (path)
        import_set(check->health, "path", *path == '/' && path[1] ? path : NULL);
    if (method)
        import_set(check->health, "method", hap_is(method, "HEAD|OPTIONS") ? method : NULL);
}

static bool read_connect(struct check *check, const struct hap_line *line)
{
    if (check->has_connected)
        return false;
    if (!hap_parameter(line, "default"))
        check->uses_tls = check->sends_proxy = false;
    check->has_connected = true;
    check->uses_tls |= hap_parameter(line, "ssl") != NULL;
    if (hap_parameter(line, "port"))
        import_set(check->health, "port", hap_parameter(line, "port"));
    if (hap_parameter(line, "sni"))
        import_set(check->health, "host", hap_parameter(line, "sni"));
    return true;
}

static const char *expected_text(const struct hap_line *line)
{
    return hap_is(hap_argument(line, 0), "string|rstring") ? hap_argument(line, 1) : NULL;
}

static bool lists_status(const char *ranges, long status)
{
    for (char *end; isdigit((uint8_t)*ranges); ranges = end + (*end == ',')) {
        long first = strtol(ranges, &end, 10);
        long last = *end == '-' ? strtol(end + 1, &end, 10) : first;
        if (status >= first && status <= last)
            return true;
    }
    return false;
}

static bool read_statuses(struct check *check, const struct hap_line *line)
{
    const char *ranges = hap_parameter(line, "status");
    const char *pattern = hap_parameter(line, "rstatus");
    regex_t regex;
    if (!ranges && regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) != 0)
        return false;
    bool passes[HAP_STATUS_END] = {false};
    for (unsigned status = 200; status < HAP_STATUS_END; status++) {
        char text[16];
        snprintf(text, sizeof(text), "%u", status);
        passes[status] =
            (ranges ? lists_status(ranges, status) : regexec(&regex, text, 0, NULL, 0) == 0) ==
            !hap_parameter(line, "!");
    }
    if (!ranges)
        regfree(&regex);
    json_object_set(check->health, "status", hap_statuses(check->hap, passes));
    return true;
}

static bool read_http_step(struct check *check, const struct hap_line *line)
{
    if (hap_is(line->keyword, "http-check send")) {
        for (const char **words = line->arguments; *words;) {
            if (hap_is(hap_next(&words), "hdr")) {
                const char *name = hap_next(&words);
                add_header(check, name, hap_next(&words));
            }
        }
        set_request(check, hap_parameter(line, "meth"), hap_parameter(line, "uri"));
        return !line->previous;
    }
    if (!expected_text(line))
        return !json_object_get(check->health, "status") && read_statuses(check, line);
    bool is_first = !get_text(check->health, "body");
    import_set(check->health, "body", expected_text(line));
    return is_first;
}

static bool read_tcp_step(struct check *check, const struct hap_line *line)
{
    struct hap *hap = check->hap;
    const char *data = hap_argument(line, 0);
    if (strstr(line->keyword, "send")) {
        bool is_binary = strstr(line->keyword, "binary") != NULL;
        if (strlen(check->send_hex) > 2ULL * CONFIG_HEALTH_SEND_MAX)
            return false;
        check->is_binary |= is_binary;
        check->send = hap_text(hap, "%s%s", check->send, data);
        check->send_hex =
            hap_text(hap, "%s%s", check->send_hex, is_binary ? data : hex_of(hap, data));
        return true;
    }
    // Redis's acknowledgements say nothing that a more specific reply does not.
    const char *text = expected_text(line);
    const char *hex = hap_parameter(line, "binary");
    const char *earlier = get_text(check->health, "expect");
    if (earlier && (hap_is(text, "+OK") || (hap_is(text, "+PONG") && !hap_is(earlier, "+OK"))))
        return true;
    bool is_only =
        !get_text(check->health, "expect-hex") && (!earlier || hap_is(earlier, "+OK|+PONG"));
    import_set(check->health, "expect", text);
    import_set(check->health, "expect-hex", hex);
    return is_only;
}

// The steps of a section replace those of its defaults.
static void read_steps(struct check *check, const char *prefix,
                       bool (*read)(struct check *check, const struct hap_line *line))
{
    bool found = false;
    for (const struct hap_section *section = check->section; section && !found;
         section = section->defaults) {
        for (struct hap_line *line = section->head; line; line = line->next) {
            const char *step = string_after(line->keyword, prefix);
            if (!hap_is(step, "connect|send|send-binary|expect"))
                continue;
            found = line->is_used = true;
            if (!(hap_is(step, "connect") ? read_connect(check, line) : read(check, line)))
                hap_report(
                    check->hap, line, IMPORT_UNSUPPORTED,
                    "Weir's check has one connection, one simple request and one expected text");
        }
    }
}

static void set_http(struct check *check, const struct hap_line *option)
{
    bool has_method = *hap_argument(option, 1) != '\0';
    set_request(check, has_method ? hap_argument(option, 0) : "OPTIONS",
                hap_argument(option, has_method));
    // Older files append headers to the version.
    char *rest = hap_text(check->hap, "%s", hap_argument(option, 2));
    for (strsep(&rest, "\n"); rest;) {
        char *value = strsep(&rest, "\r\n");
        const char *name = strsep(&value, ":");
        if (value)
            add_header(check, name, value + strspn(value, " "));
    }
    read_steps(check, "http-check ", read_http_step);
    if (!json_object_get(check->health, "status"))
        import_add(check->health, "status",
                   get_text(check->health, "body") ? "200-599" : "200-399");
    import_set(check->health, "check", check->uses_tls ? "https" : "http");
}

static void set_script(struct check *check, const struct hap_line *option)
{
    const struct hap_line *line = hap_setting(check->section, "external-check command");
    const char *script =
        hap_text(check->hap, CONFIG_SCRIPTS_FOLDER "%s", basename(hap_argument(line, 0)));
    import_set(check->health, "check", "script");
    import_set(check->health, "script", script);
    import_set(check->health, "haproxy-arguments", "on");
    hap_report(check->hap, line ? line : option, IMPORT_TRANSLATED, "install the program as %s",
               script);
}

static void set_dialogue(struct check *check, const struct hap_line *option)
{
    struct hap *hap = check->hap;
    json_t *health = check->health;
    const char *user = hap_parameter(option, "user");
    if (hap_is(option->keyword, "option tcp-check")) {
        read_steps(check, "tcp-check ", read_tcp_step);
        if (*check->send)
            import_set(health, check->is_binary ? "send-hex" : "send",
                       check->is_binary ? check->send_hex : check->send);
    } else if (hap_is(option->keyword, "option redis-check")) {
        import_set(health, "send", "PING\r\n");
        import_set(health, "expect", "+PONG");
    } else if (hap_is(option->keyword, "option smtpchk")) {
        import_set(health, "expect", "220");
        hap_report(hap, option, IMPORT_TRANSLATED, "the check reads only the greeting");
    } else if (hap_is(option->keyword, "option ldap-check")) {
        // An anonymous BindRequest, and the result code `success` (RFC 4511 section 4.2).
        import_set(health, "send-hex", "300c 020101 6007 020103 0400 8000");
        import_set(health, "expect-hex", "0a0100");
    } else if (hap_is(option->keyword, "option pgsql-check")) {
        // A StartupMessage of protocol 3.0, and any Authentication message.
        user = user ? user : "";
        import_set(health, "send-hex",
                   hap_text(hap, "%08zx 00030000 7573657200 %s00 00", 15 + strlen(user),
                            hex_of(hap, user)));
        import_set(health, "expect-hex", "52000000");
    } else if (user) {
        // MySQL: HandshakeResponse41 without a password, COM_QUIT, and an OK packet of sequence 2.
        import_set(health, "send-hex",
                   hap_text(hap, "%02zx000001 00820000 00000001 21%046d %s00 00 0100000001",
                            34 + strlen(user), 0, hex_of(hap, user)));
        import_set(health, "expect-hex", "0000 02 00 0000");
    } else {
        import_set(health, "expect-hex", "0000 00 0a"); // MySQL's greeting of protocol 10
    }
}

// Returns one of the server's intervals, within Weir's range.
static uint64_t interval_of(struct hap *hap, const struct hap_line *line, const char *text,
                            uint64_t otherwise_ms)
{
    uint64_t ms = text ? hap_duration_ms(hap, line, text) : otherwise_ms;
    if (ms < 100 || ms > HAP_HOUR_MS)
        hap_report(hap, line, IMPORT_UNSUPPORTED, "Weir checks at intervals from 100 ms to 1 h");
    return ms < 100 ? 100 : ms > HAP_HOUR_MS ? HAP_HOUR_MS : ms;
}

static void set_timing(const struct check *check, const struct hap_line *line,
                       const json_t *options)
{
    struct hap *hap = check->hap;
    json_t *health = check->health;
    const char *rise = get_text(options, "rise");
    const char *fall = get_text(options, "fall");
    uint64_t ms = interval_of(hap, line, get_text(options, "inter"), 2000);
    hap_set_duration(health, "interval", ms, 2000);
    import_set_duration(health, "fast-interval",
                        interval_of(hap, line, get_text(options, "fastinter"), ms));
    hap_set_duration(health, "down-interval",
                     interval_of(hap, line, get_text(options, "downinter"), ms), ms);
    if (hap_setting(check->section, "timeout check"))
        ms = hap_timeout_ms(hap, check->section, "timeout check", 600000);
    import_set_duration(health, "timeout", ms < 10 ? 10 : ms > 600000 ? 600000 : ms);
    import_set(health, "rise", hap_is(rise, "2") ? NULL : rise);
    import_set(health, "fall", hap_is(fall, "3") ? NULL : fall);
}

void hap_health(struct hap *hap, const struct hap_section *section, const struct hap_line *line,
                const json_t *options, json_t *health)
{
    // A check on another port inherits neither TLS nor the PROXY protocol.
    const char *port = get_text(options, "port");
    bool has_proxy = get_text(options, "send-proxy") || get_text(options, "send-proxy-v2");
    struct check check = {
        .hap = hap,
        .section = section,
        .health = health,
        .send = "",
        .send_hex = "",
        .uses_tls = get_text(options, "check-ssl") ||
                    (get_text(options, "ssl") && !port && !get_text(options, "no-check-ssl")),
        .sends_proxy = get_text(options, "check-send-proxy") || (has_proxy && !port),
    };
    struct hap_line *option = NULL; // the last one counts
    struct hap_cursor cursor = {0};
    for (struct hap_line *at; (at = hap_next_line(section, &cursor));) {
        if (hap_is(at->keyword, CHECKS))
            option = at->is_off ? NULL : at;
    }
    import_set(health, "check", "tcp");
    import_set(health, "port", port);
    import_set(health, "host", get_text(options, "check-sni"));
    if (option) {
        option->is_used = true;
        if (hap_is(option->keyword, "option httpchk"))
            set_http(&check, option);
        else if (hap_is(option->keyword, "option external-check"))
            set_script(&check, option);
        else if (hap_is(option->keyword, "option ssl-hello-chk"))
            check.uses_tls = true;
        else
            set_dialogue(&check, option);
    }
    if (check.uses_tls && hap_is(get_text(health, "check"), "tcp")) {
        import_set(health, "check", "tls");
        for (const char *const *key =
                 (const char *const[]){"send", "send-hex", "expect", "expect-hex", NULL};
             *key; key++) {
            if (json_object_del(health, *key) == 0)
                hap_report(hap, line, IMPORT_UNSUPPORTED,
                           "over TLS, the check is only a handshake");
        }
    }
    if (option && check.sends_proxy != has_proxy && !get_text(health, "script"))
        hap_report(hap, line, IMPORT_UNSUPPORTED,
                   "Weir's check sends a PROXY header exactly if the traffic does");
    set_timing(&check, line, options);
}
