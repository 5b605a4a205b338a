// What the files of the router share.
//
// Conditions are compared by meaning, not by spelling. A guard must also hold where only some
// servers see the same meaning: reading.h covers paths, and `denies` the other conditions.
#pragma once

#include "base/bytes/span_text.h"
#include "base/config/model/listeners.h"
#include "dataplane/stream/route/reading.h"
#include "dataplane/stream/route/route.h"

// path.c

// Returns a `paths` entry as route_path_matches() expects it, for free(). NULL: no memory.
char *route_path_compile(const char *text);
// The same for a `path-prefixes` entry. Its rule ends in two stars.
char *route_prefix_compile(const char *text);

// `steps` are those that have made `path`. `*prefix_size` is set only by a match of a rule that
// ends in `*`.
bool route_path_matches(const char *rule, struct span path, uint8_t steps, uint32_t *prefix_size);

// The spellings of a path that regular expressions are matched against.
enum route_spelling {
    ROUTE_RECEIVED,
    ROUTE_CANONICAL, // with `decode-paths`, in place of the next four too: all but %25 is decoded,
                     // and each run of slashes is one
    ROUTE_DECODED,   // every escape but %2F is decoded
    ROUTE_UPPER_HEX, // non-ASCII bytes are encoded, and escapes are in upper case
    ROUTE_LOWER_HEX,
    ROUTE_MERGED, // for ROUTE_OWN: decoded, and each run of separators with a plain slash is one
    ROUTE_SPELLINGS,
};

#define ROUTE_SPELLING_MAX (3 * (size_t)UINT16_MAX)

// Returns false if no spelling differs from the path.
bool route_path_has_spellings(struct span path);

// Returns true if decoding and merging first would resolve the dot segments of a path differently.
bool route_path_order_matters(struct span original);

// Writes a spelling to `out` (ROUTE_SPELLING_MAX bytes) and returns it.
struct span route_path_spell(struct span path, enum route_spelling spelling, uint8_t *out);

// Returns the offset in `path` of what is at `offset` in a spelling.
size_t route_path_offset(struct span path, enum route_spelling spelling, size_t offset);

// conditions.c

// Returns the value of the first parameter of this name, still encoded, or an empty span.
struct span route_query_parameter(struct span query, struct span name);

// How a request is compared with a route.
struct route_reading {
    bool as_announced; // it is a CORS preflight, and stands for the request that it announces
    bool denies;
};

// Checks a route's methods, headers, cookies and query parameters. Returns the key of the first
// that does not match, or NULL. `regexes` has the expression of each condition that has one: first
// of headers, then of cookies and parameters.
const char *route_fields_mismatch(const struct config_http_route *route,
                                  struct regex *const *regexes, struct matcher *matcher,
                                  const struct http_message *message, struct route_reading reading);

// Checks a route's listeners and client networks.
bool route_origin_matches(const struct config_http_route *route, uint32_t listener,
                          const struct ip_address *client);
