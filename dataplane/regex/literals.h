// Finds many literal strings in one pass over a text, with Hyperscan. ASCII case is ignored. A set
// is immutable and shared by all threads. Each thread searches with a scratch space of its own.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"

struct literals;
struct literals_scratch;

// `texts` has `count` strings, one after the other, each with its terminator. None is empty.
// Returns another reference to a live set of the same strings if there is one. ERROR_NO_MEMORY.
enum error literals_create(struct span texts, uint32_t count, struct literals **literals);
void literals_release(struct literals *literals); // NULL is allowed

// Returns NULL if there is no memory.
struct literals_scratch *literals_scratch_create(const struct literals *literals);
void literals_scratch_destroy(struct literals_scratch *scratch); // NULL is allowed

// Calls `found` once with the index of each string that `text` contains.
void literals_find(const struct literals *literals, struct literals_scratch *scratch,
                   struct span text, void (*found)(void *context, uint32_t index), void *context);
