// Key files, signatures and the table against replay.
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash/random.h"
#include "base/keys/key_file.h"
#include "base/keys/replay.h"
#include "base/keys/signature.h"
#include "tests/test.h"

// ABC and EMPTY are SHA-256 hashes.
#define ABC    "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" // of "abc"
#define EMPTY  "E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855"
#define SECRET "0123456789abcdef"
#define NOW_S  1800000000U
#define RACED  20000U

#define assert_text(span, text) assert_true(span_equal(span, span_of_string(text)))

static struct key_file *parse(enum key_format format, const char *text)
{
    struct key_file *file;
    error_buffer errbuf = "";
    if (key_file_parse(format, "f", span_of_string(text), &file, errbuf))
        fail_msg("%s", errbuf);
    return file;
}

static void the_hmac_is_that_of_openssl_for_every_size_of_secret(void **unused)
{
    struct random random = random_from_seed(1);
    uint8_t secret[200];
    const struct span lines[] = {span_of_string("a"), span_of_string(""), span_of_string("bc")};
    for (size_t size = 1; size < sizeof(secret); size++) {
        secret[size - 1] = (uint8_t)random_next(&random);
        struct digest expected, actual = digest_hmac_lines(span_of(secret, size), lines, 3);
        HMAC(EVP_sha256(), secret, (int)size, (const uint8_t *)"a\n\nbc", 5, expected.bytes, NULL);
        assert_memory_equal(&actual, &expected, sizeof(actual));
    }
}

static void files_work_as_editors_save_them(void **unused)
{
    struct key_file *file =
        parse(KEY_FORMAT_API, "\xef\xbb\xbf# keys\r\n\r\n"
                              "  'ann':" ABC "\tscopes=\"a,b:c\" expires=2030-01-31 # x\r\n"
                              "ann:" EMPTY " expires=1970-01-01T00:01:02Z ");
    const struct key_entry *key = key_file_find(file, span_of_string("abc"));
    assert_text(key->name, "ann");
    assert_text(key->scopes, "a,b:c");
    assert_int_equal(key->expires_s, 1896048000);
    assert_int_equal(key_file_last(file)->expires_s, 62);
    assert_null(key_file_find(file, span_of_string(ABC)));
    key_file_release(file);

    file = parse(KEY_FORMAT_SIGNING, "\xef\xbb\xbfold:" SECRET ":#= \r\nnew:" SECRET);
    assert_text(key_file_find(file, span_of_string("old"))->secret, SECRET ":#=");
    assert_text(key_file_last(file)->name, "new");
    key_file_release(file);

    file = parse(KEY_FORMAT_API, "");
    assert_null(key_file_find(file, span_of_string("abc")));
    assert_null(key_file_last(file));
    assert_false(key_name_is_valid(span_of_string("'ann'")));
    assert_false(key_scopes_are_valid(span_of_string("a\u00a0")));
    key_file_release(file);
}

static void a_bad_line_is_named_and_not_quoted(void **unused)
{
    static const struct {
        enum key_format format;
        const char *text, *message;
    } cases[] = {
        {KEY_FORMAT_API, "\nann:" SECRET, "f:2: expected NAME:HASH"},
        {KEY_FORMAT_API, ":" ABC, "f:1: expected NAME:HASH"},
        {KEY_FORMAT_API, "ann:" ABC "0", "f:1: expected NAME:HASH"},
        {KEY_FORMAT_API, "ann:" ABC " expire=2030-01-01", "f:1: only `scopes=`"},
        {KEY_FORMAT_API, "ann:" ABC " scopes=a scopes=b", "f:1: only `scopes=`"},
        {KEY_FORMAT_API, "ann:" ABC " scopes=", "f:1: invalid scopes"},
        {KEY_FORMAT_API, "ann:" ABC " expires=2030-02-30", "f:1: invalid time"},
        {KEY_FORMAT_API, "ann:" ABC " expires=1969-12-31", "f:1: invalid time"},
        {KEY_FORMAT_API, "ann:" ABC "\nbob:" ABC, "f:2: line 1 has the same hash"},
        {KEY_FORMAT_API, "\"ann:" ABC, "f:1: the entry has a stray quote"},
        {KEY_FORMAT_API, "a:" ABC " scopes=a\u00a0expires=2020-01-01", "f:1: the entry has a no-"},
        {KEY_FORMAT_API, "\r\xff\xfe", "f:2: the text is in UTF-16"},
        {KEY_FORMAT_SIGNING, "a:'" SECRET "'", "f:1: the secret is in quotes"},
        {KEY_FORMAT_SIGNING, SECRET, "f:1: expected ID:SECRET"},
        {KEY_FORMAT_SIGNING, "a&b:" SECRET, "f:1: expected ID:SECRET"},
        {KEY_FORMAT_SIGNING, "a:" SECRET " " SECRET, "f:1: expected ID:SECRET"},
        {KEY_FORMAT_SIGNING, "a:0123456789abcde", "f:1: the secret is shorter"},
        {KEY_FORMAT_SIGNING, "a:" SECRET "\n#\na:" SECRET "x", "f:3: line 1 has the same ID"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct key_file *file;
        error_buffer errbuf = "";
        assert_int_equal(
            key_file_parse(cases[i].format, "f", span_of_string(cases[i].text), &file, errbuf),
            ERROR_INVALID);
        assert_memory_equal(errbuf, cases[i].message, strlen(cases[i].message));
        assert_null(strstr(errbuf, "0123456789"));
    }
}

static void a_large_file_is_parsed_once_and_finds_every_key(void **unused)
{
    const uint32_t count = 100000;
    char *text = malloc((size_t)count * 32), *end = text, id[16];
    assert_non_null(text);
    for (uint32_t i = 1; i <= count; i++)
        end += snprintf(end, 32, "%u:" SECRET "\n", i);
    struct key_file *file = parse(KEY_FORMAT_SIGNING, text);
    assert_ptr_equal(parse(KEY_FORMAT_SIGNING, text), file);
    key_file_release(file);
    for (uint32_t i = 1; i <= count; i++) {
        snprintf(id, sizeof(id), "%u", i);
        assert_int_equal(key_file_find(file, span_of_string(id))->line, i);
    }
    key_file_release(file);
    free(text);
}

static void a_signature_needs_all_its_parameters(void **unused)
{
    struct signature signature;
    assert_true(signature_parse(
        SIGNATURE_URL, span_of_string("expires=9&key-id=x&expires=7&key-id=k&a&signature=" ABC),
        &signature));
    assert_int_equal(signature.expires_s, 7);
    assert_text(signature.key_id, "k");
    assert_text(signature.covered, "expires=9&key-id=x&expires=7&key-id=k&a");
    static const char *const urls[] = {
        "",
        "signature=" ABC,
        "expires=1&signature=" ABC,
        "key-id=k&signature=" ABC,
        "expires=1&key-id=k&signature=" ABC "&a=1",
        "expires=1&key-id=k&signature=" ABC "0",
        "expires=-1&key-id=k&signature=" ABC,
        "expires=18446744073709551617&key-id=k&signature=" ABC,
    };
    for (size_t i = 0; i < COUNT_OF(urls); i++)
        assert_false(signature_parse(SIGNATURE_URL, span_of_string(urls[i]), &signature));
    static const char *const headers[] = {
        "nonce=n,key-id=k,expires=1, body-sha256=" ABC ",signature=" ABC,
        "key-id=k,expires=1, body-sha256=" ABC ",signature=" ABC,
        ("nonce=n,key-id=k,expires=1,signature=" ABC),
    };
    for (size_t i = 0; i < COUNT_OF(headers); i++)
        assert_int_equal(signature_parse(SIGNATURE_REQUEST, span_of_string(headers[i]), &signature),
                         i == 0);
}

static struct digest random_mac(struct random *random)
{
    struct digest mac = {{0}};
    uint64_t word = random_next(random);
    memcpy(mac.bytes, &word, sizeof(word));
    return mac;
}

static void a_full_bucket_refuses_and_forgets_nothing_before_the_expiry(void **unused)
{
    struct replay_table *table = calloc(1, sizeof(*table));
    assert_non_null(table);
    struct digest mac = {{0}};
    for (; mac.bytes[4] < REPLAY_BUCKET_SLOTS; mac.bytes[4]++)
        assert_int_equal(replay_record(table, &mac, NOW_S + 60, NOW_S), ERROR_NONE);
    uint64_t kept_s = NOW_S + 60 + REPLAY_MARGIN_S;
    assert_int_equal(replay_record(table, &mac, kept_s + 60, kept_s), ERROR_FULL);
    for (struct digest old = {{0}}; old.bytes[4] < REPLAY_BUCKET_SLOTS; old.bytes[4]++)
        assert_int_equal(replay_record(table, &old, NOW_S + 60, NOW_S + 59), ERROR_EXISTS);
    assert_int_equal(replay_record(table, &mac, kept_s + 60, kept_s + 1), ERROR_NONE);
    free(table);
}

// The buckets are independent, so a part of the table shows the capacity of the whole.
static void the_table_holds_its_capacity(void **unused)
{
    struct replay_table *table = calloc(1, sizeof(*table));
    assert_non_null(table);
    struct random random = random_from_seed(2);
    for (uint32_t i = 0; i < REPLAY_CAPACITY / 64; i++) {
        struct digest mac = random_mac(&random);
        mac.bytes[0] &= 0xc0;
        assert_int_equal(replay_record(table, &mac, NOW_S + 60, NOW_S), ERROR_NONE);
    }
    free(table);
}

struct racer {
    struct replay_table *table;
    bool accepted[RACED];
};

static void *race(void *argument)
{
    struct racer *racer = argument;
    struct random random = random_from_seed(3);
    for (uint32_t i = 0; i < RACED; i++) {
        struct digest mac = random_mac(&random);
        racer->accepted[i] = replay_record(racer->table, &mac, NOW_S + 60, NOW_S) == ERROR_NONE;
    }
    return NULL;
}

static void one_of_two_threads_gets_each_signature(void **unused)
{
    static struct racer racers[2];
    racers[0].table = racers[1].table = calloc(1, sizeof(struct replay_table));
    assert_non_null(racers[0].table);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, race, &racers[0]), 0);
    race(&racers[1]);
    assert_int_equal(pthread_join(thread, NULL), 0);
    for (uint32_t i = 0; i < RACED; i++)
        assert_int_equal(racers[0].accepted[i] + racers[1].accepted[i], 1);
    free(racers[0].table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_hmac_is_that_of_openssl_for_every_size_of_secret),
        cmocka_unit_test(files_work_as_editors_save_them),
        cmocka_unit_test(a_bad_line_is_named_and_not_quoted),
        cmocka_unit_test(a_large_file_is_parsed_once_and_finds_every_key),
        cmocka_unit_test(a_signature_needs_all_its_parameters),
        cmocka_unit_test(a_full_bucket_refuses_and_forgets_nothing_before_the_expiry),
        cmocka_unit_test(the_table_holds_its_capacity),
        cmocka_unit_test(one_of_two_threads_gets_each_signature),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
