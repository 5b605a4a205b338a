// Maps a URL in a server's response back to the one that the client must use, by undoing the
// route's rewrite. This is what nginx calls `proxy_redirect`. Pure.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/route/output.h"

// A request as one side sees it.
struct location_view {
    struct span authority;
    struct span path;
    bool is_https;
};

struct location_map {
    struct location_view client, server;
    const struct config_endpoint *address; // of the server that responded; NULL: not known
    // The number of bytes at the end of the client's path that the rewrite may have kept, or
    // LOCATION_EXACT if the rewrite replaces any path with the same one.
    size_t kept_size;
};

#define LOCATION_EXACT SIZE_MAX

// Appends the client's URL to `out`. Returns false if `url` needs no change or does not fit.
bool location_map_url(const struct location_map *map, struct span url, struct byte_writer *out);

// The same for the value of a Refresh header, such as "5; url=/next".
bool location_map_refresh(const struct location_map *map, struct span value,
                          struct byte_writer *out);

// Returns where the URL starts in the value of a Refresh header.
size_t location_refresh_offset(struct span value);
