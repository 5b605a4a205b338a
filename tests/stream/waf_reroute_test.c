// The firewall on a request that passes several routes.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "dataplane/stream/filter/waf/firewall.h"
#include "dataplane/stream/worker/streams_priv.h"
#include "tests/stream/http2_client.h"
#include "tests/stream/waf_rig.h"
#include "tests/test.h"

// A small rule set with the variables of version 4 of the Core Rule Set.
#define SCORING                                                                         \
    "SecAction id:1,phase:1,nolog,setvar:tx.allowed_methods=POST,"                      \
    "setvar:tx.blocking_paranoia_level=1,setvar:tx.inbound_anomaly_score_threshold=2\n" \
    "SecRule TX:blog-rule-exclusions-plugin_enabled ^0 id:2,nolog,skip:1\n"             \
    "SecAction id:3,nolog,ctl:ruleRemoveTargetById=5;ARGS:post\n"                       \
    "SecRule REQUEST_METHOD \"!@within GET %{tx.allowed_methods}\" id:4,deny\n"         \
    "SecRule ARGS|REQUEST_BODY|REQUEST_URI_RAW \\Aevil|/\\./ id:5,setvar:tx.score=+2\n" \
    "SecRule ARGS odd id:6,setvar:tx.score=+%{tx.blocking_paranoia_level}\n"            \
    "SecRule TX:score \"@ge %{tx.inbound_anomaly_score_threshold}\" id:7,deny\n"

static const struct firewall *running_firewall(void)
{
    return filter_chains_shared(rig.streams->compiled->chains)[FILTER_INDEX_waf];
}

// Every path but /app goes through the first route to the second.
static void configure(const char *first, const char *second)
{
    char routes[1024];
    assert_true(
        snprintf(routes, sizeof(routes),
                 "{name: second, paths: [/app], %s}, {name: first, reroute: {path: /app}, %s}",
                 second, first) > 0);
    waf_configure_rules(SCORING, routes);
}

static uint64_t hits_of_rule_6(void)
{
    return waf_rules_stats(running_firewall()->rules, 5).hits;
}

static void equal_settings_share_a_policy_and_one_inspection(void **unused)
{
    const char *modes[] = {"waf: on, preserve-target: on, ", "waf: detect, "};
    for (uint32_t i = 0; i < 2; i++) {
        char second[128];
        assert_true(snprintf(second, sizeof(second), "%s backend: app", modes[i]) > 0);
        configure(i ? "waf: detect" : "waf: on", second);
        const struct firewall *firewall = running_firewall();
        assert_ptr_equal(firewall->by_route[0], firewall->by_route[1]);
        waf_expect_post(200, FORM, "a=odd&p=", 100000, "");
        content_await(rig_family(&rig, "weir_waf_requests_total"), FIREWALL_MATCHED, i + 1);
        assert_int_equal(hits_of_rule_6(), i + 1);
    }
    assert_non_null(strstr(waf_await_log(2), "200 matched 6 "));
}

static void what_the_first_route_permits_stays_permitted(void **unused)
{
    // The second route inspects again only if it is stricter.
    const char *seconds[] = {"waf: on, " LOCAL, "waf: {paranoia-level: 2}, " LOCAL};
    for (size_t i = 0; i < 2; i++) {
        configure("waf: {exclusions: [{parameters: [x]}], allow-methods: [PUT], applications: "
                  "[blog]}",
                  seconds[i]);
        assert_int_equal(content_fetch("PUT /admin?x=evil&post=evil", ""), 200);
        assert_int_equal(content_fetch("GET /admin?y=evil", ""), 403);
        assert_int_equal(content_fetch("GET /app?x=evil", ""), 403);
        assert_int_equal(content_fetch("GET /app?post=evil", ""), 403);
        assert_int_equal(content_fetch("PUT /app", ""), 403);
    }
    configure("waf: {malformed-body: allow, compressed-body: allow, body-limit: 2MiB}",
              "waf: {paranoia-level: 2}, backend: app");
    waf_expect_post(200, JSON, "{", 0, "");
    waf_expect_post(200, JSON "Content-Encoding: gzip\r\n", "", 1, "");
    waf_expect_post(200, FORM, "p=", 1100000, "");
    configure("waf: {large-body: allow, body-limit: 1KiB}",
              "waf: {body-limit: 2KiB}, backend: app");
    waf_expect_post(200, FORM, "p=", 3000, "");
}

static void a_stricter_route_inspects_the_held_body_again(void **unused)
{
    const char *seconds[] = {"waf: {paranoia-level: 2}, backend: app",
                             "waf: {threshold: 1}, backend: app"};
    for (size_t i = 0; i < 2; i++) {
        configure("waf: on", seconds[i]);
        waf_expect_post(403, FORM, "p=", 200000, "&a=odd");
        waf_expect_post(200, FORM, "p=", 200000, "&a=even");
    }
    configure("waf: detect", "waf: on, backend: app");
    waf_expect_post(403, FORM, "a=evil", 0, "");
    configure("waf: {body-limit: 1KiB, large-body: allow}", "waf: on, backend: app");
    waf_expect_post(403, FORM, "p=", 200000, "&a=evil");
    configure("waf: on", "waf: on, preserve-target: on, backend: app");
    assert_int_equal(content_fetch("GET /a/./b", ""), 403);
    content_await(rig_family(&rig, "weir_waf_requests_total"), FIREWALL_BLOCKED, 5);
    content_await(rig_family(&rig, "weir_waf_requests_total"), FIREWALL_PASSED, 2);
}

static void a_call_is_inspected_if_it_goes_on_to_a_backend_without_grpc(void **unused)
{
    content_write("index.php", "");
    waf_configure_rules(
        "SecRule REQUEST_BODY evil id:1,deny",
        "{name: second, paths: [/index.php], backend: app, waf: on},"
        "{name: first, backend: rpc, waf: on, files: {root: %, index: [index.php]}}");
    int fd = rig_request(&rig, POST GRPC "Content-Length: 5\r\n\r\n\1evil");
    await_refusals(REFUSAL_WAF, 1);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(equal_settings_share_a_policy_and_one_inspection),
        CONTENT_TEST(what_the_first_route_permits_stays_permitted),
        CONTENT_TEST(a_stricter_route_inspects_the_held_body_again),
        CONTENT_TEST(a_call_is_inspected_if_it_goes_on_to_a_backend_without_grpc),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
