// Reads the purge requests that applications send to Varnish (docs/reference/cache-rules.md). A
// pattern that only lists tags, or names a prefix, becomes a purge of that kind. Pure.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"
#include "dataplane/stream/http/message.h"

#define PURGE_PLAN_TEXT_MAX 65535U

enum purge_plan_kind {
    PURGE_PLAN_URL,         // the request's own URL
    PURGE_PLAN_URL_PREFIX,  // that URL up to its first `*` or `.*`, if any
    PURGE_PLAN_URL_PATTERN, // that URL, and `text` as for PURGE_PLAN_PATTERN
    PURGE_PLAN_PATH,        // `text` is a path and query on every host
    PURGE_PLAN_PATH_PREFIX, // `text` is the beginning of one; empty: everything
    PURGE_PLAN_TAGS,        // `text` has tags, each followed by a space
    PURGE_PLAN_PATTERN,     // `text` has conditions for cache_purge_pattern()
};

struct purge_plan {
    enum purge_plan_kind kind;
    bool soft;
    bool any_host;    // the request's own URL counts without its host
    struct span text; // in the caller's buffer
    error_buffer errbuf;
};

bool purge_is_method(const struct http_message *request);

// Returns false, with a message in `plan->errbuf`, if the request is not understood.
bool purge_parse(const struct http_message *request, const struct config_route_cache *config,
                 uint8_t buffer[static PURGE_PLAN_TEXT_MAX], struct purge_plan *plan);
