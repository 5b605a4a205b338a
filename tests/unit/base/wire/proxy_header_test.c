#include "base/wire/proxy_header.h"

#include <string.h>

#include "tests/test.h"

#define SIGNATURE "\r\n\r\n\0\r\nQUIT\n"

struct example {
    const char *bytes;
    size_t size;
    enum proxy_header_verdict verdict;
    bool local;
    const char *client;
    uint16_t client_port;
    uint32_t header_size;
};

#define EXAMPLE(text, ...) {text, sizeof(text) - 1, __VA_ARGS__}

static const struct example examples[] = {
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 56324 443\r\nGET", PROXY_HEADER_DONE, false,
            "192.0.2.1", 56324, 42),
    EXAMPLE("PROXY TCP6 2001:db8::1 ::2 1 2\r\n", PROXY_HEADER_DONE, false, "2001:db8::1", 1, 32),
    EXAMPLE("PROXY TCP6 ::ffff:192.0.2.1 ::ffff:192.0.2.2 1 2\r\n", PROXY_HEADER_DONE, false,
            "192.0.2.1", 1, 50),
    EXAMPLE("PROXY TCP6 ::FFFF:c000:201 ::2 1 2\r\n", PROXY_HEADER_DONE, false, "192.0.2.1", 1, 36),
    EXAMPLE("PROXY TCP6 ::1 192.0.2.2 1 2\r\n", PROXY_HEADER_DONE, false, "::1", 1, 30),
    EXAMPLE("PROXY TCP4 192.0.2.1 ::2 1 2\r\n", PROXY_HEADER_DONE, false, "192.0.2.1", 1, 30),
    EXAMPLE("PROXY UNKNOWN ffff::1 x 0 0\r\n", PROXY_HEADER_DONE, true, NULL, 0, 29),
    EXAMPLE("PROXY UNKNOWN\r\n", PROXY_HEADER_DONE, true, NULL, 0, 15),
    EXAMPLE("PROXY TCP4 2001:db8::1 ::2 1 2\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 65536 443\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 056 443\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1\0x 443\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1 2 3\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("PROXY TCP4 192.0.2.1 192.0.2.2 1 2\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE("GET / HTTP/1.1\r\n", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE(SIGNATURE "\x21\x11\0\x0c\xc0\0\2\1\xc0\0\2\2\xdc\4\1\xbb", PROXY_HEADER_DONE, false,
            "192.0.2.1", 56324, 28),
    // With more behind the addresses than is known.
    EXAMPLE(SIGNATURE "\x21\x11\0\x0f\xc0\0\2\1\xc0\0\2\2\xdc\4\1\xbb\4\0\0GET", PROXY_HEADER_DONE,
            false, "192.0.2.1", 56324, 31),
    EXAMPLE(SIGNATURE "\x20\0\0\0", PROXY_HEADER_DONE, true, NULL, 0, 16),
    EXAMPLE(SIGNATURE "\x21\x31\0\1x", PROXY_HEADER_DONE, true, NULL, 0, 17),
    EXAMPLE(SIGNATURE "\x21\x11\0\4\1\2\3\4", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE(SIGNATURE "\x11\x11\0\0", PROXY_HEADER_BAD, false, NULL, 0, 0),
    EXAMPLE(SIGNATURE "\x21\x11\xff\xff", PROXY_HEADER_BAD, false, NULL, 0, 0),
};

static void reads_both_versions(void **state)
{
    for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
        const struct example *it = &examples[i];
        struct proxy_header header;
        uint32_t size = 0;
        enum proxy_header_verdict verdict =
            proxy_header_read(span_of(it->bytes, it->size), &header, &size);
        if (verdict != it->verdict)
            fail_msg("example %zu: %d", i, verdict);
        if (verdict != PROXY_HEADER_DONE)
            continue;
        char client[IP_TEXT_SIZE];
        assert_int_equal(size, it->header_size);
        assert_int_equal(header.local, it->local);
        if (!it->client)
            continue;
        assert_string_equal(ip_format(&header.client, client), it->client);
        assert_int_equal(header.client_port, it->client_port);
    }
}

static void asks_for_more_until_it_is_whole(void **state)
{
    for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
        const struct example *it = &examples[i];
        struct proxy_header header;
        uint32_t size;
        for (size_t cut = 0; it->verdict == PROXY_HEADER_DONE && cut < it->header_size; cut++)
            assert_int_equal(proxy_header_read(span_of(it->bytes, cut), &header, &size),
                             PROXY_HEADER_MORE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_both_versions),
        cmocka_unit_test(asks_for_more_until_it_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
