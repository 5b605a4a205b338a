// The keys at a `jwks-url`, and the thread that fetches them. All configurations and entries with
// the same URL, CA file and algorithm share one source, so its keys survive reloads. A copy in a
// file beside the control socket serves the next process if the issuer does not.
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/filter/auth/credentials/jwk.h"

struct jwks_source;

// Any thread may call these functions. None of them waits for the network.

// Returns a reference, or NULL if out of memory or descriptors. It fetches nothing.
struct jwks_source *jwks_source_acquire(const struct config_auth_jwt *config);
void jwks_source_release(struct jwks_source *source); // NULL is allowed

// Returns jwk_set_digest() of the current keys, or 0. Takes no lock.
uint64_t jwks_source_digest(const struct jwks_source *source);
// Returns a reference to the current keys. NULL: no fetch has succeeded.
struct jwk_set *jwks_source_keys(struct jwks_source *source);

// Requests a fetch, unless that was done too recently.
void jwks_source_request_fetch(struct jwks_source *source, uint64_t now_ns);
// Returns true while a fetch is requested or in flight, and before the first one.
bool jwks_source_is_fetching(const struct jwks_source *source);
// Returns true if the last fetch has failed.
bool jwks_source_is_failing(const struct jwks_source *source);
// Returns true if the last fetch has succeeded, and no other is under way.
bool jwks_source_is_current(const struct jwks_source *source);

// Only the main thread calls these functions.

struct jwks_fetcher;

// Starts the thread if the configuration needs it and `*fetcher` is NULL. `socket_path` is
// borrowed as long as the fetcher lives. If it is NULL, keys are not stored.
enum error jwks_fetcher_prepare(struct jwks_fetcher **fetcher, const struct config *config,
                                const char *socket_path);
// Makes the thread fetch the sources of this configuration and no others. The caller holds them.
void jwks_fetcher_commit(struct jwks_fetcher *fetcher, const struct config *config);
void jwks_fetcher_destroy(struct jwks_fetcher *fetcher); // NULL is allowed in both
