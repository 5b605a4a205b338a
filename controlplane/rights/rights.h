// Who may do what: tokens that the members of a cluster agree on (controlplane/cluster/machine.h),
// and the one table of methods that says which role each takes.
//
//   token.create {name, hash, role, paths?, ttl_ms?} -> {name, ends_ms (0: never)}
//   token.list   {} -> {"tokens": [{name, role, paths, created_ms, ends_ms}]}
//   token.revoke {name} -> {name}
//
// Codes of refusals: invalid-arguments, exists, full, not-found.
//
// Of a token the cluster keeps the SHA-256 alone. What makes hashes of passwords slow and salted is
// that people choose passwords, so that they can be guessed and are alike; a token is 256 random
// bits, of which nobody tries a part that matters, and no two are alike. So one fast hash is
// enough, and a request costs no more than that.
//
// One thread.
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/ipc/arguments.h"
#include "controlplane/cluster/machine.h"

#define RIGHTS_TOKENS_MAX      4096u
#define RIGHTS_NAME_SIZE       64u  // of a token, with the terminator
#define RIGHTS_PATHS_MAX       16u  // of a token,
#define RIGHTS_PATHS_BYTES_MAX 512u // in all
#define RIGHTS_TTL_MS_MAX      (3650ull * 86400000u)

// Each may do what those before it may. Without a token one is nobody.
enum rights_role {
    RIGHTS_NOBODY,
    RIGHTS_VIEWER,
    RIGHTS_OPERATOR,
    RIGHTS_ADMIN,
};

const char *rights_role_name(enum rights_role role);
// RIGHTS_NOBODY: there is no such role to have.
enum rights_role rights_role_of(const char *name);

struct rights;

// ERROR_NO_MEMORY.
enum error rights_create(struct rights **rights);
void rights_destroy(struct rights *rights); // NULL is allowed

extern const struct machine rights_machine; // its context is a struct rights

// A token as its bearer has it: `weir_` and 64 hexadecimal digits, so that who looks for secrets in
// files and logs finds it.
#define RIGHTS_SECRET_SIZE 32 // bytes, all of them random
#define RIGHTS_TOKEN_SIZE  70 // with the terminator, like the next
#define RIGHTS_HASH_SIZE   65
void rights_write_token(const uint8_t secret[RIGHTS_SECRET_SIZE], char token[RIGHTS_TOKEN_SIZE]);
void rights_hash_token(const char *token, char hash[RIGHTS_HASH_SIZE]);

// Who asks. All borrowed, of a token until the machine's next command.
struct rights_caller {
    const char *name;
    enum rights_role role;
    const json_t *paths; // of the configuration, which it may change; NULL: none but by its role
};

static inline bool rights_sees_secrets(const struct rights_caller *caller)
{
    return caller->role == RIGHTS_ADMIN;
}

// Finds a token's owner, in constant time. `now_ms` is this machine's wall clock, because the
// cluster's clock stands still between commands. Returns NULL on success, or a static message.
const char *rights_find(const struct rights *rights, const char *token, uint64_t now_ms,
                        struct rights_caller *caller);

// ---- What there is to ask for.

#define RIGHTS_ARGUMENTS_MAX 7

struct rights_method {
    const char *name;
    const char *help;
    enum rights_role role;   // the least that may
    bool reads;              // and changes nothing, so one member can answer by itself
    bool noted;              // in the audit. Not what programs do all the time: it would push out
                             // what people did
    bool by_paths;           // a lesser one may, too, if it has a right to all that would change
    bool shows_secrets;      // its result is masked unless rights_sees_secrets()
    uint32_t body_bytes_max; // of a request; 0: the API's limit
    struct ipc_argument arguments[RIGHTS_ARGUMENTS_MAX + 1]; // ends with a NULL name
};

// Every method that can be asked for from outside; ends with a NULL name. What members tell each
// other is not among them.
extern const struct rights_method rights_methods[];
const struct rights_method *rights_method(const char *name); // NULL: there is none

// Whether arguments are those of the table, each of its type. Else `reply` becomes an error.
bool rights_fits(const struct rights_method *method, const json_t *arguments,
                 struct ipc_reply *reply);

enum rights_verdict {
    RIGHTS_DENIED,
    RIGHTS_ALLOWED,
    RIGHTS_BY_PATHS, // allowed if rights_covers() all that it would change
};
enum rights_verdict rights_allows(const struct rights_caller *caller,
                                  const struct rights_method *method);

// Whether one of the caller's paths is `changed`, or above it. Theirs are written as everywhere,
// "pools.web"; in `changed` a '/' stands between steps, since names have dots, too: who may change
// the pool `web` must not get at `web.old`.
bool rights_covers(const struct rights_caller *caller, const char *changed);
