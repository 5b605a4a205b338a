// Compares the shortcuts for large expressions with a plain search by PCRE2.
#pragma once

#include "dataplane/stream/filter/waf/engine/rules_priv.h"

struct shortcuts {
    struct region region;
    const struct waf_regex *plain, *with_starts;
    const struct waf_regex *tail; // NULL: the expression has none
};

// Returns false if the expression is invalid. The caller ends `region` in either case.
static inline bool shortcuts_init(struct shortcuts *shortcuts, const char *expression)
{
    error_buffer errbuf;
    *shortcuts = (struct shortcuts){.region.limit = 64U << 20};
    struct region *region = &shortcuts->region;
    struct waf_regex *regex = waf_regex_compile(region, span_of_string(expression), false, errbuf);
    if (!regex)
        return false;
    waf_regex_add_start_table(region, regex, expression);
    shortcuts->with_starts = regex;
    shortcuts->plain = waf_regex_compile(region, span_of_string(expression), false, errbuf);
    const char *tail = waf_find_tail(region, expression);
    if (tail != expression)
        shortcuts->tail = waf_regex_compile(region, span_of_string(tail), false, errbuf);
    CHECK(shortcuts->plain && (tail == expression || shortcuts->tail));
    return true;
}

// Returns false if a shortcut changes the result. Sets `*matches` to that of the plain search.
static inline bool shortcuts_agree(const struct shortcuts *shortcuts, struct waf_matcher *matcher,
                                   struct span text, bool *matches)
{
    struct span expected[CAPTURES], actual[CAPTURES];
    int64_t work = 10000000;
    int count = waf_regex_match(matcher, shortcuts->plain, text, &work, expected);
    int other = waf_regex_match(matcher, shortcuts->with_starts, text, &work, actual);
    *matches = count > 0;
    if (count < 0 || other < 0) // a limit is reached
        return true;
    bool agree = count == other;
    for (int i = 0; agree && i < count; i++)
        agree = actual[i].size == expected[i].size &&
                (actual[i].size == 0 || actual[i].data == expected[i].data);
    return agree && (count == 0 || !shortcuts->tail ||
                     waf_regex_match(matcher, shortcuts->tail, text, &work, actual) != 0);
}
