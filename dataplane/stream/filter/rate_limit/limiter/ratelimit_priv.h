// What the files of this module share.
#pragma once

#include "base/config/features/rate_limits/rate_limits.h"
#include "base/containers/intern.h"
#include "base/hash/fold.h"
#include "base/hash/siphash.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit.h"
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

#define RATE_LIMIT_IDENTITY_SIZE (CONFIG_NAME_SIZE + (CONFIG_KEY_PARTS_MAX * 256) + 64)

// What outlives a reload.
struct rate_limit_state {
    struct intern_entry entry; // first
    // The id of a key is its SipHash under `secret`. Every node derives the same secret for a
    // shared limit, so a client may know it. Ids are therefore mixed with the random `salt`, which
    // keeps the client from aiming at a bucket of the table.
    struct siphash_key secret;
    uint64_t salt[FOLD_SECRETS];
    struct limit_table table;
    struct limit_loans loans;
    struct limit_top top;
    char identity[RATE_LIMIT_IDENTITY_SIZE];
};

struct rate_limit_quota {
    uint64_t id; // of an override's key
    struct limit_policy policy;
    char header[CONFIG_NAME_SIZE + 48]; // its item in RateLimit-Policy
};

struct rate_limit {
    const struct config_rate_limit *config;
    struct rate_limit_state *state;     // one reference
    struct rate_limit_quota *overrides; // owned, sorted by hash
    uint32_t tag;                       // names a shared limit in the store; 0: it is not shared
    bool by_identity;                   // see config_limit_needs_identity()
    struct config_key_part parts[CONFIG_KEY_PARTS_MAX];
    bool is_secret[CONFIG_KEY_PARTS_MAX]; // the part is a credential, and is never shown
    struct rate_limit_quota quota;
};

#define EARLY_LIMITS_MAX 2U // each costs a hash, also for requests to routes without it

// The limits of a listener and its routes whose key is known before a request is parsed.
struct early_limits {
    const struct rate_limit *items[EARLY_LIMITS_MAX]; // NULL: unused
};

struct rate_limits {
    struct intern_entry references;
    const struct config *config; // held
    struct store_settings store;
    struct early_limits *early; // owned, by listener
    uint32_t count;
    struct rate_limit items[];
};

// limits.c

void rate_limit_state_release(struct rate_limit_state *state); // NULL is allowed

// Fills `limit->overrides`, whose ids depend on the secret.
void rate_limit_init_overrides(struct rate_limit *limit);

// Returns the quota of the key with this id, and makes a request of both.
const struct rate_limit_quota *rate_limit_resolve(const struct rate_limit *limit, uint64_t id,
                                                  struct limit_request *request);

// prefetch.c

// Fills `limits->early`. ERROR_NO_MEMORY.
enum error rate_limits_find_early(struct rate_limits *limits);

// key.c

enum rate_limit_key_form {
    RATE_LIMIT_KEY_VALUES,  // one value for each part
    RATE_LIMIT_KEY_ADDRESS, // a part is missing, and values[0] is the client's address
    RATE_LIMIT_KEY_SHARED,  // a part is missing
};

struct rate_limit_key {
    enum rate_limit_key_form form;
    bool encoded;     // the values are as a request has them
    uint32_t choices; // the most values that the request has for one part
    struct config_key_value values[CONFIG_KEY_PARTS_MAX];
};

// Returns false if the limit does not apply to the subject. Servers disagree on which of several
// values of one name counts. This takes value number `choice` of those that are not empty, or the
// last.
bool rate_limit_key_of(const struct rate_limit *limit, const struct rate_limit_subject *subject,
                       uint32_t choice, struct rate_limit_key *key);
uint64_t rate_limit_key_hash(const struct rate_limit *limit, const struct rate_limit_key *key);
// Returns the same for a limit whose key has one part, which is an address.
uint64_t rate_limit_address_hash(const struct rate_limit *limit, const struct ip_address *address);
// The text that rate_limit_key_parse() accepts, unless it had to be cut or escaped.
void rate_limit_key_format(const struct rate_limit *limit, const struct rate_limit_key *key,
                           char out[static LIMIT_TOP_TEXT_SIZE]);
bool rate_limit_key_parse(const struct rate_limit *limit, const char *text,
                          struct rate_limit_key *key);
