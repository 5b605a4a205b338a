// Who an authenticated client is: a user name, and claims with text values. A list of values is a
// claim that is repeated. An identity is immutable, and belongs to one worker.
#pragma once

#include "base/bytes/span.h"

#define IDENTITY_NAME_MAX 16384U // of a user or a claim
#define IDENTITY_TEXT_MAX 65536U

struct identity {
    uint32_t references;
    uint32_t size;
    // The user, and then the claims. Each has a uint16_t for the bytes that its name shares with
    // the name before it, the rest of the name, and the value. All texts are terminated.
    char text[];
};

struct identity_builder {
    uint32_t size, name_size;
    bool is_too_large;               // a claim did not fit
    uint8_t name[IDENTITY_NAME_MAX]; // of the last claim
    char text[IDENTITY_TEXT_MAX];
};

// Control characters become `?`, so every text is valid in a header. So do spaces at either end of
// the user name, which a server would strip. Returns false if the name is too long.
bool identity_begin(struct identity_builder *builder, struct span user);
void identity_add(struct identity_builder *builder, struct span name, struct span value);
// Returns one reference. Returns NULL if out of memory, or if the builder `is_too_large`.
struct identity *identity_finish(const struct identity_builder *builder);

static inline struct identity *identity_acquire(struct identity *identity)
{
    identity->references++;
    return identity;
}

void identity_release(struct identity *identity); // NULL is allowed

// `identity` may be NULL in these two functions.

static inline struct span identity_user(const struct identity *identity)
{
    return span_of_string(identity ? identity->text : "");
}

// Finds the next value of a claim. `*at` is 0 for the first call.
bool identity_claim(const struct identity *identity, struct span name, uint32_t *at,
                    struct span *value);
