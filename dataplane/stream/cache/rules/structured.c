// Structured Field Dictionaries (RFC 8941), as far as targeted cache directives need them. All of
// the syntax is checked, because a field with an error must be ignored.
#include "dataplane/stream/cache/rules/rules_priv.h"

#define DIGITS "0123456789"
#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool starts_in(struct span text, const char *set)
{
    return text.size > 0 && text.data[0] != 0 && strchr(set, text.data[0]);
}

static bool take_one(struct span *text, const char *set)
{
    bool found = starts_in(*text, set);
    *text = found ? after(*text, 1) : *text;
    return found;
}

static size_t take_all(struct span *text, const char *set)
{
    size_t count = 0;
    while (take_one(text, set))
        count++;
    return count;
}

static bool take_key(struct span *text)
{
    return starts_in(*text, LOWER "*") && take_all(text, LOWER DIGITS "_-.*") > 0;
}

static bool take_number(struct span *text, enum item_type *type)
{
    take_one(text, "-");
    size_t digits = take_all(text, DIGITS);
    if (!take_one(text, ".")) {
        *type = ITEM_INTEGER;
        return digits >= 1 && digits <= 15;
    }
    size_t decimals = take_all(text, DIGITS);
    return digits >= 1 && digits <= 12 && decimals >= 1 && decimals <= 3;
}

// Takes what follows the opening quote.
static bool take_string(struct span *text)
{
    while (!take_one(text, "\"")) {
        if (take_one(text, "\\") && !starts_in(*text, "\"\\"))
            return false;
        if (text->size == 0 || text->data[0] < ' ' || text->data[0] > '~')
            return false;
        *text = after(*text, 1);
    }
    return true;
}

static bool take_bare_item(struct span *text, enum item_type *type)
{
    *type = ITEM_OTHER;
    if (starts_in(*text, "-" DIGITS))
        return take_number(text, type);
    if (take_one(text, "\"")) {
        *type = ITEM_STRING;
        return take_string(text);
    }
    if (take_one(text, "?")) {
        *type = starts_in(*text, "1") ? ITEM_TRUE : ITEM_FALSE;
        return take_one(text, "01");
    }
    if (take_one(text, ":")) {
        take_all(text, LOWER UPPER DIGITS "+/=");
        return take_one(text, ":");
    }
    return starts_in(*text, LOWER UPPER "*") &&
           take_all(text, LOWER UPPER DIGITS "!#$%&'*+-.^_`|~:/") > 0;
}

static bool take_parameters(struct span *text)
{
    enum item_type type;
    while (take_one(text, ";")) {
        take_all(text, " ");
        if (!take_key(text) || (take_one(text, "=") && !take_bare_item(text, &type)))
            return false;
    }
    return true;
}

// Takes what follows the opening parenthesis.
static bool take_inner_list(struct span *text)
{
    enum item_type type;
    for (take_all(text, " "); !take_one(text, ")"); take_all(text, " ")) {
        if (!take_bare_item(text, &type) || !take_parameters(text) || !starts_in(*text, " )"))
            return false;
    }
    return true;
}

bool cache_dictionary_next(struct span *dictionary, struct dictionary_member *member)
{
    *member = (struct dictionary_member){.key = *dictionary, .text = TEXT(""), .type = ITEM_TRUE};
    if (!take_key(dictionary))
        return false;
    member->key.size -= dictionary->size;
    if (take_one(dictionary, "=")) {
        member->text = *dictionary;
        member->type = ITEM_OTHER;
        if (take_one(dictionary, "(") ? !take_inner_list(dictionary)
                                      : !take_bare_item(dictionary, &member->type))
            return false;
        member->text.size -= dictionary->size;
    }
    if (!take_parameters(dictionary))
        return false;
    take_all(dictionary, " \t");
    if (dictionary->size == 0)
        return true;
    if (!take_one(dictionary, ","))
        return false;
    take_all(dictionary, " \t");
    return dictionary->size > 0;
}
