// The health of this node's servers, one target per address, and the schedule of their checks.
//
// A node's own checks decide its verdicts, because reachability differs between nodes. The cluster
// only reduces the load on servers: three nodes check each shared target at the configured interval
// (share.h). The other nodes check it less often while they agree with those three, and at once
// when any node reports a change.
//
// Pure: the caller supplies time and messages, and runs the checks.
#pragma once

#include "base/config/config.h"
#include "base/containers/timer.h"
#include "controlplane/health/news.h"
#include "controlplane/health/postgres/roles.h"
#include "controlplane/health/share.h"
#include "controlplane/health/vip_round.h"

struct target {
    uint64_t key;
    uint32_t place;             // in the configuration
    const char *pool;           // or backend; borrowed from the configuration, as what follows
    const char *member;         // or server
    struct config_endpoint at;  // of a host name: the name with one of its addresses
    bool unresolved;            // stands for a host name that has no address, and cannot be checked
    struct ip_address fallback; // of the other family, which the data plane tries after `at`
    bool has_fallback;
    bool checks_fallback; // in the current check, because `at` has refused it
    struct vip_round round;
    const struct config_health *how;
    const struct config_server_connections *connections; // NULL: a pool's member
    const struct config_certificate *certificate;        // presented to the server, or NULL
    bool proxy_header;                                   // connections to it begin with one

    enum health_state verdict;          // unknown: too few checks so far
    uint64_t since_ns;                  // monotonic; of the verdict
    char reason[VIP_ROUND_REASON_SIZE]; // of the last failed check; empty: none failed
    bool is_busy;      // it is down, but alive and not replaced, so it keeps its connections
    bool has_replied;  // the last check got a response, which may have been the wrong one
    uint32_t checkers; // nodes that check at the full rate: bits for targets_member()

    // The rest is targets.c's.
    uint32_t holders;
    uint8_t states[SHARE_MEMBERS_MAX]; // by each member's checks
    struct judge own;
    union {
        struct postgres_server postgres;
    } findings;     // what its type of check keeps, also across configurations
    bool has_peers; // its results decide about other targets, so every node checks at the full rate
    bool under_way;
    uint64_t due_ns;
    struct timer timer;
    struct target *next_due, *next_changed;
    uint64_t ticket; // its position among all checks that wait to begin; 0: it does not wait
    bool is_changed;
    bool is_quiet; // while `is_changed`: only details of `round` have changed, which need no log
                   // line
};

struct targets;

#define TARGETS_ADDRESSES_MAX 16u // per host name

// The addresses that the data plane uses for host names, and its IDs for `via-vip`.
struct targets_hosts {
    // Writes up to TARGETS_ADDRESSES_MAX addresses and returns their number.
    uint32_t (*find)(const void *context, const char *host, struct ip_address *out);
    const void *context;
    const void *fallbacks; // the context in which `find` returns the addresses' fallbacks, or NULL
    uint16_t (*find_id)(const void *ids, const char *pool, const char *server);
    const void *ids; // or NULL
};

// `name` is this member's, as others hear it. ERROR_NO_MEMORY.
enum error targets_create(const char *name, uint64_t seed, uint64_t now_ns,
                          struct targets **targets);
void targets_destroy(struct targets *targets); // NULL is allowed

// Takes the servers of a configuration in the place of those before, and the configuration itself;
// NULL has none. `hosts` may be NULL if no name has an address.
// Unchanged and renamed servers keep their state. The list of targets_changed() is cleared, so the
// caller must visit all targets. On ERROR_NO_MEMORY nothing changes, and the caller keeps `config`.
enum error targets_use(struct targets *targets, struct config *config,
                       const struct targets_hosts *hosts, uint64_t now_ns);

// For each turn of the loop. Returns when the next one is due.
uint64_t targets_turn(struct targets *targets, uint64_t now_ns);

// Sets the lanes (probe.h) in which checks may begin, one bit each. The due checks of other lanes
// keep their order. At first all lanes are open.
void targets_open_lanes(struct targets *targets, uint32_t lanes, uint32_t lanes_via_vip);
// Returns the number of checks that have had to wait for their lane.
uint64_t targets_delayed(const struct targets *targets);

// Returns the check that has been due for longest in an open lane, or NULL. It is under way until
// targets_judge() or targets_skip().
const struct target *targets_due(struct targets *targets);

// The same for servers with `via-vip`, which have several probes under way. Sets the `key`, `at`
// and `via` of the request. The key is below VIP_PROBES_MAX, and stands for the target's from then
// on. Returns NULL if targets_due() has an older check.
const struct target *targets_due_via_vip(struct targets *targets, struct probe_request *request,
                                         uint64_t now_ns);

// Takes the result of a check first. Returns true if it does not count, because the check is due
// again at the fallback address.
bool targets_fall_back(struct targets *targets, uint64_t key, const char *failure, uint64_t now_ns);

// What a check found; `failure` is NULL where all was well. A key that is not known any more is
// none's.
// `result` is from probes_result(), and may be NULL.
void targets_judge(struct targets *targets, uint64_t key, const void *result, const char *failure,
                   uint64_t now_ns);
// It found nothing, for a reason that is not the server's: all stays as it is. With a NULL `why`,
// so does the reason that is shown.
void targets_skip(struct targets *targets, uint64_t key, const char *why, uint64_t now_ns);

// Something speaks against a server: all its addresses are checked at once.
void targets_hint(struct targets *targets, const char *pool, const char *member, uint64_t now_ns);

// The next one whose verdict has changed. NULL: none.
const struct target *targets_changed(struct targets *targets);

// What another member says. ERROR_INVALID: it makes no sense, at least from some place on.
enum error targets_hear(struct targets *targets, const char *member, struct span message,
                        uint64_t now_ns);
// What all others are to be told now, borrowed until the next call. Nothing: size 0.
struct span targets_tell(struct targets *targets, uint64_t now_ns);

// All of them, in the order of their keys, which means nothing to people.
const struct target *targets_all(const struct targets *targets, uint32_t *count);
// Returns true if every target that can be checked has a verdict.
bool targets_all_known(const struct targets *targets);
const uint32_t *targets_counts(const struct targets *targets); // by verdict
// The name of a member by its bit.
const char *targets_member(const struct targets *targets, uint32_t bit);

// Records whether the server has responded to a check that is about to be judged.
void targets_note_reply(struct targets *targets, uint64_t key, bool has_replied);
// Returns the configuration of targets_all(), or NULL.
const struct config *targets_config(const struct targets *targets);
