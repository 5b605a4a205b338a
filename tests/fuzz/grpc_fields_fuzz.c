// Any bytes as a value of `grpc-timeout`, and as a text for `grpc-message`.
#include "base/check.h"
#include "dataplane/stream/http/grpc.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char message[32], timeout[GRPC_TIMEOUT_SIZE];
    size_t encoded = grpc_message_encode(span_of(data, size), message, sizeof(message));
    CHECK(encoded == 0 || (message[0] != ' ' && message[encoded - 1] != ' '));
    for (size_t i = 0; i < encoded; i++)
        CHECK(message[i] >= ' ' && message[i] <= '~');
    uint64_t ns, again;
    if (grpc_timeout_parse(span_of(data, size), &ns))
        CHECK(grpc_timeout_parse(span_of(timeout, grpc_timeout_format(ns, timeout)), &again) &&
              again >= ns);
    return 0;
}
