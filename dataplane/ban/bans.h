// The bans and block lists of a node, shared by the workers of both planes.
//
// Workers look clients up without a lock and without a clock: the main thread removes expired bans.
// A worker that bans a client writes to the table itself, so the next burst of every other worker
// sees the ban. Writers hold a mutex, which a worker only tries to take.
#pragma once

#include "base/ipc/ban.h"
#include "dataplane/ban/block_list.h"
#include "dataplane/ban/table.h"

#define BAN_FOREVER              UINT64_MAX
#define BAN_AUTOMATIC_PER_SECOND 1000U

struct bans;

struct ban {
    struct ip_prefix prefix; // without host bits
    bool automatic;
    bool from_cluster;
    uint64_t expires_ns; // monotonic, or BAN_FOREVER
    uint64_t serial;     // set by the table; grows with every ban
    char reason[BAN_REASON_SIZE];
};

// What became of a ban.
enum ban_result {
    BAN_ADDED,
    BAN_EXISTS,    // a manual ban has replaced the old one; an automatic ban has not
    BAN_PROTECTED, // automatic bans only
    BAN_FULL,
    BAN_THROTTLED, // over BAN_AUTOMATIC_PER_SECOND
    BAN_RESULTS,
};

struct ban_counts {
    uint32_t manual, automatic;
    uint64_t results[BAN_RESULTS]; // of the bans that this node's limits asked for
};

// For the main thread.

enum error bans_create(struct bans **bans);
void bans_destroy(struct bans *bans); // after all workers have stopped; NULL is allowed

enum ban_result bans_add(struct bans *bans, const struct ban *ban);
// Removes the ban of exactly this prefix. Returns false if there is none.
bool bans_remove(struct bans *bans, const struct ip_prefix *prefix);

// Returns the bans with a serial above `after`, oldest first, for free().
struct ban *bans_copy(struct bans *bans, uint64_t after, uint32_t *count);
struct ban_counts bans_count(struct bans *bans);

// Takes the lists. The previous ones are freed when no worker uses them.
void bans_set_lists(struct bans *bans, struct block_lists *lists);
const struct block_lists *bans_lists(const struct bans *bans); // NULL: none

// Protects the configuration's exempt networks, trusted proxies, servers and own addresses from
// automatic bans, and also `resolved`, the addresses of servers that have host names. Lifts the
// automatic bans that cover any of them.
void bans_configure(struct bans *bans, const struct config *config,
                    const struct ip_prefix *resolved, uint32_t resolved_count);

// Returns a number that changes whenever more clients may be refused, or the lists have changed.
uint64_t bans_version(const struct bans *bans);

// Removes expired bans, and frees unused lists. Returns the time of the next call, or UINT64_MAX. A
// worker that bans a client calls main_wake().
uint64_t bans_turn(struct bans *bans, uint64_t now_ns);

// For workers.

enum ban_verdict {
    BAN_VERDICT_NONE,
    BAN_VERDICT_BANNED,
    BAN_VERDICT_LISTED,
};

// The part of a struct bans that workers read.
struct ban_shared {
    _Atomic uint32_t active;  // bans, plus 1 if there are lists
    _Atomic uint64_t version; // changes whenever more clients may be refused
    _Atomic(struct block_lists *) lists;
    struct ban_table table;
    _Atomic uint64_t listener_ports[65536 / 64]; // one bit for each TCP port
};

// One worker's view.
struct ban_reader {
    _Alignas(64) struct bans *bans;
    const struct ban_shared *shared;
    _Atomic(const struct block_lists *) lists; // a hazard pointer; writer: the worker
};

// Returns a new reader, which lives as long as `bans`. Any thread.
struct ban_reader *bans_add_reader(struct bans *bans);

// Moves the reader to the current lists. Returns false if no client is banned or listed. Call it
// before a series of lookups, and regularly, so that old lists can be freed.
static inline bool ban_reader_refresh(struct ban_reader *reader)
{
    // The second load shows that the lists were still current after they had been announced.
    for (;;) {
        const struct block_lists *lists = atomic_load(&reader->shared->lists);
        if (lists == atomic_load_explicit(&reader->lists, memory_order_relaxed))
            return atomic_load(&reader->shared->active) != 0;
        atomic_store(&reader->lists, lists);
    }
}

static inline enum ban_verdict ban_reader_check(const struct ban_reader *reader,
                                                const struct ip_address *client)
{
    if (ban_table_contains(&reader->shared->table, client))
        return BAN_VERDICT_BANNED;
    const struct block_lists *lists = atomic_load_explicit(&reader->lists, memory_order_relaxed);
    return lists && block_lists_contain(lists, client) ? BAN_VERDICT_LISTED : BAN_VERDICT_NONE;
}

// `port` is in host byte order.
static inline bool ban_reader_is_listener_port(const struct ban_reader *reader, uint16_t port)
{
    const _Atomic uint64_t *word = &reader->shared->listener_ports[port / 64];
    return atomic_load_explicit(word, memory_order_relaxed) >> (port % 64) & 1;
}

// Counts that a limit with `ban-after` has refused a client, and bans the client if that has
// happened too often. Never waits.
void bans_count_refusal(struct bans *bans, const struct config_rate_limit *limit,
                        const struct ip_address *client, uint64_t now_ns);
// Counts likewise that another guard has blocked a client. `guard` is static.
void bans_count_blocked(struct bans *bans, const char *guard, struct config_rate after,
                        uint64_t ban_ns, const struct ip_address *client, uint64_t now_ns);
