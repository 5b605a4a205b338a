// The script that a request names on a FastCGI or uWSGI server.
#pragma once

#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/route/cgi_path.h"

struct cgi_target {
    struct cgi_path parts;
    struct span path, query; // after the route's rewrite
};

// `changes` has the route's rewrite. The result lives as long as the expansions of `edits`. Returns
// false if the request names nothing that may run.
bool cgi_script_find(struct http_stream *stream, struct header_edits *edits,
                     const struct http_changes *changes, struct cgi_target *target);
