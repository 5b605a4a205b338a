// Replaces the secrets of a text with masks.
#include <stdlib.h>

#include "base/check.h"
#include "base/config/edit/secrets_priv.h"

static char *replace_secrets(const struct secrets *secrets)
{
    char *masked = NULL;
    size_t size = 0;
    size_t at = 0;
    FILE *out = open_memstream(&masked, &size);
    CHECK(out);
    for (const struct secret *secret = secrets->first; secret; secret = secret->next) {
        CHECK(secret->start >= at);
        fwrite(secrets->text.data + at, 1, secret->start - at, out);
        fputs(secret->node && secret->node->is_quoted ? "\"" CONFIG_MASK "\"" : CONFIG_MASK, out);
        at = secret->end;
    }
    fwrite(secrets->text.data + at, 1, secrets->text.size - at, out);
    CHECK(fclose(out) == 0);
    return masked;
}

static bool is_masked_copy(const struct secrets *secrets, const struct tree_node *original,
                           const struct tree_node *copy)
{
    if (original->kind != copy->kind || original->count != copy->count)
        return false;
    if (secrets_hides_key(secrets, original) && !secrets_is_mask(copy->key))
        return false;
    if (original->kind == TREE_TEXT)
        return secrets_hides(secrets, original) ? secrets_is_mask(copy)
                                                : strcmp(original->text, copy->text) == 0;
    copy = copy->first;
    for (original = original->first; original; original = original->next, copy = copy->next) {
        if (!is_masked_copy(secrets, original, copy))
            return false;
    }
    return true;
}

// The result is parsed again: a wrong position from the parser must not leave a part of a secret.
static char *mask_and_verify(const struct secrets *secrets, struct arena *arena)
{
    char *masked = replace_secrets(secrets);
    struct config_problems problems = {.items = NULL};
    const struct tree_node *copy = tree_read(span_of(masked, strlen(masked)), arena, &problems);
    bool is_right = copy && problems.count == 0 && is_masked_copy(secrets, secrets->root, copy);
    config_problems_fini(&problems);
    if (is_right)
        return masked;
    free(masked);
    return NULL;
}

char *config_mask(struct span text)
{
    struct arena arena = {.newest = NULL};
    struct secrets secrets;
    char *masked = secrets_find(text, &arena, &secrets) ? mask_and_verify(&secrets, &arena) : NULL;
    arena_fini(&arena);
    return masked;
}

static uint32_t first_mask(const struct tree_node *node)
{
    uint32_t line = secrets_has_mask(node) ? node->line : 0;
    for (const struct tree_node *it = node->first; it && line == 0; it = it->next)
        line = first_mask(it);
    return line;
}

uint32_t config_find_mask(struct span text)
{
    if (!span_has_text(text, CONFIG_MASK))
        return 0;
    struct arena arena = {.newest = NULL};
    struct config_problems problems = {.items = NULL};
    const struct tree_node *root = tree_read(text, &arena, &problems);
    uint32_t line = root ? first_mask(root) : 0;
    config_problems_fini(&problems);
    arena_fini(&arena);
    return line;
}

// A problem quotes its words after ": `", and parts of a value as "`{name}`".
static const char *find_quotation(const char *line, size_t length)
{
    const char *variable = memmem(line, length, "`{", 2);
    const char *words = line[0] != ' ' ? memmem(line, length, ": `", 3) : NULL;
    // After the position, a backtick starts the message: "file:1:2: `key` is empty".
    if (words && words > line && words[-1] >= '0' && words[-1] <= '9' &&
        !memchr(line, ' ', (size_t)(words - line)))
        words = memmem(words + 1, length - (size_t)(words + 1 - line), ": `", 3);
    return words && (!variable || words < variable) ? words + 2 : variable;
}

char *config_mask_problems(const char *report)
{
    char *masked = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&masked, &size);
    CHECK(out);
    while (*report) {
        size_t length = strcspn(report, "\n");
        const char *quotation = find_quotation(report, length);
        fwrite(report, 1, quotation ? (size_t)(quotation - report) : length, out);
        if (quotation)
            fputs("`" CONFIG_MASK "`", out);
        report += length;
        if (*report)
            fputc(*report++, out);
    }
    CHECK(fclose(out) == 0);
    return masked;
}
