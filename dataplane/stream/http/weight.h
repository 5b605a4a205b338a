// Quality values (RFC 9110 section 12.4.2).
#pragma once

#include "base/bytes/span.h"

#define HTTP_WEIGHT_MAX 1000U

// Parses what follows a name in a list such as Accept-Encoding: nothing, or a weight. `*weight` is
// in thousandths. Returns false if the text is neither.
bool http_weight_parse(struct span text, uint32_t *weight);
