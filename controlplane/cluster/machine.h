// A state machine that the members of a cluster agree on: each applies the same commands in the
// same order, so all of them have the same state.
//
// So a machine is deterministic. It knows no time but the cluster's, draws nothing, reads nothing
// from outside, and does not depend on where memory lies or in what order a hash table has its
// entries. It cannot fail either: a command that cannot be carried out is refused by an answer, the
// same one everywhere, and changes nothing.
//
// Commands have the shape of local requests (base/ipc): {"method": "key.put", "arguments": {...}}.
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"
#include "base/ipc/arguments.h"

// What a release can store in the replicated state. The numbers are sent to peers and written into
// backups. A release that adds a machine, a command or a field of the state adds a version.
enum cluster_version {
    CLUSTER_VERSION_FIRST = 1,  // configuration, keys, locks and tokens
    CLUSTER_VERSION_DRAINS = 2, // 0.1.0: drains, bans and purges
    CLUSTER_VERSION_FILES = 3,  // 0.2.0: stored files and ACME
    CLUSTER_VERSION_ERASE = 4,  // erased files, and replaced PostgreSQL primaries
    CLUSTER_VERSION_EXTEND = 5, // 0.4.0: validations that take longer than 10 s
    CLUSTER_VERSION_CURRENT = CLUSTER_VERSION_EXTEND,
};

struct machine_time {
    uint64_t index; // of the log's entry, from 1
    uint64_t ms;    // since the epoch, by the cluster's clock, which goes back only by `rewind`
};

// Returns a timestamp after a rewind. The result is never 0, which many fields use for "unset".
static inline uint64_t machine_rewound(uint64_t ms, uint64_t step_ms)
{
    return ms > step_ms ? ms - step_ms : 1;
}

struct machine_method {
    const char *name; // "key.put"; no other method of any machine has it
    void (*handle)(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply);
    const struct ipc_argument *arguments; // may be NULL; all releases must refuse the same values
};

static inline void machine_call(const struct machine_method *method, void *context,
                                struct machine_time at, const json_t *arguments,
                                struct ipc_reply *reply)
{
    if (ipc_arguments_check(method->arguments, arguments, "", reply))
        method->handle(context, at, arguments, reply);
}

struct machine {
    const char *name;                     // of its part of a snapshot
    const struct machine_method *methods; // ends with a NULL name
    // Likewise, or NULL: what changes nothing, and therefore takes no entry. A member answers from
    // its own state, `at` being the last entry in it.
    const struct machine_method *reads;
    // The version that introduced the machine; 0 is the first. Its commands are refused with
    // `old-node` while any node is older. Once its state is not the initial one, older releases
    // cannot join the cluster or restore its backups.
    enum cluster_version since;
    // Return the version that a command or the state needs, for a machine that has grown since.
    // Both may be NULL.
    enum cluster_version (*command_version)(const char *method, const json_t *arguments);
    enum cluster_version (*state_version)(const void *context);
    // Time went on, perhaps by nothing: what is over by now ends here, before the entry's commands.
    void (*advance)(void *context, struct machine_time at);
    // Until when time may stand still: something will be over then, or wants to see time go by.
    // UINT64_MAX: for ever.
    uint64_t (*ends_ms)(const void *context);
    // The cluster's clock was set back by `step_ms`. Moves deadlines so that their remaining time
    // stays the same. May be NULL.
    void (*rewind)(void *context, uint64_t step_ms);
    // A snapshot from a release without this machine has replaced the commands up to `index`. May
    // be NULL.
    void (*skip)(void *context, uint64_t index);
    // The whole state, the caller's. NULL: out of memory. Another thread reads it later, so a value
    // that it shares with the live state must never be changed in place.
    json_t *(*save)(const void *context);
    // Removes from a result of `save` what may differ between nodes that are both right, before
    // they compare digests. It must not change a shared value. May be NULL.
    void (*normalize)(json_t *state);
    // Takes such a state in the place of its own. ERROR_INVALID changes nothing.
    enum error (*load)(void *context, const json_t *state);
};
