// The model of the HTTP cache, and of a route's use of it. Include model.h.
#pragma once

#include "base/config/model/model_common.h"

enum config_cache_query {
    CONFIG_CACHE_QUERY_KEEP,
    CONFIG_CACHE_QUERY_SORT,
    CONFIG_CACHE_QUERY_DROP,
};

// What identifies a response besides the scheme, the host and the path. A name in the two lists of
// query parameters may end in `*`.
struct config_cache_key {
    enum config_cache_query query;
    char **queries; // the only parameters that are kept; none: all
    char **ignored_queries;
    char **headers, **cookies;
    uint32_t query_count, ignored_query_count, header_count, cookie_count;
    enum config_switch user; // the authenticated user
    char **claims;
    uint32_t claim_count;
};

// A request that meets any of the conditions does not use the cache. A name may end in `*`.
struct config_cache_bypass {
    struct config_condition *headers, *cookies, *queries;
    uint32_t header_count, cookie_count, query_count;
};

struct config_cache_lifetime {
    struct config_status_range statuses;
    uint64_t lifetime_ns;
    enum config_switch force; // it overrides the response's directives
};

// Changes to the request headers that a response's Vary names.
struct config_cache_vary {
    char **ignored; // a name may end in `*`
    char **added;
    uint32_t ignored_count, added_count;
};

// What a request cookie that is not in the key means.
enum config_cache_cookies {
    CONFIG_CACHE_COOKIES_EXPLICIT, // only responses that the server marks as cacheable are shared
    CONFIG_CACHE_COOKIES_BYPASS,
    CONFIG_CACHE_COOKIES_STRIP, // the server does not get it
};

// What becomes of a response with Set-Cookie. The header itself is never stored.
enum config_cache_set_cookie {
    CONFIG_CACHE_SET_COOKIE_PASS,  // the response is not stored
    CONFIG_CACHE_SET_COOKIE_STRIP, // the response is stored and served without the header
};

// How a route uses the cache. All zeros if the route has no `cache`.
struct config_route_cache {
    enum config_switch enabled;
    struct config_cache_key key;
    struct config_cache_bypass bypass;
    struct config_cache_vary vary;
    struct config_cache_lifetime *lifetimes; // the first that contains the status applies
    uint32_t lifetime_count;
    uint32_t jitter_percent;
    // A hash of the settings whose change makes stored responses obsolete; set by validation.
    uint64_t fingerprint;
    uint64_t force_lifetime_ns;         // 0: the response's directives apply
    uint64_t default_lifetime_ns;       // 0: heuristic
    uint64_t negative_lifetime_ns;      // 0: no negative caching
    uint64_t max_heuristic_lifetime_ns; // 0: no heuristic
    uint64_t max_lifetime_ns;           // 0: unlimited
    uint64_t stale_while_revalidate_ns; // for a response without that directive
    uint64_t stale_if_error_ns;         // for a response without that directive
    uint64_t stale_timeout_ns;          // for a revalidation, if stale-if-error applies; 0: none
    uint64_t wait_timeout_ns;           // for another request's fetch; 0: the cache decides
    uint64_t max_object_bytes;          // of a body; 0: what the store can hold
    enum config_switch early_refresh;
    enum config_switch convert_head;        // a HEAD request that misses is sent as GET
    enum config_switch convert_conditional; // a request that misses loses its conditions
    enum config_switch request_directives;  // off: a client's Cache-Control and Pragma are ignored
    enum config_switch share_authenticated; // between all clients that the route admits
    enum config_cache_cookies cookies;
    enum config_cache_set_cookie set_cookie;
    struct ip_prefix *purge_from; // clients that may send PURGE; none: the method is forwarded
    uint32_t purge_from_count;
    enum config_switch slices;
    char **tag_headers; // response headers with tags, in addition to the built-in ones
    uint32_t tag_header_count;
    // Request headers that do or do not identify a user. They take precedence over the built-in
    // list. A name may end in `*`.
    char **credential_headers, **harmless_headers;
    uint32_t credential_header_count, harmless_header_count;
};

struct config_cache_disk {
    char *path;          // of a file or a block device; NULL: there is no disk tier
    uint64_t size_bytes; // 0: 1 GiB for a new file; otherwise the size of the file or device
};

// The node's HTTP cache.
struct config_cache {
    uint64_t memory_bytes; // 0: there is no cache
    int eviction;          // enum cache_policy_kind of base/eviction/policy.h
    struct config_cache_disk disk;
    uint32_t max_revalidations; // background fetches in flight on the node
    uint64_t catch_up_timeout_ns;
    uint64_t max_purge_delay_ns; // 0: unlimited
};

extern const struct schema_record schema_cache;
extern const struct schema_record schema_route_cache;
