// Conditions in disjunctive normal form, and their spelling as Weir's conditions and maps. All
// values are immutable, so they share their parts.
#pragma once

#include "controlplane/import/haproxy/syntax.h"

enum hap_match {
    HAP_STR, // HAProxy's matching methods, up to HAP_BOOL
    HAP_BEG,
    HAP_END,
    HAP_SUB,
    HAP_DIR,
    HAP_DOM,
    HAP_REG,
    HAP_IP,
    HAP_FOUND,
    HAP_BOOL,
    HAP_STATUS,  // of the response; `patterns` are codes and ranges
    HAP_USER,    // the client has logged in; `patterns` maps users to their password hashes
    HAP_EXCEEDS, // the client is over a limit; `patterns` is the entry of `rate-limits`
    HAP_UNKNOWN, // `subject` is what cannot be translated
};

// The values in a text that has several, such as a header with commas or a query.
struct hap_list {
    const char *start, *end; // regular expressions for what precedes and follows a value
    const char *separators;
    bool is_named; // only the values after `start` count
};

struct hap_test {
    enum hap_match match;
    const char *subject;               // a template; or the name of a user list or a limit
    json_t *patterns;                  // one of which must match
    const char *realm;                 // for HAP_USER
    const struct hap_tracker *tracker; // for HAP_EXCEEDS
    const struct hap_list *list;       // one of its values must match; NULL: the whole subject
    bool ignores_case;
    bool is_negated;
};

// Tests that must all hold, the last one first. NULL always holds.
struct hap_term {
    struct hap_test test;
    const struct hap_term *next;
};

// Terms of which one must hold. NULL never holds.
struct hap_condition {
    const struct hap_term *term;
    const struct hap_condition *next;
};

extern const struct hap_condition hap_always;

// logic.c. A result that would be too large becomes a HAP_UNKNOWN test.

const struct hap_condition *hap_if(struct hap *hap, struct hap_test test);
const struct hap_condition *hap_if_term(struct hap *hap, const struct hap_term *term);
const struct hap_condition *hap_unknown(struct hap *hap, const char *what);
const struct hap_condition *hap_or(struct hap *hap, const struct hap_condition *a,
                                   const struct hap_condition *b);
const struct hap_condition *hap_and(struct hap *hap, const struct hap_condition *a,
                                    const struct hap_condition *b);
const struct hap_condition *hap_not(struct hap *hap, const struct hap_condition *condition);
bool hap_implies(const struct hap_term *term, const struct hap_condition *condition);
// Returns a test of the kind `first` or a later one, or NULL.
const struct hap_test *hap_find_from(const struct hap_term *term, enum hap_match first);
// Returns the term without its tests of the kinds from `first` to `last`.
const struct hap_term *hap_without(struct hap *hap, const struct hap_term *term,
                                   enum hap_match first, enum hap_match last);

// spell.c

// Returns false if a pattern has no regular expression for the values of the test's list.
bool hap_can_spell(struct hap *hap, const struct hap_test *test);
// Adds a pattern of a test to a map's entries.
void hap_spell_entry(struct hap *hap, json_t *map, const struct hap_test *test, const char *pattern,
                     const char *value);
// Adds a map to the output, and returns its variable.
const char *hap_spell_map(struct hap *hap, const char *name, json_t *map);
// Returns a template that gives `value` where the condition holds.
const char *hap_spell_choice(struct hap *hap, const struct hap_condition *condition,
                             const char *value, const char *otherwise);
void hap_spell_when(struct hap *hap, json_t *owner, const struct hap_test *test);
// Prefers the keys by which routes are indexed. `action` has the route's other keys.
void hap_spell_route(struct hap *hap, json_t *route, const struct hap_test *test,
                     const json_t *action, bool is_http);
// The keys for paths also match other spellings, such as `//a`, and HAProxy does not. This replaces
// them by exact conditions where such a request could escape a later route or a header edit.
void hap_spell_exact_paths(json_t *routes, const json_t *listener);
