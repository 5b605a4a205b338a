// Escapes the value of a variable so that it stays data in its context. Pure.
#pragma once

#include "base/config/template/template.h"
#include "dataplane/stream/route/output.h"

// How a value is encoded already.
enum value_form {
    FORM_TEXT,  // not at all
    FORM_PATH,  // as a path: it has percent-escapes, and slashes separate segments
    FORM_QUERY, // as a query: it has percent-escapes, and `+` is a space
};

// Appends a value. A host cannot be escaped, so an invalid one fails the output.
void escape_value(struct byte_writer *out, struct span value, enum value_form form,
                  enum template_context context);
