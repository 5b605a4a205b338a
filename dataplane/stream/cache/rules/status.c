// The words in which the cache reports its decisions.
#include "base/check.h"
#include "dataplane/stream/cache/rules/rules_priv.h"

static const struct {
    const char *word, *text;
    bool by_request;
} reasons[CACHE_REASONS] = {[CACHE_REASON_NONE] = {"", "", false},
#define REASON_ROW(name, word, by_request, text) [CACHE_REASON_##name] = {word, text, by_request},
                            CACHE_REASON_LIST(REASON_ROW)
#undef REASON_ROW
};

const char *cache_reason_word(enum cache_reason reason)
{
    CHECK(reason < CACHE_REASONS);
    return reasons[reason].word;
}

const char *cache_reason_text(enum cache_reason reason)
{
    CHECK(reason < CACHE_REASONS);
    return reasons[reason].text;
}

bool cache_reason_is_by_request(enum cache_reason reason)
{
    CHECK(reason < CACHE_REASONS);
    return reasons[reason].by_request;
}

const char *cache_source_word(enum cache_source source)
{
    static const char *const words[CACHE_SOURCES] = {
        [CACHE_SOURCE_NONE] = "none",
        [CACHE_SOURCE_S_MAXAGE] = "s-maxage",
        [CACHE_SOURCE_MAX_AGE] = "max-age",
        [CACHE_SOURCE_EXPIRES] = "Expires",
        [CACHE_SOURCE_CDN_CACHE_CONTROL] = "CDN-Cache-Control",
        [CACHE_SOURCE_SURROGATE_CONTROL] = "Surrogate-Control",
        [CACHE_SOURCE_HEURISTIC] = "heuristic",
        [CACHE_SOURCE_DEFAULT_LIFETIME] = "default-lifetime",
        [CACHE_SOURCE_STATUS_LIFETIME] = "lifetimes",
        [CACHE_SOURCE_NEGATIVE_LIFETIME] = "negative-lifetime",
        [CACHE_SOURCE_MAX_LIFETIME] = "max-lifetime",
        [CACHE_SOURCE_FORCE_LIFETIME] = "force-lifetime",
    };
    CHECK(source < CACHE_SOURCES);
    return words[source];
}

size_t cache_status_write(const struct cache_status *status, char out[static CACHE_STATUS_SIZE_MAX])
{
    static const char *const forwards[] = {
        [CACHE_FWD_BYPASS] = "bypass",     [CACHE_FWD_METHOD] = "method",
        [CACHE_FWD_URI_MISS] = "uri-miss", [CACHE_FWD_VARY_MISS] = "vary-miss",
        [CACHE_FWD_MISS] = "miss",         [CACHE_FWD_REQUEST] = "request",
        [CACHE_FWD_STALE] = "stale",       [CACHE_FWD_PARTIAL] = "partial",
    };
    struct byte_writer text = byte_writer_of(out, CACHE_STATUS_SIZE_MAX);
    if (status->fwd == CACHE_FWD_NONE) {
        bytes_put(&text, TEXT("weir; hit"));
    } else {
        bytes_put(&text, TEXT("weir; fwd="));
        bytes_put_string(&text, forwards[status->fwd]);
    }
    if (status->fwd_status) {
        bytes_put(&text, TEXT("; fwd-status="));
        bytes_put_decimal(&text, status->fwd_status);
    }
    if (status->has_ttl) {
        bytes_put(&text, status->ttl_s < 0 ? TEXT("; ttl=-") : TEXT("; ttl="));
        bytes_put_decimal(&text,
                          status->ttl_s < 0 ? -(uint64_t)status->ttl_s : (uint64_t)status->ttl_s);
    }
    if (status->stored)
        bytes_put(&text, TEXT("; stored"));
    if (status->collapsed)
        bytes_put(&text, TEXT("; collapsed"));
    if (status->reason) {
        bytes_put(&text, TEXT("; detail="));
        bytes_put_string(&text, cache_reason_word(status->reason));
    }
    CHECK(!text.failed);
    return text.size;
}
