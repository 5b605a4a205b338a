// The compression libraries behind one streaming interface.
#pragma once

#include "base/bytes/span.h"
#include "base/config/model/model.h"

enum encoder_goal {
    ENCODER_CONSUME, // take the input
    ENCODER_FLUSH,   // write all that a decoder needs for the input so far
    ENCODER_FINISH,  // take the input, and end the stream
};

enum encoder_result {
    ENCODER_REACHED, // the goal
    ENCODER_AGAIN,   // repeat the call with the same goal, and with space for more output
    ENCODER_FAILED,
};

// Both parts advance past the bytes that a step has used.
struct encoder_io {
    struct span in;
    uint8_t *out;
    size_t capacity;
};

struct encoder {
    uint64_t memory_max; // bytes that one instance allocates, at any allowed level
    // Begins a stream in `*state`, which is NULL or has finished a stream at the same level. `size`
    // is that of the input, or UINT64_MAX. Returns false if there is no memory.
    bool (*begin)(void **state, uint32_t level, uint64_t size);
    enum encoder_result (*step)(void *state, enum encoder_goal goal, struct encoder_io *io);
    void (*destroy)(void *state); // NULL is allowed
    bool reusable;                // `begin` accepts a used state
};

const struct encoder *encoder_for(enum config_coding coding, uint32_t level);
