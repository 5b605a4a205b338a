// Finds statements, and reads their arguments.
#include <stdlib.h>

#include "controlplane/import/keepalived/keepalived_priv.h"

const char *keepalived_word(const struct keepalived_statement *statement, uint32_t index)
{
    return statement && index < statement->word_count ? statement->words[index] : "";
}

struct keepalived_statement *keepalived_next(struct keepalived_statement *from, const char *keyword)
{
    while (from && strcmp(from->words[0], keyword) != 0)
        from = from->next;
    if (from)
        from->used = true;
    return from;
}

struct keepalived_statement *keepalived_child(const struct keepalived_statement *block,
                                              const char *keyword)
{
    struct keepalived_statement *last = NULL;
    if (!block)
        return NULL;
    KEEPALIVED_EACH (child, block, keyword)
        last = child;
    return last;
}

struct keepalived_statement *keepalived_inherit(const struct keepalived_statement *block,
                                                const char *keyword)
{
    struct keepalived_statement *nearest = NULL;
    for (; block->parent; block = block->parent) {
        struct keepalived_statement *found = keepalived_child(block, keyword);
        nearest = nearest ? nearest : found;
    }
    return nearest;
}

void keepalived_report(struct import *import, const struct keepalived_statement *statement,
                       enum import_kind kind, const char *text)
{
    import_report(import, statement->place, kind, statement->words[0], "%s", text);
}

uint64_t keepalived_number(struct import *import, const struct keepalived_statement *statement,
                           uint32_t index, uint32_t scale, uint64_t absent)
{
    if (!statement || index >= statement->word_count)
        return absent;
    char *end;
    double number = strtod(statement->words[index], &end);
    if (*end == '\0' && number >= 0 && number <= UINT32_MAX)
        return (uint64_t)(number * scale * 2 + 1) / 2;
    import_report(import, statement->place, IMPORT_ERROR, statement->words[0],
                  "`%s` is not a number", statement->words[index]);
    return absent;
}

bool keepalived_address(struct import *import, const struct keepalived_statement *statement,
                        uint32_t index, struct ip_prefix *address)
{
    const char *word = keepalived_word(statement, index);
    if (ip_network_parse(word, address) == ERROR_NONE)
        return true;
    import_report(import, statement->place, IMPORT_UNSUPPORTED, statement->words[0],
                  "`%s` is not an IP address", word);
    return false;
}
