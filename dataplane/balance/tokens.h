// Names of members for clients that stay with theirs: a client keeps the token of the member that
// had its first request, in a cookie say, and shows it with the next one. A token is made of a
// keyed hash of where the member is. It tells nothing to who has not the key, and is the same on
// every appliance that has it, over restarts and changes of the other members.
#pragma once

#include "base/balance/balance.h"
#include "base/bytes/span.h"
#include "base/error.h"

#define TOKEN_SIZE 16u // letters and digits

struct tokens;

// `hashes` has one for each member; it is borrowed for the call. ERROR_NO_MEMORY.
enum error tokens_create(const uint64_t *hashes, uint32_t count, struct tokens **tokens);
void tokens_destroy(struct tokens *tokens); // NULL is allowed

// TOKEN_SIZE characters, without an end.
const char *tokens_of(const struct tokens *tokens, uint32_t member);

// The member that a client's token names, or BALANCE_NONE: it may have sent anything.
uint32_t tokens_find(const struct tokens *tokens, struct span token);
