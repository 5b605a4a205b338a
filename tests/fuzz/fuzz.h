// What a fuzz target defines. It must accept any bytes, and find its own faults by CHECK.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "tests/runner.h"

typedef int fuzz_target_fn(const uint8_t *data, size_t size);

// Runs the target over the corpus directories that the arguments name. Returns the exit status.
int fuzz_replay(fuzz_target_fn *target, int argc, char **argv);

#ifdef TEST_RUNNER
// Without libFuzzer, all targets share one program, and each file gets a main() for tests/runner.h.
#define LLVMFuzzerTestOneInput(...)                  \
    fuzz_unused(void);                               \
    static fuzz_target_fn fuzz_target;               \
    int main(int argc, char **argv)                  \
    {                                                \
        return fuzz_replay(fuzz_target, argc, argv); \
    }                                                \
    static int fuzz_target(__VA_ARGS__)
#else
fuzz_target_fn LLVMFuzzerTestOneInput;
#endif
