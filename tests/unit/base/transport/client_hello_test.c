// The first message of TLS as OpenSSL makes it, taken apart and damaged.
#include "base/transport/tls/client_hello.h"

#include <openssl/ssl.h>
#include <string.h>

#include "tests/test.h"

#define SIZE_MAX_HERE 4096u

// What a client sends that asks for a host; NULL: for none.
static size_t hello_for(const char *host, uint8_t *out)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    BIO *sent = BIO_new(BIO_s_mem());
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), sent);
    if (host)
        SSL_set_tlsext_host_name(ssl, host);
    SSL_connect(ssl);
    int size = BIO_read(sent, out, SIZE_MAX_HERE);
    assert_true(size > 0);
    SSL_free(ssl);
    SSL_CTX_free(context);
    return (size_t)size;
}

static void finds_the_host(void **state)
{
    uint8_t hello[SIZE_MAX_HERE];
    char name[CLIENT_HELLO_NAME_MAX + 1];
    size_t size = hello_for("www.example.com", hello);
    assert_int_equal(client_hello_read(span_of(hello, size), name), CLIENT_HELLO_NAMED);
    assert_string_equal(name, "www.example.com");
    for (size_t cut = 0; cut < size; cut++)
        assert_int_equal(client_hello_read(span_of(hello, cut), name), CLIENT_HELLO_MORE);
    size = hello_for(NULL, hello);
    assert_int_equal(client_hello_read(span_of(hello, size), name), CLIENT_HELLO_UNNAMED);
}

// RFC 8446 section 5.1: a message may lie in several records.
static void joins_records(void **state)
{
    uint8_t hello[SIZE_MAX_HERE], parts[2 * SIZE_MAX_HERE];
    char name[CLIENT_HELLO_NAME_MAX + 1];
    size_t size = hello_for("h", hello) - 5, used = 0;
    for (size_t at = 0; at < size; at += 50) {
        size_t part = size - at < 50 ? size - at : 50;
        memcpy(parts + used, (const uint8_t[]){22, 3, 1, 0, (uint8_t)part}, 5);
        memcpy(parts + used + 5, hello + 5 + at, part);
        used += 5 + part;
    }
    assert_int_equal(client_hello_read(span_of(parts, used), name), CLIENT_HELLO_NAMED);
    assert_string_equal(name, "h");
}

static void refuses_what_is_none(void **state)
{
    uint8_t hello[SIZE_MAX_HERE];
    char name[CLIENT_HELLO_NAME_MAX + 1];
    static const char http[] = "GET / HTTP/1.1\r\n";
    assert_int_equal(client_hello_read(span_of(http, sizeof(http) - 1), name),
                     CLIENT_HELLO_NOT_TLS);
    size_t size = hello_for("h", hello);
    hello[5] = 2; // a ServerHello
    assert_int_equal(client_hello_read(span_of(hello, size), name), CLIENT_HELLO_BAD);
    size = hello_for("h", hello);
    hello[5 + 4 + 34] = 255; // a session identifier that runs over the end
    assert_int_not_equal(client_hello_read(span_of(hello, size), name), CLIENT_HELLO_NAMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_the_host),
        cmocka_unit_test(joins_records),
        cmocka_unit_test(refuses_what_is_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
