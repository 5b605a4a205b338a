// As a client's first message, the input gets the same verdict whatever follows it. As a server's
// messages, it yields the same cancel key however it is split.
#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/proxy/postgres/messages/login.h"
#include "tests/fuzz/fuzz.h"

static void check_client(struct span bytes)
{
    struct postgres_startup startup;
    struct postgres_startup again;
    enum postgres_message message = postgres_startup_read(bytes, &startup);
    if (message == POSTGRES_INVALID) {
        uint8_t reply[POSTGRES_ERROR_SIZE];
        CHECK(reply[postgres_error_write(startup.error, reply) - 1] == 0);
    }
    if (startup.size == 0)
        return;
    CHECK(startup.size <= bytes.size);
    CHECK(postgres_startup_read(span_of(bytes.data, startup.size), &again) == message);
    CHECK(memcmp(&startup.names, &again.names, sizeof(again.names)) == 0);
    CHECK(postgres_startup_read(span_of(bytes.data, startup.size - 1), &again) == POSTGRES_MORE);
    CHECK(message != POSTGRES_STARTUP || (startup.names.user[0] && startup.names.database[0]));
}

static void check_server(struct span bytes)
{
    struct postgres_login whole = {0};
    struct postgres_login split = {0};
    postgres_login_read(&whole, bytes);
    for (size_t i = 0; i < bytes.size; i++)
        postgres_login_read(&split, span_of(bytes.data + i, 1));
    CHECK(whole.is_over == split.is_over &&
          span_equal(span_of(whole.key, whole.key_size), span_of(split.key, split.key_size)));
    uint8_t *copy = malloc(bytes.size);
    CHECK(copy);
    memcpy(copy, bytes.data, bytes.size);
    uint32_t size = postgres_remove_channel_binding(copy, (uint32_t)bytes.size);
    CHECK(size < bytes.size || span_equal(span_of(copy, size), bytes));
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        check_client(span_of(data, size));
        check_server(span_of(data, size));
    }
    return 0;
}
