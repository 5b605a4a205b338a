// Which names are renewed while a changed certificate has not been issued.
#include "controlplane/acme/wish.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "tests/test.h"

#define NOW_MS 1000

static json_t *chain_for(const char *names)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *leaf = X509_new();
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, names);
    BIO *out = BIO_new(BIO_s_mem());
    assert_true(X509_add_ext(leaf, extension, -1) && X509_set_pubkey(leaf, key) &&
                X509_gmtime_adj(X509_getm_notBefore(leaf), 0) &&
                X509_gmtime_adj(X509_getm_notAfter(leaf), 1) &&
                X509_sign(leaf, key, EVP_sha256()) && PEM_write_bio_X509(out, leaf));
    char *pem;
    size_t size = (size_t)BIO_get_mem_data(out, &pem);
    json_t *chain = json_stringn(pem, size);
    BIO_free(out);
    X509_EXTENSION_free(extension);
    X509_free(leaf);
    EVP_PKEY_free(key);
    return chain;
}

static void issue(struct acme_state *acme, const char *id, const char *names)
{
    json_object_set_new(acme->certificates, id,
                        json_pack("{s:{s:o, s:i}}", "issued", "chain", chain_for(names),
                                  "not_after_ms", NOW_MS + 1));
}

static json_t *wish_for(const struct acme_state *acme, const char *domains, const char *label)
{
    json_t *wish = json_pack("{s:o, s:s, s:[s], s:[s]}", "domains", json_loads(domains, 0, NULL),
                             "label", label, "challenges", "dns-01", "plain_challenges", "http-01");
    acme_wish_complete(acme, "site", wish, "ca", NOW_MS);
    return wish;
}

static void assert_list(const json_t *object, const char *key, const char *expected)
{
    char *text = json_dumps(json_object_get(object, key), 0);
    assert_string_equal(text ? text : "", expected);
    free(text);
}

static void the_fallback_has_the_served_names_that_are_still_wanted(void **state)
{
    static const struct {
        const char *served, *wanted, *fallback, *challenges;
    } cases[] = {
        {"DNS:a.test", "[\"A.test\", \"new.test\"]", "[\"a.test\"]", "[\"http-01\"]"},
        {"DNS:a.test,DNS:b.test", "[\"b.test\", \"new.test\"]", "[\"b.test\"]", "[\"http-01\"]"},
        {"DNS:a.test,DNS:b.test", "[\"b.test\"]", "", ""},
        {"DNS:a.test", "[\"new.test\"]", "", ""},
        {"DNS:a.b.test", "[\"*.b.test\"]", "[\"a.b.test\"]", "[\"http-01\"]"},
        {"DNS:*.b.test", "[\"a.b.test\", \"b.test\"]", "[\"a.b.test\"]", "[\"http-01\"]"},
        {"DNS:*.b.test", "[\"*.b.test\", \"a.b.test\"]", "[\"*.b.test\"]", "[\"dns-01\"]"},
    };
    struct acme_state acme;
    acme_state_init(&acme);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        issue(&acme, "old", cases[i].served);
        json_t *wish = wish_for(&acme, cases[i].wanted, "old 0 serial\n");
        const json_t *fallback = acme_wish_fallback(&acme, wish, NOW_MS);
        assert_list(fallback, "domains", cases[i].fallback);
        assert_list(fallback, "challenges", cases[i].challenges);
        assert_int_equal(get_integer(json_object_get(wish, "served"), "not_after_ms"), NOW_MS + 1);
        json_decref(wish);
    }
    acme_state_fini(&acme);
}

static void a_new_node_shares_the_fallback_until_the_wish_is_issued(void **state)
{
    static const char domains[] = "[\"a.test\", \"new.test\"]";
    struct acme_state acme;
    acme_state_init(&acme);
    issue(&acme, "old", "DNS:a.test");
    json_t *wishes = json_pack("{s:o}", "site", wish_for(&acme, domains, "old 0 serial\n"));
    json_object_set_new(acme.nodes, "first",
                        json_pack("{s:o}", "wanted", acme_wishes_publish(&acme, wishes)));
    json_t *wish = wish_for(&acme, domains, "");
    assert_list(acme_wish_fallback(&acme, wish, NOW_MS), "domains", "[\"a.test\"]");
    issue(&acme, get_text(wish, "id"), "DNS:a.test,DNS:new.test");
    assert_null(acme_wish_fallback(&acme, wish, NOW_MS));
    json_decref(wish);
    json_decref(wishes);
    acme_state_fini(&acme);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_fallback_has_the_served_names_that_are_still_wanted),
        cmocka_unit_test(a_new_node_shares_the_fallback_until_the_wish_is_issued),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
