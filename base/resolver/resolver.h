// The DNS resolver of both daemons. A caller watches a name, and the resolver keeps the records of
// that name current:
//
//  - A name is resolved again when the shortest TTL in its CNAME chain expires.
//  - Each query (A, AAAA, SRV, and each SRV target) succeeds or fails on its own. A failed query
//    keeps its previous records and does not delay the others.
//  - One answer may be only a sample, so a pool's record stays until several answers lack it. Any
//    other host has the addresses of its latest answer.
//  - /etc/hosts takes precedence over DNS. Changes to it and to /etc/resolv.conf apply within a
//    second.
//
// No function blocks. A resolver belongs to one thread, and the caller supplies the time. It must
// ignore SIGPIPE.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/wire/ip.h"

#define RESOLVER_RECORDS_MAX 4096u // per watched name
#define RESOLVER_ERROR_SIZE  192u

struct resolver;
struct resolver_watch;

enum resolver_kind {
    RESOLVER_HOST,    // A and AAAA records
    RESOLVER_SERVICE, // SRV records, and the addresses of their targets (RFC 2782)
};

struct resolver_record {
    struct ip_address address;
    uint16_t port;        // SRV port; 0 for a host
    uint16_t weight;      // SRV weight; 0 for a host
    uint16_t rank;        // number of distinct SRV priorities that are preferred to this record's
    uint64_t unlisted_ns; // since when the answers lack it; 0 if the last one lists it
};

struct resolver_result {
    uint64_t version; // increases with each completed refresh; 0 until the first one
    // Borrowed until the next turn. A host's records are sorted, IPv4 before IPv6.
    const struct resolver_record *records;
    uint32_t count;
    bool failed;                     // no record is current: `records` is empty or all stale
    bool sampled;                    // each answer seems to have only some of the records
    bool learning;                   // a record that no answer has listed yet may still exist
    char error[RESOLVER_ERROR_SIZE]; // why some or all records are missing or stale; else empty
};

// Returns ERROR_NO_MEMORY or ERROR_SYSTEM, with a message in `errbuf`.
enum error resolver_create(struct resolver **resolver, char *errbuf, size_t errbuf_size);
// Also frees the remaining watches. Accepts NULL.
void resolver_destroy(struct resolver *resolver);

// Returns a descriptor that is readable when resolver_turn() has work.
int resolver_fd(const struct resolver *resolver);
// Makes that descriptor readable until the next turn.
void resolver_wake(struct resolver *resolver);

// Sends the queries that are due, handles replies and updates the results. Returns the time of the
// next turn if the descriptor stays idle, or UINT64_MAX.
uint64_t resolver_turn(struct resolver *resolver, uint64_t now_ns);

// Starts to follow `name` with the next turn. Returns NULL if out of memory.
struct resolver_watch *resolver_watch(struct resolver *resolver, enum resolver_kind kind,
                                      const char *name);
// Stops following a name. Accepts NULL.
void resolver_unwatch(struct resolver_watch *watch);

// For a name that lists a whole pool. Its queries prefer TCP, and are repeated often enough to
// confirm within `delay_ns` that a record has left.
void resolver_want_all(struct resolver_watch *watch, uint64_t delay_ns);
// For a caller that does not use resolver_has_moved(). No early query confirms a change, so each
// answer holds for its TTL.
void resolver_skip_confirmation(struct resolver_watch *watch);

const struct resolver_result *resolver_result(const struct resolver_watch *watch);
// Returns true if the name resolves, but no longer to `address`. A long-lived connection to that
// address should then finish its work and move.
bool resolver_has_moved(const struct resolver_watch *watch, const struct ip_address *address);

// Returns true for `localhost` and its subdomains, which never reach DNS (RFC 6761 section 6.3).
bool resolver_is_localhost(const char *name);
