// Decides from the reports of a backend's PostgreSQL servers which one is the only primary, and
// which replicas are fresh. Pure: the caller supplies the time.
//
// A replica's lag is the time since the primary was first seen beyond the WAL position that the
// replica has replayed. An idle primary therefore causes no lag, a replica that has lost its
// primary does fall behind, and the servers' clocks do not matter.
//
// Positions on different timelines are not comparable, and a replica shows its timeline only to a
// privileged user. But a replica is never ahead of its own primary, so one that is has diverged.
#pragma once

#include "controlplane/health/judge.h"
#include "controlplane/health/postgres/primaries.h"

#define POSTGRES_SAMPLES 16U

enum postgres_role {
    POSTGRES_PRIMARY,
    POSTGRES_REPLICA,
    POSTGRES_READ_ONLY, // not in recovery, but `default_transaction_read_only` is on
};

struct postgres_report {
    enum postgres_role role;
    uint64_t position; // of the WAL: replayed by a replica, flushed by any other server
    uint64_t instance; // the server's start time, which is the same at all its addresses
    uint64_t system;   // the system identifier, which a primary shares with its replicas
    uint64_t timeline; // 0 for a replica
    uint64_t received; // of the WAL, by a replica that is streaming; otherwise 0
    uint64_t took_ns;  // of the whole check
};

enum postgres_outcome {
    POSTGRES_REPORTED,
    POSTGRES_FULL, // the server has no free connection slot
    POSTGRES_BUSY, // it has accepted the connection, but the login or the query failed or was late
    POSTGRES_UNREACHABLE,
};

// What one check has found.
struct postgres_result {
    enum postgres_outcome outcome;
    struct postgres_report report; // for POSTGRES_REPORTED
};

// Whether a replica's WAL is that of the server against which its lag is measured.
struct postgres_lineage {
    uint64_t source;            // that server's instance
    uint64_t position, seen_ns; // a position that the source has yet to confirm; 0: there is none
    bool is_confirmed;          // the source has reached an earlier such position
    bool has_diverged;
};

// What a replica has received and not replayed. It measures the lag while the primary is full.
struct postgres_backlog {
    uint64_t position, seen_ns; // UINT64_MAX: the replica is not streaming
    bool has_caught_up;         // it has replayed such a position before
};

// All zeros before the first check, except for the first four fields, which the caller sets.
struct postgres_server {
    struct postgres_server *next; // in the ring of the backend's servers
    struct primaries *primaries;  // borrowed, like the names
    const char *backend, *name;
    struct postgres_report report; // the latest one
    uint64_t report_ns;            // 0: there is none
    uint64_t sole_ns;              // of its last report as the only primary
    struct postgres_lineage lineage;
    struct postgres_backlog backlog;
    uint32_t failures;    // checks without a report since then
    uint32_t unreachable; // checks in a row that got no connection
    bool is_full;         // that is why the last check has failed
    bool claims_primary;
    bool is_contested; // it has repeated its claim while another server had one
    bool is_awaited;   // another server has a new claim, so the caller checks this one at once
    uint32_t sample_count;
    struct {
        uint64_t position, seen_ns;
    } samples[POSTGRES_SAMPLES]; // from its time as a primary, the oldest first
};

struct primary_claim postgres_claim(const struct postgres_server *server);

void postgres_take_report(struct postgres_server *server, const struct config_health *how,
                          const struct postgres_report *report, uint64_t now_ns);
void postgres_take_failure(struct postgres_server *server, const struct config_health *how,
                           enum postgres_outcome outcome);

// Returns true for a replica where `how` wants the primary, and for the reverse.
bool postgres_has_other_role(const struct postgres_server *server, const struct config_health *how);

// Judges the latest report of a server whose state is `current`. Writes `reason` for HEALTH_DOWN,
// which is empty if the last check has failed. HEALTH_UNKNOWN: more checks are needed, and the
// state stays.
enum health_state postgres_assess(const struct postgres_server *server,
                                  const struct config_health *how, enum health_state current,
                                  char *reason, size_t reason_size);
