// Transforms and scans each text once, within the limits of an inspection.
#include <ctype.h>

#include "dataplane/stream/filter/waf/engine/inspect_priv.h"

#define MEMO_TEXT_MAX 512U // bytes
#define BLANKS_KEPT   12U  // at each end of a run of white space
#define NUMBER_MAX    (INT64_MAX / 16)
#define NUMBER_SIZE   20U

_Static_assert(WAF_TRANSFORM_COUNT <= 32 && GROUPS <= 16, "struct text has a bit for each");

void run_stop(struct run *run, const char *problem)
{
    // The request may stay within the limits once Hyperscan selects the candidates.
    bool is_final = run->effort == WAF_FULL && run->pending_groups == 0;
    run->result->verdict = is_final ? WAF_LIMIT : WAF_DEFERRED;
    run->result->problem = problem;
    run->result->rule_id = run->rule ? run->rule->info.id : 0;
    longjmp(run->scratch->stopped, 1);
}

static void *need(struct run *run, void *memory)
{
    if (!memory)
        run_stop(run, "the rules need too much memory");
    return memory;
}

void *run_allocate(struct run *run, size_t size)
{
    run_charge(run, size / 2);
    return need(run, region_allocate(&run->scratch->region, size));
}

struct span run_join(struct run *run, const struct span *parts, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].size;
    uint8_t *start = run_allocate(run, size), *end = start;
    for (size_t i = 0; i < count; i++) {
        if (parts[i].size > 0)
            end = mempcpy(end, parts[i].data, parts[i].size);
    }
    return span_of(start, size);
}

struct span run_format(struct run *run, int64_t number)
{
    uint8_t *end = (uint8_t *)run_allocate(run, NUMBER_SIZE) + NUMBER_SIZE, *start = end;
    uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
    do
        *--start = (uint8_t)('0' + (rest % 10));
    while (rest /= 10);
    if (number < 0)
        *--start = '-';
    return span_of(start, (size_t)(end - start));
}

int64_t run_parse_number(struct span bytes)
{
    size_t at = 0;
    int64_t number = 0;
    while (at < bytes.size && (bytes.data[at] == ' ' || bytes.data[at] == '\t'))
        at++;
    bool is_negative = at < bytes.size && bytes.data[at] == '-';
    at += is_negative || (at < bytes.size && bytes.data[at] == '+');
    for (; at < bytes.size && bytes.data[at] >= '0' && bytes.data[at] <= '9'; at++) {
        number = (number * 10) + (bytes.data[at] - '0');
        number = MIN(number, NUMBER_MAX);
    }
    return is_negative ? -number : number;
}

struct text *text_create(struct run *run, struct span bytes)
{
    struct text *text = run_allocate(run, sizeof(*text) + bits_size(run->rules->bit_count));
    *text = (struct text){.bytes = bytes.size > 0 ? bytes : span_of("", 0)};
    return text;
}

struct text *text_transform(struct run *run, struct text *text, enum waf_transform transform)
{
    if (text->unchanged >> transform & 1)
        return text;
    for (struct text *result = text->derived; result; result = result->sibling) {
        if (result->transform == transform)
            return result;
    }
    if (text_classes(text) & waf_transform_triggers(transform)) {
        size_t size = waf_transform_capacity(transform, text->bytes.size);
        uint8_t *output = run_allocate(run, size);
        run_charge(run, 50 + (3 * text->bytes.size));
        if (waf_transform_apply(transform, text->bytes, output, &size)) {
            struct text *result = text_create(run, span_of(output, size));
            result->transform = (uint8_t)transform;
            result->sibling = text->derived;
            return text->derived = result;
        }
    }
    text->unchanged |= 1U << transform;
    return text;
}

struct span text_shorten_blanks(struct run *run, struct text *text)
{
    const struct span bytes = text->bytes;
    if (text->shortened)
        return text->shortened->bytes;
    uint8_t *out = run_allocate(run, bytes.size);
    size_t size = 0, start = 0, end = 0; // the run at `at`
    uint32_t seen = 0;                   // the bits of the characters in its middle
    for (size_t at = 0; at < bytes.size; at++) {
        if (at >= end) {
            start = end = at;
            seen = 0;
            while (end < bytes.size && isspace(bytes.data[end]))
                end++;
        }
        bool is_middle = at >= start + BLANKS_KEPT && at + BLANKS_KEPT < end;
        uint32_t bit = is_middle ? 1U << (bytes.data[at] % 32) : 0;
        if (!(seen & bit))
            out[size++] = bytes.data[at];
        seen |= bit;
    }
    text->shortened = text_create(run, span_of(out, size));
    return text->shortened->bytes;
}

struct marking {
    const struct group *group;
    struct text *text;
};

static void mark(void *context, uint32_t index, size_t end)
{
    const struct marking *marking = context;
    bit_set(marking->text->candidates, marking->group->bits.items[index]);
}

// Returns the text's slot, which it takes from any other text, or NULL.
static struct memo *memo_of(struct run *run, struct text *text)
{
    if (text->bytes.size > MEMO_TEXT_MAX || run->rules->bit_count > MEMO_WORDS * 64)
        return NULL;
    if (text->hash == 0)
        text->hash = siphash13(run->scratch->seed, text->bytes.data, text->bytes.size) ^
                     run->rules->digest[0];
    struct memo *memo = &run->scratch->memos[text->hash % MEMO_SLOTS];
    if (memo->hash != text->hash)
        *memo = (struct memo){.hash = text->hash};
    return memo;
}

void text_scan(struct run *run, struct text *text, uint32_t index)
{
    struct marking marking = {&run->rules->groups[index], text};
    const struct expressions *set = marking.group->set;
    size_t size = bits_size(run->rules->bit_count);
    struct memo *memo = memo_of(run, text);
    if (text->scanned == 0 && memo) {
        memcpy(text->candidates, memo->candidates, size);
        text->scanned = memo->scanned;
    } else if (text->scanned == 0) {
        memset(text->candidates, 0, size);
    }
    if (text->scanned >> index & 1)
        return;
    text->scanned |= (uint16_t)(1U << index);
    run_charge(run, 500 + (text->bytes.size * (index == GROUP_PHRASES ? 4 : 30)));
    enum expressions_state state = expressions_state(set);
    if (state != EXPRESSIONS_READY) {
        run->missing_groups |= 1U << index;
        run->pending_groups |= (uint32_t)(state == EXPRESSIONS_COMPILING) << index;
        for (uint32_t i = 0; i < marking.group->bits.count; i++)
            mark(&marking, i, 0);
    } else if (!expressions_scan(set, run->scratch->scans, text->bytes, mark, &marking)) {
        need(run, NULL);
    } else if (memo && !(text->scanned & run->pending_groups)) {
        memcpy(memo->candidates, text->candidates, size);
        memo->scanned = text->scanned;
    }
}

bool text_is_injection(struct run *run, struct text *text, enum operator_kind kind)
{
    struct memo *memo = memo_of(run, text);
    uint8_t bit = kind == OP_SQLI ? 1 : 2;
    if (memo && memo->harmless & bit)
        return false;
    run_charge(run, 1000 + (50 * text->bytes.size));
    bool is_detected = waf_injection_detect(kind, text->bytes);
    if (memo && !is_detected)
        memo->harmless |= bit;
    return is_detected;
}

uint32_t text_match(struct run *run, const struct waf_regex *regex, struct span bytes,
                    struct span captures[static CAPTURES])
{
    run_charge(run, 100 + bytes.size);
    int count = waf_regex_match(run->scratch->matcher, regex, bytes, &run->work, captures);
    if (count < 0)
        run_stop(run, "a regular expression has reached the match limit");
    return (uint32_t)count;
}
