// The cancel keys of this process's PostgreSQL sessions. A cancel request arrives on a connection
// of its own, so any worker may need any key. One lock guards the table. It is taken at a login, at
// the end of a session and for a cancel request, never for a query.
#pragma once

#include "base/bytes/span.h"

// Embedded in its session, and zeroed at first.
struct cancel_key {
    struct cancel_key *next;
    uint64_t digest;
    const void *owner; // NULL: not in the table
};

// `owner` is what cancel_keys_find() reports.
void cancel_keys_add(struct cancel_key *entry, struct span key, const void *owner);
// Does nothing if the entry is not in the table.
void cancel_keys_remove(struct cancel_key *entry);
// Copies `size` bytes of the key's owner. Returns false if the key is unknown.
bool cancel_keys_find(struct span key, void *owner, size_t size);
