// Confirms and captures with PCRE2. Its own match limit starts again at each position of the text,
// so a callout before each item of the expression counts the work instead. The service may not map
// executable memory, which rules out the JIT compiler.
//
// Hyperscan can only approximate the largest expressions, so PCRE2 runs them on most texts. Such an
// expression has a start table: the pairs of bytes with which a match can begin. PCRE2 itself
// fills the table by partial matching, and then runs only at those pairs.
#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

#include "dataplane/stream/filter/waf/engine/rules_priv.h"

#define HEAP_LIMIT_KIB (32U << 10)
#define ITEM_WORK      16
// PCRE2 keeps its backtracking frames in the match data. They are freed after this much work.
#define KEPT_WORK_MAX 100000

// `^` and `\b` read the byte before a position. One of these stands for each kind of it.
static const uint8_t contexts[] = {' ', 'a', '\n'};

struct start_table {
    uint64_t second_bytes[sizeof(contexts)][256][256 / 64]; // by context and first byte
};

struct waf_regex {
    const pcre2_code *code;
    const struct start_table *starts; // NULL: PCRE2 tries each position
};

struct waf_matcher {
    pcre2_match_context *context;
    pcre2_match_data *data; // or NULL
    int64_t work;
    size_t position;
};

static void *allocate(size_t size, void *region)
{
    return region_allocate(region, size);
}

static void keep(void *memory, void *region)
{
}

struct waf_regex *waf_regex_compile(struct region *region, struct span text, bool caseless,
                                    char errbuf[static ERRBUF_SIZE])
{
    pcre2_general_context *memory = pcre2_general_context_create(allocate, keep, region);
    struct waf_regex *regex = memory ? region_allocate(region, sizeof(*regex)) : NULL;
    pcre2_compile_context *context = regex ? pcre2_compile_context_create(memory) : NULL;
    uint32_t options = PCRE2_DOTALL | PCRE2_MULTILINE | PCRE2_AUTO_CALLOUT | PCRE2_NEVER_UTF |
                       (caseless ? PCRE2_CASELESS : 0);
    int error = PCRE2_ERROR_NOMEMORY;
    size_t offset;
    pcre2_code *code =
        context ? pcre2_compile(text.data, text.size, options, &error, &offset, context) : NULL;
    if (!code) {
        pcre2_get_error_message(error, (uint8_t *)errbuf, ERRBUF_SIZE);
        return NULL;
    }
    *regex = (struct waf_regex){.code = code};
    return regex;
}

static uint32_t info_of(const struct waf_regex *regex, uint32_t what)
{
    uint32_t value = 0;
    CHECK(pcre2_pattern_info(regex->code, what, &value) == 0);
    return value;
}

// Lookbehinds read more than a context. Verbs and `\G` tell a search from separate attempts. An
// expression that is anchored to the text or to lines has few attempts anyway.
static bool suits_start_table(const struct waf_regex *regex, const char *text)
{
    return !strstr(text, "(?<") && !strstr(text, "(*") && !strstr(text, "\\G") &&
           info_of(regex, PCRE2_INFO_NEWLINE) == PCRE2_NEWLINE_LF &&
           !(info_of(regex, PCRE2_INFO_ALLOPTIONS) & PCRE2_ANCHORED) &&
           info_of(regex, PCRE2_INFO_FIRSTCODETYPE) != 2;
}

// `bytes` begins with a context. Returns false if no match begins with the rest.
static bool may_begin_with(const struct waf_regex *regex, pcre2_match_data *data, struct span bytes)
{
    // `^` fails after a final newline, and PCRE2 does not report that as a partial match.
    return bytes.data[bytes.size - 1] == '\n' ||
           pcre2_match(regex->code, bytes.data, bytes.size, 1, PCRE2_ANCHORED | PCRE2_PARTIAL_HARD,
                       data, NULL) != PCRE2_ERROR_NOMATCH;
}

static void find_second_bytes(const struct waf_regex *regex, pcre2_match_data *data,
                              uint8_t context, uint8_t first, uint64_t *bits)
{
    uint8_t bytes[] = {context, first, 0};
    if (!may_begin_with(regex, data, span_of(bytes, 2)))
        return;
    for (uint32_t second = 0; second <= UINT8_MAX; second++) {
        bytes[2] = (uint8_t)second;
        if (may_begin_with(regex, data, span_of(bytes, 3)))
            bit_set(bits, second);
    }
}

void waf_regex_add_start_table(struct region *region, struct waf_regex *regex, const char *text)
{
    struct start_table *table =
        suits_start_table(regex, text) ? region_allocate(region, sizeof(*table)) : NULL;
    pcre2_match_data *data = table ? pcre2_match_data_create(1, NULL) : NULL;
    if (!data)
        return;
    memset(table, 0, sizeof(*table));
    for (size_t i = 0; i < sizeof(contexts); i++) {
        for (uint32_t first = 0; first <= UINT8_MAX; first++)
            find_second_bytes(regex, data, contexts[i], (uint8_t)first,
                              table->second_bytes[i][first]);
    }
    pcre2_match_data_free(data);
    regex->starts = table;
}

// One item, such as `[^>]*`, can pass over the whole text.
static int count_work(pcre2_callout_block *block, void *context)
{
    struct waf_matcher *matcher = context;
    matcher->work -= ITEM_WORK + llabs((int64_t)(block->current_position - matcher->position));
    matcher->position = block->current_position;
    return matcher->work < 0 ? PCRE2_ERROR_MATCHLIMIT : 0;
}

struct waf_matcher *waf_matcher_create(void)
{
    struct waf_matcher *matcher = calloc(1, sizeof(*matcher));
    if (matcher)
        matcher->context = pcre2_match_context_create(NULL);
    if (!matcher || !matcher->context) {
        free(matcher);
        return NULL;
    }
    pcre2_set_heap_limit(matcher->context, HEAP_LIMIT_KIB);
    pcre2_set_match_limit(matcher->context, UINT32_MAX);
    pcre2_set_callout(matcher->context, count_work, matcher);
    return matcher;
}

void waf_matcher_destroy(struct waf_matcher *matcher)
{
    if (!matcher)
        return;
    pcre2_match_data_free(matcher->data);
    pcre2_match_context_free(matcher->context);
    free(matcher);
}

static bool may_start_at(const struct start_table *table, struct span text, size_t at)
{
    if (at == 0 || at + 2 > text.size)
        return true;
    uint8_t before = text.data[at - 1];
    size_t context = before == '\n' ? 2 : isalnum(before) || before == '_';
    return bit_is_set(table->second_bytes[context][text.data[at]], text.data[at + 1]);
}

// Returns what pcre2_match() does.
static int search(struct waf_matcher *matcher, const struct waf_regex *regex, struct span text)
{
    if (!regex->starts)
        return pcre2_match(regex->code, text.data, text.size, 0, 0, matcher->data,
                           matcher->context);
    int count = PCRE2_ERROR_NOMATCH;
    for (size_t at = 0; at <= text.size && count == PCRE2_ERROR_NOMATCH; at++) {
        if (may_start_at(regex->starts, text, at))
            count = pcre2_match(regex->code, text.data, text.size, at, PCRE2_ANCHORED,
                                matcher->data, matcher->context);
    }
    return count;
}

int waf_regex_match(struct waf_matcher *matcher, const struct waf_regex *regex, struct span text,
                    int64_t *work, struct span captures[static CAPTURES])
{
    const uint8_t *bytes = text.data ? text.data : (const uint8_t *)"";
    if (!matcher->data)
        matcher->data = pcre2_match_data_create(CAPTURES, NULL);
    if (!matcher->data)
        return -1;
    matcher->work = *work;
    matcher->position = 0;
    int count = search(matcher, regex, span_of(bytes, text.size));
    count = count == 0 ? (int)CAPTURES : count;
    const size_t *ends = pcre2_get_ovector_pointer(matcher->data);
    for (int i = 0; i < count; i++, ends += 2)
        captures[i] =
            ends[0] < ends[1] ? span_of(bytes + ends[0], ends[1] - ends[0]) : span_of("", 0);
    if (*work - matcher->work > KEPT_WORK_MAX) {
        pcre2_match_data_free(matcher->data);
        matcher->data = NULL;
    }
    *work = matcher->work;
    if (count == PCRE2_ERROR_NOMATCH)
        return 0;
    return count < 0 ? -1 : count;
}
