// Tokens as their cluster drives them, and as a request finds them.
#include "tests/test.h"

#include <stdlib.h>
#include <string.h>

#include "controlplane/rights/rights.h"
#include "tests/controlplane/methods.h"

// The answer as text with single quotes, of a refusal its code; for free(). Takes the arguments.
static char *ask(struct rights *rights, uint64_t ms, const char *name, json_t *arguments)
{
    assert_non_null(arguments);
    struct ipc_reply reply = {.fd = -1};
    const struct machine_method *method = find_method(
        strcmp(name, "token.list") == 0 ? rights_machine.reads : rights_machine.methods, name);
    rights_machine.advance(rights, (struct machine_time){.ms = ms});
    machine_call(method, rights, (struct machine_time){.ms = ms}, arguments, &reply);
    json_decref(arguments);
    char *text = reply.code ? strdup(reply.code) : json_dumps(reply.result, JSON_COMPACT);
    json_decref(reply.result);
    for (char *quote; (quote = strchr(text, '"'));)
        *quote = '\'';
    return text;
}

static void hear(struct rights *rights, uint64_t ms, const char *name, json_t *arguments,
                 const char *expected)
{
    char *text = ask(rights, ms, name, arguments);
    assert_string_equal(text, expected);
    free(text);
}

static json_t *token_of(const char *name, const char *token, const char *role, int ttl_ms)
{
    char hash[RIGHTS_HASH_SIZE];
    rights_hash_token(token, hash);
    json_t *arguments = json_pack("{s:s, s:s, s:s, s:[s]}", "name", name, "hash", hash, "role",
                                  role, "paths", "pools.web");
    if (ttl_ms)
        json_object_set_new(arguments, "ttl_ms", json_integer(ttl_ms));
    return arguments;
}

static struct rights *new_access(void)
{
    struct rights *rights;
    assert_int_equal(rights_create(&rights), ERROR_NONE);
    return rights;
}

static void a_token_is_good_until_it_ends_or_is_revoked(void **state)
{
    struct rights *rights = new_access();
    struct rights_caller caller;
    uint8_t secret[RIGHTS_SECRET_SIZE] = {0xab, 1};
    char token[RIGHTS_TOKEN_SIZE];
    rights_write_token(secret, token);
    assert_int_equal(strlen(token), RIGHTS_TOKEN_SIZE - 1);
    assert_int_equal(strncmp(token, "weir_ab0100", 11), 0);
    assert_non_null(rights_find(rights, token, 5, &caller));
    hear(rights, 5, "token.create", token_of("ci", token, "operator", 10),
         "{'name':'ci','ends_ms':15}");
    hear(rights, 5, "token.create", token_of("ann", "other", "viewer", 0),
         "{'name':'ann','ends_ms':0}");
    assert_null(rights_find(rights, token, 14, &caller));
    assert_string_equal(caller.name, "ci");
    assert_int_equal(caller.role, RIGHTS_OPERATOR);
    assert_non_null(rights_find(rights, "weir_", 14, &caller));
    assert_non_null(rights_find(rights, "", 14, &caller));
    assert_non_null(rights_find(rights, token, 15, &caller)); // though the cluster stands still
    hear(rights, 14, "token.list", json_object(),
         "{'tokens':[{'name':'ci','role':'operator','paths':['pools.web'],'created_ms':5,"
         "'ends_ms':15},{'name':'ann','role':'viewer','paths':['pools.web'],'created_ms':5,"
         "'ends_ms':0}]}");
    hear(rights, 14, "token.create", token_of("ci", "third", "admin", 0), "exists");
    hear(rights, 15, "token.create", token_of("ci", "third", "admin", 0),
         "{'name':'ci','ends_ms':0}");
    hear(rights, 15, "token.revoke", json_pack("{s:s}", "name", "ann"), "{'name':'ann'}");
    hear(rights, 15, "token.revoke", json_pack("{s:s}", "name", "ann"), "not-found");
    hear(rights, 15, "token.revoke", json_object(), "not-found");
    assert_non_null(rights_find(rights, "other", 15, &caller));
    assert_null(rights_find(rights, "third", 15, &caller));
    rights_destroy(rights);
}

static void a_clock_that_was_ahead_neither_ends_nor_prolongs_tokens(void **state)
{
    const uint64_t ahead_ms = 1000000000;
    struct rights *rights = new_access();
    struct rights_caller caller;
    hear(rights, 5, "token.create", token_of("old", "one", "viewer", 100),
         "{'name':'old','ends_ms':105}");
    hear(rights, ahead_ms, "token.create", token_of("new", "two", "viewer", 100),
         "{'name':'new','ends_ms':1000000100}");
    assert_non_null(strstr(rights_find(rights, "one", ahead_ms, &caller), "expired"));
    assert_null(rights_find(rights, "one", 6, &caller));
    assert_non_null(strstr(rights_find(rights, "two", 6, &caller), "future"));
    rights_destroy(rights);
}

static void what_is_no_token_is_refused(void **state)
{
    static const struct {
        const char *key, *value; // JSON; NULL: without it
    } cases[] = {
        {"name", NULL},
        {"name", "\"\""},
        {"name", "\"a b\""},
        {"name", "\"1234567890123456789012345678901234567890123456789012345678901234\""},
        {"name", "7"},
        {"hash", NULL},
        {"hash", "\"abc\""},
        {"role", NULL},
        {"role", "\"nobody\""},
        {"role", "\"root\""},
        {"paths", "\"pools\""},
        {"paths", "[7]"},
        {"paths", "[\"\"]"},
        {"paths", "[\"pools.\"]"},
        {"paths", "[\"a\\u0000b\"]"},
        {"ttl_ms", "0"},
        {"ttl_ms", "-1"},
        {"ttl_ms", "\"1h\""},
        {"ttl_ms", "9223372036854775807"},
    };
    struct rights *rights = new_access();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        json_t *arguments = token_of("ci", "t", "viewer", 0);
        json_object_del(arguments, cases[i].key);
        if (cases[i].value)
            json_object_set_new(arguments, cases[i].key,
                                json_loads(cases[i].value, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL));
        hear(rights, 1, "token.create", arguments, "invalid-arguments");
    }
    char name[16];
    for (uint32_t i = 0; i <= RIGHTS_TOKENS_MAX; i++) {
        snprintf(name, sizeof(name), "t%u", i);
        char *text = ask(rights, 1, "token.create", token_of(name, name, "viewer", 0));
        assert_true((i == RIGHTS_TOKENS_MAX) == (strcmp(text, "full") == 0));
        free(text);
    }
    rights_destroy(rights);
}

static void a_snapshot_has_it_all_and_a_wrong_one_changes_nothing(void **state)
{
    struct rights *rights = new_access(), *other = new_access();
    struct rights_caller caller;
    free(ask(rights, 3, "token.create", token_of("ci", "one", "admin", 9)));
    free(ask(other, 3, "token.create", token_of("old", "two", "admin", 0)));
    json_t *saved = rights_machine.save(rights);
    json_t *row = json_array_get(json_object_get(saved, "tokens"), 0);
    json_t *wrong = json_pack("{s:[O, O]}", "tokens", row, row); // two of one name
    assert_int_equal(rights_machine.load(other, wrong), ERROR_INVALID);
    assert_int_equal(rights_machine.load(other, row), ERROR_INVALID);
    assert_null(rights_find(other, "two", 3, &caller));
    assert_int_equal(rights_machine.load(other, saved), ERROR_NONE);
    json_decref(wrong);
    json_t *again = rights_machine.save(other);
    assert_true(json_equal(saved, again));
    json_decref(saved);
    json_decref(again);
    assert_non_null(rights_find(other, "two", 3, &caller));
    assert_null(rights_find(other, "one", 3, &caller));
    rights_destroy(rights);
    rights_destroy(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_is_good_until_it_ends_or_is_revoked),
        cmocka_unit_test(a_clock_that_was_ahead_neither_ends_nor_prolongs_tokens),
        cmocka_unit_test(what_is_no_token_is_refused),
        cmocka_unit_test(a_snapshot_has_it_all_and_a_wrong_one_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
