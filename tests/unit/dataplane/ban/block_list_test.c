// The formats of block lists, and the set that holds them.
#include "base/bytes/list_reader.h"
#include "base/hash/random.h"
#include "dataplane/ban/prefix_burst.h"
#include "tests/ban.h"

static char errbuf[ERRBUF_SIZE];

static enum error parse(const char *text, size_t size, struct prefix_set *set, uint32_t *entries)
{
    FILE *input = fmemopen((void *)(uintptr_t)text, size, "r");
    *set = (struct prefix_set){.v4_index = NULL};
    enum error error = block_list_parse(input, "list", set, entries, errbuf);
    fclose(input);
    assert_true(prefix_set_seal(set));
    return error;
}

static void downloaded_formats_are_read(void **state)
{
    static const char text[] = "\xef\xbb\xbf; header\r\n# header\r\n\r\n"
                               "192.0.2.77/24 ; SBL1\r\n"
                               "\t198.51.100.1\t# one host\n"
                               "::ffff:198.51.100.9\n"
                               "::/8\n"
                               "255.255.255.255\n"
                               "2001:DB8::1/32";
    static const struct {
        const char *address;
        bool is_listed;
    } rows[] = {
        {"192.0.2.0", true},       {"192.0.2.255", true},  {"192.0.3.0", false},
        {"192.0.1.255", false},    {"198.51.100.1", true}, {"198.51.100.2", false},
        {"198.51.100.9", true},    {"::1", true},          {"0.0.0.0", false},
        {"255.255.255.255", true}, {"2001:db8:f::", true}, {"2001:db9::", false},
    };
    struct prefix_set set;
    uint32_t entries;
    assert_int_equal(parse(text, strlen(text), &set, &entries), ERROR_NONE);
    assert_int_equal(entries, 6);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct ip_prefix client = test_prefix(rows[i].address);
        if (prefix_set_contains(&set, &client.address) != rows[i].is_listed)
            fail_msg("%s", rows[i].address);
    }
    prefix_set_fini(&set);
}

static void each_notation_gives_the_same_range(void **state)
{
    static const char *const texts[] = {
        "192.0.2.4-192.0.2.7",
        "192.0.2.4 - 192.0.2.7 # spaces",
        "192.0.2.5/255.255.255.252",
        "192.0.2.4/30\t12",
        "# a\r\"192.0.2.4/30\"\u00a0; b\r",
        "; no line break\ufeff192.0.2.4/30",
        "create bad hash:net family inet\nadd bad 192.0.2.4/30\n",
        ("{\"cidr\":\"192.0.2.4/30\",\"sblid\":\"SBL1\",\"rir\":\"arin\"}\r\n"
         "{\"type\":\"metadata\",\"records\":1}"),
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        struct prefix_set set;
        uint32_t entries;
        assert_int_equal(parse(texts[i], strlen(texts[i]), &set, &entries), ERROR_NONE);
        assert_int_equal(entries, 1);
        for (uint32_t host = 3; host <= 8; host++)
            assert_int_equal(prefix_set_contains_v4(&set, 0xc0000200 + host), host / 4 == 1);
        prefix_set_fini(&set);
    }
}

static void expect_refusal(const char *text, size_t size, const char *message)
{
    struct prefix_set set;
    uint32_t entries;
    assert_int_equal(parse(text, size, &set, &entries), ERROR_INVALID);
    if (!strstr(errbuf, message))
        fail_msg("%s", errbuf);
    prefix_set_fini(&set);
}

static void a_malformed_list_is_refused_with_its_line(void **state)
{
    static const char *const rows[][2] = {
        {"# a\n10.0.0.1\n10.0.0.0/33\n", "list:3: `10.0.0.0/33` is not"},
        {"10.0.0.1 10.0.0.2\n", "list:1: `10.0.0.1 10.0.0.2` is not"},
        {"10.0.0.1\r\n<html>\x9b[2J", "list:2: `<html>?[2J` is not"},
        {"10.0.0\n", "list:1:"},
        {"10.0.0.040\n", "list:1: `10.0.0.040` has a leading zero"},
        {"10.0.0.9-10.0.0.1\n", "list:1:"},
        {"::1-10.0.0.1\n", "list:1:"},
        {"10.0.0.0/0.0.0.255\n", "list:1:"},
        {"10.0.0.1/0.0.0.0\n", "list:1:"},
        {"0.0.0.0 example.com\n", "list:1:"},
        {"add bad 10.0.0.1 nomatch\n", "list:1:"},
        {"deny 10.0.0.1; deny 10.0.0.2;\n", "list:1:"},
        {"{\"cidr\":\"10.0.0.0/2", "list:1:"},
        {"{\"cidr\":\"10.0.0.0/8\"}{\"cidr\":\"11.0.0.0/8\"}", "list:1:"},
        {"# a\r10.0.0.1\u00a010.0.0.2\r", "list:2: the entry has a no-break space"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        expect_refusal(rows[i][0], strlen(rows[i][0]), rows[i][1]);
    expect_refusal("\n10.0.0.1\0x\n", 12, "list:2: NUL byte");
    char long_line[LIST_STREAM_LINE_MAX + 1];
    memset(long_line, '#', sizeof(long_line));
    expect_refusal(long_line, sizeof(long_line), "list:1: the line is longer");
}

// Few bits vary, so that prefixes nest and overlap, also across slots of the index.
static struct ip_prefix random_prefix(struct random *random)
{
    struct ip_prefix prefix = test_prefix(random_below(random, 2) ? "10.0.0.0" : "2001:db8::");
    for (int i = 13; i < 16; i++)
        prefix.address.bytes[i] = (uint8_t)(random_below(random, 4) * 85);
    prefix.length = (uint8_t)(128 - random_below(random, 23));
    return prefix;
}

static void the_set_agrees_with_a_linear_search(void **state)
{
    struct random random = random_from_seed(1);
    for (int round = 0; round < 100; round++) {
        struct prefix_set set = {.v4_index = NULL};
        struct ip_prefix prefixes[12];
        for (int i = 0; i < 12; i++)
            prefixes[i] = random_prefix(&random);
        assert_true(prefix_set_add_all(&set, prefixes, 12) && prefix_set_seal(&set));
        for (int probe = 0; probe < 200; probe++) {
            const struct ip_prefix other = random_prefix(&random);
            bool contains = ip_prefixes_contain(prefixes, 12, &other.address);
            bool overlaps = contains;
            for (int i = 0; i < 12; i++)
                overlaps |= ip_prefixes_contain(&other, 1, &prefixes[i].address);
            assert_int_equal(prefix_set_contains(&set, &other.address), contains);
            assert_int_equal(prefix_set_overlaps(&set, &other), overlaps);
            const struct prefix_set without_index = {.v4 = set.v4, .v6 = set.v6};
            assert_int_equal(prefix_set_overlaps(&without_index, &other), overlaps);
        }
        prefix_set_fini(&set);
    }
}

// Range i has the addresses `base + i * stride` and the next one.
static void expect_pairs(uint32_t base, uint32_t stride, uint32_t count)
{
    struct prefix_set set = {.v4_index = NULL};
    for (uint32_t i = 0; i < count; i++) {
        uint8_t bytes[4];
        store_be32(bytes, base + (i * stride));
        assert_true(prefix_set_add(&set, &(struct ip_prefix){ip_from_v4(bytes), 127}));
    }
    assert_true(prefix_set_seal(&set));
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t first = base + (i * stride);
        const uint32_t addresses[] = {first - 1, first, first + 1, first + 2};
        assert_int_equal(prefix_burst_match_v4(&set, addresses, 4), 0x6);
        for (uint32_t k = 0; k < 4; k++)
            assert_int_equal(prefix_set_contains_v4(&set, addresses[k]), k == 1 || k == 2);
    }
    prefix_set_fini(&set);
}

// The counts end leaves and windows. The strides put many leaves under one index slot, and many
// slots over one leaf.
static void every_range_is_found_whatever_its_leaf(void **state)
{
    static const uint32_t counts[] = {1, 7, 8, 9, 127, 128, 129, 136, 137, 20000};
    static const uint32_t strides[] = {4, 500, 512, 200000};
    for (size_t c = 0; c < COUNT_OF(counts); c++) {
        for (size_t s = 0; s < COUNT_OF(strides); s++) {
            expect_pairs(0, strides[s], counts[c]);
            expect_pairs(UINT32_MAX - 1 - ((counts[c] - 1) * strides[s]), strides[s], counts[c]);
        }
    }
}

static void a_burst_agrees_with_single_lookups(void **state)
{
    struct random random = random_from_seed(2);
    for (uint32_t size = 0; size < 400; size += 1 + (size / 8)) {
        struct prefix_set set = {.v4_index = NULL};
        while (set.v4.count < size) {
            struct ip_prefix prefix = random_prefix(&random);
            prefix.length = (uint8_t)(128 - random_below(&random, 8));
            assert_true(prefix_set_add(&set, &prefix));
        }
        assert_true(prefix_set_seal(&set));
        for (uint32_t count = 0; count <= PREFIX_BURST_MAX; count++) {
            uint32_t addresses[PREFIX_BURST_MAX] = {0};
            uint32_t expected = 0;
            for (uint32_t i = 0; i < count; i++) {
                const struct ip_prefix client = random_prefix(&random);
                addresses[i] = load_be32(client.address.bytes + 12) + (i % 3) - 1;
                expected |= (uint32_t)prefix_set_contains_v4(&set, addresses[i]) << i;
            }
            assert_int_equal(prefix_burst_match_v4(&set, addresses, count), expected);
        }
        prefix_set_fini(&set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(downloaded_formats_are_read),
        cmocka_unit_test(each_notation_gives_the_same_range),
        cmocka_unit_test(a_malformed_list_is_refused_with_its_line),
        cmocka_unit_test(the_set_agrees_with_a_linear_search),
        cmocka_unit_test(every_range_is_found_whatever_its_leaf),
        cmocka_unit_test(a_burst_agrees_with_single_lookups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
