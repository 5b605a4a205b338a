// One inspection. Calls go from inspect.c to operators.c and request.c, from there to variables.c,
// and from all to text.c.
//
// All memory is in the scratch space's region, so run_stop() jumps out of an inspection that has
// reached a limit. It is never called from a callback of a library.
#pragma once

#include <setjmp.h>

#include "base/hash/siphash.h"
#include "dataplane/stream/filter/waf/engine/decode/parse.h"
#include "dataplane/stream/filter/waf/engine/rules_priv.h"

// Some bytes, and what is known about them. A transformation that changes nothing returns the same
// text, so all chains that leave a value unchanged share one scan.
struct text {
    struct span bytes;
    struct text *derived, *sibling; // the results of its transformations, as a list
    struct text *shortened;         // by text_shorten_blanks(), or NULL
    uint64_t hash;                  // for the memo; 0: not known yet
    uint32_t classes;               // of its bytes; 0: not known yet
    uint32_t unchanged;             // the bits of transformations that are known to change nothing
    uint16_t scanned;               // the bits of groups
    uint8_t transform;              // that produced it
    uint64_t candidates[];          // the bits of the links that may match, in those groups
};

// Where in the request a rule matched.
struct place {
    const struct rule *rule;
    enum variable variable;
    struct span key, value, data;
};

struct value {
    struct value *next;
    struct span key;
    struct text *text;          // NULL: a TX variable that is not set
    const struct place *place;  // of the match that set it, or NULL
    const struct place *origin; // of a value of MATCHED_VARS: where it was read; otherwise NULL
};

struct collection {
    struct value *first, *last;
    uint32_t count;
};

struct tx_variable {
    struct value value; // first
    struct tx_variable *next_in_bucket;
    uint64_t hash;
    enum preset_kind preset_kind;
    struct span preset;
};

struct active_exclusion {
    const struct active_exclusion *next;
    const struct exclusion *exclusion;
};

struct run {
    const struct waf_rules *rules;
    const struct waf_request *request;
    struct waf_scratch *scratch;
    struct waf_result *result;
    enum waf_effort effort;
    int64_t work; // that is left, in about nanoseconds
    struct collection collections[VAR_NONE + 1];
    struct collection core_body; // REQUEST_BODY as the Core Rule Set sees it
    struct tx_variable **slots, **buckets;
    uint32_t bucket_count;
    uint64_t *removed;                         // the bits of rules
    const struct active_exclusion *exclusions; // of targets
    const struct rule *rule;                   // the current one, or NULL
    enum engine_mode mode;
    enum waf_body_type body_type;
    bool reads_body, allows_body_error;
    bool is_raw_body_cut; // REQUEST_BODY has only the start of the body
    bool is_length_cut;   // REQUEST_BODY_LENGTH is too low
    const char *body_error;
    uint64_t value_count, value_bytes, argument_bytes, file_bytes;
    uint32_t missing_groups; // the bits of those that were needed, and are not compiled
    uint32_t pending_groups; // those of them that are being compiled
};

#define MEMO_SLOTS 8192U
#define MEMO_WORDS 4U

// What earlier inspections have learned about a short text. Names and most headers recur.
struct memo {
    uint64_t hash; // with a secret key, so that clients cannot make texts collide
    uint16_t scanned;
    uint8_t harmless; // bit 0: for @detectSQLi; bit 1: for @detectXSS
    uint64_t candidates[MEMO_WORDS];
};

struct waf_scratch {
    struct run run;
    jmp_buf stopped;
    struct region region;
    struct expressions_scratch *scans;
    struct waf_matcher *matcher;
    struct siphash_key seed;
    struct waf_match matches[WAF_MATCHES_MAX];
    struct memo memos[MEMO_SLOTS];
};

// text.c

_Noreturn void run_stop(struct run *run, const char *problem);
void *run_allocate(struct run *run, size_t size); // not zeroed
struct span run_join(struct run *run, const struct span *parts, size_t count);
struct span run_format(struct run *run, int64_t number);
// Reads a leading integer, as atoi() does, and saturates.
int64_t run_parse_number(struct span bytes);

static inline void run_charge(struct run *run, uint64_t work)
{
    run->work -= (int64_t)work;
    if (run->work < 0)
        run_stop(run, "the rules need too much time");
}

struct text *text_create(struct run *run, struct span bytes);
struct text *text_transform(struct run *run, struct text *text, enum waf_transform transform);
// Returns the bytes with only one of each character in the middle of a long run of white space.
struct span text_shorten_blanks(struct run *run, struct text *text);
// Sets `text->candidates` for a group.
void text_scan(struct run *run, struct text *text, uint32_t index);
// Applies @detectSQLi or @detectXSS.
bool text_is_injection(struct run *run, struct text *text, enum operator_kind kind);
// Returns the number of captures, which is 0 without a match.
uint32_t text_match(struct run *run, const struct waf_regex *regex, struct span bytes,
                    struct span captures[static CAPTURES]);

static inline uint32_t text_classes(struct text *text)
{
    if (text->classes == 0)
        text->classes = waf_byte_classes(text->bytes);
    return text->classes;
}

// Returns false if the link's operator is known not to match.
static inline bool text_is_candidate(struct run *run, struct text *text, const struct link *link)
{
    if (link->group == GROUP_NONE)
        return true;
    if (!(text->scanned >> link->group & 1))
        text_scan(run, text, link->group);
    return bit_is_set(text->candidates, link->bit);
}

// variables.c

void collection_append(struct collection *collection, struct value *value);
struct value *run_add(struct run *run, enum variable variable, struct span key, struct text *text);
// Gives a variable this one value.
void run_set(struct run *run, enum variable variable, struct span bytes);
// Returns a TX variable, which may not be set. `name` is read only for SLOT_NONE.
struct tx_variable *run_tx(struct run *run, uint32_t slot, struct span name);
int64_t run_tx_number(const struct run *run, uint32_t slot); // SLOT_NONE is allowed
// Returns the values among which the target selects. Later additions are not among them.
struct collection run_values(struct run *run, const struct target *target);
bool run_selects(struct run *run, const struct target *target, struct span key);
struct span run_expand(struct run *run, const struct macro_text *text);
// Returns what a macro stands for, and where that comes from.
struct waf_excerpt run_read_macro(struct run *run, const struct target *target);
void run_preset(struct run *run, const struct preset *preset);
// Returns what the assignment adds to the anomaly score.
uint32_t run_assign(struct run *run, const struct assignment *assignment,
                    const struct place *place);

// request.c

void run_read_head(struct run *run);
void run_set_body_type(struct run *run, enum waf_body_type type);
void run_read_body(struct run *run);

// operators.c

// Applies the operator without its negation. It narrows `*data` to the bytes that matched.
bool run_operator(struct run *run, const struct link *link, struct text *text, struct span *data);

// inspect.c

// Works like waf_inspect(), but counts no hits.
void run_inspection(const struct waf_policy *policy, struct waf_scratch *scratch,
                    const struct waf_request *request, enum waf_effort effort,
                    struct waf_result *result);
