// What identifies a problem, whatever its wording and wherever its text is stored.
#pragma once

#include "base/config/config.h"

struct config_cause {
    const char *code; // docs/reference/weirctl-json.md lists them
    const char *key;  // as in "routes.shop.backend", or empty
};

// The result is borrowed from `problems`.
struct config_cause config_problem_cause(const struct config_problems *problems, uint32_t index);
