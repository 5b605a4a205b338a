// Scans a text for many regular expressions or phrases at once, with Hyperscan. A set is shared
// by all threads, and by all users of the same texts. Each thread has one scratch space for all
// sets.
#pragma once

#include "base/bytes/span.h"

struct expressions;
struct expressions_scratch;

enum expressions_state {
    EXPRESSIONS_IDLE,
    EXPRESSIONS_COMPILING,
    EXPRESSIONS_READY,
    EXPRESSIONS_FAILED, // Hyperscan can compile none of them
};

// Copies expressions in PCRE's syntax, with its options DOTALL and MULTILINE. A scan reports each
// one that matches, and may report others. It always reports one that Hyperscan cannot compile.
struct expressions *expressions_create(const char *const *texts, uint32_t count);
// Compiles phrases, which are found exactly, except for ASCII case. None is empty. Returns a
// set that is ready, or NULL.
struct expressions *expressions_create_phrases(const char *const *texts, uint32_t count);
void expressions_release(struct expressions *set); // NULL is allowed

// Has a background thread compile the set if it is idle, which can take seconds. Neither the set's
// release nor the end of the process waits for that.
void expressions_compile(struct expressions *set);
enum expressions_state expressions_state(const struct expressions *set);

struct expressions_scratch *expressions_scratch_create(void);          // NULL: no memory
void expressions_scratch_destroy(struct expressions_scratch *scratch); // NULL is allowed

// Receives the index of a text of the set, once, and the end of its first match.
typedef void expressions_found(void *context, uint32_t index, size_t end);

// The set must be ready. Returns false if there is no memory.
bool expressions_scan(const struct expressions *set, struct expressions_scratch *scratch,
                      struct span text, expressions_found *found, void *context);
