// PLAIN, SCRAM and verifiers. The expected values were computed with Python's hashlib.
#include "dataplane/log/sasl.h"

#include "tests/test.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define SALT        "MDEyMzQ1Njc4OWFiY2RlZg=="
#define KEYS \
    "nQpbZ77WudtqufPwikHXGRt6g2QJ4zns8bZLw273DRM=:jn2amWP1q1h+jgjy0YTO14S6/F02SV7taipOeB7ef20="
#define NONCE "abcAAAAAAAAAAAAAAAAAAAAAAAA"
#define PROOF "Tbz7B2TxADX+13YDAUiUCCgI9VsK5VHFDfq1N0FtmdQ="

static const char *const pencil[SCRAM_HASHES] = {
    "SCRAM-SHA-256$4096:" SALT "$" KEYS,
    "SCRAM-SHA-512$4096:" SALT "$"
    "50q+37QH8XpaNkNxjgBGkxqXkoXVH2Lh3lHJ07g7AOGVlU4FcOi+wjKQc80Fl2VeSw/SniKUPcJigYjLk6Y/"
    "2w==:fgiGfVDf7076b3mVdGf4ced4bUxY4L8AjpHsD8KRzbGOujkLSpj40lrcb9IvGqJ4Uv3dBiyDgUgoQnoVamua2Q==",
};
static const char repeating[] =
    "c=biws,r=abc" NONCE ",p=OpZuahX/Eg1tqg2IehGXfdzf3QopYE8Ta62DIIYxyrA=";
static const char signature[] = "v=13XGybQXxLvCqB1mrLAU2ff5D83WaD3m+n7d/SBFoMs=";

static void verifiers_are_parsed_derived_and_formatted(void **state)
{
    for (enum scram_hash hash = 0; hash < SCRAM_HASHES; hash++) {
        struct scram_verifier verifier;
        char text[SCRAM_TEXT_SIZE];
        assert_true(scram_parse(pencil[hash], &verifier));
        assert_true(scram_check_password(&verifier, span_of_string("pencil")));
        assert_false(scram_check_password(&verifier, span_of_string("pencim")));
        memset(verifier.server_key, 0, sizeof(verifier.server_key));
        assert_true(scram_derive(&verifier, span_of_string("pencil")));
        scram_format(&verifier, text);
        assert_string_equal(text, pencil[hash]);
    }
}

static void other_text_is_no_verifier(void **state)
{
    static const char *const texts[] = {
        "",
        "pencil",
        "SCRAM-SHA-256",
        "SCRAM-SHA-1$4096:" SALT "$" KEYS,
        "SCRAM-SHA-512$4096:" SALT "$" KEYS,
        "SCRAM-SHA-256$4095:" SALT "$" KEYS,
        "SCRAM-SHA-256$16385:" SALT "$" KEYS,
        "SCRAM-SHA-256$+4096:" SALT "$" KEYS,
        "SCRAM-SHA-256$4096:$" KEYS,
        "SCRAM-SHA-256$4096:====$" KEYS,
        "SCRAM-SHA-256$4096:" SALT "$" KEYS " ",
    };
    struct scram_verifier verifier;
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (scram_parse(texts[i], &verifier))
            fail_msg("accepted %s", texts[i]);
}

static void a_decoy_is_stable_for_one_name(void **state)
{
    struct scram_verifier one, again, other;
    scram_decoy(SCRAM_SHA_256, span_of_string("secret"), span_of_string("a"), &one);
    scram_decoy(SCRAM_SHA_256, span_of_string("secret"), span_of_string("a"), &again);
    scram_decoy(SCRAM_SHA_256, span_of_string("secret"), span_of_string("b"), &other);
    assert_memory_equal(&one, &again, sizeof(one));
    assert_memory_not_equal(one.salt, other.salt, one.salt_size);
    assert_false(scram_check_password(&one, span_of_string("")));
}

static void plain_messages(void **state)
{
    static const struct {
        struct span message;
        bool valid;
    } cases[] = {
        {BYTES("\0user\0pencil"), true},
        {BYTES("user\0user\0pencil"), true},
        {BYTES("admin\0user\0pencil"), false},
        {BYTES("\0\0pencil"), false},
        {BYTES("\0user\0"), false},
        {BYTES("\0user\0pencil\0"), false},
        {BYTES("user\0pencil"), false},
        {BYTES(""), false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char user[SASL_USER_SIZE];
        struct span password;
        assert_int_equal(sasl_plain_parse(cases[i].message, user, &password), cases[i].valid);
        if (!cases[i].valid)
            continue;
        assert_string_equal(user, "user");
        assert_true(span_equal(password, span_of_string("pencil")));
    }
}

static void first_messages(void **state)
{
    static const struct {
        const char *message, *user;
    } cases[] = {
        {"n,,n=user,r=abc", "user"},
        {"y,,n=user,r=abc,extension=1", "user"},
        {"n,a=user,n=user,r=abc", "user"},
        {"n,,n=a=2Cb=3D,r=abc", "a,b="},
        {"n,a=admin,n=user,r=abc", NULL},
        {"p=tls-unique,,n=user,r=abc", NULL},
        {"n,,m=must,n=user,r=abc", NULL},
        {"n,,n=a=2,r=abc", NULL},
        {"n,,n=,r=abc", NULL},
        {"n,,n=user,r=", NULL},
        {"n,,n=user,r=a c", NULL},
        {"n,,n=user", NULL},
        {"n", NULL},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct sasl_scram scram = {0};
        char user[SASL_USER_SIZE];
        if (sasl_scram_begin(&scram, span_of_string(cases[i].message), user) != !!cases[i].user)
            fail_msg("%s", cases[i].message);
        if (cases[i].user)
            assert_string_equal(user, cases[i].user);
    }
}

static void final_messages(void **state)
{
    static const struct {
        const char *message;
        enum sasl_verdict verdict;
    } cases[] = {
        {"c=biws,r=" NONCE ",p=" PROOF, SASL_ACCEPTED},
        {repeating, SASL_ACCEPTED},
        {"c=biws,r=abc" NONCE ",p=" PROOF, SASL_WRONG_PROOF},
        {"c=biws,r=" NONCE ",x=1,p=" PROOF, SASL_WRONG_PROOF},
        {"c=eSws,r=" NONCE ",p=" PROOF, SASL_MALFORMED},
        {"c=biws,r=abc,p=" PROOF, SASL_MALFORMED},
        {"c=biws,r=xyz" NONCE ",p=" PROOF, SASL_MALFORMED},
        {"c=biws,r=" NONCE ",p=" SALT, SASL_MALFORMED},
        {"c=biws,r=" NONCE ",p=" PROOF ",", SASL_MALFORMED},
        {"c=biws,r=" NONCE, SASL_MALFORMED},
        {"", SASL_MALFORMED},
    };
    static const uint8_t random[SASL_NONCE_BYTES];
    struct scram_verifier verifier;
    assert_true(scram_parse(pencil[SCRAM_SHA_256], &verifier));
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct sasl_scram scram = {0};
        char user[SASL_USER_SIZE];
        assert_true(sasl_scram_begin(&scram, span_of_string("n,,n=user,r=abc"), user));
        assert_true(span_equal(sasl_scram_challenge(&scram, &verifier, random),
                               span_of_string("r=" NONCE ",s=" SALT ",i=4096")));
        if (sasl_scram_finish(&scram, &verifier, span_of_string(cases[i].message)) !=
            cases[i].verdict)
            fail_msg("%s", cases[i].message);
        if (i == 0)
            assert_string_equal(scram.server_final, signature);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verifiers_are_parsed_derived_and_formatted),
        cmocka_unit_test(other_text_is_no_verifier),
        cmocka_unit_test(a_decoy_is_stable_for_one_name),
        cmocka_unit_test(plain_messages),
        cmocka_unit_test(first_messages),
        cmocka_unit_test(final_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
