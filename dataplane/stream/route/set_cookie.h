// Reads a Set-Cookie header, and writes it with other attributes (RFC 6265 section 5.2). Pure.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/route/output.h"

// The spans are borrowed from the header. An attribute that is absent has no `data`.
struct set_cookie {
    struct span name, path, domain;
};

struct set_cookie set_cookie_parse(struct span header);

// Zeros change nothing.
struct set_cookie_changes {
    struct config_cookie_flags flags;
    bool sets_path, sets_domain;
    struct span path, path_rest; // the new path is both together
    struct span domain;          // empty: the attribute is removed
};

// Appends the changed header. Attributes keep their order, and new ones come last.
void set_cookie_write(struct span header, const struct set_cookie_changes *changes,
                      struct byte_writer *out);

// Appends the attributes that `flags` turns on, each after a semicolon.
void set_cookie_put_flags(struct byte_writer *out, struct config_cookie_flags flags);
