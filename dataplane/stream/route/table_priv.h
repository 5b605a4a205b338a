// The route table: what is compiled once for a configuration. Immutable.
#pragma once

#include "dataplane/stream/route/index.h"
#include "dataplane/stream/route/route_priv.h"

struct rule {
    char **paths;                 // by route_path_compile(); owned
    struct regex **regexes;       // owned; one reference each
    struct regex **caseless;      // the same, for READING_CASE; NULL: there are no guards
    struct regex **field_regexes; // the same, for route_fields_mismatch(); NULL: there are none
    struct predicates predicates; // `host-regex` and `when`
    uint8_t steps; // enum reading_step: with these, it may match more paths that are ordinary
};

struct http_routes {
    const struct config *config;
    struct route_index *index;
    struct rule *rules; // one for each route
    bool *is_guarded;   // owned: for each listener, whether it or one of its routes has a guard
    bool has_regexes, has_cors, has_guards, needs_matcher;
    bool has_readings; // there are guards, and routes that depend on the path
    struct templates templates;
};
