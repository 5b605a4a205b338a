// What the log's users see of its format.
#pragma once

#include <stdint.h>

#define STORE_SETTINGS_MAX 256u // bytes of store_topic.settings

// What an acknowledged record survives.
// X(name, word)
#define STORE_DURABILITY_LIST(X)            \
    X(STORE_POWER_CUT, "power-cut")         \
    X(STORE_PROCESS_CRASH, "process-crash") \
    X(STORE_NOTHING, "none")

enum store_durability {
#define STORE_ENUMERATOR(name, word) name,
    STORE_DURABILITY_LIST(STORE_ENUMERATOR)
#undef STORE_ENUMERATOR
    STORE_DURABILITIES,
};
