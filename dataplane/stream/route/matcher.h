// Evaluates maps and conditions for a request. A matcher is one worker's scratch space.
//
// A map gives a template, not a text. That template is put in the place of `{map:NAME}`, and the
// whole is then checked and escaped as if the operator had written it there. A value from the
// request therefore stays data, however many maps it passes through.
#pragma once

#include "dataplane/stream/route/expand.h"
#include "dataplane/stream/route/maps.h"

struct matcher;

// `maps` is borrowed as long as the matcher lives. Returns NULL if there is no memory.
struct matcher *matcher_create(const struct maps *maps);
void matcher_destroy(struct matcher *matcher); // NULL is allowed

// Gives the following calls one budget for their regular expressions, and clears the failure.
void matcher_reset(struct matcher *matcher);
// Returns true if a result since the last reset is unknown, because it was too long or too costly.
bool matcher_failed(const struct matcher *matcher);

// Returns true if all predicates hold.
bool matcher_test(struct matcher *matcher, const struct predicates *predicates,
                  const struct template_input *input);
// Tests one predicate in the reading with `steps`. Adds READING_CASE to `*forced` if that reading
// may give another result even for a path in lower case.
bool matcher_test_reading(struct matcher *matcher, const struct predicate *predicate,
                          const struct template_input *input, uint8_t steps, uint8_t *forced);

// Returns true if the expression is found in the text.
bool matcher_search(struct matcher *matcher, const struct regex *regex, struct span text);
// Returns space for the text of the next matcher_search().
struct byte_writer matcher_buffer(struct matcher *matcher);

// Does template_expand() for a template with maps. It resets the matcher.
bool matcher_expand(struct matcher *matcher, const struct text_template *template,
                    const struct template_input *input, struct byte_writer *out);
