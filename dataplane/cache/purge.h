// Purges by regular expression, and what the store knows about the senders of purges. store.h has
// the purges by exact text. Any thread may call these functions, attached or not.
#pragma once

#include "dataplane/cache/store.h"
#include "dataplane/regex/pattern.h"

#define CACHE_PATTERNS_MAX     1024U
#define CACHE_PATTERN_SIZE_MAX 16000U // bytes of the conditions of one purge

// Purges the objects that meet all conditions. Each condition is a line with a subject, a space and
// a regular expression. The disk tier stores this text. The subjects are:
//
//   host    the key's host, with and without its port
//   url     the key's target
//   tags    the list of tags, separated by spaces or by commas
//   NAME:   the rest of the first line of the head that starts with this text, in any case
//
// An object without tags, or without such a line, does not meet that condition.
//
// The call compiles the expressions, which is too slow for a worker. It has the guarantees of
// cache_purge(). The store keeps the latest CACHE_PATTERNS_MAX distinct purges, or fewer large
// ones. An object counts as purged if it was never checked against a purge that is no longer kept.
//
// ERROR_INVALID and ERROR_NO_MEMORY come with a message.
enum error cache_purge_pattern(struct cache_store *store, struct span conditions, bool soft,
                               char errbuf[static ERRBUF_SIZE]);

// The disk tier remembers whether a cluster sends purges for its records. It forgets that only if
// all objects are purged after the flag is cleared.
void cache_set_clustered(struct cache_store *store, bool is_clustered);
bool cache_is_clustered(const struct cache_store *store);
