// Translates sample expressions and log-format strings into templates.
#include <ctype.h>
#include <fnmatch.h>

#include "controlplane/import/haproxy/rules.h"

#define TEMPLATE_BYTES_MAX 8192

enum use {
    USE_VALUE,
    USE_ACL,
    USE_CONVERTED_ACL, // which would convert each of several values
};

static const struct hap_sample unknown = {.text = NULL};

void hap_bind(struct hap_scope *scope, const char *name, const char *value,
              const struct hap_condition *condition)
{
    struct hap_binding *binding = import_allocate(scope->hap->import, sizeof(*binding));
    *binding = (struct hap_binding){name, value, condition, scope->bindings};
    scope->bindings = binding;
}

static const char *resolve(const struct hap_scope *scope, const struct hap_binding *binding,
                           const char *name, size_t depth)
{
    struct hap *hap = scope->hap;
    while (binding && (fnmatch(binding->name, name, FNM_CASEFOLD) != 0 ||
                       !hap_and(hap, hap_if_term(hap, scope->known), binding->condition)))
        binding = binding->previous;
    if (!binding && *name == '{')
        return name;
    if (!binding) // a variable that no rule sets may come from Lua or an agent
        return depth > 0 ? "" : NULL;
    if (!binding->value || hap_implies(scope->known, binding->condition))
        return binding->value;
    const char *otherwise =
        depth < IMPORT_DEPTH_MAX ? resolve(scope, binding->previous, name, depth + 1) : NULL;
    return otherwise ? hap_spell_choice(hap, binding->condition, binding->value, otherwise) : NULL;
}

const char *hap_value(const struct hap_scope *scope, const char *name)
{
    return resolve(scope, scope->bindings, name, 0);
}

const char *hap_header_variable(struct hap *hap, const char *name)
{
    return strcasecmp(name, "host") == 0 ? "{authority}" : hap_text(hap, "{header:%s}", name);
}

const char *hap_literal(struct hap *hap, const char *text)
{
    char *escaped = import_allocate(hap->import, (2 * strlen(text)) + 1);
    for (char *out = escaped; *text;) {
        size_t length = 1;
        while (*text == '{' && text[length] &&
               (isalnum((uint8_t)text[length]) || strchr("_-.:", text[length])))
            length++;
        if (length > 1 && text[length] == '}')
            out += sprintf(out, "{%.*s}", (int)++length, text);
        else
            out = mempcpy(out, text, length);
        text += length;
    }
    return escaped;
}

const char *hap_replace(struct hap *hap, const char *from, const char *regex, const char *value,
                        const char *otherwise)
{
    if (!from || !value)
        return NULL;
    json_t *map = hap_object(hap);
    import_set(map, "from", from);
    import_set(map, "default", otherwise);
    hap_spell_entry(hap, map, &(struct hap_test){.match = HAP_REG}, regex, value);
    return hap_spell_map(hap, "replace", map);
}

enum hap_match hap_match_named(const char *name)
{
    static const char *const names[] = {"str", "beg", "end", "sub",   "dir",
                                        "dom", "reg", "ip",  "found", "bool"};
    for (enum hap_match match = HAP_STR; match <= HAP_BOOL; match++) {
        if (hap_is(name, names[match]))
            return match;
    }
    return HAP_UNKNOWN;
}

// Reads `name(a,"b")` and the comma after it, in place.
static struct hap_call read_call(char **text)
{
    struct hap_call call = {*text, {"", "", ""}, 0, HAP_UNKNOWN};
    char *in = *text + strcspn(*text, "(,");
    char separator = *in;
    bool has_arguments = separator == '(';
    if (*in)
        *in++ = '\0';
    for (size_t i = 0; has_arguments && separator && separator != ')' && i < HAP_ARGUMENTS_MAX;
         i++) {
        char *out = in;
        call.arguments[i] = out;
        call.count += i > 0 || *in != ')';
        for (char quote = '\0'; *in && (quote || !strchr(",)", *in)); in++) {
            if (*in == quote)
                quote = '\0';
            else if (!quote && strchr("\"'", *in))
                quote = *in;
            else
                *out++ = *in;
        }
        separator = *in;
        in += *in != '\0';
        *out = '\0';
    }
    if (has_arguments && separator != ')')
        call.name = "";
    *text = in + (has_arguments && *in == ',');
    return call;
}

static struct hap_call checked(struct hap *hap, const char *kind, const char *context,
                               struct hap_call call)
{
    if (!import_has_form(hap->import, hap_text(hap, "%s %s", kind, call.name), context,
                         call.arguments, call.count))
        call.name = "";
    return call;
}

// HAProxy finds nothing in a phase that precedes the data, so the forms name their phases.
struct hap_call hap_read_fetch(const struct hap_scope *scope, char **expression)
{
    static const char *const contexts[2][HAP_PHASES] = {
        {"connection", "connection", [HAP_CONTENT... HAP_PHASES - 1] = "tcp"},
        {"connection", "session", [HAP_CONTENT... HAP_REDIRECT] = "request", "response",
         "response"},
    };
    struct hap_call call = read_call(expression);
    const char *suffix = strrchr(call.name, '_');
    if (suffix && hap_match_named(suffix + 1) <= HAP_REG) {
        call.match = hap_match_named(suffix + 1);
        call.name = import_copy(scope->hap->import, call.name, (size_t)(suffix - call.name));
    }
    return checked(scope->hap, "fetch", contexts[scope->is_http][scope->phase], call);
}

const char *hap_header_value(const struct hap_scope *scope, const char *name, bool is_first,
                             bool is_address, const char *otherwise)
{
    struct hap *hap = scope->hap;
    const char *variable = hap_header_variable(hap, name);
    const char *text = hap_value(scope, variable);
    if (!text || hap_is(text, "{client}") || (!is_address && !strpbrk(text, "{,")))
        return text;
    const char *value = is_address ? "(?|([0-9.]+)(?::[0-9]+)?|([0-9a-fA-F:.]+))" : "([^,]*?)";
    json_t *map = hap_object(hap);
    import_set(map, "from", text);
    import_set(map, "default", otherwise);
    hap_spell_entry(hap, map, &(struct hap_test){.match = HAP_REG},
                    hap_text(hap, is_first ? "^%s\\s*(?:,|$)" : "(?:^|,)\\s*%s$", value), "{1}");
    const char *result = hap_spell_map(
        hap, hap_text(hap, "%s-%s", is_first ? "first" : "last", hap_lower(hap, name)), map);
    if (!is_first && !otherwise && hap_is(text, variable))
        import_set(import_map(hap->shared, "keys"), result, hap_text(hap, "last:%s", name));
    return result;
}

// An ACL tests all values of a header. Everything else reads the last one.
static struct hap_sample fetch_header(const struct hap_scope *scope, const struct hap_call *call,
                                      enum use use)
{
    static const struct hap_list values = {"(?:^|,)\\s*", "\\s*(?:,|$)", ",", false};
    const char *name = call->arguments[0];
    const char *position = call->arguments[1];
    struct hap_sample sample = {.text = hap_value(scope, hap_header_variable(scope->hap, name))};
    if (strcasecmp(name, "host") == 0) {
        sample.is_lowered = scope->lowers_host;
    } else if (*position || (use == USE_VALUE && !strstr(call->name, "fhdr"))) {
        sample.text = hap_header_value(scope, name, hap_is(position, "1"),
                                       strstr(call->name, "_ip") != NULL, NULL);
    } else if (use == USE_CONVERTED_ACL) {
        return unknown;
    } else if (!strstr(call->name, "fhdr")) {
        sample.list = &values;
    }
    return sample;
}

// An ACL tests every cookie or parameter of the name, and decodes none.
static struct hap_sample fetch_pair(const struct hap_scope *scope, const char *name, bool is_query,
                                    enum use use)
{
    struct hap *hap = scope->hap;
    const char *whole = is_query ? "{query}" : "{header:Cookie}";
    struct hap_sample sample = {.text = hap_value(scope, whole)};
    if (use == USE_VALUE && hap_is(sample.text, whole))
        return (struct hap_sample){
            .text = hap_text(hap, is_query ? "{query:%s}" : "{cookie:%s}", name)};
    struct hap_list *list = import_allocate(hap->import, sizeof(*list));
    name = import_regex_quote(hap->import, name);
    if (is_query)
        *list = (struct hap_list){hap_text(hap, "(?:^|[&;])%s=", name), "(?:[&;]|$)", "&;", true};
    else
        *list = (struct hap_list){hap_text(hap, "(?:^|[;,])\\s*%s\\s*=\\s*", name),
                                  "\\s*(?:[;,]|$)", ";,", true};
    sample.list = list;
    return use == USE_ACL ? sample : unknown;
}

static const char *fetch_target(const struct hap_scope *scope)
{
    const char *path = hap_value(scope, "{path}");
    const char *query = hap_value(scope, "{query}");
    if (hap_is(path, "{path}") && hap_is(query, "{query}"))
        return "{target}";
    if (!path || !query)
        return NULL;
    return hap_replace(scope->hap, query, ".", hap_text(scope->hap, "%s?%s", path, query), path);
}

static const char *fetch_base(const struct hap_scope *scope)
{
    const char *host = hap_value(scope, "{authority}");
    const char *path = hap_value(scope, "{path}");
    if (!scope->lowers_host && hap_is(host, "{authority}"))
        host = "{header:Host}";
    return host && path ? hap_text(scope->hap, "%s%s", host, path) : NULL;
}

// Returns the fetches that are one variable, or NULL.
static const char *fetch_variable(const struct hap_scope *scope, const char *name, enum use use)
{
    static const struct {
        const char *names, *variable;
        enum {
            BOUND,
            FIXED,
            LATE
        } kind; // rules can change it; they cannot; no route can test it
    } variables[] = {
        {"src", "{client}", BOUND},
        {"src_port", "{client_port}", BOUND},
        {"dst_port", "{port}", BOUND},
        {"path", "{path}", BOUND},
        {"query", "{query}", BOUND},
        {"ssl_fc_sni|req.ssl_sni|req_ssl_sni", "{sni}", FIXED},
        {"method|capture.req.method", "{method}", FIXED},
        {"capture.req.uri", "{target}", FIXED},
        {"capture.req.ver", "{protocol}", FIXED},
        {"unique-id|uuid", "{request_id}", LATE},
        {"be_name", "{backend}", LATE},
        {"srv_name", "{server}", LATE},
        {"http_auth_user", "{user}", LATE},
    };
    for (size_t i = 0; i < COUNT_OF(variables); i++) {
        if (hap_is(name, variables[i].names) && (variables[i].kind != LATE || use == USE_VALUE))
            return variables[i].kind == BOUND ? hap_value(scope, variables[i].variable)
                                              : variables[i].variable;
    }
    return NULL;
}

static const char *fetch_text(const struct hap_scope *scope, const struct hap_call *call,
                              enum use use)
{
    struct hap *hap = scope->hap;
    const char *name = call->name;
    if (hap_is(name, "url|pathq"))
        return fetch_target(scope);
    if (hap_is(name, "base"))
        return fetch_base(scope);
    if (hap_is(name, "var|capture.req.hdr"))
        return hap_value(scope, call->arguments[0]);
    if (hap_is(name, "str|int"))
        return hap_literal(hap, call->arguments[0]);
    if (hap_is(name, "bool"))
        return hap_is(call->arguments[0], "true|1") ? "1" : "0";
    if (hap_is(name, "ssl_fc"))
        return hap_spell_choice(hap, scope->is_tls, "1", "0");
    if (hap_is(name, "ssl_c_verify")) // an invalid certificate fails the handshake
        return hap_spell_choice(hap, scope->is_tls, "0", "");
    if (hap_is(name, "ssl_c_used"))
        return hap_spell_choice(hap, scope->is_tls,
                                hap_replace(hap, "{client_subject}", ".", "1", "0"), "");
    if (hap_is(name, "ssl_fc_alpn"))
        return hap_replace(hap, "{tls_version} {protocol}", ". HTTP/2", "h2", NULL);
    return fetch_variable(scope, name, use);
}

static struct hap_sample fetch(const struct hap_scope *scope, const struct hap_call *call,
                               enum use use)
{
    const char *name = call->name;
    bool reads_hello = hap_is(name, "req.ssl_sni|req_ssl_sni");
    if ((reads_hello && scope->is_tls) || (!scope->is_http && hap_is(name, "src_port|dst_port")))
        return unknown;
    scope->reads->hello |= reads_hello;
    if (hap_is(name, "var") && hap_in_response(scope) && !scope->is_backend)
        import_set(scope->reads->late, call->arguments[0], "");
    if (hap_is(name, "src") && !scope->reads->source)
        scope->reads->source = scope->line;
    if (hap_is(name, "unique-id|uuid"))
        hap_report(scope->hap, scope->line, IMPORT_TRANSLATED,
                   "the ID is the client's `X-Request-Id`, if it sends one");
    struct hap_sample sample = {.text = fetch_text(scope, call, use)};
    if (hap_is(name, "hdr|req.hdr|req.fhdr|hdr_ip|req.hdr_ip"))
        sample = fetch_header(scope, call, use);
    if (hap_is(name, "cook|req.cook|cookie|urlp|url_param"))
        sample = fetch_pair(scope, call->arguments[0], *name == 'u', use);
    sample.match = hap_is(name, "src|hdr_ip|req.hdr_ip")    ? HAP_IP
                   : hap_is(name, "ssl_fc|ssl_c_used|bool") ? HAP_BOOL
                   : call->match == HAP_UNKNOWN             ? HAP_STR
                                                            : call->match;
    sample.is_number = hap_is(name, "src_port|dst_port|ssl_c_verify|int");
    return sample;
}

static int compare_key_lengths(const void *a, const void *b)
{
    return (int)strcspn(*(const char *const *)b, " \t") -
           (int)strcspn(*(const char *const *)a, " \t");
}

static struct hap_sample convert_by_map(const struct hap_scope *scope, const struct hap_call *call,
                                        struct hap_sample input)
{
    struct hap *hap = scope->hap;
    const char *method = string_after(call->name, "map_");
    struct hap_test test = {.ignores_case = input.is_lowered};
    if (method)
        test.match = hap_match_named(method);
    const json_t *lines = hap_read_list(hap, scope->line, call->arguments[0]);
    if (!lines)
        return unknown;
    size_t count = json_array_size(lines);
    const char **sorted = (const char **)import_allocate(hap->import, count * sizeof(*sorted));
    for (size_t i = 0; i < count; i++)
        sorted[i] = json_string_value(json_array_get(lines, i));
    if (test.match == HAP_BEG) // HAProxy takes the longest prefix
        qsort((void *)sorted, count, sizeof(*sorted), compare_key_lengths);
    json_t *map = hap_object(hap);
    json_t *seen = hap_object(hap);
    import_set(map, "from", input.text);
    import_set(map, "default", *call->arguments[1] ? hap_literal(hap, call->arguments[1]) : NULL);
    for (size_t i = 0; i < count; i++) {
        const char *key = import_copy(hap->import, sorted[i], strcspn(sorted[i], " \t"));
        const char *value = sorted[i] + strlen(key);
        if (!get_text(seen, key))
            hap_spell_entry(hap, map, &test, key, hap_literal(hap, value + strspn(value, " \t")));
        import_set(seen, key, "");
    }
    // Without a sample, HAProxy does not get as far as the default.
    if (*call->arguments[1] && !hap_is(input.text, "{authority}|{host}|{path}|{client}"))
        hap_spell_entry(hap, map, &(struct hap_test){.match = HAP_STR}, "", "");
    return (struct hap_sample){.text = hap_spell_map(hap, basename(call->arguments[0]), map),
                               .map = map};
}

static const char *convert_by_field(struct hap *hap, const struct hap_call *call, const char *input)
{
    const char *position = call->arguments[0];
    const char *delimiter = call->arguments[1];
    const char *regex =
        hap_is(call->name, "word")
            ? hap_text(hap, "^\\%1$s*(?:[^\\%1$s]+\\%1$s+){%2$d}([^\\%1$s]+)", delimiter,
                       *position - '1')
            : hap_text(hap, "^(?:[^\\%1$s]*\\%1$s){%2$d}([^\\%1$s]*)", delimiter, *position - '1');
    return hap_replace(hap, input, regex, "{1}", NULL);
}

static const char *convert_by_regsub(struct hap *hap, const struct hap_call *call,
                                     const char *input)
{
    const char *regex = call->arguments[0];
    const char *flags = call->arguments[2];
    return hap_replace(
        hap, input,
        hap_text(hap, "^(.*?)(?%s:%s)(?<rest>.*)", strchr(flags, 'i') ? "i" : "", regex),
        hap_text(hap, "{1}%s{capture:rest}", hap_literal(hap, call->arguments[1])), input);
}

static struct hap_sample convert(const struct hap_scope *scope, const struct hap_call *call,
                                 struct hap_sample input)
{
    struct hap *hap = scope->hap;
    struct hap_sample output = {.is_lowered = input.is_lowered};
    bool cuts_port = hap_is(call->name, "host_only") ||
                     (hap_is(call->name, "field|word") && hap_is(call->arguments[0], "1") &&
                      hap_is(call->arguments[1], ":"));
    if (hap_is(call->name, "lower")) {
        input.is_lowered = true;
        return input;
    }
    if (hap_is(call->name, "map") || string_after(call->name, "map_"))
        return convert_by_map(scope, call, input);
    if (cuts_port && hap_is(input.text, "{authority}"))
        output.text = "{host}";
    else if (hap_is(call->name, "field|word"))
        output.text = convert_by_field(hap, call, input.text);
    else if (hap_is(call->name, "regsub"))
        output.text = convert_by_regsub(hap, call, input.text);
    else if (hap_is(call->name, "iif") && hap_is(input.text, "0|1"))
        output.text = hap_literal(hap, call->arguments[*input.text == '0']);
    else if (hap_is(call->name, "iif"))
        output.text = hap_replace(hap, input.text, "[^0]", hap_literal(hap, call->arguments[0]),
                                  hap_literal(hap, call->arguments[1]));
    return output;
}

struct hap_sample hap_sample(const struct hap_scope *scope, const char *expression, bool is_acl)
{
    char *rest = hap_text(scope->hap, "%s", expression);
    struct hap_call call = hap_read_fetch(scope, &rest);
    enum use use = !is_acl ? USE_VALUE : hap_is(rest, "|lower") ? USE_ACL : USE_CONVERTED_ACL;
    struct hap_sample sample = fetch(scope, &call, use);
    while (*rest && sample.text) {
        struct hap_call converter = checked(scope->hap, "converter", "sample", read_call(&rest));
        sample = convert(scope, &converter, sample);
        sample.match = call.match == HAP_UNKNOWN ? HAP_STR : call.match;
    }
    return sample;
}

// `*format` follows a percent sign.
static struct hap_sample read_alias(const struct hap_scope *scope, const char **format)
{
    static const char *const aliases[][2] = {
        {"ci", "src"},    {"cp", "src_port"},        {"fp", "dst_port"},
        {"b", "be_name"}, {"s", "srv_name"},         {"ID", "unique-id"},
        {"HM", "method"}, {"HU", "capture.req.uri"}, {"HV", "capture.req.ver"},
    };
    const char *start = *format;
    while (isalpha((uint8_t)**format))
        ++*format;
    const char *name = import_copy(scope->hap->import, start, (size_t)(*format - start));
    for (size_t i = 0; i < COUNT_OF(aliases); i++) {
        if (hap_is(name, aliases[i][0]))
            return hap_sample(scope, aliases[i][1], false);
    }
    return unknown;
}

static struct hap_sample read_part(const struct hap_scope *scope, const char **format,
                                   bool has_groups)
{
    struct hap *hap = scope->hap;
    const char *start = *format;
    size_t length = 1;
    if (string_after(start, "%[")) {
        for (size_t depth = 0; start[length] && (depth || start[length] != ']'); length++)
            depth += (size_t)((start[length] == '(') - (start[length] == ')'));
        if (!start[length])
            return unknown;
        *format += length + 1;
        return hap_sample(scope, import_copy(hap->import, start + 2, length - 2), false);
    }
    if (string_after(start, "%%") || (has_groups && *start == '\\' && isdigit((uint8_t)start[1]))) {
        *format += 2;
        return (struct hap_sample){.text = *start == '%' ? "%" : hap_text(hap, "{%c}", start[1])};
    }
    if (*(*format)++ == '%')
        return read_alias(scope, format);
    *format += strcspn(*format, "%\\");
    return (struct hap_sample){
        .text = hap_literal(hap, import_copy(hap->import, start, (size_t)(*format - start)))};
}

struct hap_sample hap_format(const struct hap_scope *scope, const char *format, bool has_groups)
{
    struct hap_sample whole = {.text = ""};
    while (*format) {
        struct hap_sample part = read_part(scope, &format, has_groups);
        if (!part.text || strlen(whole.text) + strlen(part.text) > TEMPLATE_BYTES_MAX)
            return unknown;
        whole.map = *whole.text ? NULL : part.map;
        whole.text = hap_text(scope->hap, "%s%s", whole.text, part.text);
        whole.is_lowered |= part.is_lowered;
    }
    return whole;
}
