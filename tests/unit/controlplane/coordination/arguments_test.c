// What strangers may say: whatever it is, it is answered, and what is refused changes nothing.
#include "tests/unit/controlplane/coordination/table.h"

#include <stdbool.h>

#include "tests/files.h"

static char *state_of(const struct table *t)
{
    json_t *state = coordination_machine.save(t->coordination);
    char *text = json_dumps(state, JSON_COMPACT);
    json_decref(state);
    return text;
}

static void open_with_some(struct table *t)
{
    table_open(t);
    table_say(t, "lease.grant", "{'ttl_ms': 5000}", "{'lease':1,'ttl_ms':5000,'left_ms':5000}");
    table_say(t, "lock.acquire", "{'lock': 'l', 'lease': 1}", "{'at':1,'token':1}");
    table_say(t, "key.put", "{'key': 'a', 'value': 'x', 'lease': 1}", "{'at':2}");
}

static void what_is_wrong_with_arguments_is_said(void **state)
{
    static const struct {
        const char *method, *arguments;
    } wrong[] = {
        {"key.put", "{}"},
        {"key.put", "{'key': 'a'}"},
        {"key.put", "{'value': 'a'}"},
        {"key.put", "{'key': '', 'value': ''}"},
        {"key.put", "{'key': 'a\\n', 'value': ''}"},
        {"key.put", "{'key': 'a\\u001b[2J', 'value': ''}"},
        {"key.put", "{'key': ['a'], 'value': ''}"},
        {"key.put", "{'key': 'a', 'value': 1}"},
        {"key.put", "{'key': 'a', 'value': null}"},
        {"key.put", "{'key': 'a', 'value': '', 'lease': 0}"},
        {"key.put", "{'key': 'a', 'value': '', 'lease': null}"},
        {"key.put", "{'key': 'a', 'value': '', 'revision': -1}"},
        {"key.put", "{'key': 'a', 'value': '', 'revision': 2.0}"},
        {"key.put", "{'key': 'a', 'value': '', 'revision': '2'}"},
        {"key.put", "{'key': 'a', 'value': '', 'revison': 2}"},
        {"key.get", "{'key': 'a', 'value': ''}"},
        {"key.list", "{'limit': 0}"},
        {"key.list", "{'limit': 1001}"},
        {"key.list", "{'after': ''}"},
        {"key.watch", "{}"},
        {"key.watch", "{'since': 0, 'lock': 'l'}"},
        {"lease.grant", "{}"},
        {"lease.grant", "{'ttl_ms': 2999}"},
        {"lease.grant", "{'ttl_ms': 86400001}"},
        {"lease.grant", "{'ttl_ms': 9223372036854775807}"},
        {"lock.acquire", "{'lock': 'l', 'lease': 1, 'wait': 1}"},
        {"lock.acquire", "{'lock': 'l'}"},
        {"lock.release", "{'lock': 'l'}"},
    };
    struct table t;
    open_with_some(&t);
    char *before = state_of(&t);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        table_say(&t, wrong[i].method, wrong[i].arguments, "invalid-arguments");
    char *after = state_of(&t);
    assert_string_equal(after, before);
    free(before);
    free(after);
    table_close(&t);
}

static json_t *text_of(size_t size)
{
    char *text = malloc(size);
    memset(text, 'a', size);
    json_t *json = json_stringn(text, size);
    free(text);
    return json;
}

static void texts_have_bounds(void **state)
{
    static const struct {
        const char *method, *name, *other;
        size_t most;
    } bounds[] = {
        {"key.put", "key", "value", NAME_BYTES_MAX},
        {"key.put", "value", "key", VALUE_BYTES_MAX},
        {"lock.acquire", "lock", "value", NAME_BYTES_MAX},
        {"lock.acquire", "value", "lock", LOCK_VALUE_BYTES_MAX},
    };
    struct table t;
    open_with_some(&t);
    for (size_t i = 0; i < sizeof(bounds) / sizeof(bounds[0]); i++) {
        for (size_t beyond = 0; beyond < 2; beyond++) {
            json_t *arguments =
                json_pack("{s:o, s:s, s:i}", bounds[i].name, text_of(bounds[i].most + beyond),
                          bounds[i].other, "b", "lease", 1);
            char *answer = table_hear(&t, bounds[i].method, arguments);
            if (beyond)
                assert_string_equal(answer, "invalid-arguments");
            else
                assert_memory_equal(answer, "{'at':", 6);
            free(answer);
            json_decref(arguments);
        }
    }
    json_t *zero = json_pack("{s:s, s:s#}", "key", "a", "value", "x\0y", 3);
    char *answer = table_hear(&t, "key.put", zero);
    assert_string_equal(answer, "invalid-arguments");
    free(answer);
    json_decref(zero);
    table_close(&t);
}

static const struct machine_method *table_of(bool reads)
{
    return reads ? coordination_machine.reads : coordination_machine.methods;
}

// Each method with each argument that there is, alone and besides good ones, of each type.
static void try_all(struct table *t, const char *method, const char *odd)
{
    static const char *const names[] = {"key",   "lock",     "prefix", "after", "value",  "lease",
                                        "token", "revision", "since",  "limit", "ttl_ms", "wait"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        for (int besides = 0; besides < 2; besides++) {
            json_t *arguments =
                besides ? json_pack("{s:s, s:i}", "lock", "l", "lease", 1) : json_object();
            json_object_set_new(arguments, names[i], json_loads(odd, JSON_DECODE_ANY, NULL));
            char *before = state_of(t);
            char *answer = table_hear(t, method, arguments);
            char *after = state_of(t);
            if (answer[0] != '{')
                assert_string_equal(after, before);
            free(before);
            free(answer);
            free(after);
            json_decref(arguments);
        }
    }
}

static void what_is_refused_changes_nothing(void **state)
{
    static const char *const odd[] = {
        "null", "{}", "[\"a\"]", "\"\"", "\"a\"", "\"l\"", "-9223372036854775808",
        "0",    "1",  "2",       "1e99", "true",  "3000",  "9223372036854775807"};
    for (int reads = 0; reads < 2; reads++) {
        for (const struct machine_method *method = table_of(reads); method->name; method++) {
            struct table t;
            open_with_some(&t);
            for (size_t j = 0; j < sizeof(odd) / sizeof(odd[0]); j++)
                try_all(&t, method->name, odd[j]);
            table_close(&t);
        }
    }
}

// Who uses these methods has nothing but the page.
static void the_page_tells_every_method_and_limit(void **state)
{
    static const struct {
        const char *text; // in front of the number
        uint32_t number;
    } limits[] = {
        {"Name of a key or lock | 1 to ", NAME_BYTES_MAX},
        {"Value of a key | ", VALUE_BYTES_MAX},
        {"Value of a lock holder | ", LOCK_VALUE_BYTES_MAX},
        {"all keys | ", KEYS_BYTES_MAX >> 20},
        {"values, and ", KEY_BYTES},
        {"leases | ", LEASES_MAX},
        {"each of ", LEASE_TTL_MS_MIN / 1000},
        {"held or waiting | ", CLAIMS_MAX},
        {"a response | ", PAGE_MAX},
        {"The last ", CHANGES_MAX},
        {"values are longer than ", CHANGES_BYTES_MAX >> 20},
    };
    char *page = read_file(getenv("COORDINATION_PAGE"));
    for (int reads = 0; reads < 2; reads++) {
        for (const struct machine_method *method = table_of(reads); method->name; method++) {
            char row[64];
            snprintf(row, sizeof(row), "\n| `%s` | ", method->name);
            if (!strstr(page, row))
                fail_msg("it has no row for %s", method->name);
        }
    }
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        const char *at = strstr(page, limits[i].text);
        if (!at || strtoul(at + strlen(limits[i].text), NULL, 10) != limits[i].number)
            fail_msg("it does not say \"%s%u\"", limits[i].text, limits[i].number);
    }
    free(page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_wrong_with_arguments_is_said),
        cmocka_unit_test(texts_have_bounds),
        cmocka_unit_test(what_is_refused_changes_nothing),
        cmocka_unit_test(the_page_tells_every_method_and_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
