#include "dataplane/stream/route/lookup.h"

#include <stdlib.h>

#include "base/bytes/text.h"
#include "dataplane/regex/expressions.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/required.h"
#include "dataplane/stream/route/route_priv.h"

// With this many expressions, a scan for their literals selects the ones to try.
#define SCANNED_MIN 8U
#define SCANNED_MAX 65536U // a bit for each is on the stack

struct key {
    union {
        struct span text;
        struct ip_prefix network;
        struct regex *regex; // one reference
    };
    uint32_t entry;
    bool has_upper_case;
};

struct keys {
    struct key *items; // in `lookup.all`
    uint32_t count;
};

typedef int key_order(const void *one, const void *other);

struct lookup {
    key_order *text_order;
    struct lookup *caseless; // owned, or NULL: the same entries
    bool has_upper_case;
    struct keys texts, networks, regexes;
    struct expressions *literals; // one reference, or NULL: what `regexes` require
    uint32_t *owners;             // owned: for each of those, its position in `regexes`
    uint64_t *unconditional;      // owned: a bit for each of `regexes` that requires no literal
    uint64_t lengths[3];          // a bit for each prefix length that a network has
    struct key all[];
};

static int compare_texts(const struct key *a, const struct key *b, bool caseless)
{
    if (a->text.size != b->text.size)
        return a->text.size < b->text.size ? -1 : 1;
    int order = 0;
    for (size_t i = 0; order == 0 && i < a->text.size; i++)
        order = caseless ? ascii_lower(a->text.data[i]) - ascii_lower(b->text.data[i])
                         : a->text.data[i] - b->text.data[i];
    return order;
}

static int by_text(const void *one, const void *other)
{
    return compare_texts(one, other, false);
}

static int by_caseless_text(const void *one, const void *other)
{
    return compare_texts(one, other, true);
}

static int next_decoded(struct span text, size_t *at, bool caseless)
{
    const bool is_escaped = text.data[*at] == '%';
    const uint8_t byte = http_decode_next(text, at);
    return is_escaped && byte == '/' ? UINT8_MAX + 1 : caseless ? ascii_lower(byte) : byte;
}

static int compare_decoded(const struct key *a, const struct key *b, bool caseless)
{
    const size_t shorter = MIN(a->text.size, b->text.size);
    size_t i = 0;
    while (i < shorter && a->text.data[i] == b->text.data[i] && a->text.data[i] != '%')
        i++; // paths of one map mostly begin alike
    size_t j = i;
    int order = 0;
    while (order == 0 && i < a->text.size && j < b->text.size)
        order = next_decoded(a->text, &i, caseless) - next_decoded(b->text, &j, caseless);
    return order ? order : (i < a->text.size) - (j < b->text.size);
}

static int by_decoded_text(const void *one, const void *other)
{
    return compare_decoded(one, other, false);
}

static int by_decoded_caseless_text(const void *one, const void *other)
{
    return compare_decoded(one, other, true);
}

static key_order *text_order_of(uint32_t flags)
{
    if (flags & LOOKUP_DECODED_TEXT)
        return flags & LOOKUP_CASELESS_TEXT ? by_decoded_caseless_text : by_decoded_text;
    return flags & LOOKUP_CASELESS_TEXT ? by_caseless_text : by_text;
}

static int by_network(const void *one, const void *other)
{
    const struct key *a = one, *b = other;
    return memcmp(&a->network, &b->network, sizeof(a->network));
}

// Of equal keys, that of the first entry remains.
static void sort_keys(struct keys *keys, key_order *order)
{
    struct key *items = keys->items;
    qsort(items, keys->count, sizeof(*items), order);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (kept == 0 || order(&items[kept - 1], &items[i]) != 0)
            items[kept++] = items[i];
        else if (items[i].entry < items[kept - 1].entry)
            items[kept - 1] = items[i];
    }
    keys->count = kept;
}

static struct key *add_key(struct keys *keys, uint32_t entry)
{
    keys->items[keys->count].entry = entry;
    return &keys->items[keys->count++];
}

bool lookup_has_upper_case(const char *expression)
{
    for (const char *at = expression; *at; at++) {
        const char *end = at;
        if (*at == '\\' && at[1])
            end = at[2] == '{' ? strchr(at, '}') : at + 1;
        else if (*at == '[' && at[1])
            end = strchr(at + 2, ']');
        else if (*at == '%' && at[1] && at[2])
            end = at + 2;
        else if (string_starts_with(at, "(*"))
            end = strchr(at, ')');
        else if (string_starts_with(at, "(?"))
            end = strpbrk(at, ":=!>)");
        else if (*at >= 'A' && *at <= 'Z')
            return true;
        at = end ? end : at;
    }
    return false;
}

static enum error add_entry(struct lookup *lookup, const struct config_map_entry *entry,
                            uint32_t index, uint32_t flags, char *errbuf)
{
    if (entry->equals)
        add_key(&lookup->texts, index)->text = span_of_string(entry->equals);
    for (uint32_t i = 0; i < entry->network_count; i++) {
        add_key(&lookup->networks, index)->network = entry->networks[i];
        lookup->lengths[entry->networks[i].length / 64] |= 1ULL << (entry->networks[i].length % 64);
    }
    if (!entry->regex)
        return ERROR_NONE;
    struct key *key = add_key(&lookup->regexes, index);
    key->has_upper_case = lookup_has_upper_case(entry->regex);
    return (flags & LOOKUP_CASELESS_REGEX ? regex_acquire_caseless
                                          : regex_acquire)(entry->regex, &key->regex, errbuf);
}

// `texts` has room for all literals of the expressions, and `lookup->owners` too.
static uint32_t choose_literals(struct lookup *lookup, const struct config_map_entry *entries,
                                struct literal_uses *uses, char **texts)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < lookup->regexes.count; i++)
        literal_uses_add(uses, entries[lookup->regexes.items[i].entry].regex);
    for (uint32_t i = 0; i < lookup->regexes.count; i++) {
        struct required_literals required;
        literal_uses_choose(uses, entries[lookup->regexes.items[i].entry].regex, &required);
        bool is_known = required.count > 0;
        for (uint32_t j = 0; is_known && j < required.count; j++) {
            lookup->owners[count] = i;
            texts[count] = strdup(required.texts[j]);
            is_known = texts[count] != NULL;
            count += is_known;
        }
        lookup->unconditional[i / 64] |= (uint64_t)!is_known << (i % 64);
    }
    return count;
}

static enum error index_regexes(struct lookup *lookup, const struct config_map_entry *entries)
{
    const size_t capacity = (size_t)lookup->regexes.count * REQUIRED_LITERALS_MAX;
    char **texts = (char **)calloc(capacity, sizeof(*texts));
    lookup->owners = calloc(capacity, sizeof(*lookup->owners));
    lookup->unconditional = calloc((lookup->regexes.count / 64) + 1, sizeof(uint64_t));
    struct literal_uses uses;
    bool is_done = literal_uses_init(&uses, lookup->regexes.count) && texts && lookup->owners &&
                   lookup->unconditional;
    uint32_t count = is_done ? choose_literals(lookup, entries, &uses, texts) : 0;
    if (count > 0) {
        lookup->literals = expressions_create_phrases((const char *const *)texts, count);
        is_done = lookup->literals != NULL;
    }
    while (count > 0)
        free(texts[--count]);
    free((void *)texts);
    free(uses.counts);
    return is_done ? ERROR_NONE : ERROR_NO_MEMORY;
}

enum error lookup_create(const struct config_map_entry *entries, uint32_t count, uint32_t flags,
                         struct lookup **lookup, char errbuf[static ERRBUF_SIZE])
{
    size_t texts = 0, networks = 0, regexes = 0;
    bool has_upper_case = false;
    for (uint32_t i = 0; i < count; i++) {
        texts += entries[i].equals != NULL;
        networks += entries[i].network_count;
        regexes += entries[i].regex != NULL;
        const char *text = entries[i].regex ? entries[i].regex : entries[i].equals;
        has_upper_case |= flags & LOOKUP_OF_PATHS && text && lookup_has_upper_case(text);
    }
    struct lookup *table =
        calloc(1, sizeof(*table) + ((texts + networks + regexes) * sizeof(struct key)));
    if (!table)
        return ERROR_NO_MEMORY;
    table->text_order = text_order_of(flags);
    table->has_upper_case = has_upper_case;
    table->texts.items = table->all;
    table->networks.items = table->all + texts;
    table->regexes.items = table->all + texts + networks;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < count; i++)
        error = add_entry(table, &entries[i], i, flags, errbuf);
    if (!error && regexes >= SCANNED_MIN && regexes <= SCANNED_MAX)
        error = index_regexes(table, entries);
    if (!error && flags & LOOKUP_OF_PATHS)
        error = lookup_create(entries, count,
                              LOOKUP_CASELESS_TEXT | LOOKUP_CASELESS_REGEX |
                                  (flags & LOOKUP_DECODED_TEXT),
                              &table->caseless, errbuf);
    if (error) {
        lookup_destroy(table);
        return error;
    }
    sort_keys(&table->texts, table->text_order);
    sort_keys(&table->networks, by_network);
    *lookup = table;
    return ERROR_NONE;
}

void lookup_destroy(struct lookup *lookup)
{
    if (!lookup)
        return;
    for (uint32_t i = 0; i < lookup->regexes.count; i++)
        regex_release(lookup->regexes.items[i].regex);
    lookup_destroy(lookup->caseless);
    expressions_release(lookup->literals);
    free(lookup->owners);
    free(lookup->unconditional);
    free(lookup);
}

bool lookup_names_upper_case(const struct lookup *lookup)
{
    return lookup->has_upper_case;
}

static const struct key *find_network(const struct lookup *lookup, struct span text)
{
    char terminated[IP_TEXT_SIZE] = "";
    struct ip_prefix prefix;
    if (text.size == 0 || text.size >= sizeof(terminated) || memchr(text.data, '/', text.size) ||
        ip_network_parse(memcpy(terminated, text.data, text.size), &prefix) != ERROR_NONE)
        return NULL;
    const struct key *found = NULL;
    int shortest = ip_is_v4(&prefix.address) ? 96 : 0; // an IPv6 network has no IPv4 address
    for (int length = 128; !found && length >= shortest; length--) {
        if (!(lookup->lengths[length / 64] >> (length % 64) & 1))
            continue;
        prefix.length = (uint8_t)length;
        const struct key key = {.network = {ip_prefix_edge(&prefix, false), prefix.length}};
        found =
            bsearch(&key, lookup->networks.items, lookup->networks.count, sizeof(key), by_network);
    }
    return found;
}

// The expressions that may match a text.
struct candidates {
    const struct lookup *lookup; // NULL: all are
    uint64_t bits[(SCANNED_MAX / 64) + 1];
};

static void add_candidate(void *context, uint32_t literal, size_t end)
{
    struct candidates *candidates = context;
    const uint32_t position = candidates->lookup->owners[literal];
    candidates->bits[position / 64] |= 1ULL << (position % 64);
}

static void find_candidates(const struct lookup *lookup, struct regex_scratch *scratch,
                            struct span text, struct candidates *candidates)
{
    candidates->lookup = lookup;
    memcpy(candidates->bits, lookup->unconditional,
           ((lookup->regexes.count / 64) + 1) * sizeof(uint64_t));
    if (!expressions_scan(lookup->literals, regex_scan_scratch(scratch), text, add_candidate,
                          candidates))
        candidates->lookup = NULL;
}

// Returns the first candidate from `position` on, or at least the number of expressions.
static uint32_t next_candidate(const struct candidates *candidates, uint32_t position)
{
    for (; candidates->lookup && position < candidates->lookup->regexes.count;
         position = (position | 63) + 1) {
        const uint64_t rest = candidates->bits[position / 64] >> (position % 64);
        if (rest)
            return position + (uint32_t)__builtin_ctzll(rest);
    }
    return position;
}

// The expressions without an upper-case letter are taken from `plain`.
static enum regex_result find(const struct lookup *lookup, const struct lookup *plain,
                              struct regex_scratch *scratch, struct span text, uint32_t *entry)
{
    const struct key key = {.text = text};
    const struct key *found =
        bsearch(&key, lookup->texts.items, lookup->texts.count, sizeof(key), lookup->text_order);
    if (!found && lookup->networks.count > 0)
        found = find_network(lookup, text);
    enum regex_result result = found ? REGEX_MATCH : REGEX_NO_MATCH;
    struct candidates candidates;
    candidates.lookup = NULL;
    if (!found && lookup->literals)
        find_candidates(lookup, scratch, text, &candidates);
    for (uint32_t i = next_candidate(&candidates, 0);
         result == REGEX_NO_MATCH && i < lookup->regexes.count;
         i = next_candidate(&candidates, i + 1)) {
        found = &(lookup->regexes.items[i].has_upper_case ? lookup : plain)->regexes.items[i];
        result = regex_match(found->regex, scratch, text);
    }
    if (result == REGEX_MATCH)
        *entry = found->entry;
    return result;
}

enum regex_result lookup_find(const struct lookup *lookup, struct regex_scratch *scratch,
                              struct span text, uint32_t *entry)
{
    return find(lookup, lookup, scratch, text, entry);
}

enum regex_result lookup_find_caseless(const struct lookup *lookup, struct regex_scratch *scratch,
                                       struct span text, bool is_lower_case, uint32_t *entry)
{
    const struct lookup *caseless = lookup->caseless ? lookup->caseless : lookup;
    return find(caseless, is_lower_case ? lookup : caseless, scratch, text, entry);
}
