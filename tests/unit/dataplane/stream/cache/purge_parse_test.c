#include <stdio.h>

#include "base/hash/random.h"
#include "dataplane/regex/pattern.h"
#include "dataplane/stream/cache/purge_parse.h"
#include "dataplane/stream/http/parse.h"
#include "tests/unit/dataplane/cache/rig.h"
#include "tests/unit/dataplane/stream/http/head.h"

// Returns the plan or the error in words.
static const char *plan_of(const char *line, const char *headers)
{
    static const char *const kinds[] = {"url",         "url-prefix", "url-pattern", "path",
                                        "path-prefix", "tags",       "pattern"};
    static uint8_t buffer[PURGE_PLAN_TEXT_MAX];
    static char words[512];
    char head[512];
    snprintf(head, sizeof(head), "%s HTTP/1.1\r\nHost: h\r\n%s\r\n\r\n", line, headers);
    struct http_field fields[8];
    struct http_message request = parse_head(HTTP_REQUEST, head, fields, COUNT(fields));
    struct purge_plan plan;
    char harmless[] = "X-Site-*", *list[] = {harmless};
    const struct config_route_cache config = {.harmless_headers = list, .harmless_header_count = 1};
    if (!purge_parse(&request, &config, buffer, &plan))
        return "error";
    snprintf(words, sizeof(words), "%s%s: %.*s", plan.soft ? "soft " : "", kinds[plan.kind],
             (int)plan.text.size, (const char *)plan.text.data);
    return words;
}

static void requests_become_the_cheapest_purge(void **state)
{
    static const char *const cases[][3] = {
        {"PURGE /a(1)?b[]=2", "x-datadog-tags: a\r\nX-Purge-Token: b\r\nX-Host: h", "url: "},
        {"PURGE /a.*", "X-Purge-Method: exact", "url: "},
        {"PURGE /index.php/.*", "Soft-Purge: 1", "soft url-prefix: "},
        {"BAN /a.+b", "", "url-pattern: url ^/a.+b\nhost (?i)^\\Qh\\E$"},
        {"PURGE /", "Surrogate-Key: a|b c*\r\nCache-Tag: d,e", "tags: a|b c* d e "},
        {"PURGE /", "X-Magento-Tags-Pattern: ((^|,)a(,|$))|((^|,)b(,|$))", "tags: a b "},
        {"PURGE /", "X-Magento-Tags-Pattern: cat_p", "pattern: tags cat_p\n"},
        {"BAN /", "X-Cache-Tags: (^|,)(a\\-1|b)(,|$)\r\nX-Host: .*", "tags: a-1 b "},
        {"BAN /", "Cache-Tags: (^|\\s)a(\\s|$)", "tags: a "},
        {"BAN /", "X-Cache-Tags: (^|,)a(,|$)\r\nX-Host: h",
         "pattern: tags (^|,)a(,|$)\nhost (?i)h\n"},
        {"BAN /", "X-Url: ^/a\\.css$", "path: /a.css"},
        {"BAN /", "X-Url: ^/a/.*", "path-prefix: /a/"},
        {"BAN /", "X-Url: ^/ab*", "pattern: url ^/ab*\n"},
        {"BAN /", "X-Url: ^/a|b", "pattern: url ^/a|b\n"},
        {"PURGEKEYS /", "xkey-softpurge: a", "soft tags: a "},
        {"PURGEKEYS /", "xkey-softpurge: a\r\nxkey: b", "tags: a b "},
        {"PURGEKEYS /", "", "error"},
        {"BAN /", "", "error"},
        {"BAN /", "X-Url: https://h/a", "error"},
        {"BAN /", "X-Url: a\r\nX-Url: b", "error"},
        {"BAN /", "X-Url: .*\r\nX-My-Tags: a", "error"},
        {"PURGE /", "X-Url: /a", "error"},
        {"PURGE /", "xkey: ,", "error"},
        {"PURGE /a", "key: a", "error"},
        {"PURGE /a", "X_Cache_Tags: a", "error"},
        {"PURGE /a", "X-Host: c", "error"},
        {"PURGE /a", "Content-Length: 5", "error"},
        {"PURGE /", "xkey: a\r\nX-My-Tags: b", "error"},
        {"PURGE /", "X-Location-Id: 7", "error"},
        {"PURGE /a", "X-Location-Id: 7", "url: "},
        {"PURGE /", "User-Agent: a\r\nX-Request-Id: b\r\nX-Purge-Key: c\r\nAccept: d", "url: "},
        {"PURGE /", "X-Site-Key: a", "url: "},
        {"PURGE /a/*/b", "", "url-prefix: "},
        {"PURGE /", "xkey: a\r\nCache-Tags: b.*", "error"},
        {"PURGE /", "X-Magento-Tags-Pattern:", "error"},
        {"PURGE /", "X-Purge-Method: page", "error"},
        {"PURGE /", "Soft-Purge: yes", "error"},
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_string_equal(plan_of(cases[i][0], cases[i][1]), cases[i][2]);
}

// Whenever a damaged pattern still becomes a list, Hyperscan matches exactly the listed tags.
static void a_reduction_to_tags_is_exact(void **state)
{
    static const char bytes[] = "ab.*?|(),\\^$";
    static const char *const tags[] = {"a", "b", "aa", "ab", "ba", "bb", "aab", "abb", "a.", "a|b"};
    struct random random = random_from_seed(1);
    uint32_t reduced = 0;
    for (int round = 0; round < 1000; round++) {
        char header[] = "X-Magento-Tags-Pattern: ((^|,)ab(,|$))|(^|,)(aa|b)(,|$)";
        char *regex = strchr(header, '('), errbuf[ERRBUF_SIZE], word[8];
        size_t at = random_below(&random, strlen(regex));
        regex[at] = bytes[random_below(&random, strlen(bytes))];
        const char *plan = plan_of("PURGE /", header);
        if (strncmp(plan, "tags:", 5) != 0)
            continue;
        struct pattern *pattern;
        assert_int_equal(pattern_create(span_of_string(regex), &pattern, errbuf), ERROR_NONE);
        for (size_t i = 0; i < COUNT(tags); i++) {
            snprintf(word, sizeof(word), " %s ", tags[i]);
            if (pattern_may_match(pattern, span_of_string(tags[i])) != (strstr(plan, word) != NULL))
                fail_msg("%s became %s", regex, plan);
        }
        pattern_destroy(pattern);
        reduced++;
    }
    assert_in_range(reduced, 50, 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_become_the_cheapest_purge),
        cmocka_unit_test(a_reduction_to_tags_is_exact),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
