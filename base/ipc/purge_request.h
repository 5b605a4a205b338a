// The arguments of a cache purge. The control plane checks them before it replicates a purge, and
// each data plane reads them with the same code.
//
// The arguments are exactly one of {"url"}, {"prefix"}, {"host"}, {"tag"}, {"regex"} and
// {"all": true}, and optionally {"soft": true}.
#pragma once

#include "base/bytes/span.h"
#include "base/ipc/ipc.h"

#define PURGE_TEXT_MAX 16384U // bytes of a URL, a prefix, a host or a list of tags

enum purge_kind {
    PURGE_URL,
    PURGE_PREFIX,
    PURGE_HOST,
    PURGE_TAG,
    PURGE_ALL,
    PURGE_REGEX, // matches the path and query
    PURGE_KINDS,
};

// The argument that selects each kind.
extern const char *const purge_kind_names[PURGE_KINDS];

// A URL as an operator writes it: "https://example.com/a?b", "example.com/a?b" or "/a?b".
struct url_parts {
    bool has_scheme;
    bool https;
    struct span authority; // the host and port; empty if the URL is only a path
    struct span target;    // the path and query, without a fragment; may be empty or start with '?'
};

// All spans are borrowed from the arguments.
struct purge_request {
    enum purge_kind kind;
    bool soft;
    struct span text;     // as given; tags are separated by spaces
    struct url_parts url; // for a URL, a prefix and a host
};

// Each function returns false after it has made `reply` the error `invalid-arguments`.
bool purge_request_read(const json_t *arguments, struct purge_request *request,
                        struct ipc_reply *reply);
// Reads the argument `url` of another request.
bool purge_request_read_url(const json_t *arguments, struct url_parts *url,
                            struct ipc_reply *reply);
