// Mistakes in `cgi`, and in a backend's protocol and TLS settings, get a message.
#include "tests/test.h"

#include "tests/unit/base/config/texts.h"

#define SITE(backend, route)                                                  \
    "stream: {cores: 0}\nlisteners: [{name: l, address: ':80'}]\n"            \
    "backends: [{name: b, servers: [{name: s, address: /s}], " backend "}]\n" \
    "routes: [{name: r, backend: b, " route "}]\n"
#define FASTCGI   "connections: {protocol: fastcgi}"
#define UWSGI     "connections: {protocol: uwsgi}"
#define CGI(keys) SITE(FASTCGI, "cgi: {root: /r, " keys "}")

static void mistakes_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {CGI("script: index.php"), "invalid script"},
        {CGI("script: '/{nothing}'"), "nothing"},
        {CGI("index: /index.php"), "must be a file name"},
        {CGI("extensions: php"), "invalid extension"},
        {CGI("params: [{name: 'A=B'}]"), "invalid name"},
        {CGI("params: [{name: A}, {name: A}]"), "duplicate"},
        {CGI("params: [{name: CONTENT_LENGTH}]"), "from the request body"},
        {CGI("params: [{name: SCRIPT_FILENAME, value: '/r{path}'}]"), "any file run"},
        {CGI("params: [{name: A, value: \"a\\n{path}\"}]"), "several lines"},
        {SITE(FASTCGI, "cgi: {root: /r}, files: {root: /r}"), "source of the scripts"},
        {SITE(UWSGI, "cgi: {root: /r}"), "needs a FastCGI backend"},
        {SITE("connections: {protocol: fastcgi, fastcgi-keep-conn: on}", ""), "total-connections"},
        {SITE("connections: {protocol: uwsgi, min-idle: 1}", ""), "remove `min-idle`"},
        {SITE(UWSGI ", health: {check: https}", ""), "cannot pass this check"},
    };
    ASSERT_EACH_REPORTED(cases, ERROR_INVALID);
}

static void settings_without_effect_get_a_warning(void **state)
{
    static const char *const cases[][2] = {
        {CGI(""), NULL},
        {CGI("script: /a.php"), NULL},
        {SITE(UWSGI, ""), NULL},
        {SITE(FASTCGI, ""), "which script"},
        {SITE("", "cgi: {script: /a}"), "`cgi` has no effect"},
        {CGI("script: /a.php, index: b.php"), "`index` has no effect"},
        {SITE("connections: {protocol: uwsgi, max-idle: 4}", ""), "new connection"},
        {SITE("connections: {uwsgi-modifier1: 5}", ""), "without `protocol: uwsgi`"},
        {SITE("connections: {tls: on, verify: off, crl-file: /c}", ""), "with `verify: off`"},
        {SITE("connections: {verify: off}", ""), "without `tls: on`"},
        {SITE("retry: {attempts: 1, statuses: 503}", ""), "single attempt"},
    };
    ASSERT_EACH_REPORTED(cases, ERROR_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_are_refused),
        cmocka_unit_test(settings_without_effect_get_a_warning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
