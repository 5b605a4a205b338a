// The compiled form of rules. Everything here lives in the region of its rule set or policy.
#pragma once

#include <strings.h>

#include "base/bytes/span_text.h"
#include "base/check.h"
#include "base/containers/intern.h"
#include "base/error.h"
#include "base/wire/ip.h"
#include "dataplane/regex/expressions.h"
#include "dataplane/stream/filter/waf/engine/decode/transform.h"
#include "dataplane/stream/filter/waf/engine/region_priv.h"
#include "dataplane/stream/filter/waf/engine/waf.h"

#define VECTOR(type)    \
    struct {            \
        type *items;    \
        uint32_t count; \
    } // NOLINT(bugprone-macro-parentheses)

#define TRANSFORMS_MAX 32U // of one rule
#define CAPTURES       10U // TX:0 to TX:9, which have the first slots
#define SLOT_NONE      UINT32_MAX
#define PHASES         2U
// The rule of ModSecurity's recommended configuration that refuses a body with a syntax error. The
// check is built in, and exclusions name it by this ID.
#define BODY_ERROR_RULE 200002U

// The first variables have many or long values, so their expressions go through Hyperscan. Those
// from TX on are set by rules.
// clang-format off
#define VARIABLE_LIST(X)                                                                           \
    X(ARGS) X(ARGS_NAMES) X(ARGS_GET) X(ARGS_GET_NAMES) X(ARGS_POST) X(ARGS_POST_NAMES)            \
    X(REQUEST_COOKIES) X(REQUEST_COOKIES_NAMES) X(REQUEST_HEADERS) X(XML) X(REQUEST_BODY)          \
    X(REQUEST_HEADERS_NAMES) X(FILES) X(FILES_NAMES) X(FILES_SIZES) X(MULTIPART_PART_HEADERS)      \
    X(ARGS_COMBINED_SIZE) X(FILES_COMBINED_SIZE) X(REQUEST_BODY_LENGTH) X(REQBODY_PROCESSOR)       \
    X(REQBODY_ERROR) X(REQBODY_ERROR_MSG) X(MULTIPART_STRICT_ERROR) X(URLENCODED_ERROR)            \
    X(MULTIPART_BOUNDARY_QUOTED) X(MULTIPART_BOUNDARY_WHITESPACE) X(MULTIPART_DATA_BEFORE)         \
    X(MULTIPART_DATA_AFTER) X(MULTIPART_HEADER_FOLDING) X(MULTIPART_LF_LINE)                       \
    X(MULTIPART_MISSING_SEMICOLON) X(MULTIPART_INVALID_QUOTING)                                    \
    X(REQUEST_LINE) X(REQUEST_METHOD) X(REQUEST_PROTOCOL) X(REQUEST_URI) X(REQUEST_URI_RAW)        \
    X(REQUEST_FILENAME) X(REQUEST_BASENAME) X(PATH_INFO) X(QUERY_STRING) X(REMOTE_ADDR)            \
    X(REMOTE_PORT) X(SERVER_ADDR) X(SERVER_PORT) X(SERVER_NAME) X(UNIQUE_ID)                       \
    X(TX) X(MATCHED_VAR) X(MATCHED_VAR_NAME) X(MATCHED_VARS) X(MATCHED_VARS_NAMES) X(RULE)
// clang-format on

#define VARIABLE_ENUMERATOR(name) VAR_##name,
enum variable {
    VARIABLE_LIST(VARIABLE_ENUMERATOR) VAR_NONE, // it has no value
};

extern const char *const waf_variable_names[VAR_NONE + 1];

struct waf_regex;

// `ARGS`, `ARGS:id`, `!ARGS:/^x/` or `&TX:score`.
struct target {
    enum variable variable;
    bool counts, excludes;
    struct span key;               // empty: any; with `regex`, text that a matching key contains
    const struct waf_regex *regex; // or NULL
    uint32_t slot;                 // of a TX variable with this key, or SLOT_NONE
};

struct macro_part {
    struct span text;
    struct target target; // its first value follows the text
};

// Text with macros. It has no parts if it has no macro.
struct macro_text {
    struct span source; // terminated
    VECTOR(struct macro_part) parts;
};

enum operator_kind {
    OP_ALWAYS,
    OP_NEVER,
    OP_RX,
    OP_PM,
    OP_STREQ,
    OP_CONTAINS,
    OP_CONTAINS_WORD,
    OP_BEGINS_WITH,
    OP_ENDS_WITH,
    OP_WITHIN,
    OP_EQ,
    OP_GE,
    OP_GT,
    OP_LE,
    OP_LT,
    OP_IP_MATCH,
    OP_BYTE_RANGE,
    OP_URL_ENCODING,
    OP_UTF8_ENCODING,
    OP_SQLI,
    OP_XSS,
};

struct assignment {
    struct macro_text name, value;
    uint32_t slot;  // SLOT_NONE if the name has a macro
    char operation; // one of = + - !
    bool scores;    // it adds to the anomaly score
};

struct id_range {
    uint32_t first, last;
};

// Takes rules, or one of their targets, out of an inspection.
struct exclusion {
    VECTOR(struct id_range) ranges; // none: any ID
    const char *tag, *message;      // NULL: any
    uint64_t *rules;                // the bits of the rules that these select
    struct target target;           // VAR_NONE: the whole rule
    bool allows_body_error;         // it removes BODY_ERROR_RULE
};

enum engine_mode {
    ENGINE_UNCHANGED,
    ENGINE_ON,
    ENGINE_DETECT,
    ENGINE_OFF
};

// One SecRule or SecAction. Several form a chain.
struct link {
    struct link *next;
    VECTOR(struct target) targets; // none: SecAction
    enum operator_kind kind;
    bool negated, captures, multi_match, chains, resets_transforms;
    bool is_bookkeeping; // nothing reads what it has matched
    uint8_t group;       // of the patterns that has the operator, or GROUP_NONE
    uint32_t bit;        // that a scan of the group sets if the operator may match
    uint32_t triggers;   // the classes of bytes that one of its transformations changes
    uint8_t transform_count, transforms[TRANSFORMS_MAX];
    struct macro_text argument;
    const struct waf_regex *regex; // NULL if the argument has a macro
    VECTOR(struct ip_prefix) networks;
    uint64_t bytes[4]; // the bits of those that @validateByteRange allows
    VECTOR(struct assignment) assignments;
    // The `ctl` actions.
    VECTOR(struct exclusion) exclusions;
    enum engine_mode mode;
    uint8_t body_type; // enum waf_body_type; 0: unchanged
    bool sets_body_access, body_access;
};

enum disruption {
    DO_DEFAULT,
    DO_PASS,
    DO_DENY,
    DO_ALLOW,
    DO_ALLOW_PHASE
};

struct rule {
    struct waf_rule_info info; // first
    struct link link;
    uint32_t index;
    VECTOR(const char *) tags;
    struct macro_text message, location;
    enum disruption disruption, default_disruption;
    uint16_t status; // 0: unset
    bool sets_logs, logs;
    bool is_core; // it belongs to the Core Rule Set
    const char *skip_after;
    uint32_t skip;
    uint32_t after_match; // the position in its phase of the rule that runs next
};

// Patterns that are scanned together. Group 0 has all phrases. Each paranoia level has one group
// for short expressions and one for long ones, which are compiled when a policy needs them.
#define GROUP_PHRASES 0U
#define GROUPS        9U
#define GROUP_NONE    UINT8_MAX

struct group {
    VECTOR(const char *) texts;
    VECTOR(uint32_t) bits;
    struct expressions *set; // NULL without texts; unless it is ready, PCRE2 tests each value
};

// Writers: the threads of one row.
struct rule_counters {
    _Atomic uint64_t hits, time_ns;
};

struct waf_rules {
    struct intern_entry entry; // first
    uint64_t digest[2];        // of all files
    struct region region;
    VECTOR(struct rule *) all; // also directives without effect
    VECTOR(struct rule *) phases[PHASES];
    VECTOR(struct span) slots; // the names of TX variables that rules spell out
    uint32_t score_slot, threshold_slot, bit_count;
    bool allows_body_error; // a directive removes BODY_ERROR_RULE
    bool reads_raw_body;    // a rule outside the Core Rule Set reads REQUEST_BODY
    struct group groups[GROUPS];
    struct rule_counters *counters; // owned; a row for each thread
};

// Returns the calling thread's counters of a rule.
struct rule_counters *waf_rule_counters(const struct waf_rules *rules, const struct rule *rule);

// How a setting of the route changes a TX variable.
enum preset_kind {
    PRESET_NONE,
    PRESET_FIXED,    // it has this value, and rules cannot change it
    PRESET_MINIMUM,  // rules cannot set a lower number
    PRESET_ADDITION, // a macro reads this text after the value that rules have set
};

struct preset {
    enum preset_kind kind;
    uint32_t slot;
    struct span value;
    bool outlasts_route; // it also applies on the later routes of a request
};

struct waf_policy {
    struct waf_rules *rules; // borrowed
    struct region region;
    VECTOR(struct exclusion) exclusions;
    VECTOR(struct preset) presets;
    uint32_t needed_groups; // as bits
};

static inline bool bit_is_set(const uint64_t *bits, uint32_t index)
{
    return bits[index / 64] >> (index % 64) & 1;
}

static inline void bit_set(uint64_t *bits, uint32_t index)
{
    bits[index / 64] |= UINT64_C(1) << (index % 64);
}

static inline size_t bits_size(uint32_t count)
{
    return ((size_t)count + 63) / 64 * sizeof(uint64_t);
}

static inline bool same_name(struct span a, struct span b)
{
    size_t at = 0;
    while (a.size == b.size && at < a.size && ascii_lower(a.data[at]) == ascii_lower(b.data[at]))
        at++;
    return a.size == b.size && at == a.size;
}

// regex.c

// Returns NULL and sets `errbuf` if the expression is invalid.
struct waf_regex *waf_regex_compile(struct region *region, struct span text, bool caseless,
                                    char errbuf[static ERRBUF_SIZE]);
// Speeds up the searches of a large expression, if its `text` and the memory permit it.
void waf_regex_add_start_table(struct region *region, struct waf_regex *regex, const char *text);

struct waf_matcher *waf_matcher_create(void);          // for one thread; NULL: no memory
void waf_matcher_destroy(struct waf_matcher *matcher); // NULL is allowed

// Returns the number of captures, 0 without a match, or -1 if `*work` or the memory runs out.
int waf_regex_match(struct waf_matcher *matcher, const struct waf_regex *regex, struct span text,
                    int64_t *work, struct span captures[static CAPTURES]);

// tail.c

// Returns an expression that matches every text that the valid `expression` does. It is the part
// from a large list of words to the end, or else `expression` itself.
const char *waf_find_tail(struct region *region, const char *expression);

// injection.c

// Loads libinjection. Returns false if it is not installed.
bool waf_injection_load(void);
bool waf_injection_detect(enum operator_kind kind, struct span text);
