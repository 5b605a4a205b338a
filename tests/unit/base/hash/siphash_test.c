#include "base/hash/siphash.h"
#include "base/hash/siphash_lanes.h"

#include <string.h>

#include "tests/test.h"

// The vectors that the authors publish with their reference implementation: key bytes 00 to 0f,
// the input of n bytes is 00 01 02 ...
static const struct siphash_key key = {.k0 = 0x0706050403020100u, .k1 = 0x0f0e0d0c0b0a0908u};

static const uint64_t siphash24_of_length[64] = {
    0x726fdb47dd0e0e31u, 0x74f839c593dc67fdu, 0x0d6c8009d9a94f5au, 0x85676696d7fb7e2du,
    0xcf2794e0277187b7u, 0x18765564cd99a68du, 0xcbc9466e58fee3ceu, 0xab0200f58b01d137u,
    0x93f5f5799a932462u, 0x9e0082df0ba9e4b0u, 0x7a5dbbc594ddb9f3u, 0xf4b32f46226bada7u,
    0x751e8fbc860ee5fbu, 0x14ea5627c0843d90u, 0xf723ca908e7af2eeu, 0xa129ca6149be45e5u,
    0x3f2acc7f57c29bdbu, 0x699ae9f52cbe4794u, 0x4bc1b3f0968dd39cu, 0xbb6dc91da77961bdu,
    0xbed65cf21aa2ee98u, 0xd0f2cbb02e3b67c7u, 0x93536795e3a33e88u, 0xa80c038ccd5ccec8u,
    0xb8ad50c6f649af94u, 0xbce192de8a85b8eau, 0x17d835b85bbb15f3u, 0x2f2e6163076bcfadu,
    0xde4daaaca71dc9a5u, 0xa6a2506687956571u, 0xad87a3535c49ef28u, 0x32d892fad841c342u,
    0x7127512f72f27cceu, 0xa7f32346f95978e3u, 0x12e0b01abb051238u, 0x15e034d40fa197aeu,
    0x314dffbe0815a3b4u, 0x027990f029623981u, 0xcadcd4e59ef40c4du, 0x9abfd8766a33735cu,
    0x0e3ea96b5304a7d0u, 0xad0c42d6fc585992u, 0x187306c89bc215a9u, 0xd4a60abcf3792b95u,
    0xf935451de4f21df2u, 0xa9538f0419755787u, 0xdb9acddff56ca510u, 0xd06c98cd5c0975ebu,
    0xe612a3cb9ecba951u, 0xc766e62cfcadaf96u, 0xee64435a9752fe72u, 0xa192d576b245165au,
    0x0a8787bf8ecb74b2u, 0x81b3e73d20b49b6fu, 0x7fa8220ba3b2eceau, 0x245731c13ca42499u,
    0xb78dbfaf3a8d83bdu, 0xea1ad565322a1a0bu, 0x60e61c23a3795013u, 0x6606d7e446282b93u,
    0x6ca4ecb15c5f91e1u, 0x9f626da15c9625f3u, 0xe51b38608ef25f57u, 0x958a324ceb064572u,
};

// SipHash-1-3 under the same key, of the first n words of the same input.
static const uint64_t siphash13_of_words[8] = {
    0xabac0158050fc4dcu, 0x369095118d299a8eu, 0xcc4fdd1a7d908b66u, 0xf464aeb267349c8cu,
    0x81157b6c16a7b60du, 0xc1d2363299e41531u, 0x9f3143f8df074c46u, 0xb4bcc0db243c6d75u,
};

static void siphash24_gives_the_published_vectors(void **state)
{
    uint8_t input[64];
    for (size_t i = 0; i < sizeof(input); i++)
        input[i] = (uint8_t)i;
    for (size_t length = 0; length < 64; length++)
        assert_true(siphash24(key, input, length) == siphash24_of_length[length]);
}

// As `openssl mac -macopt size:16 SipHash` computes it.
static void siphash24_wide_agrees_with_openssl(void **state)
{
    uint64_t out[2];
    siphash24_wide(key, "abcdefghijk", 11, out);
    assert_memory_equal(out, "\x6c\x86\xec\xd8\x1c\xda\x7d\xf5\xaf\x8d\xdd\x2e\xf2\xff\x48\x6f",
                        16);
}

static void siphash24_reads_at_any_alignment(void **state)
{
    uint8_t input[64];
    for (size_t i = 1; i < sizeof(input); i++)
        input[i] = (uint8_t)(i - 1);
    assert_true(siphash24(key, input + 1, 63) == siphash24_of_length[63]);
}

static void siphash13_of_words_gives_the_known_values(void **state)
{
    uint8_t input[56];
    uint64_t words[7];
    for (size_t i = 0; i < sizeof(input); i++)
        input[i] = (uint8_t)i;
    memcpy(words, input, sizeof(words));
    for (size_t count = 0; count <= 7; count++) {
        assert_true(siphash13_words(key, words, count) == siphash13_of_words[count]);
        assert_true(siphash13(key, input, count * 8) == siphash13_of_words[count]);
    }
    // OpenSSL's SIPHASH with c-rounds 1 and d-rounds 3 gives this value.
    assert_true(siphash13(key, input, 15) == 0xd320d86d2a519956u);
}

static void both_halves_of_the_key_matter(void **state)
{
    const uint64_t word = 1;
    const struct siphash_key others[] = {
        {.k0 = key.k0 ^ 1, .k1 = key.k1},
        {.k0 = key.k0, .k1 = key.k1 ^ 1},
    };
    for (size_t i = 0; i < 2; i++) {
        assert_true(siphash24(others[i], &word, 8) != siphash24(key, &word, 8));
        assert_true(siphash13_words(others[i], &word, 1) != siphash13_words(key, &word, 1));
    }
}

static void lanes_are_messages_of_two_words(void **state)
{
    uint64_t first[SIPHASH_LANES], second[SIPHASH_LANES], hashes[SIPHASH_LANES];
    for (uint64_t i = 0; i < SIPHASH_LANES; i++) {
        first[i] = 0x0123456789abcdef * (i + 1);
        second[i] = ~first[i] << i;
    }
    siphash13_lanes(key, first, second, hashes);
    for (int i = 0; i < SIPHASH_LANES; i++)
        assert_true(hashes[i] == siphash13_words(key, (uint64_t[]){first[i], second[i]}, 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(siphash24_gives_the_published_vectors),
        cmocka_unit_test(siphash24_wide_agrees_with_openssl),
        cmocka_unit_test(siphash24_reads_at_any_alignment),
        cmocka_unit_test(siphash13_of_words_gives_the_known_values),
        cmocka_unit_test(lanes_are_messages_of_two_words),
        cmocka_unit_test(both_halves_of_the_key_matter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
