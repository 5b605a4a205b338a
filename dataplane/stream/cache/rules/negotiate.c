// Accept-Encoding and Accept-Language (RFC 9110 sections 12.4.2, 12.5.3 and 12.5.4): which values
// are equivalent, and when a server that saw one value would make the same choice for another.
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/weight.h"

#define PREFERENCES_MAX 24U
#define LIST_SIZE_MAX   256U

struct preference {
    struct span name;
    uint32_t weight; // thousandths
};

struct preferences {
    struct preference items[PREFERENCES_MAX];
    uint32_t count;
};

static bool precedes(const struct preference *a, const struct preference *b)
{
    if (a->weight != b->weight)
        return a->weight > b->weight;
    for (size_t i = 0; i < a->name.size && i < b->name.size; i++) {
        if (ascii_lower(a->name.data[i]) != ascii_lower(b->name.data[i]))
            return ascii_lower(a->name.data[i]) < ascii_lower(b->name.data[i]);
    }
    return a->name.size < b->name.size;
}

static const struct preference *find(const struct preferences *preferences, struct span name)
{
    for (uint32_t i = 0; i < preferences->count; i++) {
        struct span other = preferences->items[i].name;
        if (other.size == name.size && http_same(other, name))
            return &preferences->items[i];
    }
    return NULL;
}

// Returns false for a list that is invalid, too long, or names something twice. `sorts` orders it
// by descending weight, and then by name.
static bool parse(struct span list, bool sorts, struct preferences *preferences)
{
    struct span element;
    preferences->count = 0;
    if (list.size > LIST_SIZE_MAX)
        return false;
    while (http_list_next(&list, &element)) {
        struct preference item = {.name = span_of(element.data, cache_text_token_size(element))};
        if (item.name.size == 0 || preferences->count == PREFERENCES_MAX ||
            !http_weight_parse(after(element, item.name.size), &item.weight) ||
            find(preferences, item.name))
            return false;
        uint32_t at = preferences->count++;
        for (; sorts && at > 0 && precedes(&item, &preferences->items[at - 1]); at--)
            preferences->items[at] = preferences->items[at - 1];
        preferences->items[at] = item;
    }
    return true;
}

void cache_preferences_normalize(struct byte_writer *out, size_t at, bool sorts)
{
    // A weight grows by at most four bytes, from ";q=0" to ";q=0.000".
    uint8_t bytes[LIST_SIZE_MAX + 4 * PREFERENCES_MAX];
    struct byte_writer list = byte_writer_of(bytes, sizeof(bytes));
    struct preferences preferences;
    if (out->failed || !parse(after(bytes_written(out), at), sorts, &preferences))
        return;
    for (uint32_t i = 0; i < preferences.count; i++) {
        uint32_t weight = preferences.items[i].weight;
        if (i > 0)
            bytes_put_u8(&list, ',');
        put_lower(&list, preferences.items[i].name);
        if (weight == HTTP_WEIGHT_MAX)
            continue;
        bytes_put(&list, weight > 0 ? TEXT(";q=0.") : TEXT(";q=0"));
        for (; weight > 0; weight = weight % 100 * 10)
            bytes_put_u8(&list, (uint8_t)('0' + weight / 100));
    }
    out->size = at;
    bytes_put(out, bytes_written(&list));
}

static inline bool take_coding(struct span *list, struct span name)
{
    if (list->size < name.size || memcmp(list->data, name.data, name.size) != 0 ||
        (list->size > name.size && list->data[name.size] != ','))
        return false;
    *list = after(*list, name.size + 1);
    return true;
}

uint32_t cache_common_codings(struct span list)
{
    uint32_t set = 0;
    for (; list.size > 0; list = span_trim_left(list)) {
        uint32_t bit = take_coding(&list, TEXT("gzip"))      ? 1U << 0
                       : take_coding(&list, TEXT("br"))      ? 1U << 1
                       : take_coding(&list, TEXT("deflate")) ? 1U << 2
                       : take_coding(&list, TEXT("zstd"))    ? 1U << 3
                                                             : 0;
        if (bit == 0 || set & bit)
            return 0;
        set |= bit;
    }
    return set;
}

// The chosen coding must be among the request's first choices, and the server must have passed over
// each of the others.
bool cache_preferences_share_coding(struct span list, struct span stored, struct span chosen)
{
    struct preferences now, then;
    if (!parse(list, true, &now) || !parse(stored, true, &then))
        return false;
    const struct preference *coding = find(&now, chosen);
    const struct preference *asked = find(&then, chosen);
    if (!coding || !asked || coding->weight == 0 || coding->weight < now.items[0].weight)
        return false;
    for (uint32_t i = 0; i < now.count && now.items[i].weight == coding->weight; i++) {
        const struct preference *declined = find(&then, now.items[i].name);
        if (!declined || declined->weight < asked->weight)
            return false;
    }
    return true;
}

// Returns true if the language is the first of the list and has its highest weight. Some servers go
// by the order, and some by the weights.
static bool is_first_choice(struct span list, struct span language)
{
    struct preferences preferences;
    if (!parse(list, false, &preferences) || preferences.count == 0)
        return false;
    const struct preference *first = &preferences.items[0];
    for (uint32_t i = 1; i < preferences.count; i++) {
        if (preferences.items[i].weight >= first->weight)
            return false;
    }
    return first->weight > 0 && http_same(first->name, language);
}

// The chosen language must be the request's only first choice. It must also have been asked for:
// otherwise Content-Language may be a constant that says nothing about this response.
bool cache_preferences_share_language(struct span list, struct span stored, struct span chosen)
{
    return is_first_choice(list, chosen) && is_first_choice(stored, chosen);
}
