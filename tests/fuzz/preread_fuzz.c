// Any bytes as the first of a connection: a header of the PROXY protocol, or the first message of
// TLS. What is found does not depend on how much more was received already.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/transport/tls/client_hello.h"
#include "base/wire/proxy_header.h"
#include "tests/fuzz/fuzz.h"

static void read_header(struct span received)
{
    struct proxy_header header, again;
    uint32_t size = 0, same = 0;
    if (proxy_header_read(received, &header, &size) != PROXY_HEADER_DONE)
        return;
    CHECK(size > 0 && size <= received.size && size <= PROXY_HEADER_READ_MAX);
    CHECK(proxy_header_read(span_of(received.data, size), &again, &same) == PROXY_HEADER_DONE);
    CHECK(same == size && ip_equal(&header.client, &again.client));
    CHECK(proxy_header_read(span_of(received.data, size - 1), &again, &same) == PROXY_HEADER_MORE);
}

static void read_hello(struct span received)
{
    char name[CLIENT_HELLO_NAME_MAX + 1];
    enum client_hello_verdict verdict = client_hello_read(received, name);
    if (verdict == CLIENT_HELLO_NAMED)
        CHECK(strlen(name) > 0 && strlen(name) <= CLIENT_HELLO_NAME_MAX);
    if (verdict == CLIENT_HELLO_MORE)
        CHECK(received.size < CLIENT_HELLO_BYTES_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = malloc(size + 1);
    CHECK(bytes);
    if (size > 0)
        memcpy(bytes, data, size);
    read_header(span_of(bytes, size));
    read_hello(span_of(bytes, size));
    free(bytes);
    return 0;
}
