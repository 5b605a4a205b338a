#include "controlplane/health/postgres/roles.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/number.h"
#include "base/os/clock.h"

#define WAL_PAGE_SIZE 8192U
// The WAL writer flushes whole pages. Such a position can be inside a record, which no replica can
// replay until the rest follows. This much of the WAL before it is not expected of a replica.
#define PARTIAL_RECORD_SIZE (4ULL * WAL_PAGE_SIZE)

#define REPLACED_REASON \
    "replaced by a newer primary: make it a replica, or see weirctl postgres accept"

struct primary_claim postgres_claim(const struct postgres_server *server)
{
    return (struct primary_claim){.backend = server->backend,
                                  .server = server->name,
                                  .system = server->report.system,
                                  .timeline = server->report.timeline,
                                  .instance = server->report.instance};
}

static bool is_replaced(const struct postgres_server *server)
{
    const struct primary_claim claim = postgres_claim(server);
    return claim.timeline > 0 && primaries_is_replaced(server->primaries, &claim);
}

// A replaced primary counts only if it has never stopped and its successor has had no writes yet.
// The promotion may then be a mistake, and each server may have commits that the other lacks.
static bool has_valid_claim(const struct postgres_server *server)
{
    const struct primary_claim claim = postgres_claim(server);
    return server->claims_primary &&
           (!is_replaced(server) || primaries_is_writer(server->primaries, &claim));
}

static bool has_rival(const struct postgres_server *server)
{
    for (const struct postgres_server *peer = server->next; peer != server; peer = peer->next) {
        if (peer->report.instance != server->report.instance && has_valid_claim(peer))
            return true;
    }
    return false;
}

static bool awaits_peers(const struct postgres_server *server)
{
    for (const struct postgres_server *peer = server->next; peer != server; peer = peer->next) {
        if (peer->is_awaited || (peer->report_ns == 0 && peer->failures == 0))
            return true;
    }
    return false;
}

static uint64_t replayable(uint64_t position)
{
    bool is_partial = position % WAL_PAGE_SIZE == 0 && position >= PARTIAL_RECORD_SIZE;
    return is_partial ? position - PARTIAL_RECORD_SIZE : position;
}

// Samples are spaced so that a full list covers more than `max-lag`.
static void add_sample(struct postgres_server *server, uint64_t max_lag_ns)
{
    uint64_t position = replayable(server->report.position);
    uint32_t count = server->sample_count;
    if (count > 0 && (position <= server->samples[count - 1].position ||
                      server->report_ns - server->samples[count - 1].seen_ns <
                          max_lag_ns / (POSTGRES_SAMPLES - 2)))
        return;
    if (count == POSTGRES_SAMPLES)
        memmove(server->samples, server->samples + 1, --count * sizeof(server->samples[0]));
    server->samples[count].position = position;
    server->samples[count].seen_ns = server->report_ns;
    server->sample_count = count + 1;
}

static bool is_better_source(const struct postgres_server *one, const struct postgres_server *other)
{
    if (one->claims_primary != other->claims_primary)
        return one->claims_primary;
    return one->sole_ns != other->sole_ns ? one->sole_ns > other->sole_ns
                                          : one->report_ns > other->report_ns;
}

// Returns the server against which a replica's lag is measured. Of several that were seen outside
// recovery, it is the one that accepts writes, or else the one that last got them.
static const struct postgres_server *find_source(const struct postgres_server *server)
{
    const struct postgres_server *best = NULL;
    for (const struct postgres_server *peer = server->next; peer != server; peer = peer->next) {
        if (peer->sample_count > 0 && !is_replaced(peer) && (!best || is_better_source(peer, best)))
            best = peer;
    }
    return best;
}

// A replica of a busy primary is usually ahead of that primary's last report. Only a query that ran
// after the replica's can prove a divergence. A check of a distant source can outlast `timeout_ns`.
static void trace_lineage(struct postgres_server *server, uint64_t timeout_ns)
{
    const struct postgres_server *source = find_source(server);
    struct postgres_lineage *lineage = &server->lineage;
    if (!source)
        return;
    if (lineage->source != source->report.instance)
        *lineage = (struct postgres_lineage){.source = source->report.instance};
    if (lineage->position > source->report.position) {
        lineage->has_diverged |=
            source->report_ns >= lineage->seen_ns + MAX(timeout_ns, source->report.took_ns);
        return;
    }
    bool is_ahead = server->report.position > source->report.position;
    lineage->is_confirmed = is_ahead && lineage->position > 0;
    lineage->position = is_ahead ? server->report.position : 0;
    lineage->seen_ns = server->report_ns;
}

static void trace_backlog(struct postgres_server *server)
{
    const struct postgres_report *report = &server->report;
    struct postgres_backlog *backlog = &server->backlog;
    uint64_t position = report->received > 0 ? replayable(report->received) : UINT64_MAX;
    if (backlog->position > report->position) {
        backlog->position = MIN(backlog->position, position);
        if (backlog->position > report->position)
            return;
    }
    backlog->has_caught_up = backlog->seen_ns > 0 || position <= report->position;
    backlog->position = position;
    backlog->seen_ns = server->report_ns;
}

void postgres_take_report(struct postgres_server *server, const struct config_health *how,
                          const struct postgres_report *report, uint64_t now_ns)
{
    bool is_primary = report->role == POSTGRES_PRIMARY;
    bool is_new_claim = is_primary && !server->claims_primary;
    if (report->role == POSTGRES_REPLICA || report->position < server->report.position)
        server->sample_count = 0;
    if (report->instance != server->report.instance) // pg_rewind and a new copy need a restart
        server->lineage = (struct postgres_lineage){0};
    server->report = *report;
    server->report_ns = now_ns;
    server->failures = 0;
    server->is_awaited = server->is_full = false;
    server->claims_primary = is_primary;
    const struct primary_claim claim = postgres_claim(server);
    if (is_primary)
        primaries_observe(server->primaries, &claim);
    else if (report->role == POSTGRES_REPLICA)
        primaries_observe_replica(server->primaries, &claim);
    server->is_contested = is_primary && has_rival(server);
    if (is_primary && !server->is_contested)
        server->sole_ns = now_ns;
    if (report->role == POSTGRES_REPLICA) {
        trace_lineage(server, judge_timeout_ns(how));
        trace_backlog(server);
    } else {
        add_sample(server, how->postgres.max_lag_ns);
    }
    for (struct postgres_server *peer = server->next; peer != server; peer = peer->next) {
        peer->is_awaited |= is_new_claim;
        peer->is_contested &= has_rival(peer);
    }
}

// One failure ends the claim of a primary that has been replaced. It does not settle a conflict
// between two servers that were both seen as primaries.
void postgres_take_failure(struct postgres_server *server, const struct config_health *how,
                           enum postgres_outcome outcome)
{
    server->failures++;
    server->is_full = outcome == POSTGRES_FULL;
    server->is_awaited = false;
    if (server->failures >= how->fall || (!server->is_contested && has_rival(server)))
        server->claims_primary = server->is_contested = false;
}

static enum health_state down(char *reason, size_t reason_size, const char *text)
{
    snprintf(reason, reason_size, "%s", text);
    return HEALTH_DOWN;
}

static enum health_state lags(uint64_t lag_ns, char *reason, size_t reason_size)
{
    snprintf(reason, reason_size, "replication lag of at least %" PRIu64 " ms exceeds max-lag",
             lag_ns / NANOSECONDS_PER_MILLISECOND);
    return HEALTH_DOWN;
}

// Without a source, a full server that has never reported may be the primary.
static bool has_full_primary(const struct postgres_server *server,
                             const struct postgres_server *source)
{
    for (const struct postgres_server *peer = server->next; peer != server; peer = peer->next) {
        if (peer->is_full && (source ? peer == source : peer->report_ns == 0))
            return true;
    }
    return false;
}

static enum health_state assess_lag(const struct postgres_server *server, uint64_t max_lag_ns,
                                    enum health_state current, char *reason, size_t reason_size)
{
    const struct postgres_server *source = find_source(server);
    const struct postgres_backlog *backlog = &server->backlog;
    if (has_full_primary(server, source)) {
        if (server->report_ns - backlog->seen_ns > max_lag_ns)
            return lags(server->report_ns - backlog->seen_ns, reason, reason_size);
        if (!source)
            return backlog->has_caught_up ? HEALTH_UP : HEALTH_UNKNOWN;
    }
    if (!source && awaits_peers(server))
        return HEALTH_UNKNOWN;
    if (!source)
        return down(reason, reason_size, "lag unknown: no primary among the backend's servers");
    const struct postgres_lineage *lineage = &server->lineage;
    if (lineage->has_diverged)
        return down(reason, reason_size, "diverged from the primary: it follows another timeline");
    if (current != HEALTH_UP && lineage->position > 0 && !lineage->is_confirmed &&
        source->failures == 0)
        return HEALTH_UNKNOWN;
    uint32_t missing = 0;
    while (missing < source->sample_count &&
           source->samples[missing].position <= server->report.position)
        missing++;
    if (missing == source->sample_count)
        return HEALTH_UP;
    uint64_t lag_ns = server->report_ns - source->samples[missing].seen_ns;
    if (lag_ns <= max_lag_ns) // before the first sample, the replica may be any time behind
        return missing > 0 ? HEALTH_UP : HEALTH_UNKNOWN;
    return lags(lag_ns, reason, reason_size);
}

bool postgres_has_other_role(const struct postgres_server *server, const struct config_health *how)
{
    if (!server->next || server->report_ns == 0 || server->failures > 0)
        return false;
    if (how->postgres.role == CONFIG_ROLE_PRIMARY)
        return server->report.role == POSTGRES_REPLICA;
    return server->report.role == POSTGRES_PRIMARY && !is_replaced(server);
}

enum health_state postgres_assess(const struct postgres_server *server,
                                  const struct config_health *how, enum health_state current,
                                  char *reason, size_t reason_size)
{
    CHECK(how->postgres.role != CONFIG_ROLE_ANY);
    enum postgres_role role = server->report.role;
    if (server->primaries->is_incomplete)
        return HEALTH_UNKNOWN;
    if (role == POSTGRES_PRIMARY && is_replaced(server))
        return down(reason, reason_size, server->failures > 0 ? "" : REPLACED_REASON);
    if (how->postgres.role == CONFIG_ROLE_REPLICA)
        return role == POSTGRES_REPLICA
                   ? assess_lag(server, how->postgres.max_lag_ns, current, reason, reason_size)
                   : down(reason, reason_size, "not a replica");
    if (server->failures > 0 && has_rival(server))
        return down(reason, reason_size, "");
    if (server->failures > 0) // after a start, a full primary cannot report, but its record can
        return server->is_full && server->report_ns == 0 && !awaits_peers(server) &&
                       primaries_has_chosen(server->primaries, server->backend, server->name)
                   ? HEALTH_UP
                   : HEALTH_UNKNOWN;
    if (role == POSTGRES_REPLICA)
        return down(reason, reason_size, "not the primary: a replica");
    if (role == POSTGRES_READ_ONLY)
        return down(reason, reason_size, "not the primary: default_transaction_read_only is on");
    if (current != HEALTH_UP && awaits_peers(server))
        return HEALTH_UNKNOWN;
    if (has_rival(server))
        return down(reason, reason_size, "another server also claims to be the primary");
    return HEALTH_UP;
}
