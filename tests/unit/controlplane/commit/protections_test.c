#include "controlplane/commit/protections.h"

#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#include "base/ipc/json_get.h"

#define COMMON                                                                  \
    "node: {name: n}\nstream: {cores: [0]}\n"                                   \
    "backends: [{name: app, servers: [{name: s, address: \"10.0.0.1:80\"}]}]\n" \
    "authentication: [{name: staff, basic: {file: /etc/weir/staff}}]\n"
#define LISTENER(more)    "listeners: [{name: web, address: \":80\"" more "}]\n"
#define ROUTES(list)      LISTENER("") "routes: [" list "]\n"
#define ROUTE(name, more) "{name: " name ", backend: app" more "},"
#define LOGIN             ", authentication: [staff]"
#define ADMIN(more)       ROUTE("admin", ", paths: [/admin/*]" more)
#define REST              ROUTE("rest", "")
#define DENY(from)        "{name: deny, from: [" from "], respond: {status: 403}},"
#define LIMIT(more)       "rate-limits: [{name: slow, rate: 1/s" more "}]\n"
#define REACHES(route) \
    "route admin: authentication is switched off for requests that can reach " route "\n"

struct change {
    const char *before, *after, *lost;
};

static void assert_changes(const struct change *changes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char before[1024];
        char after[1024];
        char told[1024] = "";
        snprintf(before, sizeof(before), COMMON "%s", changes[i].before);
        snprintf(after, sizeof(after), COMMON "%s", changes[i].after);
        json_t *lost = protections_lost(span_of_string(before), span_of_string(after), NULL);
        if (!lost)
            fail_msg("row %zu is invalid", i);
        for (size_t j = 0; j < json_array_size(lost); j++)
            snprintf(told + strlen(told), sizeof(told) - strlen(told), "%s\n",
                     get_text(json_array_get(lost, j), "message"));
        json_decref(lost);
        if (strcmp(told, changes[i].lost) != 0)
            fail_msg("row %zu: %s", i, told);
    }
}

static void a_deleted_guard_is_reported(void **state)
{
    static const struct change changes[] = {
        {ROUTES(ADMIN(LOGIN)), ROUTES(ADMIN("")), "route admin: authentication is switched off\n"},
        {ROUTES(ADMIN(LOGIN ", require: {users: [ann]}")), ROUTES(ADMIN(LOGIN)),
         "route admin: a condition of `require` is switched off\n"},
        {ROUTES(ADMIN(", waf: on")), ROUTES(ADMIN(", waf: detect")),
         "route admin: blocking by the WAF is switched off\n"},
        {ROUTES(ADMIN(", waf: on")), ROUTES(ADMIN(", waf: {mode: on, exclusions: [{rules: [7]}]}")),
         "route admin: a part of the WAF's rules is switched off\n"},
        {ROUTES(ADMIN(", from: [10.0.0.0/8]")), ROUTES(ADMIN("")),
         "route admin: the restriction by `from` is switched off\n"},
        {LIMIT("") ROUTES(ADMIN(", rate-limits: [slow]")), LIMIT("") ROUTES(ADMIN("")),
         "route admin: the rate limit slow is switched off\n"},
        {LIMIT("") ROUTES(REST), LIMIT(", dry-run: on") ROUTES(REST),
         "rate limit slow: enforcement is switched off\n"},
        {"bans: {block-lists: [/a, /b]}\n" ROUTES(REST), "bans: {block-lists: [/b]}\n" ROUTES(REST),
         "bans: the block list /a is switched off\n"},
        {"access: [{name: bad, action: deny, from: [10.0.0.0/8]}]\n" ROUTES(REST), ROUTES(REST),
         "access: the deny rule bad is switched off\n"},
    };
    assert_changes(changes, COUNT_OF(changes));
}

static void inherited_guards_count(void **state)
{
#define OPEN                 "}, {name: in, address: \":81\"" // begins a second listener
#define SITE(listener, list) LISTENER(listener) "routes: [" list "]\n"
    static const struct change changes[] = {
        {SITE(LOGIN, REST), SITE("", REST), "route rest: authentication is switched off\n"},
        {SITE(LOGIN, ADMIN("") REST), SITE(LOGIN, ADMIN(", authentication: off") REST),
         "route admin: authentication is switched off\n"},
        {LISTENER(", backend: app" LOGIN), LISTENER(", backend: app"),
         "listener web: authentication is switched off\n"},
        {LISTENER(", backend: app" LOGIN),
         SITE(", backend: app" LOGIN, ADMIN(", authentication: off")),
         "listener web: authentication is switched off for requests that can reach route admin\n"},
        {SITE(LOGIN, REST), SITE(LOGIN "}, {name: new, address: \":81\"", REST),
         "route rest: authentication is switched off\n"},
        {LIMIT("") SITE(", rate-limits: [slow]", REST),
         LIMIT("") SITE(", rate-limits: [slow]", ROUTE("rest", ", rate-limits: off")),
         "route rest: the listener's rate limiting is switched off\n"},
        {SITE(OPEN LOGIN, ADMIN(", listeners: [in]")), SITE(OPEN LOGIN, ADMIN("")),
         "route admin: authentication is switched off\n"},
        {SITE(OPEN LOGIN, REST), SITE("}, {name: renamed, address: \":81\"", REST),
         "route rest: authentication is switched off\n"},
        {SITE(", protocol: postgres, backend: app",
              "{name: deny, postgres: {users: [a]}, respond: {status: 403}}"),
         LISTENER(", protocol: postgres, backend: app"),
         "route deny: the denial is switched off for requests that can reach the backend of "
         "listener web\n"},
        {SITE("", ADMIN(LOGIN) REST), SITE(LOGIN, REST), ""},
        {SITE(LOGIN, REST), SITE(LOGIN, ADMIN("") REST), ""},
    };
    assert_changes(changes, COUNT_OF(changes));
}

static void a_way_around_a_guard_is_reported(void **state)
{
    static const struct change changes[] = {
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(REST), REACHES("route rest")},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(ROUTE("admin", ", paths: [/admin]" LOGIN) REST),
         REACHES("route rest")},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(ADMIN(LOGIN ", methods: [GET]") REST),
         REACHES("route rest")},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(ADMIN(LOGIN ", headers: [{name: x}]") REST),
         REACHES("route rest")},
        {ROUTES(ADMIN(LOGIN)), ROUTES(ROUTE("css", ", paths: [/admin/css/*]") ADMIN(LOGIN)),
         REACHES("route css")},
        {ROUTES(ADMIN(LOGIN) ROUTE("get", ", methods: [GET]")),
         ROUTES(ROUTE("get", ", methods: [GET]") ADMIN(LOGIN)), REACHES("route get")},
        {LISTENER(", backend: app") "routes: [" ADMIN(LOGIN) "]\n", LISTENER(", backend: app"),
         REACHES("the backend of listener web")},
        {ROUTES(ADMIN(LOGIN)), LISTENER(", backend: app") "routes: [" ADMIN(LOGIN) "]\n",
         "listener web: backend app is reachable without the guards of route admin\n"},
        {ROUTES(DENY("10.0.0.0/8") REST), ROUTES(DENY("10.0.0.0/9") REST),
         "route deny: the denial is switched off for requests that can reach route rest\n"},
    };
    assert_changes(changes, COUNT_OF(changes));
}

static void a_harmless_change_is_not_reported(void **state)
{
    static const struct change changes[] = {
        {ROUTES(ADMIN("") REST), ROUTES(ADMIN(LOGIN) REST), ""},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(ROUTE("renamed", ", paths: [/admin/*]" LOGIN) REST), ""},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(ROUTE("admin", ", path-prefixes: [/adm]" LOGIN) REST),
         ""},
        {ROUTES(ADMIN(LOGIN)), ROUTES(ROUTE("other", ", paths: [/admins/*]") ADMIN(LOGIN)), ""},
        {ROUTES(ADMIN(LOGIN ", hosts: [a.test]")),
         ROUTES(ROUTE("b", ", hosts: [b.test]") ADMIN(LOGIN ", hosts: ['*.test']")), ""},
        {ROUTES(ROUTE("css", ", paths: [/admin/css/*]") ADMIN(LOGIN)),
         ROUTES(ROUTE("css", ", paths: [/admin/css/*]") ADMIN(LOGIN) REST), ""},
        {ROUTES(ADMIN(LOGIN) ROUTE("shop", ", paths: [/shop]")),
         ROUTES(ROUTE("shop", ", paths: [/shop]")), ""},
        {ROUTES(ADMIN(LOGIN) REST), ROUTES(DENY("10.0.0.0/8") ADMIN(LOGIN) REST), ""},
        {"bans: {block-lists: [/files/0123456789abcdef-list]}\n" ROUTES(REST),
         "bans: {block-lists: [/files/fedcba9876543210-list]}\n" ROUTES(REST), ""},
    };
    assert_changes(changes, COUNT_OF(changes));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_deleted_guard_is_reported),
        cmocka_unit_test(inherited_guards_count),
        cmocka_unit_test(a_way_around_a_guard_is_reported),
        cmocka_unit_test(a_harmless_change_is_not_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
