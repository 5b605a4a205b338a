// The arguments of a purge: every accepted form, and every refusal.
#include "base/ipc/purge_request.h"

#include <stdio.h>

#include "tests/test.h"

// Returns "kind|scheme|authority|target", or the error message.
static const char *read_request(json_t *arguments)
{
    static char text[sizeof(struct ipc_reply)];
    struct purge_request request;
    struct ipc_reply reply = {.fd = -1};
    assert_non_null(arguments);
    const struct url_parts *url = &request.url;
    if (purge_request_read(arguments, &request, &reply)) {
        const char *scheme = url->https ? "https" : "http";
        snprintf(text, sizeof(text), "%s%s|%s|%.*s|%.*s", request.soft ? "soft " : "",
                 purge_kind_names[request.kind], url->has_scheme ? scheme : "",
                 (int)url->authority.size, url->authority.size ? (char *)url->authority.data : "",
                 (int)url->target.size, url->target.size ? (char *)url->target.data : "");
    } else {
        assert_string_equal(reply.code, "invalid-arguments");
        snprintf(text, sizeof(text), "%s", reply.message);
    }
    json_decref(arguments);
    return text;
}

static void reads_or_refuses_each_form(void **state)
{
    static const char one[] =
        "a purge takes exactly one of `url`, `prefix`, `host`, `tag`, `regex` and `all`";
    static const char tag[] = "`tag` must be a printable string between 1 and 16384 bytes";
    static const char *const cases[][2] = {
        {"{\"url\": \"HTTPS://a.test:8443/x?y#z\"}", "url|https|a.test:8443|/x?y"},
        {"{\"url\": \"http://[::1]?q\"}", "url|http|[::1]|?q"},
        {"{\"url\": \"http://a.test\", \"soft\": true}", "soft url|http|a.test|"},
        {"{\"url\": \"a.test/x?next=http://b\"}", "url||a.test|/x?next=http://b"},
        {"{\"prefix\": \"/images/\", \"soft\": false}", "prefix|||/images/"},
        {"{\"host\": \"a.test\"}", "host||a.test|"},
        {"{\"host\": \"https://a.test/\"}", "host|https|a.test|/"},
        {"{\"tag\": \"a b\"}", "tag|||"},
        {"{\"all\": true}", "all|||"},
        {"{}", one},
        {"{\"soft\": true}", one},
        {"{\"tag\": \"a\", \"all\": true}", one},
        {"{\"all\": false}", "`all` must be true"},
        {"{\"all\": true, \"soft\": 1}", "`soft` must be true or false"},
        {"{\"tag\": \"\"}", tag},
        {"{\"tag\": \"  \"}", "the purge names nothing but spaces"},
        {"{\"tag\": 7}", tag},
        {"{\"tag\": \"a\\u001b\"}", tag},
        {"{\"url\": \"everything\"}", "the URL has neither a scheme nor a path"},
        {"{\"url\": \"ftp://a.test/\"}", "the scheme of the URL is neither http nor https"},
        {"{\"url\": \"http:///x\"}", "the host is not valid"},
        {"{\"url\": \"http://user@a.test/\"}", "the host is not valid"},
        {"{\"url\": \"?x\"}", "the host is not valid"},
        {"{\"host\": \"*.a.test\"}", "the host is not valid"},
        {"{\"host\": \"a.test/x\"}", "a host has no path"},
        {"{\"host\": \"/\"}", "a host has no path"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_string_equal(read_request(json_loads(cases[i][0], 0, NULL)), cases[i][1]);
    assert_string_equal(
        read_request(json_pack("{s:o}", "tag", json_sprintf("%0*d", PURGE_TEXT_MAX, 0))), "tag|||");
    assert_string_equal(
        read_request(json_pack("{s:o}", "tag", json_sprintf("%0*d", PURGE_TEXT_MAX + 1, 0))), tag);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(reads_or_refuses_each_form)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
