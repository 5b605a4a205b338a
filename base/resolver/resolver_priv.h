// Resolver internals: resolver.c owns the c-ares channel and the schedule, host.c handles A and
// AAAA, service.c handles SRV, and message.c reads TTLs that c-ares does not expose.
#pragma once

#include "base/bytes/span.h"
#include "base/resolver/resolver.h"

#define RESOLVER_RETRY_S 2u // after a failed query or an empty result

struct ares_channeldata;

// The A or the AAAA query of a host.
struct resolver_family {
    struct resolver_watch *watch;
    struct ip_address *addresses; // owned, sorted; from the last successful query
    uint32_t count;
    const char *error; // of the last query; NULL if it succeeded
    bool in_flight;
};

struct resolver_target {
    struct resolver_watch *host; // owned
    uint16_t port;
    uint16_t weight;
    uint16_t rank;
};

struct resolver_watch {
    struct resolver *resolver;
    struct resolver_watch *next;
    struct resolver_watch *service; // that has this host as a target, or NULL
    enum resolver_kind kind;
    bool released;      // freed as soon as no query is in flight
    bool dirty;         // a reply is not in `result` yet
    uint32_t in_flight; // queries
    uint64_t began_ns;  // start of the latest refresh
    uint64_t due_ns;    // start of the next refresh
    struct resolver_result result;
    struct resolver_record *records; // owned; the storage of result.records

    struct resolver_family families[2]; // of a host: IPv4, IPv6
    bool is_local;                      // the host's addresses do not come from DNS

    struct resolver_target *targets; // of a service; owned
    uint32_t target_count;
    bool truncated;    // the SRV record set has more than RESOLVER_TARGETS_MAX targets
    const char *error; // of the last SRV query; NULL if it succeeded

    char name[];
};

// Identifies the contents of a file without reading it.
struct resolver_stamp {
    uint64_t inode;
    int64_t size;
    int64_t changed_s;
    int64_t changed_ns;
};

struct resolver {
    struct ares_channeldata *channel;
    int epoll_fd; // watches wake_fd and the sockets of c-ares
    int wake_fd;
    struct resolver_watch *watches;
    uint64_t now_ns;
    bool pending;      // a watch has changed since the last pass over all of them
    uint64_t pass_ns;  // time of the next pass otherwise
    uint64_t files_ns; // time of the next look at the files
    struct resolver_stamp resolv_conf, hosts;
    char *hosts_text; // owned, or NULL
};

// Schedules a refresh in `ttl_s` seconds, unless one is due earlier.
void resolver_refresh_within(struct resolver_watch *watch, uint32_t ttl_s);
// Accounts for the end of a query. Returns false if its reply is to be ignored.
bool resolver_end_query(struct resolver_watch *watch, int status);
// Describes a c-ares status.
const char *resolver_status_text(int status);
// Makes room for `count` records and empties the result. Returns false if out of memory.
bool resolver_reset_result(struct resolver_watch *watch, uint32_t count);

void resolver_host_refresh(struct resolver_watch *watch);
uint32_t resolver_host_count(const struct resolver_watch *watch);
void resolver_host_publish(struct resolver_watch *watch);

void resolver_service_refresh(struct resolver_watch *watch);
uint32_t resolver_service_count(const struct resolver_watch *watch);
bool resolver_service_awaits_targets(const struct resolver_watch *watch);
void resolver_service_publish(struct resolver_watch *watch);
void resolver_service_release_targets(struct resolver_watch *watch);

// Finds the next address of `name` in the text of a hosts file, and moves `*text` past its line.
bool resolver_hosts_next(const char **text, const char *name, struct ip_address *address);

// Returns the shortest TTL in the answer section of a DNS message, or 0 if the section is empty or
// malformed.
uint32_t resolver_message_ttl_s(struct span message);
