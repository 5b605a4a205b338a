// Makes up a text that a regular expression is likely to match. Pure.
#pragma once

#include "dataplane/stream/route/output.h"

#define EXAMPLE_NAME "example" // stands for any name

// Takes the first of each set of alternatives, and leaves out what is optional. The caller checks
// whether the expression matches the result. `pattern` may be any text.
void regex_example(const char *pattern, struct byte_writer *out);
