#include "dataplane/stream/http/conditional.h"

#include "dataplane/stream/http/date.h"
#include "dataplane/stream/http/text_priv.h"

#define POSITION_MAX (UINT64_C(1) << 59) // larger positions count as this one

const char *const http_etag_suffixes[] = {"-weir-zstd", "-weir-br", "-weir-gzip", NULL};

// Returns what a weak comparison covers. A stored tag has a suffix if the server is another Weir.
static struct span opaque_tag(struct span etag)
{
    etag.size -= etag.size > 1 && etag.data[etag.size - 1] == '"';
    for (const char *const *suffix = http_etag_suffixes; *suffix; suffix++) {
        size_t size = strlen(*suffix);
        if (etag.size > size && memcmp(etag.data + etag.size - size, *suffix, size) == 0)
            etag.size -= size;
    }
    return etag.size > 2 && memcmp(etag.data, "W/", 2) == 0 ? text_from(etag, 2) : etag;
}

bool http_etag_is_strong(struct span etag)
{
    return etag.size >= 2 && etag.data[0] == '"' &&
           memchr(etag.data + 1, '"', etag.size - 1) == etag.data + etag.size - 1;
}

bool http_etag_strong_match(struct span a, struct span b)
{
    return http_etag_is_strong(a) && span_equal(a, b);
}

bool http_etag_weak_match(struct span a, struct span b)
{
    return a.size > 0 && span_equal(opaque_tag(a), opaque_tag(b));
}

// Takes the next member of a list of entity tags. Unlike in a quoted string, `\` escapes nothing.
static struct span next_etag(struct span *list)
{
    size_t size = 0;
    for (bool quoted = false; size < list->size && (quoted || list->data[size] != ','); size++)
        quoted ^= list->data[size] == '"';
    struct span etag = span_trim(span_of(list->data, size));
    *list = text_from(*list, size + 1);
    return etag;
}

bool http_etag_listed(const struct http_message *request, enum http_field_id id, struct span etag)
{
    const struct http_field *field = NULL;
    while ((field = http_find(request, id, field))) {
        struct span list = http_value(request, field);
        if (span_equal(list, span_of("*", 1)))
            return true;
        while (list.size > 0) {
            struct span member = next_etag(&list);
            if (id == HTTP_IF_MATCH ? http_etag_strong_match(etag, member)
                                    : http_etag_weak_match(etag, member))
                return true;
        }
    }
    return false;
}

// Returns the value of a field that must appear once, or an empty span.
static struct span only_value(const struct http_message *message, enum http_field_id id)
{
    if (!http_has(message, id) || message->repeated & HTTP_FIELD_BIT(id))
        return span_of("", 0);
    return http_value(message, http_find(message, id, NULL));
}

// RFC 9110 section 13.2.2, steps 1 and 2.
static bool precondition_fails(const struct http_message *request,
                               const struct http_representation *representation, int64_t now_s)
{
    if (http_has(request, HTTP_IF_MATCH))
        return !http_etag_listed(request, HTTP_IF_MATCH, representation->etag);
    int64_t since_s;
    return http_date_parse(only_value(request, HTTP_IF_UNMODIFIED_SINCE), now_s, &since_s) &&
           representation->modified_s > since_s;
}

// Steps 3 and 4.
static bool is_not_modified(const struct http_message *request,
                            const struct http_representation *representation, int64_t now_s)
{
    if (http_has(request, HTTP_IF_NONE_MATCH))
        return http_etag_listed(request, HTTP_IF_NONE_MATCH, representation->etag);
    int64_t since_s;
    return http_date_parse(only_value(request, HTTP_IF_MODIFIED_SINCE), now_s, &since_s) &&
           representation->modified_s <= since_s;
}

static bool take_position(struct span *text, uint64_t *position)
{
    size_t size = 0;
    *position = 0;
    for (; size < text->size && text->data[size] >= '0' && text->data[size] <= '9'; size++) {
        *position = *position * 10 + (uint64_t)(text->data[size] - '0');
        *position = MIN(*position, POSITION_MAX);
    }
    *text = text_from(*text, size);
    return size > 0;
}

static bool take_word(struct span *text, const char *word)
{
    if (!http_starts_with(*text, word))
        return false;
    *text = text_from(*text, strlen(word));
    return true;
}

// RFC 9110 section 14.1.2. The range is empty if it is valid but not satisfiable.
static bool parse_range_spec(struct span spec, uint64_t size, struct http_range *range)
{
    uint64_t first, last;
    bool has_first = take_position(&spec, &first);
    if (!take_word(&spec, "-"))
        return false;
    bool has_last = take_position(&spec, &last);
    if (spec.size > 0 || (has_first ? has_last && last < first : !has_last))
        return false;
    if (has_first)
        *range = (struct http_range){first, has_last && last < size ? last + 1 : size};
    else
        *range = (struct http_range){last < size ? size - last : 0, size};
    return true;
}

static void insert_range(struct http_ranges *ranges, struct http_range range)
{
    struct http_range *at = ranges->items, *end = at + ranges->count;
    while (at < end && at->end < range.first)
        at++;
    struct http_range *after = at;
    for (; after < end && after->first <= range.end; after++) {
        range.first = MIN(after->first, range.first);
        range.end = MAX(after->end, range.end);
    }
    memmove(at + 1, after, (size_t)(end - after) * sizeof(*at));
    *at = range;
    ranges->count = ranges->count + 1 - (uint32_t)(after - at);
}

// RFC 9110 section 14.2 lets a server ignore a request for many small ranges.
bool http_ranges_parse(struct span value, uint64_t size, struct http_ranges *ranges)
{
    struct span spec;
    uint32_t specs = 0;
    ranges->count = 0;
    // No Content-Range can describe a part of an empty body.
    if (size == 0 || size == UINT64_MAX || !take_word(&value, "bytes="))
        return false;
    while (http_list_next(&value, &spec)) {
        struct http_range range;
        if (++specs > HTTP_RANGES_MAX || !parse_range_spec(spec, size, &range))
            return false;
        if (range.first < range.end)
            insert_range(ranges, range);
    }
    return specs > 0;
}

// RFC 9110 section 13.1.5: only a strong validator matches, and a date must be equal.
static bool if_range_matches(struct span value, const struct http_representation *representation,
                             int64_t now_s)
{
    int64_t date_s;
    if (http_date_parse(value, now_s, &date_s))
        return representation->strong_modified && date_s == representation->modified_s;
    return http_etag_strong_match(representation->etag, value);
}

struct http_selection http_select(const struct http_message *request,
                                  const struct http_representation *representation, int64_t now_s)
{
    if (!representation->is_cached && precondition_fails(request, representation, now_s))
        return (struct http_selection){.status = 412};
    if (is_not_modified(request, representation, now_s))
        return (struct http_selection){.status = 304};
    struct http_ranges ranges;
    if (request->method != HTTP_GET ||
        (http_has(request, HTTP_IF_RANGE) &&
         !if_range_matches(only_value(request, HTTP_IF_RANGE), representation, now_s)) ||
        !http_ranges_parse(only_value(request, HTTP_RANGE), representation->size, &ranges))
        return (struct http_selection){.status = 200, .range.end = representation->size};
    if (ranges.count == 0)
        return (struct http_selection){.status = 416};
    return (struct http_selection){
        .status = 206,
        .is_multipart = ranges.count > 1,
        .range = {ranges.items[0].first, ranges.items[ranges.count - 1].end},
    };
}

// RFC 9110 section 14.4.
bool http_content_range_parse(struct span value, struct http_range *range, uint64_t *size)
{
    uint64_t last;
    if (!take_word(&value, "bytes ") || !take_position(&value, &range->first) ||
        !take_word(&value, "-") || !take_position(&value, &last) || !take_word(&value, "/"))
        return false;
    if (take_word(&value, "*"))
        *size = UINT64_MAX;
    else if (!take_position(&value, size) || *size == POSITION_MAX)
        return false;
    range->end = last + 1;
    return value.size == 0 && range->first <= last && last < *size && last < POSITION_MAX;
}
