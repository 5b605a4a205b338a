// Any text as the settings of a systemd unit: the lists stay terminated, and can be searched.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/sandbox.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(size + 1, 1);
    CHECK(text);
    if (size > 0)
        memcpy(text, data, size);
    struct sandbox sandbox = {.hides_home = false};
    sandbox_parse(&sandbox, text);
    free(text);
    CHECK(memchr(sandbox.writable, 0, SANDBOX_PATHS_SIZE));
    CHECK(memchr(sandbox.bound, 0, SANDBOX_PATHS_SIZE));
    CHECK(memchr(sandbox.inaccessible, 0, SANDBOX_PATHS_SIZE));
    CHECK(sandbox_check(&sandbox, "/dev/null", true) != SANDBOX_READ_ONLY);
    return 0;
}
