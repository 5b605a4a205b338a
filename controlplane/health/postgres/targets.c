// Turns the results of `postgres` checks into verdicts. One result can change the verdicts of all
// servers of its backend.
#include "controlplane/health/postgres/targets.h"

#include "base/containers/container.h"
#include "base/hash/siphash.h"
#include "controlplane/health/targets_priv.h"

struct primaries *targets_primaries(struct targets *targets)
{
    return targets_state_of(targets, CONFIG_HEALTH_POSTGRES);
}

// The server is dead or has the wrong role, so `reset-connections` applies.
static void end_busy(struct targets *targets, struct target *target)
{
    if (target->is_busy && target->verdict == HEALTH_DOWN)
        targets_note_change(targets, target);
    target->is_busy = false;
}

// Applies a finding about a PostgreSQL server. A wrong role is certain, so `fall` does not apply.
static void apply_finding(struct targets *targets, struct target *target, uint64_t now_ns)
{
    char reason[NEWS_REASON_SIZE];
    enum health_state before = target->own.state;
    enum health_state found =
        postgres_assess(&target->findings.postgres, target->how, before, reason, sizeof(reason));
    if (found == HEALTH_DOWN && reason[0]) {
        if (strcmp(reason, target->reason) != 0 && before == HEALTH_DOWN &&
            target->how->postgres.role == CONFIG_ROLE_PRIMARY)
            targets_note_change(targets, target); // as when a replica becomes a second primary
        (void)snprintf(target->reason, sizeof(target->reason), "%s", reason);
    }
    if (found == HEALTH_DOWN)
        end_busy(targets, target);
    if (found == HEALTH_UP && target->how->postgres.role == CONFIG_ROLE_PRIMARY &&
        target->findings.postgres.report_ns > 0) {
        const struct primary_claim claim = postgres_claim(&target->findings.postgres);
        primaries_choose(targets_primaries(targets), &claim);
    }
    if (found == HEALTH_UP && target->how->postgres.role == CONFIG_ROLE_REPLICA)
        judge_take(&target->own, target->how, true);
    else if (found != HEALTH_UNKNOWN)
        target->own = (struct judge){.state = found};
    if (target->own.state != before)
        targets_announce(targets, target, now_ns);
}

static struct target *target_of(struct postgres_server *server)
{
    return CONTAINER_OF(server, struct target, findings.postgres);
}

// The result of one server can decide which other one is the only primary.
static void review_peers(struct targets *targets, struct target *target, uint64_t now_ns)
{
    for (struct postgres_server *peer = target->findings.postgres.next;
         peer != &target->findings.postgres; peer = peer->next) {
        if (peer->is_awaited)
            targets_check_at(targets, target_of(peer), now_ns);
        if (target->how->postgres.role == CONFIG_ROLE_PRIMARY &&
            (peer->claims_primary || peer->failures))
            apply_finding(targets, target_of(peer), now_ns);
    }
}

static void take_postgres_failure(struct targets *targets, struct target *target,
                                  enum postgres_outcome outcome, uint64_t now_ns)
{
    bool wants_primary = target->how->postgres.role == CONFIG_ROLE_PRIMARY;
    // No other server could take a full primary's new sessions, and it admits superusers.
    if (outcome == POSTGRES_FULL && wants_primary && target->verdict == HEALTH_UP) {
        target->own.against = 0;
    } else if (judge_take(&target->own, target->how, false)) {
        target->is_busy = true;
        targets_announce(targets, target, now_ns);
    }
    if (target->findings.postgres.unreachable >= target->how->fall)
        end_busy(targets, target);
    if (!target->findings.postgres.next)
        return;
    postgres_take_failure(&target->findings.postgres, target->how, outcome);
    if (wants_primary)
        apply_finding(targets, target, now_ns);
    review_peers(targets, target, now_ns);
}

// Links the servers of each backend that checks PostgreSQL roles into a ring.
static void link_peers(struct targets *targets, struct target *all, uint32_t count)
{
    for (struct target *target = all; target < all + count; target++)
        target->findings.postgres.next = NULL;
    for (struct target *target = all; target < all + count; target++) {
        target->findings.postgres.primaries = targets_primaries(targets);
        target->findings.postgres.backend = target->pool;
        target->findings.postgres.name = target->member;
        if (target->how->check != CONFIG_HEALTH_POSTGRES ||
            target->how->postgres.role == CONFIG_ROLE_ANY || target->unresolved ||
            target->findings.postgres.next)
            continue;
        target->findings.postgres.next = &target->findings.postgres;
        target->has_peers = true;
        for (struct target *peer = target + 1; peer < all + count; peer++) {
            if (peer->how != target->how || peer->unresolved)
                continue;
            peer->has_peers = true;
            peer->findings.postgres.next = target->findings.postgres.next;
            target->findings.postgres.next = &peer->findings.postgres;
        }
    }
}

static void judge(struct targets *targets, struct target *target, const void *found,
                  uint64_t now_ns)
{
    const struct postgres_result *result = found;
    struct postgres_server *server = &target->findings.postgres;
    server->unreachable = result->outcome == POSTGRES_UNREACHABLE ? server->unreachable + 1 : 0;
    if (result->outcome != POSTGRES_REPORTED) {
        take_postgres_failure(targets, target, result->outcome, now_ns);
    } else if (server->next) {
        postgres_take_report(server, target->how, &result->report, now_ns);
        review_peers(targets, target, now_ns);
        apply_finding(targets, target, now_ns);
    } else if (judge_take(&target->own, target->how, true)) {
        targets_announce(targets, target, now_ns);
    }
}

void targets_review_primaries(struct targets *targets, uint64_t now_ns)
{
    uint32_t count;
    struct target *all = (struct target *)(uintptr_t)targets_all(targets, &count);
    for (struct target *target = all; count > 0; target++, count--) {
        if (target->findings.postgres.next && target->findings.postgres.report_ns > 0 &&
            target->how->postgres.role == CONFIG_ROLE_PRIMARY)
            apply_finding(targets, target, now_ns);
    }
}

static uint64_t extend_key(uint64_t key, const struct config_health *how)
{
    const struct config_postgres_check *check = &how->postgres;
    return siphash_text(siphash_text(key + check->role, check->user), check->database);
}

static void init(void *primaries)
{
    primaries_init(primaries);
}

static void fini(void *primaries)
{
    primaries_fini(primaries);
}

const struct check_type check_postgres = {
    .driver = &probe_postgres_driver,
    .extend_key = extend_key,
    .judge = judge,
    .adopt = link_peers,
    .state_size = sizeof(struct primaries),
    .init = init,
    .fini = fini,
};
