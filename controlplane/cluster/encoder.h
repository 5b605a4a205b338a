// Encodes an image of the state on its own thread, so that the event loop keeps committing
// meanwhile. All calls are the loop's. One image is encoded at a time.
#pragma once

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/bytes/span.h"

struct transport;

// Like machines_encode().
typedef struct span encoder_function(const json_t *image, size_t expected, void (*pause)(void));

// All zeros is a valid idle encoder.
struct encoder {
    struct transport *transport; // borrowed; woken when the text is ready
    pthread_t thread;
    bool has_thread;       // it is joined late, so that the loop never waits for its exit
    _Atomic bool is_ready; // set by the thread, which owns the fields below until then
    encoder_function *encode;
    json_t *image;
    struct span text;
    size_t last_size;
};

// Takes over `image`, which nothing else changes. The previous text must have been collected.
void encoder_start(struct encoder *encoder, struct transport *transport, json_t *image,
                   encoder_function *function);

// Returns true once per start, when `*text` is ready. The caller frees it.
bool encoder_collect(struct encoder *encoder, struct span *text);

// Waits for the thread, and discards its text.
void encoder_fini(struct encoder *encoder);
