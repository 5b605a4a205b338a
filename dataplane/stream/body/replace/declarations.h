// What `replace-text` adds to the lists of dataplane/stream/features/features.h.
#pragma once

#include <stdint.h>

struct replace_facts {
    uint8_t coding; // enum body_coding: how the response body is read, if text is replaced in it
};
