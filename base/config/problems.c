#include "base/config/problems_priv.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/escape.h"
#include "base/check.h"
#include "base/config/edit/secrets.h"
#include "base/config/problem_label.h"

#define WORDS_BYTES_MAX 80u

static void blank_controls(char *text)
{
    for (size_t left = strlen(text), taken; left > 0; left -= taken, text += taken) {
        if (!escape_is_printable((const uint8_t *)text, left, &taken))
            memset(text, ' ', taken);
    }
}

// A terminal or a log must be able to show what a file brought.
static char *printable_words(const char *words)
{
    size_t length = words ? strnlen(words, WORDS_BYTES_MAX + 1) : 0;
    bool cut = length > WORDS_BYTES_MAX;
    if (cut) {
        length = WORDS_BYTES_MAX;
        while (length > 0 && ((uint8_t)words[length] & 0xc0) == 0x80)
            length--; // not in the middle of a UTF-8 sequence
    }
    char *copy = malloc(length + sizeof("..."));
    CHECK(copy);
    if (length > 0)
        memcpy(copy, words, length);
    strcpy(copy + length, cut ? "..." : "");
    blank_controls(copy);
    return copy;
}

// Returns a copy of the text without the marks of CONFIG_QUOTE(). With `masks`, a mask replaces
// each marked part.
static char *without_marks(const char *text, bool masks)
{
    char *copy;
    size_t size;
    FILE *out = open_memstream(&copy, &size);
    CHECK(out);
    for (bool is_quote = false; *text; text++) {
        if (*text == CONFIG_QUOTE_BEGIN[0] && masks)
            fputs(CONFIG_MASK, out);
        if (strchr(CONFIG_QUOTE_BEGIN CONFIG_QUOTE_END "\n", *text))
            is_quote = *text == CONFIG_QUOTE_BEGIN[0];
        if (!strchr(CONFIG_QUOTE_BEGIN CONFIG_QUOTE_END, *text) && !(is_quote && masks))
            fputc(*text, out);
    }
    CHECK(fclose(out) == 0);
    return copy;
}

// Takes over `text`, which has the message and the remedy.
static void set_text(struct config_problem *problem, char *text)
{
    char *newline = strchr(text, '\n');
    CHECK(newline);
    problem->message = text;
    problem->remedy = strdup(newline + 1);
    CHECK(problem->remedy);
    *newline = '\0';
    blank_controls(problem->message);
    blank_controls(problem->remedy);
}

void problem_mask(struct config_problem *problem)
{
    if (problem->masked) {
        free(problem->message);
        free(problem->remedy);
        set_text(problem, problem->masked);
        problem->masked = NULL;
    }
    if (!problem->words[0])
        return;
    free(problem->words);
    problem->words = strdup(CONFIG_MASK);
    CHECK(problem->words);
}

void problems_add(struct config_problems *problems, uint32_t line, uint32_t column,
                  const char *words, const char *format, ...)
{
    if (!problems)
        return;
    if (problems->count == CONFIG_PROBLEMS_MAX) {
        problems->left_out++;
        return;
    }
    if (!problems->items) {
        problems->items = calloc(CONFIG_PROBLEMS_MAX, sizeof(*problems->items));
        CHECK(problems->items);
    }
    struct config_problem *problem = &problems->items[problems->count++];
    problem->rank = CONFIG_PROBLEM_OTHER;
    problem->code = "unreadable";
    problem->line = line;
    problem->column = column;
    problem->words = printable_words(words);

    char *marked;
    va_list arguments;
    va_start(arguments, format);
    CHECK(vasprintf(&marked, format, arguments) >= 0);
    va_end(arguments);
    problem->masked = strstr(marked, CONFIG_QUOTE_BEGIN) ? without_marks(marked, true) : NULL;
    set_text(problem, without_marks(marked, false));
    free(marked);
}

static int by_place(const void *left, const void *right)
{
    const struct config_problem *a = left, *b = right;
    int order = strcmp(config_problem_file(a, ""), config_problem_file(b, ""));
    if (order != 0)
        return order;
    if (a->line != b->line)
        return a->line < b->line ? -1 : 1;
    if (a->column != b->column)
        return a->column < b->column ? -1 : 1;
    return strcmp(a->message, b->message);
}

void problems_rank(struct config_problems *problems, uint32_t first, enum config_problem_rank rank)
{
    for (uint32_t i = first; i < problems->count; i++)
        problems->items[i].rank = rank;
}

static int by_rank(const void *left, const void *right)
{
    const struct config_problem *a = left, *b = right;
    return a->rank != b->rank ? (int)a->rank - (int)b->rank : by_place(a, b);
}

void problems_sort(struct config_problems *problems)
{
    if (problems->count > 1)
        qsort(problems->items, problems->count, sizeof(*problems->items), by_rank);
}

void problems_merge(struct config_problems *into, const struct config_problems *from)
{
    for (uint32_t i = 0; i < from->count; i++) {
        const struct config_problem *problem = &from->items[i];
        uint32_t at = 0;
        while (at < into->count && by_place(&into->items[at], problem) != 0)
            at++;
        if (at < into->count)
            continue;
        problems_add(into, problem->line, problem->column, problem->words, "%s\n%s",
                     problem->message, problem->remedy);
        if (at < into->count && problem->file)
            into->items[at].file = strdup(problem->file);
    }
    if (into->left_out < from->left_out)
        into->left_out = from->left_out;
    problems_sort(into);
}

void config_problems_fini(struct config_problems *problems)
{
    for (uint32_t i = 0; i < problems->count; i++) {
        free(problems->items[i].file);
        free(problems->items[i].key);
        free(problems->items[i].words);
        free(problems->items[i].message);
        free(problems->items[i].remedy);
        free(problems->items[i].masked);
    }
    free(problems->items);
    *problems = (struct config_problems){.items = NULL};
}

void config_problem_print_label(const char *code, const char *key, FILE *out)
{
    if (code)
        fprintf(out, " [%s%s%s]", code, key && *key ? " at " : "", key ? key : "");
}

void config_problems_print(const struct config_problems *problems, const char *path, FILE *out)
{
    for (uint32_t i = 0; i < problems->count; i++) {
        const struct config_problem *problem = &problems->items[i];
        fputs(config_problem_file(problem, path), out);
        if (problem->line)
            fprintf(out, ":%u:%u", problem->line, problem->column);
        fprintf(out, ": %s%s", problems->warnings ? "warning: " : "", problem->message);
        if (problem->words[0])
            fprintf(out, ": `%s`", problem->words);
        fprintf(out, "\n  %s", problem->remedy);
        config_problem_print_label(problems->warnings ? NULL : problem->code, problem->key, out);
        fputc('\n', out);
    }
    if (problems->left_out)
        fprintf(out, "%s: %u more %s are not shown\n", path, problems->left_out,
                problems->warnings ? "warnings" : "problems");
}
