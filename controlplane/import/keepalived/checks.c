// Translates the health check of a `real_server`.
#include <strings.h>

#include "base/config/model/model.h"
#include "controlplane/import/keepalived/keepalived_priv.h"

#define HEX_DIGITS "0123456789abcdefABCDEF"

static void translate_http(struct import *import, const struct keepalived_statement *check,
                           json_t *health)
{
    const struct keepalived_statement *url = keepalived_next(check->children, "url");
    const struct keepalived_statement *found = keepalived_inherit(url ? url : check, "virtualhost");
    if (found)
        import_set(health, "host", found->words[1]);
    found = keepalived_child(url, "path");
    if (found && strcmp(keepalived_word(found, 1), "/") != 0)
        import_set(health, "path", found->words[1]);
    found = keepalived_child(url, "status_code");
    for (uint32_t i = 1; found && i < found->word_count; i++)
        import_add(health, "status", found->words[i]);
    found = keepalived_child(url, "digest");
    if (found)
        import_set(health, "body-md5", found->words[1]);
    found = keepalived_child(url, "regex");
    if (found && (keepalived_child(url, "regex_no_match") ||
                  strpbrk(keepalived_word(found, 1), "\\^$.|?*+()[{")))
        keepalived_report(import, found, IMPORT_UNSUPPORTED, "a check can only require plain text");
    else if (found)
        import_set(health, "body", found->words[1]);
}

static void translate_smtp(struct import *import, const struct keepalived_statement *check,
                           json_t *health)
{
    import_set(health, "expect", "220");
    keepalived_report(import, check, IMPORT_TRANSLATED, "Weir checks the greeting, without HELO");
}

// Joins groups of hexadecimal digits. An odd digit at the end of a group is a byte of its own.
static void set_hex(struct import *import, const struct keepalived_statement *statement,
                    json_t *health, const char *key)
{
    const char *hex = "";
    for (uint32_t i = 1; statement && i < statement->word_count; i++) {
        const char *group = statement->words[i];
        size_t even = strlen(group) & ~(size_t)1;
        hex = import_format(import, "%s%.*s%s%s", hex, (int)even, group, group[even] ? "0" : "",
                            group + even);
    }
    if (*hex && hex[strspn(hex, HEX_DIGITS)] == '\0')
        import_set(health, key, hex);
    else if (statement)
        keepalived_report(import, statement, IMPORT_UNSUPPORTED, "Weir needs the exact bytes");
}

static void translate_udp(struct import *import, const struct keepalived_statement *check,
                          json_t *health)
{
    set_hex(import, keepalived_child(check, "payload"), health, "send-hex");
    set_hex(import, keepalived_child(check, "require_reply"), health, "expect-hex");
}

// RFC 1035 section 4.1: a recursive query with one question. The reply repeats its ID.
static void translate_dns(struct import *import, const struct keepalived_statement *check,
                          json_t *health)
{
    static const char *const types[] = {[1] = "A",   [2] = "NS",   [5] = "CNAME", [6] = "SOA",
                                        [15] = "MX", [16] = "TXT", [28] = "AAAA"};
    const char *type_name = keepalived_word(keepalived_child(check, "type"), 1);
    size_t type = 6;
    for (size_t i = 0; i < COUNT_OF(types); i++)
        type = types[i] && strcasecmp(types[i], type_name) == 0 ? i : type;
    const char *name =
        import_format(import, ".%.253s", keepalived_word(keepalived_child(check, "name"), 1));
    const char *labels = "";
    for (; *name; name++) {
        size_t byte = *name == '.' ? strcspn(name + 1, ".") : (uint8_t)*name;
        labels = byte ? import_format(import, "%s%02zx", labels, byte) : labels;
    }
    import_set(
        health, "send-hex",
        import_format(import, "abcd 0100 0001 0000 0000 0000 %s00 %04zx 0001", labels, type));
    import_set(health, "expect-hex", "abcd");
    keepalived_report(import, check, IMPORT_TRANSLATED,
                      "any reply passes, also one with an error code");
}

static void translate_script(struct import *import, const struct keepalived_statement *check,
                             json_t *health)
{
    const struct keepalived_statement *path = keepalived_child(check, "misc_path");
    const json_t *command = keepalived_split(import, keepalived_word(path, 1));
    const char *program = json_string_value(json_array_get(command, 0));
    if (!path || !program) {
        keepalived_report(import, check, IMPORT_ERROR, "it needs `misc_path`");
        return;
    }
    const char *script = import_format(import, CONFIG_SCRIPTS_FOLDER "%s", basename(program));
    import_set(health, "script", script);
    import_report(import, path->place, IMPORT_TRANSLATED, "misc_path", "copy %s to %s", program,
                  script);
    if (path->word_count > 2)
        keepalived_report(import, path, IMPORT_UNSUPPORTED, "put the whole command in quotes");
    for (size_t i = 1; i < json_array_size(command); i++) {
        const char *argument = json_string_value(json_array_get(command, i));
        if (strcmp(argument, keepalived_word(check->parent, 1)) == 0)
            argument = "{address}";
        else if (strcmp(argument, keepalived_word(check->parent, 2)) == 0)
            argument = "{port}";
        import_add(health, "arguments", argument);
    }
}

static const struct check_type {
    const char *keyword, *name;
    uint32_t retries, retry_ms; // keepalived's defaults; 0 ms stands for `delay_loop`
    void (*translate)(struct import *import, const struct keepalived_statement *check,
                      json_t *health);
} check_types[] = {
    // Of several checks of one server, the first in this order is used.
    {"HTTP_GET", "http", 1, 3000, translate_http},
    {"SSL_GET", "https", 1, 3000, translate_http},
    {"MISC_CHECK", "script", 0, 0, translate_script},
    {"DNS_CHECK", "udp", 3, 0, translate_dns},
    {"SMTP_CHECK", "tcp", 1, 1000, translate_smtp},
    {"UDP_CHECK", "udp", 1, 1000, translate_udp},
    {"TCP_CHECK", "tcp", 1, 1000, NULL},
};

static void translate_timing(struct import *import, const struct keepalived_statement *check,
                             const struct check_type *type, json_t *health)
{
    uint64_t interval_ms =
        keepalived_number(import, keepalived_inherit(check, "delay_loop"), 1, 1000, 60000);
    uint64_t timeout_ms =
        keepalived_number(import, keepalived_inherit(check, "connect_timeout"), 1, 1000, 5000);
    if (type->translate == translate_script)
        timeout_ms = keepalived_number(import, keepalived_child(check, "misc_timeout"), 1, 1000,
                                       interval_ms);
    uint64_t retry_ms = keepalived_number(import, keepalived_inherit(check, "delay_before_retry"),
                                          1, 1000, type->retry_ms);
    import_set_duration(health, "interval", interval_ms);
    import_set_duration(health, "fast-interval", retry_ms ? retry_ms : interval_ms);
    import_set_duration(health, "timeout", timeout_ms ? timeout_ms : interval_ms);
    import_set_number(health, "rise", 1);
    import_set_number(
        health, "fall",
        1 + keepalived_number(import, keepalived_inherit(check, "retry"), 1, 1, type->retries));
}

json_t *keepalived_health(struct import *import, const struct keepalived_statement *server,
                          uint64_t port)
{
    json_t *health = import_keep(import, json_object());
    for (size_t i = 0; i < COUNT_OF(check_types); i++) {
        const struct check_type *type = &check_types[i];
        const struct keepalived_statement *check = keepalived_next(server->children, type->keyword);
        if (!check)
            continue;
        import_set(health, "check", type->name);
        uint64_t check_port =
            keepalived_number(import, keepalived_child(check, "connect_port"), 1, 1, port);
        if (check_port != port)
            import_set_number(health, "port", check_port);
        const struct keepalived_statement *address = keepalived_child(check, "connect_ip");
        if (address && strcmp(keepalived_word(address, 1), keepalived_word(server, 1)) != 0)
            keepalived_report(import, address, IMPORT_UNSUPPORTED,
                              "Weir checks the server's own address");
        if (type->translate)
            type->translate(import, check, health);
        translate_timing(import, check, type, health);
        break;
    }
    return health;
}
