#include "dataplane/stream/http/forwarded.h"

#include <string.h>

#include "tests/test.h"

static void the_way_is_told_as_rfc_7239_has_it(void **state)
{
    static const struct {
        const char *clients, *host, *proto, *forwarded;
    } rows[] = {
        {"192.0.2.60", "example.com", "http", "for=192.0.2.60;host=example.com;proto=http"},
        {"192.0.2.60", "", "https", "for=192.0.2.60;proto=https"},
        {"2001:db8::17", "h:8080", "http", "for=\"[2001:db8::17]\";host=\"h:8080\";proto=http"},
        {"::1", "[::1]:80", "http", "for=\"[::1]\";host=\"[::1]:80\";proto=http"},
        // What balancers in front have written there.
        {"192.0.2.43, 2001:db8:cafe::17", "h", "http",
         "for=192.0.2.43;host=first;proto=https, for=\"[2001:db8:cafe::17]\";host=h;proto=http"},
        {"a,b ,, c", "h", "http", "for=a;host=first;proto=https, for=b, for=c;host=h;proto=http"},
        {"192.0.2.43:4711", "", "", "for=\"192.0.2.43:4711\""},
        {"[2001:db8::17]:4711", "", "", "for=\"[2001:db8::17]:4711\""},
        // What clients have.
        {"\", 10.0.0.1", "", "", "for=\"\\\"\";host=first;proto=https, for=10.0.0.1"},
        {"1;proto=x\\", "", "", "for=\"1;proto=x\\\\\""},
        {"", "h", "http", ""},
        {" , ", "h", "http", ""},
    };
    const struct http_asked first = {.host = span_of_string("first"),
                                     .proto = span_of_string("https")};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char out[256];
        const struct http_asked last = {.host = span_of_string(rows[i].host),
                                        .proto = span_of_string(rows[i].proto)};
        size_t size = http_forwarded_write(span_of_string(rows[i].clients), &first, &last, out,
                                           sizeof(out) - 1);
        out[size] = '\0';
        assert_string_equal(out, rows[i].forwarded);
        if (!strchr(rows[i].clients, ',')) {
            const struct span client = span_of_string(rows[i].clients);
            char one[sizeof(out)];
            assert_int_equal(http_forwarded_write_one(client, &last, one, size), size);
            assert_memory_equal(one, out, size);
            assert_int_equal(http_forwarded_write_one(client, &last, one, size / 2), 0);
        }
        // It is whole, or nothing.
        for (size_t room = 0; room < size; room++)
            assert_int_equal(
                http_forwarded_write(span_of_string(rows[i].clients), &first, &last, out, room), 0);
    }
}

static void what_is_no_address_is_cut_off(void **state)
{
    char clients[300], out[512];
    memset(clients, ':', sizeof(clients));
    size_t size =
        http_forwarded_write(span_of(clients, sizeof(clients)), NULL, NULL, out, sizeof(out));
    assert_int_equal(size, strlen("for=\"\"") + 64);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_way_is_told_as_rfc_7239_has_it),
        cmocka_unit_test(what_is_no_address_is_cut_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
