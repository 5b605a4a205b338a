// Who an authenticated client is: a user name, and claims with text values. A list of values is a
// claim that is repeated. An identity is immutable, and belongs to one worker.
#pragma once

#include "base/bytes/span.h"

#define IDENTITY_TEXT_MAX 16384U

struct identity {
    uint32_t references;
    uint32_t size;
    char text[]; // the user, then each claim's name and value; all are terminated
};

struct identity_builder {
    uint32_t size;
    char text[IDENTITY_TEXT_MAX];
};

// Control characters become `?`, so every text is valid in a header. So do spaces at either end of
// the user name, which a server would strip. Returns false if the name is too long.
bool identity_begin(struct identity_builder *builder, struct span user);
// A claim that does not fit is left out.
void identity_add(struct identity_builder *builder, struct span name, struct span value);
// Returns one reference, or NULL if out of memory.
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
