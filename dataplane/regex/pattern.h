// One regular expression, compiled by Hyperscan. Matching takes time linear in the text. A pattern
// is immutable, and any thread may match it without a scratch space of its own.
#pragma once

#include "base/bytes/span.h"
#include "base/error.h"

struct pattern;

// Too slow for a worker. ERROR_INVALID and ERROR_NO_MEMORY come with a message.
enum error pattern_create(struct span expression, struct pattern **pattern,
                          char errbuf[static ERRBUF_SIZE]);
void pattern_destroy(struct pattern *pattern); // NULL is allowed

size_t pattern_memory_bytes(const struct pattern *pattern);

// Returns true if the pattern matches anywhere in the text, or if memory is exhausted.
bool pattern_may_match(const struct pattern *pattern, struct span text);
