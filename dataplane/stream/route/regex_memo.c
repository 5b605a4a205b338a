// PCRE2 does the parsing: it lists the items of an expression, each with its quantifier.
#include "dataplane/stream/route/regex_memo.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/text.h"
#include "base/number.h"

#define DEPTH_MAX 32U
#define GROWTH    4U // `x+` becomes `(?:x)+`, and `x{2,}` becomes `x{2}(?:x)*`

struct rewriter {
    struct regex_memo *memo;
    const char *text;
    size_t read;    // bytes of `text`
    size_t written; // bytes of `memo->text`
    bool after_atom;
    uint32_t depth;
    struct {
        size_t begin;   // in `memo->text`
        bool is_atomic; // as assertions are
    } groups[DEPTH_MAX];
};

// Whether this start of an item matches exactly one byte.
static bool is_atom(const char *item, size_t size)
{
    if (size == 1)
        return !strchr("\\^$|()[", item[0]);
    if (size == 2 && item[0] == '\\')
        return !isalnum((unsigned char)item[1]) || strchr("dDsSwW", item[1]);
    return size > 2 && item[0] == '[' && item[size - 1] == ']';
}

static void put(struct rewriter *rewriter, const char *text, size_t size)
{
    memcpy(rewriter->memo->text + rewriter->written, text, size);
    rewriter->written += size;
}

static void add_slot(struct rewriter *rewriter)
{
    struct regex_memo *memo = rewriter->memo;
    if (memo->slot_count < UINT8_MAX)
        memo->slots[rewriter->written] = (uint8_t)++memo->slot_count;
}

// Returns false, and writes nothing, unless the item repeats an atom without an upper limit.
static bool put_repeat(struct rewriter *rewriter, const char *item, size_t size)
{
    bool is_lazy = item[size - 1] == '?';
    size_t end = is_lazy ? size - 1 : size;
    if (end < 2)
        return false;
    const char *brace = memrchr(item, '{', end);
    bool has_minimum = brace && string_starts_with(item + end - 2, ",}");
    size_t atom = has_minimum ? (size_t)(brace - item) : end - 1;
    if ((!has_minimum && !strchr("*+", item[atom])) || !is_atom(item, atom))
        return false;
    if (has_minimum) {
        put(rewriter, item, end - 2);
        put(rewriter, "}", 1);
    }
    put(rewriter, "(?:", 3);
    add_slot(rewriter);
    put(rewriter, item, atom);
    put(rewriter, item[atom] == '+' ? ")+?" : ")*?", is_lazy ? 3 : 2);
    return true;
}

// Returns false for conditions, recursion, extended mode and other rare syntax.
static bool open_group(struct rewriter *rewriter, const char *item)
{
    bool is_atomic = false;
    if (item[1] == '?') {
        const char *kind = item + 2;
        char after_options = kind[strspn(kind, "imsU-")];
        if (after_options == ')')
            return true; // not a group
        is_atomic = strchr("=!>", *kind) || string_starts_with(kind, "<=") ||
                    string_starts_with(kind, "<!");
        bool has_name = strchr("<'", *kind) || string_starts_with(kind, "P<");
        if (!is_atomic && !has_name && after_options != ':')
            return false;
    }
    if (rewriter->depth == DEPTH_MAX)
        return false;
    rewriter->groups[rewriter->depth].begin = rewriter->written;
    rewriter->groups[rewriter->depth++].is_atomic = is_atomic;
    return true;
}

// In an atomic, possessive or counted group, what follows an item also depends on how the match
// came to it. Those items lose their slots.
static bool close_group(struct rewriter *rewriter, const char *item, size_t size)
{
    if (rewriter->depth == 0)
        return false;
    size_t begin = rewriter->groups[--rewriter->depth].begin;
    if (rewriter->groups[rewriter->depth].is_atomic || size > 3 || (size == 3 && item[2] != '?'))
        memset(rewriter->memo->slots + begin, 0, rewriter->written - begin);
    return true;
}

static int put_item(pcre2_callout_enumerate_block *block, void *context)
{
    struct rewriter *rewriter = context;
    const char *item = rewriter->text + block->pattern_position;
    size_t size = block->next_item_length;
    // Skips the copies that PCRE2 makes for a counted group, and the end. After `(?i)`, PCRE2 can
    // report a size for the end.
    if (block->pattern_position < rewriter->read || size == 0 || strnlen(item, size) < size)
        return 0;
    put(rewriter, rewriter->text + rewriter->read, block->pattern_position - rewriter->read);
    rewriter->read = block->pattern_position + size;
    if ((*item == '(' && !open_group(rewriter, item)) ||
        (*item == ')' && !close_group(rewriter, item, size)))
        return 1;
    bool atom = is_atom(item, size);
    if (atom && !rewriter->after_atom && rewriter->depth > 0)
        add_slot(rewriter);
    rewriter->after_atom = atom;
    if (atom || !put_repeat(rewriter, item, size))
        put(rewriter, item, size);
    return 0;
}

static bool has_rare_syntax(const char *text, const pcre2_code *code)
{
    static const char *const rare[] = {"(*",  "(?*", "(?<*", "(?#", "(?C", "(?^",
                                       "\\Q", "\\E", "\\g",  ":<:", ":>:"};
    for (size_t i = 0; i < COUNT_OF(rare); i++) {
        if (strstr(text, rare[i]))
            return true;
    }
    // PCRE2 does not always list a setting of options as an item.
    for (const char *at = text; (at = strstr(at, "(?")); at++) {
        if (at[2 + strspn(at + 2, "imnsJU-")] == 'x')
            return true;
    }
    uint32_t references = 0;
    return pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &references) != 0 || references > 0;
}

struct regex_memo *regex_memo_create(const char *text, const pcre2_code *code)
{
    if (has_rare_syntax(text, code))
        return NULL;
    size_t size = strlen(text);
    size_t room = (GROWTH * size) + 1;
    struct regex_memo *memo = calloc(1, sizeof(*memo) + (2 * room));
    if (!memo)
        return NULL;
    memo->text = (char *)(memo + 1);
    memo->slots = (uint8_t *)memo->text + room;
    struct rewriter rewriter = {.memo = memo, .text = text};
    if (pcre2_callout_enumerate(code, put_item, &rewriter) != 0 || rewriter.depth != 0 ||
        memo->slot_count == 0) {
        free(memo);
        return NULL;
    }
    put(&rewriter, text + rewriter.read, size - rewriter.read);
    return memo;
}
