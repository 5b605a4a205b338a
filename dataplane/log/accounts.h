// The users of the log, by name and by certificate. An account and the state of its quotas survive
// a reload as long as its name does. The log's thread owns them.
#pragma once

#include "base/config/model/model.h"
#include "base/wire/scram.h"
#include "storage/kafka/request/principal.h"

struct account {
    struct principal principal;
    uint32_t refcount;
};

// Starts as zeros, except for `refusals`.
struct accounts {
    uint64_t *refusals;          // for the principals
    const struct config *config; // held
    struct account **by_name;    // sorted; each is held
    uint32_t count;
};

// Applies `config->log.users`. NULL removes all accounts and frees the table.
void accounts_configure(struct accounts *accounts, const struct config *config, uint64_t now_ns);

// Return a borrowed account, or NULL.
struct account *accounts_find(const struct accounts *accounts, const char *name);
struct account *accounts_find_subject(const struct accounts *accounts, const char *subject);

// Finds the account's verifier for a hash, or with SCRAM_HASHES its first one. Returns false if it
// has none, was removed, or is NULL.
bool account_verifier(const struct account *account, enum scram_hash hash,
                      struct scram_verifier *verifier);

// NULL is allowed.
struct account *account_acquire(struct account *account);
void account_release(struct account *account);
