// Any bytes as the body, and as a trailer, of the response to a gRPC health check.
#include "base/check.h"
#include "controlplane/health/probe_priv.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct probe_grpc response = {.has_status = true};
    char why[PROBE_WHY_SIZE];
    bool taken = size == 0 || probe_grpc_take_body(&response, (const char *)data, size);
    if (!probe_grpc_judge(&response, 200, why))
        CHECK(taken && size >= 7);
    probe_grpc_take_header(&response, (const char *)data, size);
    return 0;
}
