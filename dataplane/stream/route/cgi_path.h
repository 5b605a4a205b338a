// Divides a path into a script and its PATH_INFO (RFC 3875 section 3.3). Pure.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/route/output.h"

// All parts are borrowed, percent-encoded, and may be empty.
struct cgi_path {
    struct span prefix; // precedes `script` in URLs, but not below the root
    struct span script;
    struct span index; // completes a `script` that ends in a slash
    struct span info;
};

// `script` is the value of `cgi.script`, if the route has one. `is_fixed`: it has no variables.
// Returns false if the request names nothing that may run.
bool cgi_path_split(const struct config_cgi *cgi, struct span path, struct span script,
                    bool is_fixed, struct cgi_path *parts);

// Appends a decoded path, and merges runs of slashes as routing does. NUL and a `..` segment make
// the output fail.
void cgi_path_put(struct byte_writer *out, struct span path);

// Appends the script's absolute file name.
void cgi_path_put_file(struct byte_writer *out, const struct config_cgi *cgi,
                       const struct cgi_path *parts);
