// Reads the headers of a message as earlier filters have edited them.
#pragma once

#include "dataplane/stream/filter/filter.h"

// The values of one header as they will be sent: the message's, and then those of the edits.
struct header_values {
    const struct http_message *message;
    const struct header_edits *edits; // NULL: none
    enum http_field_id id;
    const struct http_field *field;
    uint32_t edit;
};

struct header_values header_values_of(const struct http_message *message,
                                      const struct header_edits *edits, enum http_field_id id);
// Returns true if a comma-separated list in any of the values has this member.
bool header_values_list(struct header_values values, struct span member);
// Returns an empty span if the header has no value.
struct span header_first_value(const struct http_message *message, const struct header_edits *edits,
                               enum http_field_id id);

// Removes a header, whether the message or an edit has it.
void header_edits_remove(struct header_edits *edits, const struct http_message *message,
                         const char *name);
// Keeps shared caches from storing a response. The directives for the browser stay.
void header_edits_make_private(struct header_edits *edits, const struct http_message *response);
