// The rule language, from the text of a rule to the verdict.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "dataplane/stream/filter/waf/engine/waf.h"
#include "tests/files.h"
#include "tests/test.h"

#define FOR_EACH(row, rows)                                                                      \
    for (__typeof__(&(rows)[0]) row = (rows); (row) < (rows) + sizeof(rows) / sizeof((rows)[0]); \
         (row)++)
#define FORM      "application/x-www-form-urlencoded"
#define CORE_FILE "REQUEST-932-X.conf"
#define DENY_X    "SecRule ARGS '@streq x' id:9,deny,tag:t,msg:m\n"

static char directory[] = "/tmp/weir-waf-XXXXXX", message[ERRBUF_SIZE];
static struct waf_rules *rules;
static struct waf_policy *policy;
static struct waf_scratch *scratch;
static struct waf_result result;
static const char *path = "rules", *content_type = FORM;
static struct waf_files files = {.paths = &path, .count = 1};
static enum waf_body_state body_state;

static void unload(void)
{
    waf_policy_destroy(policy);
    waf_rules_release(rules);
    policy = NULL;
    rules = NULL;
}

static bool try_load(const char *text, struct waf_policy_options options)
{
    unload();
    write_file("rules", text);
    if (waf_rules_load(&files, &rules, message) ||
        waf_policy_create(rules, &options, &policy, message))
        return false;
    for (waf_policy_compile(policy); waf_rules_are_compiling(rules);)
        usleep(100);
    return true;
}

static void load(const char *text)
{
    if (!try_load(text, (struct waf_policy_options){0}))
        fail_msg("%s: %s", text, message);
}

// Posts a body. Returns the IDs that matched, followed by the status if the request is blocked.
static const char *inspect(const char *body, enum waf_effort effort)
{
    static char summary[1024];
    const struct waf_header headers[] = {
        {span_of_string("Content-Type"), span_of_string(content_type)},
        {span_of_string("Cookie"), span_of_string("c=1")}};
    const struct waf_request request = {.method = span_of_string("POST"),
                                        .target = span_of_string("/d/f%20g?q=7"),
                                        .protocol = span_of_string("HTTP/1.1"),
                                        .headers = headers,
                                        .header_count = 2,
                                        .body_state = body_state,
                                        .body = span_of_string(body)};
    waf_inspect(policy, scratch, &request, effort, &result);
    char *end = stpcpy(summary, "");
    for (uint32_t i = 0; i < result.match_count; i++)
        end += snprintf(end, 12, "%s%u", i ? " " : "", result.matches[i].rule->id);
    if (result.verdict == WAF_BLOCK)
        snprintf(end, 12, " -> %u", result.status);
    return summary;
}

static void expect(const char *text, const char *body, const char *expected)
{
    const char *summary = inspect(body, WAF_QUICK);
    if (strcmp(summary, expected) != 0)
        fail_msg("%s\non %s: \"%s\", and not \"%s\"", text, body, summary, expected);
}

static void each_operator_tells_two_values_apart(void **unused)
{
    static const char *const rows[][3] = {
        {"^a.b$", "v=a%0ab", "v=ab"},
        {"!@rx ^\\d+$", "v=1a", "v=12"},
        {"@rx (a|b)\\1(?!c)", "v=bb", "v=abbc"},
        {"@rx ^%{ARGS.q}$", "v=7", "v=8"},
        {"@rx ^$", "v=", "v=a"},
        {"@pm one two", "v=aTWOb", "v=tw"},
        {"@pmFromFile list", "v=x192.0.2.1", "v=#+comment"},
        {"@streq a", "v=a", "v=A"},
        {"@contains bc", "v=abcd", "v=b"},
        {"@containsWord b", "v=ab+b", "v=ab+b_"},
        {"@beginsWith ab", "v=abc", "v=a"},
        {"@endsWith bc", "v=abc", "v=bcd"},
        {"@within GET PUT", "v=PUT", "v=POST"},
        {"@eq 0", "v=text", "v=1"},
        {"@ge 5", "v=5", "v=4"},
        {"@gt 5", "v=99999999999999999999", "v=5"},
        {"@le -1", "v=-1", "v=0"},
        {"@lt %{ARGS.q}", "v=6", "v=7"},
        {"@ipMatch 10.0.0.0/8,2001:db8::/32", "v=2001:db8::1", "v=11.0.0.1"},
        {"@ipMatchFromFile list", "v=192.0.2.1", "v=192.0.2.2"},
        {"@validateByteRange 9, 97-122", "v=a%00", "v=az%09"},
        {"@validateUrlEncoding", "v=%25z1", "v=%2541"},
        {"@validateUtf8Encoding", "v=%c0%af", "v=%c3%a9"},
        {"@detectSQLi", "v=1'+or+'1'='1", "v=it's"},
        {"@detectXSS", "v=<script>", "v=1<2"},
        {"@unconditionalMatch", "v=", ""},
        {"!@noMatch", "v=", ""},
    };
    write_file("list", "# comment\n\n\ufeff192.0.2.1\u00a0\r\n");
    FOR_EACH (row, rows) {
        char text[256];
        snprintf(text, sizeof(text), "SecRule ARGS_POST \"%s\" id:1", (*row)[0]);
        load(text);
        expect(text, (*row)[1], "1");
        expect(text, (*row)[2], "");
    }
}

static const char *first_message(void)
{
    static char text[256];
    char *end = text;
    for (uint32_t i = 0; i < result.matches[0].part_count; i++) {
        const struct waf_message_part *part = &result.matches[0].parts[i];
        end = mempcpy(end, part->text.data, part->text.size);
        end = mempcpy(end, part->macro.data.data, part->macro.data.size);
    }
    *end = '\0';
    return text;
}

static void variables_have_the_parts_of_the_request(void **unused)
{
    load("SecAction "
         "\"id:1,msg:'%{REQUEST_LINE}|%{REQUEST_URI}|%{REQUEST_BASENAME}|%{ARGS_GET_NAMES}|"
         "%{ARGS_POST.A}|%{REQUEST_COOKIES.c}|%{REQUEST_BODY}|%{ARGS_COMBINED_SIZE}|%{RULE.id}'\"");
    inspect("a=b+c", WAF_QUICK);
    assert_string_equal(first_message(),
                        "POST /d/f%20g?q=7 HTTP/1.1|/d/f g?q=7|f g|q|b c|1|a=b+c|6|1");
}

static void actions_and_directives_decide_the_verdict(void **unused)
{
    static const char *const rows[][2] = {
        {DENY_X "SecAction id:1", "9 -> 403"},
        {DENY_X "SecAction id:1,phase:1,drop,status:429", "1 -> 429"},
        {"SecAction id:1,redirect:/a,nolog", " -> 302"},
        {"SecAction id:1,block\nSecDefaultAction phase:2,deny,status:418\nSecAction "
         "id:2,pass\nSecAction id:3,block",
         "1 2 3 -> 418"},
        {"SecDefaultAction phase:2,pass,t:uppercase\nSecRule ARGS X id:1\nSecRule ARGS X "
         "id:2,t:none",
         "1"},
        {"SecRule ARGS x id:1,t:uppercase\nSecRule ARGS x id:2,t:uppercase,multiMatch", "2"},
        {"SecRule ARGS x id:1,phase:1", ""},
        {"SecRule &ARGS '@eq 3' id:1\nSecRule ARGS|!ARGS:/^[aq]/ . id:2", "1 2"},
        {"SecAction id:1,phase:1,allow\n" DENY_X, "1"},
        {"SecAction id:1,phase:1,allow:phase\nSecAction id:2,phase:1\n" DENY_X, "1 9 -> 403"},
        {"SecAction id:1,skip:1\n" DENY_X "SecAction id:2", "1 2"},
        {"SecAction id:1,skipAfter:E\n" DENY_X "SecMarker E\nSecAction id:2", "1 2"},
        {"SecRule ARGS x id:1,deny,chain\nSecRule ARGS none", ""},
        {"SecRule ARGS y(.) id:1,capture,chain\nSecRule TX:1 ^z$", "1"},
        {"SecRule ARGS . id:1,nolog,setvar:tx.n=+2\nSecRule TX:N '@eq 6' "
         "id:2,setvar:!tx.n\nSecRule &TX:n '@eq 0' id:3",
         "2 3"},
        {"SecAction id:1,ctl:ruleEngine=Off\n" DENY_X, "1"},
        {"SecAction id:1,ctl:ruleEngine=DetectionOnly\n" DENY_X, "1 9"},
        {"SecAction id:1,ctl:ruleRemoveById=8-9\n" DENY_X, "1"},
        {"SecAction id:1,ctl:ruleRemoveTargetByTag=t;ARGS:a\n" DENY_X, "1"},
        {"SecAction id:1,ctl:ruleRemoveTargetByTag=t;ARGS:b\n" DENY_X, "1 9 -> 403"},
        {"SecAction id:1,phase:1,ctl:requestBodyAccess=Off\n" DENY_X, "1"},
        {"SecAction id:1,phase:1,ctl:requestBodyProcessor=JSON\nSecRule REQBODY_ERROR 1 id:2",
         "1 2"},
        {"SecRuleRemoveById 3 9\n" DENY_X, ""},
        {DENY_X "SecRuleRemoveByMsg m", ""},
        {DENY_X "SecRuleUpdateTargetById 9 !ARGS:a", ""},
        {DENY_X "SecRuleUpdateActionById 9 pass", "9"},
        {"# a comment\rInclude list\r", "9 -> 403"},
        {"IncludeOptional none*\r\nInclude \\\r\n li?t\r\n", "9 -> 403"},
    };
    write_file("list", DENY_X);
    FOR_EACH (row, rows) {
        load((*row)[0]);
        expect((*row)[0], "a=x&b=yz", (*row)[1]);
    }
}

static void an_error_names_its_line(void **unused)
{
    static const char *const rows[][2] = {
        {"# a\nSecAction \\\n id:1\nSecRul", "rules:4: unknown directive"},
        {"SecRule ARG x id:1", "rules:1: unknown variable"},
        {"SecRule ARGS @x id:1", "rules:1: unknown operator"},
        {"SecRule ARGS ( id:1", "rules:1: invalid regular expression"},
        {"SecAction id:1,t:x", "rules:1: unknown transformation"},
        {"SecAction id:1,denny", "rules:1: unknown action"},
        {"SecAction \"id:1", "rules:1: a quote"},
        {"SecAction deny", "rules:1: the rule has no id"},
        {DENY_X DENY_X, "rules:2: the id 9 is already used at rules:1"},
        {"SecAction id:1,chain", "rules:1: a rule with 'chain'"},
        {"SecMarker E\nSecAction id:1,skipAfter:E", "rules:2: no SecMarker"},
        {"SecRuleEngine DetectionOnly", "rules:1: SecRuleEngine"},
        {"Include none", "rules:1: cannot read none"},
        {"Include rules", "rules:1: files are included"},
        {"SecRule ARGS '@ipMatchF list' id:1", "list:2: the entry has a stray quote"},
    };
    write_file("list", "'192.0.2.1'\r\"192.0.2.2");
    FOR_EACH (row, rows) {
        assert_false(try_load((*row)[0], (struct waf_policy_options){0}));
        if (!strstr(message, (*row)[1]))
            fail_msg("%s: %s", (*row)[0], message);
    }
}

static void an_unsupported_rule_is_listed_and_does_not_run(void **unused)
{
    static const char *const rows[][2] = {
        {"SecAction id:1,phase:4,deny", "request phases"},
        {"SecAction id:1,deny,exec:a", "exec"},
        {"SecRule ARGS x id:1,deny,chain\nSecRule &IP:a 0", "persistent"},
        {"SecRule ARGS !@rbl id:1,deny", "@rbl"},
        {"SecAuditEngine On", "no effect"},
        {"IncludeOptional none/*.conf", "no file matches none/*.conf"},
        {"SecRule ARGS x id:1,phase:1,deny,chain\nSecRule XML:/*|ARGS_POST x", "write phase:2"},
        {"SecAction id:932100,phase:4", "request phases"},
    };
    FOR_EACH (row, rows) {
        load((*row)[0]);
        expect((*row)[0], "a=x", "");
        assert_non_null(strstr(waf_rules_info(rules, 0)->not_loaded, (*row)[1]));
        assert_false(waf_rules_info(rules, 0)->is_expected);
    }
    write_file(CORE_FILE, "SecAction id:932100,phase:4\nSecAction id:932110\n"
                          "SecAction id:932120,exec:a\nSecAction id:5,phase:4");
    load("Include " CORE_FILE "\nSecRuleRemoveById 932110");
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(waf_rules_info(rules, i)->is_expected, i < 2);
}

static void a_policy_overrides_the_files_and_unchanged_files_are_shared(void **unused)
{
    const struct waf_policy_options options = {.paranoia_level = 2};
    struct waf_rules *again;
    assert_false(try_load(DENY_X, options));
    assert_true(try_load(
        "SecAction id:1,setvar:tx.paranoia_level=1\nSecRule TX:paranoia_level 2 id:2", options));
    expect("level", "", "1 2");
    assert_int_equal(waf_rules_load(&files, &again, message), ERROR_NONE);
    assert_ptr_equal(again, rules);
    assert_int_equal(waf_rules_stats(again, 1).hits, 1);
    waf_rules_release(again);
}

static void a_route_adds_to_the_lists_that_the_rules_set(void **unused)
{
    const struct waf_policy_options options = {.methods = (const char *[]){"PUT", "PATCH"},
                                               .method_count = 2,
                                               .content_types = (const char *[]){"a/b"},
                                               .content_type_count = 1};
    assert_true(try_load("SecRule &TX:allowed_methods ^0 id:1,nolog,setvar:tx.allowed_methods=GET\n"
                         "SecAction id:2,setvar:tx.allowed_request_content_type=|c/d|,"
                         "msg:%{tx.allowed_methods};%{tx.allowed_request_content_type}",
                         options));
    inspect("", WAF_QUICK);
    assert_string_equal(first_message(), "GET PUT PATCH;|c/d| |a/b|");
    assert_false(try_load(DENY_X, options));
}

static void settings_reach_the_variables_of_rule_set_4(void **unused)
{
    const char *text =
        "SecAction id:1,nolog,setvar:tx.anomaly_score=0,setvar:tx.blocking_paranoia_level=1,"
        "setvar:tx.detection_paranoia_level=2,setvar:tx.blocking_inbound_anomaly_score=7\n"
        "SecAction id:2,msg:%{tx.blocking_paranoia_level}%{tx.detection_paranoia_level}"
        "%{tx.a-rule-exclusions-plugin_enabled}%{tx.b-rule-exclusions-plugin_enabled}";
    const struct waf_application applications[] = {{"a", true}, {"b", false}, {"c", true}};
    struct waf_policy_options options = {.applications = applications, .application_count = 2};
    for (options.paranoia_level = 1; options.paranoia_level <= 3; options.paranoia_level += 2) {
        assert_true(try_load(text, options));
        inspect("", WAF_QUICK);
        assert_string_equal(first_message(), options.paranoia_level == 1 ? "1210" : "3310");
        assert_int_equal(result.score, 7);
    }
    options.application_count = 3;
    assert_false(try_load(text, options));
    assert_non_null(strstr(message, "plugin c-rule-exclusions"));
}

static void removing_rule_200002_allows_a_malformed_body(void **unused)
{
    static const struct {
        const char *text;
        enum waf_verdict verdict;
    } rows[] = {
        {"SecAction id:1,ctl:ruleRemoveById=200002", WAF_PASS},
        {"SecRuleRemoveById 200000-200005", WAF_PASS},
        {"SecAction id:1,ctl:ruleRemoveById=200002\n" DENY_X, WAF_BLOCK},
        {"SecAction id:1,ctl:ruleRemoveById=200003", WAF_MALFORMED},
        {"SecAction id:1,ctl:ruleRemoveTargetById=200002;ARGS:a", WAF_MALFORMED},
        {"SecRuleUpdateTargetById 200002 !ARGS:a", WAF_MALFORMED},
    };
    content_type = "application/json";
    FOR_EACH (row, rows) {
        load(row->text);
        inspect("[\"x\",]", WAF_QUICK);
        assert_int_equal(result.verdict, row->verdict);
    }
    const struct waf_exclusion exclusion = {.first_id = 200002, .last_id = 200002};
    assert_true(
        try_load("", (struct waf_policy_options){.exclusions = &exclusion, .exclusion_count = 1}));
    inspect("]", WAF_QUICK);
    assert_int_equal(result.verdict, WAF_PASS);
}

static void the_result_says_if_a_rule_lacked_the_end_of_the_body(void **unused)
{
    static const struct {
        const char *text;
        bool lacks;
    } rows[] = {
        {"SecRule REQUEST_BODY z id:1", true},
        {"SecRule REQUEST_BODY_LENGTH '@gt 9' id:1", true},
        {"SecAction id:1,phase:1,ctl:requestBodyProcessor=URLENCODED", true},
        {"SecAction id:2,ctl:ruleRemoveTargetById=1;REQUEST_BODY\nSecRule REQUEST_BODY z id:1",
         false},
        {"Include " CORE_FILE, false},
    };
    write_file(CORE_FILE, "SecRule REQUEST_BODY z id:932100");
    content_type = "text/plain";
    FOR_EACH (row, rows) {
        load(row->text);
        for (body_state = WAF_BODY_COMPLETE; body_state <= WAF_BODY_PARTIAL; body_state++) {
            inspect("a", WAF_QUICK);
            assert_int_equal(result.lacked_body, row->lacks && body_state == WAF_BODY_PARTIAL);
        }
    }
}

static void white_space_neither_delays_nor_triggers_the_core_rules(void **unused)
{
    static char body[8192];
    write_file(CORE_FILE,
               "SecRule ARGS \\n\\s*(a|b|\\sc)(?!x) id:932100\nSecRule ARGS \\r id:932110\n"
               "SecRule REQUEST_BODY \\n id:932120");
    load("Include " CORE_FILE "\nSecRule REQUEST_BODY \\n id:1\nSecRule ARGS \\s{4000} id:2");
    memset(stpcpy(body, "v="), '\n', 4000);
    body[2000] = '\r';
    memcpy(body + 4002, "ax", 3);
    assert_string_equal(inspect(body, WAF_FULL), "932110 932120 1 2");
    assert_int_equal(result.verdict, WAF_PASS);
    content_type = "application/json";
    expect("valid JSON", "[\n1]", "1");
    expect("invalid JSON", "[\n1", "932120 1");
}

static void stored_rules_find_stored_files(void **unused)
{
    const struct waf_stored_file stored[] = {
        {span_of_string("store://b.conf"), span_of_string(CORE_FILE)},
        {span_of_string("store://main"), span_of_string("rules")},
        {span_of_string("store://a.conf"), span_of_string("list")}};
    files.stored = stored;
    files.stored_count = 3;
    write_file("list", "SecAction id:1");
    write_file(CORE_FILE, "SecRule ARGS '@pmFromFile ./a.conf store://a.conf' id:2");
    load("Include *.conf\nIncludeOptional list");
    expect("stored", "v=SecAction+id:1", "1 2");
    assert_string_equal(waf_rules_info(rules, 1)->file, "store://b.conf");
    assert_string_equal(waf_rules_info(rules, 2)->not_loaded, "no file matches store://list");
    assert_false(try_load("Include list", (struct waf_policy_options){0}));
    assert_non_null(strstr(message, "store://main:1: cannot read store://list"));
}

static void each_limit_of_an_inspection_refuses_the_request(void **unused)
{
    static const struct {
        const char *text, *type, *unit;
        size_t count;
        const char *problem;
    } rows[] = {
        {"SecRule ARGS '@streq %{ARGS}z' id:1", FORM, "a&", 30000, "too much time"},
        {"SecRule ARGS ^ id:1,setvar:tx.a=%{tx.a}%{tx.a}x", FORM, "a&", 30, "too much memory"},
        {"SecRule ARGS %{ARGS_POST_NAMES} id:1", FORM, "(", 1, "invalid"},
        {"", FORM, "a&", 250000, "too many parameters"},
        {"", FORM, "aaaaaaaa", 2200000, "too many parameters"},
        {"", "text/plain", "aaaaaaaa", 4200000, "too large"},
    };
    FOR_EACH (row, rows) {
        char *body = malloc((row->count * strlen(row->unit)) + 1), *end = body;
        assert_non_null(body);
        for (size_t i = 0; i < row->count; i++)
            end = stpcpy(end, row->unit);
        content_type = row->type;
        load(row->text);
        inspect(body, WAF_FULL);
        free(body);
        assert_int_equal(result.verdict, WAF_LIMIT);
        assert_non_null(strstr(result.problem, row->problem));
    }
}

static void backtracking_is_deferred_and_then_refused(void **unused)
{
    load("SecRule ARGS:a ^(x+)+$ id:1");
    for (enum waf_effort effort = WAF_QUICK; effort <= WAF_FULL; effort++) {
        inspect("a=xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx!", effort);
        assert_int_equal(result.verdict, effort == WAF_QUICK ? WAF_DEFERRED : WAF_LIMIT);
    }
}

// Loads `prefix`, followed by a list of 600 words, and inspects 4,000 bytes without any of them.
static void expect_quick_pass(const char *prefix)
{
    static char text[20000], body[8192];
    char *end = stpcpy(stpcpy(stpcpy(text, "SecRule ARGS_POST \"@rx "), prefix), "(?:");
    for (uint32_t i = 0; i < 600; i++)
        end += snprintf(end, 16, "%scommand%03u", i ? "|" : "", i);
    stpcpy(end, ")\" id:1");
    load(text);
    end = stpcpy(body, "v=");
    for (uint32_t i = 0; i < 500; i++)
        end = stpcpy(end, "the+cat=");
    assert_string_equal(inspect(body, WAF_QUICK), "");
    assert_int_equal(result.verdict, WAF_PASS);
    expect(prefix, "v=the+cat=command599", "1");
}

// Hyperscan refuses `\K`, and more than 16,000 bytes. Only the second expression has a tail.
static void large_expressions_take_linear_time_on_prose(void **unused)
{
    expect_quick_pass("\\K(?:^|=)?");
    static char prefix[11000];
    char *end = stpcpy(prefix, "the.*=.*[");
    stpcpy((char *)memset(end, 'a', 10000) + 10000, "]?");
    expect_quick_pass(prefix);
}

static void append_random(char *end, struct random *random, const char *const *parts,
                          uint32_t choices, uint32_t count)
{
    while (count-- > 0)
        end = stpcpy(end, parts[random_below(random, choices)]);
}

// A whole collection goes through Hyperscan, and a named value goes only through PCRE2.
static void hyperscan_hides_no_match(void **unused)
{
    static const char *const atoms[] = {
        "a",          "b+",    ".",      "^",     "$", "\\b", "\\s", "\\W*", "[^a]", "(?i)",
        "(?:a|b){2}", "(?!a)", "(?<=b)", "\\xe9", "|", "\\z", "\\v", "a*+",  "\\B",  "\\h"};
    static const char *const bytes[] = {"a",   "b",   "A",   "+",   "%0a", "%0b",
                                        "%00", "%e9", "%85", "%a0", "%0d"};
    struct random random = random_from_seed(1);
    uint32_t matches = 0;
    for (uint32_t round = 0; round < 150; round++) {
        char regex[64], text[256];
        append_random(regex, &random, atoms, COUNT_OF(atoms), 1 + round % 4);
        snprintf(text, sizeof(text), "SecRule ARGS_POST %s id:1\nSecRule ARGS:v %s id:2", regex,
                 regex);
        load(text);
        for (uint32_t i = 0; i < 100; i++) {
            char body[32] = "v=";
            append_random(body + 2, &random, bytes, COUNT_OF(bytes), i % 6);
            inspect(body, WAF_QUICK);
            if (result.match_count == 1)
                fail_msg("%s on %s", regex, body);
            matches += result.match_count;
        }
    }
    assert_true(matches > 1000);
}

static int set_up(void **unused)
{
    scratch = waf_scratch_create();
    return scratch && mkdtemp(directory) ? chdir(directory) : -1;
}

static int reset(void **unused)
{
    content_type = FORM;
    body_state = WAF_BODY_COMPLETE;
    files.stored_count = 0;
    return 0;
}

static int tear_down(void **unused)
{
    unload();
    waf_scratch_destroy(scratch);
    unlink("rules");
    unlink("list");
    unlink(CORE_FILE);
    return rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_operator_tells_two_values_apart),
        cmocka_unit_test(variables_have_the_parts_of_the_request),
        cmocka_unit_test(actions_and_directives_decide_the_verdict),
        cmocka_unit_test(an_error_names_its_line),
        cmocka_unit_test(an_unsupported_rule_is_listed_and_does_not_run),
        cmocka_unit_test(a_policy_overrides_the_files_and_unchanged_files_are_shared),
        cmocka_unit_test_teardown(a_route_adds_to_the_lists_that_the_rules_set, reset),
        cmocka_unit_test_teardown(settings_reach_the_variables_of_rule_set_4, reset),
        cmocka_unit_test_teardown(removing_rule_200002_allows_a_malformed_body, reset),
        cmocka_unit_test_teardown(the_result_says_if_a_rule_lacked_the_end_of_the_body, reset),
        cmocka_unit_test_teardown(white_space_neither_delays_nor_triggers_the_core_rules, reset),
        cmocka_unit_test_teardown(stored_rules_find_stored_files, reset),
        cmocka_unit_test_teardown(each_limit_of_an_inspection_refuses_the_request, reset),
        cmocka_unit_test(backtracking_is_deferred_and_then_refused),
        cmocka_unit_test(large_expressions_take_linear_time_on_prose),
        cmocka_unit_test(hyperscan_hides_no_match),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
