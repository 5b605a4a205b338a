// What members of a cluster tell each other about servers: what their own checks changed, at once,
// and now and then all that they have, so that a lost message heals.
//
//   version (1), whole (1), then of each server: its key (8, big-endian), state (1), the length of
//   the reason (1), the reason
#pragma once

#include "base/bytes/cursor.h"
#include "controlplane/health/judge.h"

#define NEWS_REASON_SIZE 96u // with its end

struct news_entry {
    uint64_t key;
    enum health_state state; // by the sender's own checks; unknown: it has no verdict yet
    char reason[NEWS_REASON_SIZE];
};

// False: it is of another version, or no message.
bool news_begin(struct cursor *cursor, bool *whole);
// False: that was the last, or the rest makes no sense, by which the cursor fails.
bool news_next(struct cursor *cursor, struct news_entry *entry);

// A message in the making.
struct news {
    uint8_t *bytes; // owned; NULL: it has not begun
    size_t size;
    size_t room;
};
// False: out of memory; it is as before.
bool news_start(struct news *news, bool whole);
bool news_add(struct news *news, const struct news_entry *entry);
void news_fini(struct news *news);
