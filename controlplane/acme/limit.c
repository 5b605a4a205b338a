// RFC 8555 has no field for the scope of a rate limit, so it is read from the problem's text. The
// phrases are Let's Encrypt's. A limit of unknown scope holds back only its own order. At worst,
// each other certificate then sends one request and gets its own Retry-After.
#include "controlplane/acme/limit.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/ipc/json_get.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"

static bool contains(const json_t *domains, const char *name, bool or_below)
{
    size_t size = strlen(name);
    JSON_FOR_EACH (value, domains) {
        const char *domain = json_string_value(value);
        size_t length = json_string_length(value);
        if (!domain || length < size || strcmp(domain + length - size, name) != 0)
            continue;
        size_t prefix = length - size;
        if (prefix == strspn(domain, "*.") || (or_below && prefix > 0 && domain[prefix - 1] == '.'))
            return true;
    }
    return false;
}

// Returns the words of the text that are one of the domains or above one. Changes the text.
static json_t *find_names(char *text, const json_t *domains)
{
    json_t *names = json_array();
    for (char *word = text, *next; *word; word = next) {
        word += strspn(word, "*.");
        size_t size = strspn(word, NAME_CHARACTERS);
        next = word + size + (word[size] != '\0');
        while (size > 0 && word[size - 1] == '.')
            size--;
        word[size] = '\0';
        if (strchr(word, '.') && contains(domains, word, true) && !contains(names, word, false))
            json_array_append_new(names, json_string(word));
    }
    return names;
}

static json_t *scope_in(char *text, const json_t *domains)
{
    static const char *const account_words[] = {"account", "orders", "pending authorizations",
                                                "ip address", "requests"};
    for (char *at = text; *at; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    if (strstr(text, "exact set"))
        return NULL;
    bool is_new = strstr(text, "already issued"); // renewals are exempt from this limit
    bool is_account = false;
    for (size_t i = 0; i < COUNT_OF(account_words); i++)
        is_account |= strstr(text, account_words[i]) != NULL;
    json_t *names = find_names(text, domains);
    if (json_array_size(names) > 0)
        return json_pack("{s:o, s:b}", "names", names, "is_new", is_new);
    json_decref(names);
    return is_account ? json_object() : NULL;
}

json_t *acme_limit_scope(long status, const json_t *problem, const json_t *domains)
{
    if (status < 400) // the CA is still working on this order
        return NULL;
    if (status >= 500 || !get_text(problem, "type"))
        return json_object();
    char *text = json_dumps(problem, 0); // with the identifiers of its subproblems
    json_t *scope = text ? scope_in(text, domains) : NULL;
    free(text);
    return scope;
}

static const json_t *scope_of(const json_t *entry)
{
    return json_object_get(json_object_get(entry, "order"), "limit");
}

json_t *acme_limits(json_t *certificates, uint64_t now_ms)
{
    json_t *limits = json_array();
    JSON_FOR_EACH_FIELD (id, entry, certificates) {
        if (get_unsigned(entry, "hold_ms") > now_ms && scope_of(entry))
            json_array_append(limits, entry);
    }
    return limits;
}

static bool applies(const json_t *scope, const json_t *wish, const json_t *entry)
{
    const json_t *names = json_object_get(scope, "names");
    bool is_new = get_flag(scope, "is_new");
    if (!json_equal(json_object_get(scope, "directory"), json_object_get(wish, "directory")) ||
        (is_new && json_object_get(entry, "issued")))
        return false;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name && contains(json_object_get(wish, "domains"), name, is_new))
            return true;
    }
    return !names;
}

const json_t *acme_limit_for(const json_t *limits, const json_t *wish, const json_t *entry)
{
    const json_t *longest = NULL;
    JSON_FOR_EACH (holder, limits) {
        if (get_unsigned(holder, "hold_ms") > get_unsigned(longest, "hold_ms") &&
            applies(scope_of(holder), wish, entry))
            longest = holder;
    }
    return longest;
}
