// The last offset of each key, for compaction: a table of fixed size. Keys are known by 128 bits of
// a keyed hash, so that nobody can make two of them fall together.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"

struct keys;

// `size` bytes of memory. ERROR_NO_MEMORY.
enum error keys_create(uint64_t size, struct keys **keys);
void keys_destroy(struct keys *keys); // NULL is allowed

// False: there is no room for another key.
bool keys_add(struct keys *keys, struct span key, uint64_t offset);

// Whether the key is there again behind this offset.
bool keys_has_later(const struct keys *keys, struct span key, uint64_t offset);
