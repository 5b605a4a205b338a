// Finds the entry of a map that matches a text: an equal text, else the longest network, else the
// first regular expression. Texts and networks are found by binary search. A table is immutable,
// and is shared by all workers.
#pragma once

#include "dataplane/stream/route/regex.h"

struct lookup;

enum lookup_flags {
    LOOKUP_CASELESS_TEXT = 1 << 0,
    LOOKUP_CASELESS_REGEX = 1 << 1,
    LOOKUP_OF_PATHS = 1 << 2, // prepares lookup_for_folded()
    LOOKUP_FOLDED = 1 << 3,   // only the expressions with an upper-case letter ignore case
};

// The entries' texts are borrowed as long as the table lives. ERROR_NO_MEMORY; ERROR_INVALID:
// `errbuf` has PCRE2's message.
enum error lookup_create(const struct config_map_entry *entries, uint32_t count, uint32_t flags,
                         struct lookup **lookup, char errbuf[static ERRBUF_SIZE]);
void lookup_destroy(struct lookup *lookup); // NULL is allowed

// Returns the table for texts in lower case. That is another one if an entry has upper case.
const struct lookup *lookup_for_folded(const struct lookup *lookup);
// Returns true if an expression has a literal upper-case letter. A class such as [A-Z] does not
// count, or a route that denies upper case would deny every path.
bool lookup_has_upper_case(const char *expression);

// Sets `*entry` to the index of the match. `scratch` has the groups if that entry has a `regex`.
enum regex_result lookup_find(const struct lookup *lookup, struct regex_scratch *scratch,
                              struct span text, uint32_t *entry);
