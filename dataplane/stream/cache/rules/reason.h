// Why a request does not use the cache, or why a response is not stored.
#pragma once

#include <stdbool.h>

// X(enumerator, word, whether the request is the cause, explanation). Markers store the numbers, so
// new rows go at the end.
#define CACHE_REASON_LIST(X)                                                                       \
    X(METHOD, "method", true, "Only GET and HEAD requests are answered from the cache.")           \
    X(UPGRADE, "upgrade", true, "The request asks for a protocol upgrade.")                        \
    X(REQUEST_BODY, "request-body", true,                                                          \
      "The request has a body, which is not part of the cache key.")                               \
    X(PRECONDITION, "precondition", true,                                                          \
      "Only the origin evaluates If-Match and If-Unmodified-Since (RFC 9111 section 4.3.2).")      \
    X(REQUEST_NO_STORE, "request-no-store", true,                                                  \
      "The request has Cache-Control: no-store (RFC 9111 section 5.2.1.5).")                       \
    X(BYPASS, "bypass-rule", true, "The request meets a condition in the route's `cache.bypass`.") \
    X(COOKIE_BYPASS, "cookie-bypass", true,                                                        \
      "The request has a cookie that is not in the key, and the route has `cookies: bypass`.")     \
    X(KEY_SIZE, "key-too-long", true, "The URL and the other parts of the key are too long.")      \
    X(UNKEYED_HEADER, "unkeyed-header", true,                                                      \
      "The request has a header that can override its URL or method, such as X-Original-URL, or "  \
      "it hides a header with Connection. Add the header to `cache.key.headers`.")                 \
    X(AUTHORIZATION, "authorization", true,                                                        \
      "The request has Authorization or a client certificate, and the response has neither "       \
      "public nor s-maxage (RFC 9111 section 3.5).")                                               \
    X(COOKIE, "cookie", true,                                                                      \
      "The request has a cookie, and the response is not marked as shared. Send "                  \
      "Cache-Control: public, or set `cookies: strip`.")                                           \
    X(HEAD, "head", true, "A response to HEAD has no body to store.")                              \
    X(STATUS, "status", true,                                                                      \
      "A response with this status answers only its own request (RFC 9111 section 3).")            \
    X(PARTIAL, "invalid-range", true,                                                              \
      "The 206 response is not a single, complete and consistent byte range (RFC 9111 section "    \
      "3.3).")                                                                                     \
    X(MUST_UNDERSTAND, "must-understand", false,                                                   \
      "The response has must-understand and an unknown status (RFC 9111 section 5.2.2.3).")        \
    X(NO_STORE, "no-store", false, "The response has no-store (RFC 9111 section 5.2.2.5).")        \
    X(PRIVATE, "private", false, "The response is private (RFC 9111 section 5.2.2.7).")            \
    X(SET_COOKIE, "set-cookie", false,                                                             \
      "The response sets a cookie. `set-cookie: strip` stores it without that header, "            \
      "unless it changes a cookie of the key.")                                                    \
    X(VARY_STAR, "vary-star", false,                                                               \
      "The response has `Vary: *` or an invalid Vary (RFC 9111 section 4.1).")                     \
    X(VARY_CLIENT, "vary-client", false,                                                           \
      "The response varies by a header that Weir sets for each client, such as X-Forwarded-For.")  \
    X(NO_LIFETIME, "no-lifetime", false,                                                           \
      "The response has no s-maxage, max-age or Expires, and no heuristic or configured lifetime " \
      "applies (RFC 9111 section 4.2.2).")                                                         \
    X(NO_VALIDATOR, "no-validator", false,                                                         \
      "The response must be validated before each use, and has no ETag or Last-Modified.")         \
    X(TOO_LARGE, "too-large", false,                                                               \
      "The body is larger than `max-object-size`, or than the cache can hold.")                    \
    X(HEADER_SIZE, "header-too-large", false,                                                      \
      "The headers, the tags, or the request headers that Vary names are too large.")              \
    X(MISMATCH, "validator-mismatch", false,                                                       \
      "The response describes another representation than the stored one (RFC 9111 section "       \
      "4.3.4).")                                                                                   \
    X(NO_MEMORY, "no-memory", true, "Responses that are in use occupy all memory of the cache.")   \
    X(TRAILERS, "trailers", false, "The response announces trailers, which are not stored.")       \
    X(EVENT_STREAM, "event-stream", false, "The response is a stream of server-sent events.")      \
    X(ERROR, "error", true, "The response is a 400 or a server error without a lifetime.")         \
    X(RANGE_AHEAD, "range-ahead", true,                                                            \
      "The range is far ahead of what has arrived, or several ranges span bytes not in memory.")   \
    X(CREDENTIAL_HEADER, "credential-header", true,                                                \
      "The request has a header that may identify a user, such as X-Api-Key, and the response is " \
      "not marked as shared. Send Cache-Control: public, or list the header in "                   \
      "`cache.harmless-headers` or `cache.key.headers`.")                                          \
    X(RETIRING, "retiring", true,                                                                  \
      "A new process has taken over, and this one no longer receives purges.")                     \
    X(AUTHENTICATED, "authenticated", true,                                                        \
      "The route has `authentication`. Set `cache.key.user` or `cache.share-authenticated`.")      \
    X(NO_IDENTITY, "no-identity", true,                                                            \
      "The client has no user name, or lacks a claim, and `cache.key` needs it.")                  \
    X(ACCEL_REDIRECT, "accel-redirect", false,                                                     \
      "The response has X-Accel-Redirect, so the server decides on each request.")

enum cache_reason {
    CACHE_REASON_NONE,
#define CACHE_REASON_ENUMERATOR(name, word, by_request, text) CACHE_REASON_##name,
    CACHE_REASON_LIST(CACHE_REASON_ENUMERATOR)
#undef CACHE_REASON_ENUMERATOR
    CACHE_REASONS
};

// Returns a token for Cache-Status and the access log; "" for CACHE_REASON_NONE.
const char *cache_reason_word(enum cache_reason reason);

// Returns a sentence that names the rule.
const char *cache_reason_text(enum cache_reason reason);

// Returns true if the reason says nothing about what other requests would get. A stored response
// must then stay, and no marker may replace it.
bool cache_reason_is_by_request(enum cache_reason reason);
