// A URL that an operator gives to a purge or to `cache explain`. It becomes one
// request without further headers, whose key has a host and a target.
#include "base/check.h"
#include "dataplane/cache/purge_priv.h"
#include "dataplane/stream/cache/url.h"
#include "tests/fuzz/fuzz.h"

static void check_url(const struct url_parts *parts)
{
    static struct cache_url url;
    struct cache_key key;
    if (!cache_url_init(&url, parts, parts->https) || !cache_url_key(&url, NULL, NULL, NULL, &key))
        return;
    CHECK(url.message.method == HTTP_GET && url.message.field_count <= 1);
    CHECK(key.host_at <= key.target_at && key.target_at < key.target_end);
    CHECK(key.target_end == key.text.size && key.text.data[key.target_at] == '/');
    // The URL's text, as a purge gets it, has the normal form of its key.
    static struct purge_url of_key, of_purge;
    const struct cache_purge purge = {CACHE_PURGE_URL, false, cache_url_purge_text(&url, &key)};
    purge_url_normalize(&of_key, url.any_host ? span_of("", 0) : purge_host_of(&key),
                        purge_target_of(&key), false);
    CHECK(span_equal(purge_normalize_text(&purge, &of_purge), span_of(of_key.bytes, of_key.size)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *value = json_pack("{s:s%}", "url", size ? (const char *)data : "", size);
    struct url_parts parts;
    struct ipc_reply reply = {.fd = -1};
    if (purge_request_read_url(value, &parts, &reply)) {
        check_url(&parts);
    } else {
        CHECK(reply.code && reply.message[0] != '\0');
    }
    json_decref(value);
    return 0;
}
