// The order of one server's probes with `via-vip`, its verdicts, and the reason for its failure.
#include "controlplane/health/vip_round.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/config/config.h"
#include "base/os/clock.h"

#define SILENT_ADDRESSES 16U // see detect_death()

static const struct config_health *settings_of(const struct vip_round *round)
{
    return &round->config->pools[round->pool].health;
}

static struct vip_check *own_check(const struct vip_round *round)
{
    return &round->checks[round->count];
}

enum error vip_round_init(struct vip_round *round, const struct ip_address *const *addresses)
{
    round->checks = calloc(round->count + 1, sizeof(*round->checks));
    if (!round->checks)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < round->count; i++)
        round->checks[i].address = addresses[i];
    own_check(round)->due_ns = UINT64_MAX;
    return ERROR_NONE;
}

void vip_round_fini(struct vip_round *round)
{
    free(round->checks);
}

static struct vip_check *find_from(const struct vip_round *round, const struct ip_address *address,
                                   size_t first)
{
    for (size_t i = first; address && i < first + round->count; i++) {
        if (ip_equal(round->checks[i % round->count].address, address))
            return &round->checks[i % round->count];
    }
    return address ? NULL : own_check(round);
}

struct vip_check *vip_round_find(const struct vip_round *round, const struct ip_address *address)
{
    return find_from(round, address, 0);
}

void vip_round_keep(struct vip_round *round, const struct vip_round *before)
{
    size_t position = 0; // a reload rarely changes the order
    round->history = before->history;
    for (struct vip_check *check = round->checks; check <= own_check(round); check++) {
        const struct vip_check *old = find_from(before, check->address, position);
        if (!old)
            continue;
        position = (size_t)(old - before->checks);
        check->judge = old->judge;
        check->due_ns = old->due_ns;
    }
}

// ---- The schedule.

static enum vip_lane lane_of(const struct vip_check *check)
{
    if (!check->address || check->is_urgent || check->judge.against > 0 ||
        check->judge.state == HEALTH_UNKNOWN)
        return VIP_LANE_URGENT;
    return check->judge.state == HEALTH_UP ? VIP_LANE_UP : VIP_LANE_DOWN;
}

struct vip_check *vip_round_next(const struct vip_round *round, uint32_t servers, uint64_t *due_ns)
{
    struct vip_check *first[VIP_LANES] = {NULL};
    uint32_t waiting = 0;
    for (struct vip_check *check = round->checks; check <= own_check(round); check++) {
        const enum vip_lane lane = lane_of(check);
        if (check->under_way)
            waiting += lane == VIP_LANE_DOWN;
        else if (!first[lane] || check->due_ns < first[lane]->due_ns)
            first[lane] = check;
    }
    // Addresses that are down tend to time out, so they get only half of the node's probes.
    if (waiting > 0 && (waiting + 1) * servers > VIP_PROBES_MAX / 2)
        first[VIP_LANE_DOWN] = NULL;
    struct vip_check *next = NULL;
    *due_ns = UINT64_MAX;
    for (size_t lane = 0; lane < VIP_LANES; lane++) {
        const uint64_t at_ns =
            first[lane] ? MAX(first[lane]->due_ns, round->history.opens_ns[lane]) : UINT64_MAX;
        if (at_ns < *due_ns) {
            *due_ns = at_ns;
            next = first[lane];
        }
    }
    return next;
}

// Routine probes use half of the node's pace, so that urgent ones find room.
void vip_round_begin(struct vip_round *round, struct vip_check *check, uint32_t servers,
                     uint64_t now_ns)
{
    const enum vip_lane lane = lane_of(check);
    const uint64_t gap_ns = 2ULL * servers * NANOSECONDS_PER_SECOND / VIA_VIP_PROBES_PER_SECOND;
    round->history.opens_ns[lane] =
        now_ns + (lane == VIP_LANE_URGENT ? 0 : MIN(gap_ns, settings_of(round)->interval_ns));
    check->under_way = true;
}

void vip_round_hurry(struct vip_round *round, uint64_t due_ns)
{
    for (uint32_t i = 0; i < round->count; i++)
        round->checks[i].due_ns = MIN(round->checks[i].due_ns, due_ns);
}

// ---- Verdicts.

static bool is_silence(const char *failure)
{
    return strstr(failure, "timed out") || strstr(failure, "unreachable") ||
           strstr(failure, "No route");
}

// Guesses that a server is dead, because `fall` timeouts for each of many addresses take too long.
// If that is wrong, the addresses that work return after `rise` probes. `before` is the judge of
// `check` without this result. Returns true if it has marked all addresses down.
static bool detect_death(struct vip_round *round, const struct vip_check *check,
                         struct judge before, const char *failure)
{
    uint32_t *silent = &round->history.silent;
    if (!failure || !is_silence(failure))
        *silent = 0;
    else if (before.state == HEALTH_UP)
        *silent += *silent == 0 ? check->judge.state == HEALTH_DOWN : before.against == 0;
    if (*silent <= SILENT_ADDRESSES || !is_silence(round->history.own_failure))
        return false;
    *silent = 0;
    for (uint32_t i = 0; i < round->count; i++) {
        round->checks[i].judge = (struct judge){.state = HEALTH_DOWN};
        round->checks[i].is_urgent = false;
    }
    return true;
}

// One address has left `state`. The cause often concerns the others too.
static void review_others(struct vip_round *round, enum health_state state, uint64_t now_ns)
{
    for (struct vip_check *check = round->checks; check < own_check(round); check++) {
        if (check->judge.state == state && check->judge.against == 0) {
            check->is_urgent = true;
            check->due_ns = MIN(check->due_ns, now_ns);
        }
    }
}

// Returns the first address that is down, or else the first whose last probe failed, or NULL.
static const struct vip_check *first_failing(const struct vip_round *round)
{
    const struct vip_check *first = NULL;
    for (const struct vip_check *check = round->checks; check < own_check(round); check++) {
        if (check->judge.state == HEALTH_DOWN)
            return check;
        if (!first && check->judge.against > 0)
            first = check;
    }
    return first;
}

static void set_own_state(struct vip_round *round, enum health_state state, const char *failure,
                          uint64_t next_ns)
{
    own_check(round)->judge.state = state;
    own_check(round)->due_ns = UINT64_MAX;
    round->history.own_ns = next_ns;
    (void)snprintf(round->history.own_failure, PROBE_WHY_SIZE, "%s", failure ? failure : "");
}

bool vip_round_take(struct vip_round *round, struct vip_check *check, const char *failure,
                    uint64_t now_ns)
{
    struct vip_history *history = &round->history;
    const struct judge before = check->judge;
    if (!check->address) {
        set_own_state(round, failure ? HEALTH_DOWN : HEALTH_UP, failure,
                      now_ns + settings_of(round)->interval_ns);
        return check->judge.state != before.state;
    }
    if (failure && !first_failing(round))
        set_own_state(round, HEALTH_UNKNOWN, NULL, now_ns);
    if (failure && now_ns >= history->own_ns)
        own_check(round)->due_ns = 0;
    check->is_urgent = false;
    if (judge_take(&check->judge, settings_of(round), !failure) && before.state != HEALTH_UNKNOWN)
        review_others(round, before.state, now_ns);
    if (failure && (check->judge.state != before.state || check == first_failing(round))) {
        history->failed = *check->address;
        (void)snprintf(history->failure, sizeof(history->failure), "%s", failure);
    }
    return detect_death(round, check, before, failure) || check->judge.state != before.state;
}

static uint32_t count_in(const struct vip_round *round, enum health_state state)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < round->count; i++)
        count += round->checks[i].judge.state == state;
    return count;
}

// A new server waits for all of its addresses. A new address does not change the verdict.
enum health_state vip_round_verdict(const struct vip_round *round, enum health_state before)
{
    if (count_in(round, HEALTH_DOWN) > 0)
        return HEALTH_DOWN;
    return count_in(round, HEALTH_UP) >= (before == HEALTH_UNKNOWN ? round->count : 1) ? HEALTH_UP
                                                                                       : before;
}

// The advice comes before the error, because the data plane keeps only the start of a reason.
static void advise(const struct vip_round *round, const struct ip_address *address,
                   const char *failure, char *out, size_t size)
{
    const enum config_forward forward = round->config->pools[round->pool].forward;
    const bool is_udp = settings_of(round)->check == CONFIG_HEALTH_UDP;
    char source[IP_TEXT_SIZE];
    char tunnel[32] = "";
    if (config_forward_tunnels(forward))
        (void)snprintf(tunnel, sizeof(tunnel), "%s endpoint, ", config_forward_text(forward));
    if (is_silence(failure))
        (void)snprintf(
            out, size,
            "%scheck the server's %sVIP on lo, rp_filter, firewall and route to %s (%.32s)",
            is_udp ? "bind the service to the VIP, and " : "", tunnel,
            ip_format(config_via_vip_source(round->config, address), source), failure);
    else
        (void)snprintf(out, size, "check that the service listens on it and serves it (%s)",
                       failure);
}

void vip_round_explain(const struct vip_round *round, char reason[static VIP_ROUND_REASON_SIZE])
{
    const struct vip_history *history = &round->history;
    const struct ip_address failed = history->failed;
    const struct vip_check *check = vip_round_find(round, &failed);
    if (!check || check->judge.state != HEALTH_DOWN)
        check = first_failing(round);
    if (!check)
        return;
    const bool has_failure = ip_equal(check->address, &failed);
    const char *failure = has_failure ? history->failure : "check failed";
    const uint32_t down = count_in(round, HEALTH_DOWN);
    const enum health_state own =
        down > 0 && has_failure && strcmp(failure, PROBE_VIP_IS_LOCAL) != 0
            ? own_check(round)->judge.state
            : HEALTH_UNKNOWN;
    char vip[IP_TEXT_SIZE];
    char more[24] = "";
    if (down > 1)
        (void)snprintf(more, sizeof(more), " (and %u more)", down - 1);
    const size_t used = (size_t)snprintf(reason, VIP_ROUND_REASON_SIZE,
                                         own == HEALTH_UP ? "only VIP %s fails%s: " : "VIP %s%s: ",
                                         ip_format(check->address, vip), more);
    if (own == HEALTH_UP)
        advise(round, check->address, failure, reason + used, VIP_ROUND_REASON_SIZE - used);
    else if (own == HEALTH_DOWN)
        (void)snprintf(reason + used, VIP_ROUND_REASON_SIZE - used, "%s; own address: %.64s",
                       failure, history->own_failure);
    else
        (void)snprintf(reason + used, VIP_ROUND_REASON_SIZE - used, "%s", failure);
}
