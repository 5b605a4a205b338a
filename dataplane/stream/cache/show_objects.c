#include <stdlib.h>

#include "base/config/features/authentication/authentication.h"
#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "dataplane/cache/slices.h"
#include "dataplane/stream/cache/show_priv.h"

#define PAGE_NS      (10 * NANOSECONDS_PER_MILLISECOND)
#define VARIANT_SIZE 512

json_t *cache_text_json(struct span text)
{
    char *escaped = memory_need((3 * text.size) + 1);
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte < ' ' || byte >= 0x7f)
            size += (size_t)snprintf(escaped + size, 4, "%%%02X", byte);
        else
            escaped[size++] = (char)byte;
    }
    json_t *string = json_stringn(escaped, size);
    free(escaped);
    return string;
}

static json_t *tags_of(const struct cache_object *object)
{
    struct span rest = cache_object_tags(object);
    json_t *tags = json_array();
    while (rest.size > 0) {
        const uint8_t *space = memchr(rest.data, ' ', rest.size);
        size_t size = space ? (size_t)(space - rest.data) : rest.size;
        if (size > 0)
            json_array_append_new(tags, cache_text_json(span_of(rest.data, size)));
        size += space != NULL;
        rest = span_of(rest.data + size, rest.size - size);
    }
    return tags;
}

static json_t *variant_of(const struct cache_object *object)
{
    char text[VARIANT_SIZE];
    struct span key = cache_object_key(object).text;
    const char *part = memmem(key.data, key.size, CACHE_KEY_OF_COPY, strlen(CACHE_KEY_OF_COPY));
    if (part) {
        const char *coding = part + strlen(CACHE_KEY_OF_COPY);
        return json_sprintf("(%.*s copy)", (int)((const char *)key.data + key.size - coding),
                            coding);
    }
    if (cache_object_variant(object).size == 0)
        return json_null();
    cache_variant_describe(cache_object_variant(object), text, sizeof(text));
    return json_string(text);
}

const char *cache_object_freshness(const struct cache_object *object, int64_t now_ms)
{
    const struct cache_meta *meta = (const struct cache_meta *)cache_object_meta(object).data;
    if (cache_object_is(object, CACHE_OBJECT_SOFT_PURGED))
        return "soft-purged";
    if (meta->flags & CACHE_META_ALWAYS_VALIDATE)
        return "must-validate";
    return now_ms < meta->expires_ms ? "fresh" : "stale";
}

static bool is_partial(const struct service_context *view, const struct cache_object *object)
{
    if (cache_object_slices_id(object))
        return !cache_slices_seem_complete(cache_access_thread(view->state), object);
    return cache_object_is(object, CACHE_OBJECT_PARTIAL) &&
           cache_object_run_end(object, 0) < cache_object_size(object);
}

json_t *cache_object_json(const struct service_context *view, const struct cache_object *object,
                          int64_t now_ms)
{
    const struct cache_meta *meta = (const struct cache_meta *)cache_object_meta(object).data;
    const struct cache_key key = cache_object_key(object);
    uint64_t size = cache_object_size(object);
    char masked[CACHE_KEY_SIZE_MAX];
    struct span url = config_mask_url(view->config, span_of(key.text.data, key.target_end), masked,
                                      sizeof(masked));
    json_t *item = json_pack(
        "{s:o, s:o, s:i, s:s, s:o, s:b, s:o, s:o, s:b}", "url", cache_text_json(url), "variant",
        variant_of(object), "status", (int)meta->status, "state",
        cache_object_is_filling(object) ? "filling" : cache_object_freshness(object, now_ms),
        "size_bytes", size == CACHE_SIZE_UNKNOWN ? json_null() : number(size), "partial",
        is_partial(view, object), "hits", number(cache_object_hits(object)), "tags",
        tags_of(object), "shared", (meta->flags & CACHE_META_SHARED) != 0);
    json_object_update_new(
        item,
        json_pack("{s:o, s:I, s:I, s:s, s:o, s:o}", "age_s", number(cache_age_s(meta, now_ms)),
                  "ttl_s", (json_int_t)cache_ttl_s(meta->expires_ms, now_ms), "expires_ms",
                  (json_int_t)meta->expires_ms, "lifetime_from",
                  cache_source_word((enum cache_source)meta->source), "stale_while_revalidate_s",
                  number(meta->stale_while_revalidate_s), "stale_if_error_s",
                  number(meta->stale_if_error_s)));
    return item;
}

json_t *cache_scan_page(const struct service_context *view, const json_t *arguments,
                        cache_visitor *visit, void *context)
{
    uint64_t cursor = get_unsigned(arguments, "cursor");
    uint64_t ends_ns = clock_monotonic_ns() + PAGE_NS;
    while (cache_store_scan(http_cache_store(view->state), &cursor, visit, context)) {
        if (clock_monotonic_ns() >= ends_ns)
            return json_pack("{s:o}", "cursor", number(cursor));
    }
    return NULL;
}
