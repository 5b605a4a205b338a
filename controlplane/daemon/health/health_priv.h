// The inside of health checks: health.c does them, health_hints.c has what the data plane saw,
// health_show.c tells of them.
#pragma once

#include "base/ipc/ipc.h"
#include "base/stats/histogram.h"
#include "controlplane/daemon/health/health.h"
#include "controlplane/health/probe.h"
#include "controlplane/health/targets.h"

enum health_outcome {
    HEALTH_FAILED,
    HEALTH_PASSED,
    HEALTH_UNRESOLVED,
    HEALTH_SHORTAGE,
    HEALTH_OUTCOMES
};

// Identifies the data plane's server list; see dataplane/daemon/state/health.c.
struct health_versions {
    json_int_t config; // 0: not known
    json_int_t hosts;
};

// What the data plane has been asked, and not answered yet.
enum health_asked {
    HEALTH_ASKED_NOTHING,
    HEALTH_ASKED_CONFIG,
    HEALTH_ASKED_VERDICTS, // to take them over
};

// A counter of the data plane's that speaks against a server when it grows.
#define HEALTH_SIGNALS 3
struct health_signal {
    uint64_t *seen; // owned; by instance, as it was last
    uint32_t count;
    uint32_t at; // the instance that was looked at last
};

struct health {
    struct health_options options;
    struct targets *targets; // owned, as the next four
    struct probes *probes;
    int epoll_fd;
    int timer_fd;
    struct ipc_client *client; // NULL: the data plane is away
    uint64_t retry_ns;         // when it is looked for again
    uint64_t now_ns;           // of the turn
    enum health_asked asked;
    bool has_config;       // that it runs, as far as is known
    uint64_t revision;     // that ran when it was asked for that
    uint64_t own_revision; // that the targets are from; 0: none of this data plane
    bool refuses;          // it does not know verdicts
    bool tells_all;        // it is being told all verdicts,
    uint32_t tells_at;     // from this one on
    uint64_t all_ns;       // when that is due again with `all`; 0: as soon as each server is known
    uint64_t heartbeat_ns; // time of the next report, even if it is empty
    struct config *config; // owned; that the targets are from, or NULL
    struct health_versions versions; // that the targets are from
    uint64_t change_ns; // monotonic, of the oldest change that it was asked to take over; 0: none
    struct health_signal signals[HEALTH_SIGNALS];
    uint64_t look_ns; // when they are looked at again
    struct health_vip_probe {
        uint16_t id;              // of its server; 0: it goes to the server's own address
        uint64_t drops;           // health_dropped_replies() when it began
    } vip_probes[VIP_PROBES_MAX]; // by key

    uint64_t checks[HEALTH_OUTCOMES];
    uint64_t malformed; // messages of members that make no sense
    struct histogram durations, transitions;
};

// Writes the endpoint that is checked: an address with a port, a path, or an unresolved host name.
#define HEALTH_ADDRESS_SIZE 272u
void health_format_address(const struct target *target, char out[static HEALTH_ADDRESS_SIZE]);

// Another configuration runs, or the data plane is another one.
void health_hints_begin(struct health *health, const struct plane_view *plane);
void health_hints_end(struct health *health);
// Returns when it wants to be called again.
uint64_t health_hints_look(struct health *health, const struct plane_view *plane);
// Returns how many replies to checks via a VIP the data plane has dropped, for a server's ID.
uint64_t health_dropped_replies(const struct health *health, uint16_t id);
