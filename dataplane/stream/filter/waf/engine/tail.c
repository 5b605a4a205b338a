// Hyperscan cannot build an automaton for the longest expressions of Core Rule Set 4. Its
// approximation of them matches every text, and PCRE2 takes quadratic time for some on prose. These
// end in a list of commands, and Hyperscan can scan for that tail alone.
//
// A tail must mean the same without what precedes it. This file therefore accepts only syntax
// without references, verbs, quoting and changes of options.
#include <ctype.h>

#include "base/bytes/text.h"
#include "dataplane/stream/filter/waf/engine/rules_priv.h"

#define CASELESS "(?i)"
#define OPENING  "(?:"

// The skip functions return the position after one part, or NULL for syntax that is not accepted.
static const char *skip_character(const char *at)
{
    if (*at != '\\')
        return *at ? at + 1 : NULL;
    return ispunct((uint8_t)at[1]) || ascii_is_one_of(at[1], " bBdDsSwWfnrtvx") ? at + 2 : NULL;
}

static const char *skip_class(const char *at)
{
    at += at[1] == '^' ? 2 : 1;
    do // a `]` in the first place is a member
        at = at[0] == '[' && ascii_is_one_of(at[1], ":.=") ? NULL : skip_character(at);
    while (at && *at != ']');
    return at ? at + 1 : NULL;
}

// An item is a character, a class or a group.
static const char *skip_item(const char *at)
{
    size_t depth = 0;
    do {
        if ((*at == '(' && ascii_is_one_of(at[1], "?*") && !string_starts_with(at, OPENING)) ||
            (*at == ')' && depth-- == 0))
            return NULL;
        depth += *at == '(';
        at = *at == '[' ? skip_class(at) : skip_character(at);
    } while (at && depth > 0);
    return at;
}

// Returns the largest plain group that each match passes exactly once, or an empty span.
static struct span find_largest_group(const char *at)
{
    struct span largest = span_of("", 0);
    for (const char *end; *at; at = end) {
        end = skip_item(at);
        if (!end || *at == '|')
            return span_of("", 0);
        if (string_starts_with(at, OPENING) && !ascii_is_one_of(*end, "?*+{") &&
            (size_t)(end - at) > largest.size)
            largest = span_of(at, (size_t)(end - at));
    }
    return largest;
}

const char *waf_find_tail(struct region *region, const char *expression)
{
    const char *options = strncmp(expression, CASELESS, strlen(CASELESS)) == 0 ? CASELESS : "";
    struct span group = find_largest_group(expression + strlen(options));
    // With loops between its letters, a list is too large as well, or takes many seconds to
    // compile.
    if (group.size <= strlen(expression) / 3 || memchr(group.data, '*', group.size))
        return expression;
    const char *rest = (const char *)group.data;
    char *tail = region_allocate(region, sizeof(CASELESS) + strlen(rest));
    if (!tail)
        return expression;
    stpcpy(stpcpy(tail, options), rest);
    return tail;
}
