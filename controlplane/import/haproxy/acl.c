// Translates ACLs and the conditions of rules (section 7 of HAProxy's manual).
#include <arpa/inet.h>

#include "base/wire/ip.h"
#include "controlplane/import/haproxy/rules.h"

static const struct hap_condition *unknown(const struct hap_scope *scope, const char *expression)
{
    return hap_unknown(scope->hap, hap_text(scope->hap, "this test of `%s`", expression));
}

// Accepts a dotted mask, and clears the host bits. Returns NULL for a host name.
static const char *network_of(struct hap *hap, const char *pattern)
{
    const char *slash = strchr(pattern, '/');
    struct in_addr mask;
    struct ip_prefix prefix;
    if (!slash)
        return ip_parse(pattern, &prefix.address) == ERROR_NONE ? pattern : NULL;
    if (inet_pton(AF_INET, slash + 1, &mask) == 1 &&
        !(~ntohl(mask.s_addr) & (~ntohl(mask.s_addr) + 1)))
        pattern = hap_text(hap, "%.*s/%d", (int)(slash - pattern), pattern,
                           __builtin_popcount(mask.s_addr));
    if (ip_prefix_parse(pattern, &prefix) != ERROR_NONE)
        return NULL;
    prefix.address = ip_prefix_edge(&prefix, false);
    return ip_prefix_format(&prefix, import_allocate(hap->import, IP_PORT_TEXT_SIZE));
}

static bool has_patterns(struct hap *hap, const char *type, const char **words)
{
    return import_has_form(hap->import, "patterns", type, words, hap_count(words));
}

// Appends the patterns that follow the flags. Returns false if a file cannot be read.
static bool read_patterns(const struct hap_scope *scope, const char **words, bool is_number,
                          struct hap_test *test)
{
    while (*words && **words == '-') {
        const char *flag = hap_next(&words);
        if (hap_is(flag, "--"))
            break;
        const char *value = hap_is(flag, "-m|-u|-f") ? hap_next(&words) : NULL;
        test->ignores_case |= hap_is(flag, "-i");
        if (hap_is(flag, "-m") && !hap_is(value, "int"))
            test->match = hap_match_named(value);
        if (hap_is(flag, "-f") &&
            json_array_extend(test->patterns, hap_read_list(scope->hap, scope->line, value)) != 0)
            return false;
    }
    for (words += is_number && hap_is(*words, "eq"); *words && **words; words++)
        json_array_append_new(test->patterns, json_string_nocheck(*words));
    return true;
}

static bool can_match(struct hap *hap, const struct hap_test *test, const char *pattern,
                      bool is_lowered)
{
    return test->match >= HAP_REG ||
           ((!test->list || !strpbrk(pattern, test->list->separators)) &&
            (!is_lowered || test->ignores_case || strcmp(pattern, hap_lower(hap, pattern)) == 0));
}

bool hap_normalize(struct hap *hap, struct hap_test *test, bool is_lowered)
{
    json_t *patterns = hap_array(hap);
    json_t *seen = hap_object(hap);
    bool has_query = false, has_host = false;
    for (size_t i = 0; i < json_array_size(test->patterns); i++) {
        const char *pattern = json_string_value(json_array_get(test->patterns, i));
        if (test->match == HAP_IP)
            pattern = network_of(hap, hap_is(pattern, "localhost") ? "127.0.0.1" : pattern);
        if (!pattern)
            return false;
        has_query |= strchr(pattern, '?') != NULL;
        has_host |= *pattern != '/';
        if (!get_text(seen, pattern) && can_match(hap, test, pattern, is_lowered))
            json_array_append_new(patterns, json_string_nocheck(pattern));
        import_set(seen, pattern, "");
    }
    test->patterns = patterns;
    test->ignores_case |= is_lowered || hap_is(test->subject, "{host}");
    if (hap_is(test->subject, "{authority}") && !test->ignores_case) // it is in lower case
        test->subject = "{header:Host}";
    if (hap_is(test->subject, "{target}") && test->match <= HAP_BEG && has_host)
        return false; // Weir does not keep the absolute form
    if (hap_is(test->subject, "{target}") && test->match == HAP_BEG && !has_query)
        test->subject = "{path}";
    if (test->match == HAP_FOUND && test->list && test->list->is_named) {
        test->match = HAP_BEG;
        json_array_append_new(patterns, json_string(""));
    }
    // Of a header with several lines, only a list finds each address.
    return hap_can_spell(hap, test) &&
           (test->match != HAP_IP || !string_after(test->subject, "{header:"));
}

const struct hap_condition *hap_if_text(struct hap *hap, const char *subject, enum hap_match match,
                                        const char *pattern)
{
    struct hap_test test = {.match = match, .subject = subject, .patterns = hap_array(hap)};
    if (match == HAP_FOUND && !strchr(subject, '{'))
        return *subject ? &hap_always : NULL;
    if (pattern)
        json_array_append_new(test.patterns, json_string_nocheck(pattern));
    return hap_if(hap, test);
}

// Returns true if a number matches integer patterns, such as `80 443`, `400:499` or `ge 500`.
static bool matches_number(const char **words, long number)
{
    const char *comparison = "eq";
    for (; *words; words++) {
        if (hap_is(*words, "eq|ge|gt|le|lt"))
            comparison = *words;
        if (!strspn(*words, "0123456789:"))
            continue;
        char *end;
        long first = strtol(*words, &end, 10);
        long last = *end && end[1] ? strtol(end + 1, NULL, 10) : first;
        if (number < first
                ? hap_is(comparison, "le|lt")
                : hap_is(comparison, number > last && !hap_is(end, ":") ? "ge|gt" : "eq|ge|le"))
            return true;
    }
    return false;
}

static const struct hap_condition *test_status(struct hap *hap, const char **words)
{
    bool matches[HAP_STATUS_END] = {false};
    for (long status = 200; status < HAP_STATUS_END; status++)
        matches[status] = matches_number(words, status);
    struct hap_test test = {
        .match = HAP_STATUS, .subject = "status", .patterns = hap_statuses(hap, matches)};
    return json_array_size(test.patterns) ? hap_if(hap, test) : NULL;
}

static const struct hap_condition *test_sample(const struct hap_scope *scope,
                                               const char *expression, const char **words)
{
    struct hap *hap = scope->hap;
    struct hap_sample sample = hap_sample(scope, expression, true);
    struct hap_test test = {.match = sample.match,
                            .subject = sample.text,
                            .patterns = hap_array(hap),
                            .list = sample.list};
    bool is_address = sample.match == HAP_IP || (hap_is(words[0], "-m") && hap_is(words[1], "ip"));
    const char *type = sample.is_number           ? "number"
                       : is_address               ? "address"
                       : sample.match == HAP_BOOL ? "boolean"
                                                  : "text";
    if (!sample.text || !(has_patterns(hap, type, words) || (string_after(expression, "var(") &&
                                                             has_patterns(hap, "boolean", words))))
        return unknown(scope, expression);
    if (!read_patterns(scope, words, sample.is_number, &test) ||
        !hap_normalize(hap, &test, sample.is_lowered))
        return unknown(scope, expression);
    if (test.match == HAP_FOUND && string_after(expression, "str(") && !strchr(expression, ','))
        return &hap_always;
    if (!*sample.text || (test.match <= HAP_IP && json_array_size(test.patterns) == 0))
        return NULL;
    return hap_if(hap, test);
}

// Translates the counts that only ask whether a header is present.
static const struct hap_condition *test_count(const struct hap_scope *scope, const char *expression,
                                              const char **words)
{
    bool if_present = matches_number(words, 1);
    if (if_present == matches_number(words, 0) || if_present != matches_number(words, 2) ||
        if_present != matches_number(words, INT32_MAX))
        return unknown(scope, expression);
    const struct hap_condition *found =
        test_sample(scope, hap_text(scope->hap, "hdr%s", strchr(expression, '(')),
                    (const char *[]){"-m", "found", NULL});
    return if_present ? found : hap_not(scope->hap, found);
}

// Weir relays no other handshake message than a ClientHello, and does not read its version.
static bool asks_for_hello(struct hap *hap, const char *name, const char **words)
{
    if (!hap_is(name, "req.ssl_hello_type|req_ssl_hello_type|req.ssl_ver|req_ssl_ver"))
        return false;
    return has_patterns(hap, "presence", words) ||
           (strstr(name, "hello") ? has_patterns(hap, "range", words) && matches_number(words, 1)
                                  : has_patterns(hap, "version", words));
}

const struct hap_condition *hap_acl(const struct hap_scope *scope, const char **words)
{
    struct hap *hap = scope->hap;
    const char *expression = hap_next(&words);
    char *converters = hap_text(hap, "%s", expression);
    struct hap_call call = hap_read_fetch(scope, &converters);
    const char *name = *converters ? "" : call.name;
    if (hap_is(expression, "wait_end")) {
        hap_report(hap, scope->line, IMPORT_UNSUPPORTED, "Weir does not wait for `inspect-delay`");
        return &hap_always;
    }
    if (hap_is(name, "always_true|always_false|req.proto_http|req_proto_http") && !*words)
        return hap_is(name, "always_false") ? NULL : &hap_always;
    if (hap_is(name, "ssl_fc") && !*words)
        return scope->is_tls;
    if (!scope->is_tls && asks_for_hello(hap, name, words))
        return hap_if_text(hap, "{protocol}", HAP_STR, "tls");
    bool is_range = has_patterns(hap, "range", words);
    if (is_range && hap_is(name, "dst_port") && scope->port != UINT32_MAX)
        return matches_number(words, scope->port) ? &hap_always : NULL;
    if (is_range && hap_is(name, "status"))
        return test_status(hap, words);
    if (is_range && hap_is(name, "hdr_cnt|req.hdr_cnt"))
        return test_count(scope, expression, words);
    const struct hap_condition *gate = *name ? hap_gate_condition(scope, &call, words) : NULL;
    return gate ? gate : test_sample(scope, expression, words);
}

static const struct hap_condition *test_predefined(const struct hap_scope *scope, const char *name)
{
    static const char *acls[][5] = {
        {"TRUE", "always_true"},
        {"WAIT_END", "wait_end"},
        {"FALSE", "always_false"},
        {"HTTP", "req.proto_http"},
        {"LOCALHOST", "src", "127.0.0.0/8", "::1"},
        {"METH_GET", "method", "GET", "HEAD"},
        {"HTTP_1.0", "capture.req.ver", "HTTP/1.0"},
        {"HTTP_1.1", "capture.req.ver", "HTTP/1.1"},
        {"HTTP_2.0", "capture.req.ver_beg", "HTTP/2"},
        {"HTTP_CONTENT", "hdr_reg(content-length)", "[1-9]"},
    };
    for (size_t i = 0; i < COUNT_OF(acls); i++) {
        if (hap_is(name, acls[i][0]))
            return hap_acl(scope, &acls[i][1]);
    }
    if (hap_is(string_after(name, "METH_"), "CONNECT|DELETE|HEAD|OPTIONS|POST|PUT|TRACE"))
        return hap_acl(scope, (const char *[]){"method", string_after(name, "METH_"), NULL});
    return hap_unknown(scope->hap, hap_text(scope->hap, "the unknown ACL `%s`", name));
}

static const struct hap_condition *test_named(const struct hap_scope *scope, const char *name)
{
    struct hap_line *line = hap_setting(scope->section, hap_text(scope->hap, "acl %s", name));
    const struct hap_condition *result = line ? NULL : test_predefined(scope, name);
    for (; line && !scope->hap->import->failed; line = line->previous) {
        const char **words = line->arguments;
        hap_next(&words);
        line->is_used = true;
        result = hap_or(scope->hap, hap_acl(scope, words), result);
    }
    return result;
}

// `*words` follows the opening brace.
static const struct hap_condition *test_anonymous(const struct hap_scope *scope,
                                                  const char ***words)
{
    size_t count = 0;
    while ((*words)[count] && !hap_is((*words)[count], "}"))
        count++;
    const char **inner =
        (const char **)import_allocate(scope->hap->import, (count + 1) * sizeof(*inner));
    for (size_t i = 0; i < count; i++)
        inner[i] = hap_next(words);
    if (!*hap_next(words))
        hap_report(scope->hap, scope->line, IMPORT_ERROR, "`}` is missing");
    return hap_acl(scope, inner);
}

const struct hap_condition *hap_line_condition(const struct hap_scope *scope)
{
    struct hap *hap = scope->hap;
    const struct hap_condition *any = NULL;
    const struct hap_condition *all = &hap_always;
    bool negates = false;
    hap->place = scope->line->place;
    for (const char **words = scope->line->condition; words && *words;) {
        const char *word = hap_next(&words);
        for (; *word == '!'; word++)
            negates = !negates;
        if (strcmp(word, "||") == 0 || strcasecmp(word, "or") == 0) {
            any = hap_or(hap, any, all);
            all = &hap_always;
        } else if (*word) {
            const struct hap_condition *acl =
                hap_is(word, "{") ? test_anonymous(scope, &words) : test_named(scope, word);
            all = hap_and(hap, all, negates ? hap_not(hap, acl) : acl);
            negates = false;
        }
    }
    any = hap_or(hap, any, all);
    return scope->line->is_unless ? hap_not(hap, any) : any;
}

const char *hap_describe(const struct hap_test *test)
{
    return test->match == HAP_UNKNOWN ? test->subject
                                      : "this use of a login, a counter or a status";
}

const struct hap_condition *hap_decidable(const struct hap_scope *scope,
                                          const struct hap_condition *condition)
{
    if (!condition)
        return NULL;
    const struct hap_condition *rest = hap_decidable(scope, condition->next);
    const struct hap_test *test = hap_find_from(condition->term, HAP_STATUS);
    if (!test)
        return hap_or(scope->hap, hap_if_term(scope->hap, condition->term), rest);
    hap_report(scope->hap, scope->line, IMPORT_UNSUPPORTED, "cannot translate %s",
               hap_describe(test));
    return rest;
}
