// Runs individual health checks without blocking, a limited number at a time, on one thread.
// check_types.c names the driver of each type. The caller must ignore SIGPIPE.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/config/model/model.h"
#include "base/error.h"

// Checks of servers that are not up get half of the places and of the scripts. They may all be
// silent, and each then holds its place for a whole timeout.
#define PROBES_MAX         256u // under way at once
#define PROBES_SCRIPTS_MAX 16u
// A TLS handshake takes a millisecond of this thread, so only this many begin at once. One that is
// older than PROBES_TLS_MS waits for its server, and does not count.
#define PROBES_TLS_MAX     32u
#define PROBES_TLS_MS      50u
#define PROBE_BODY_MAX     (64u << 10)
#define PROBE_WHY_SIZE     96u
#define PROBE_VIP_IS_LOCAL "remove it from this node's interfaces, or the node checks itself"

struct probes;

// Checks that need the same kind of place form a lane. Its number is a combination of these.
enum {
    PROBE_LANE_NOT_UP = 1,
    PROBE_LANE_TLS = 2,
    PROBE_LANE_SCRIPT = 4,
    PROBE_LANES = 6,
};

static inline bool probe_uses_tls(enum config_health_check check)
{
    return check == CONFIG_HEALTH_TLS || check == CONFIG_HEALTH_HTTPS ||
           check == CONFIG_HEALTH_GRPCS;
}

static inline uint32_t probe_lane(enum config_health_check check, bool is_up)
{
    return (is_up ? 0 : PROBE_LANE_NOT_UP) | (probe_uses_tls(check) ? PROBE_LANE_TLS : 0) |
           (check == CONFIG_HEALTH_SCRIPT ? PROBE_LANE_SCRIPT : 0);
}

// Makes the data plane forward a probe of a VIP to one server.
struct probe_via {
    bool is_set;
    uint16_t id; // the data plane's for the server
    struct ip_address source;
};

// What is asked whom. All of it is borrowed until probes_begin() returns.
struct probe_request {
    uint64_t key;              // tells the caller what it was about
    const char *pool;          // or backend
    const char *member;        // or server
    struct config_endpoint at; // with an address or a path; `host` is only the name to send
    const struct config_health *how;
    // How requests get to a backend's servers: who speaks TLS to them verifies them, here as there.
    // NULL: a pool's member.
    const struct config_server_connections *connections;
    const struct config_certificate *certificate; // presented to the server, or NULL
    bool proxy_header;                            // the server expects a PROXY protocol header
    bool is_up;                                   // the server's verdict so far
    struct probe_via via;
};

// `why` has a few words on what was wrong; NULL: nothing was. `is_shortage`: this machine lacked a
// port, a descriptor or memory, so the check says nothing about the server.
typedef void probes_done(void *context, uint64_t key, const char *why, bool is_shortage,
                         uint64_t took_ns);

// ERROR_NO_MEMORY, ERROR_SYSTEM.
enum error probes_create(probes_done *done, void *context, struct probes **probes);
void probes_destroy(struct probes *probes); // NULL is allowed; nobody hears of what is under way

// Returns one bit for each lane in which a check may begin.
uint32_t probes_open_lanes(const struct probes *probes, uint64_t now_ns);

// Begins a check, whose lane must be open; a turn is due after it. `done` is called from
// probes_turn(), once. ERROR_NO_MEMORY, or ERROR_SYSTEM with errno: this machine lacks something.
enum error probes_begin(struct probes *probes, const struct probe_request *request,
                        uint64_t now_ns);

// During `done`: returns what the check has found, for targets_judge(), or NULL.
const void *probes_result(const struct probes *probes);
// During `done`: returns true if the server has sent an HTTP status, or data for `expect`.
bool probes_had_reply(const struct probes *probes);

// Readable when probes_turn() has work.
int probes_fd(const struct probes *probes);

// Goes on with what is under way. Returns when it wants to be called again though nothing is
// readable; UINT64_MAX: never.
uint64_t probes_turn(struct probes *probes, uint64_t now_ns);

struct probes_counts {
    uint64_t cut; // answers of which the rest was not read
};
struct probes_counts probes_counts(const struct probes *probes);
