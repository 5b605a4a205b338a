// The errors, warnings and defaults of `acme`.
#include "tests/test.h"

#include "base/config/features/acme/acme.h"
#include "tests/unit/base/config/texts.h"

#define ACCOUNT "acme: {email: ops@example.com}\n"
#define SITE(keys, http_port)                                                          \
    "stream: {cores: 0}\nbackends: [{name: b}]\ncertificates: [{name: c, " keys "}]\n" \
    "listeners:\n- {name: p, address: ':" http_port "', backend: b}\n"                 \
    "- {name: s, address: ':443', backend: b, tls: {certificates: [c]}}\n"
#define ORDER(keys) SITE("acme: {" keys "}", "80")
#define SMALLEST    ACCOUNT "certificates: [{name: c, acme: {domains: [a.test]}}]\n"

static void mistakes_are_refused(void **state)
{
    static const char *const errors[][2] = {
        {ORDER("domains: [a.test]"), "needs an ACME account"},
        {"acme: {email: ops}\n" ORDER("domains: [a.test]"), "not an email address"},
        {"acme: {email: a@b, directory: 'http://ca'}\n" ORDER("domains: [a.test]"), "needs HTTPS"},
        {"acme: {email: a@b, dns-hook: /etc/weir/../h}\n" ORDER("domains: [a.test]"), "outside"},
        {ACCOUNT ORDER("domains: [192.0.2.1]"), "not a DNS name"},
        {ACCOUNT ORDER("domains: ['a.*.test']"), "not a DNS name"},
        {ACCOUNT ORDER("domains: ['https://a.test']"), "not a DNS name"},
        {ACCOUNT ORDER("domains: ['*.a.test']"), "a wildcard needs"},
        {ACCOUNT ORDER("domains: [a.test], challenge: dns-01"), "needs a program"},
        {ACCOUNT SITE("key: /k, acme: {domains: [a.test]}", "80"), "cannot have `chain`"},
        {SITE("chain: /c", "80"), "has no `key`"},
        {SMALLEST
         "stream: {cores: 0}\nbackends: [{name: b, connections: {tls: on, certificate: c}}]",
         "cannot be a client certificate"},
    };
    ASSERT_EACH_REPORTED(errors, ERROR_INVALID);
    assert_reported(ACCOUNT SITE("chain: /c, key: /k", "80"), ERROR_NONE, "`acme` has no effect");
    assert_reported(ACCOUNT ORDER("domains: [a.test]"), ERROR_NONE, NULL);
}

static void the_challenge_follows_the_listeners(void **state)
{
    static const struct {
        const char *text;
        uint32_t count;
        enum config_acme_challenge first;
    } cases[] = {
        {ACCOUNT ORDER("domains: [a.test]"), 2, CONFIG_ACME_HTTP},
        {ACCOUNT SITE("acme: {domains: [a.test]}", "8080"), 2, CONFIG_ACME_TLS_ALPN},
        {ACCOUNT ORDER("domains: [a.test], challenge: tls-alpn-01"), 1, CONFIG_ACME_TLS_ALPN},
        {"acme: {email: a@b, dns-hook: /etc/weir/h}\n" ORDER("domains: ['*.a.test']"), 1,
         CONFIG_ACME_DNS},
        {SMALLEST "stream: {cores: 0}", 0, CONFIG_ACME_AUTO},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct config *config = read_valid(cases[i].text);
        enum config_acme_challenge types[CONFIG_ACME_CHALLENGES] = {CONFIG_ACME_AUTO};
        assert_int_equal(config_acme_challenges(config, &config->certificates[0].acme, types),
                         cases[i].count);
        assert_int_equal(types[0], cases[i].first);
        assert_string_equal(config->acme.directory,
                            "https://acme-v02.api.letsencrypt.org/directory");
        config_destroy(config);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_are_refused),
        cmocka_unit_test(the_challenge_follows_the_listeners),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
