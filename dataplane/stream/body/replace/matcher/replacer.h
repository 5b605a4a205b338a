// Replaces literal strings in a text that arrives in pieces. Pure.
//
// The leftmost match wins, and among those that start at one byte the first in the list. The search
// continues behind the match, so a replacement is never searched. The output does not depend on
// how the input is cut, and only bytes that may still become part of a match are held back.
#pragma once

#include "base/bytes/byte_writer.h"
#include "base/config/model/model.h"

// The compiled strings. Immutable, so all workers share them.
struct replace_table;
// The search in one text.
struct replacer;

// Returns a table for free(), or NULL if out of memory. It borrows nothing.
struct replace_table *replace_table_create(const struct config_replace *config);

size_t replacer_size(const struct replace_table *table);
// `memory` has replacer_size() bytes, aligned for a pointer, and needs no cleanup. The table and
// `with`, which has one replacement for each string, are borrowed.
struct replacer *replacer_init(void *memory, const struct replace_table *table,
                               const struct span *with);

// Reads from `input`, advances it, and appends to `out`. With `is_last`, no input follows. Returns
// true if it needs more input, or has written all after the last. Otherwise `out` is full.
bool replacer_run(struct replacer *replacer, struct span *input, bool is_last,
                  struct byte_writer *out);
