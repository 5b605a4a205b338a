// Changes of configuration: prepare, commit, retire. Main thread.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/config/config.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/packet/port/privileged.h"
#include "dataplane/packet/tables/checks.h"
#include "dataplane/packet/worker/plane_priv.h"

#define GRACE_POLL_NS (100 * NANOSECONDS_PER_MICROSECOND)
#define GRACE_WAIT_NS (2ull * NANOSECONDS_PER_SECOND)
#define RETIRED_MAX   64 // snapshots that a worker may still have

void plane_grace_passed(void *argument)
{
    struct plane *plane = argument;
    plane->graces_passed++;
    // Of two that pass together the first had no whole grace period to itself.
    if (plane->graces_passed == plane->graces_asked)
        neighbour_reclaim(plane->neighbours);
}

// Waits until every worker has let go of what was published before now.
enum error plane_wait_for_workers(struct plane *plane, char *why)
{
    struct epoch *epoch = &plane->shared.epoch;
    uint64_t awaited = ++plane->graces_asked;
    epoch_retire(epoch, plane_grace_passed, plane);
    uint64_t deadline_ns = clock_monotonic_ns() + GRACE_WAIT_NS;
    const struct timespec pause = {.tv_nsec = GRACE_POLL_NS};
    for (epoch_reclaim(epoch); plane->graces_passed < awaited; epoch_reclaim(epoch)) {
        if (clock_monotonic_ns() > deadline_ns) {
            snprintf(why, ERRBUF_SIZE,
                     "a worker is unresponsive, so the change was not applied; see weirctl show "
                     "workers");
            return ERROR_TIMEOUT;
        }
        nanosleep(&pause, NULL);
    }
    return ERROR_NONE;
}

static enum tables_word said(void *context, const char *pool, const char *member)
{
    const struct marks *marks = &((const struct plane *)context)->marks;
    uint32_t slot = marks_find(marks, pool, member);
    bool idle = marks->slots[slot].drained || health_is_held(&marks->health, slot);
    if (health_serves_nothing(&marks->health, slot))
        return idle ? TABLES_DRAINED_AND_DOWN : TABLES_DOWN;
    return idle ? TABLES_DRAINED : TABLES_SERVES;
}

static bool fails_vip(void *context, const char *pool, const char *member, uint32_t address)
{
    const struct marks *marks = &((const struct plane *)context)->marks;
    return health_fails_vip(&marks->health, marks_find(marks, pool, member), address);
}

static bool was_current(void *context, const char *pool, const char *member)
{
    const struct health_context *start = ((const struct plane *)context)->marks.health.context;
    for (size_t i = 0; start && i < start->current_count; i++) {
        if (strcmp(start->current[i].pool, pool) == 0)
            return strcmp(start->current[i].member, member) == 0;
    }
    return false;
}

// A flow may move from one count to the other between two reads, in either direction.
static uint64_t all_flows(const struct plane *plane, enum counter active, enum counter finished,
                          uint32_t slot)
{
    uint64_t before = stats_reader_sum(plane->reader, active, slot);
    uint64_t rest = stats_reader_sum(plane->reader, finished, slot);
    return rest + RTE_MAX(before, stats_reader_sum(plane->reader, active, slot));
}

static uint64_t member_flows(void *context, uint32_t slot)
{
    return all_flows(context, COUNTER_MEMBER_FLOWS, COUNTER_MEMBER_FINISHED, slot);
}

static uint64_t service_flows(void *context, uint32_t slot)
{
    return all_flows(context, COUNTER_VIP_FLOWS, COUNTER_VIP_FINISHED, slot);
}

static uint16_t path_mtu(void *context, const struct ip_address *member, uint64_t now_ns,
                         uint64_t *until_ns)
{
    const struct plane *plane = context;
    return paths_mtu(&plane->paths, member, now_ns, until_ns);
}

static uint64_t local_flows(void *context, uint32_t slot)
{
    const struct plane *plane = context;
    return stats_reader_sum(plane->reader, COUNTER_LOCAL_PORTS, slot);
}

// Counters are indexed by slot and read by name. A slot that begins a new life begins at zero: no
// worker knows it yet, so the main thread may write there. The last writer is the main thread.
static void relabel(struct plane *plane, const enum counter *families, size_t count, uint32_t slot,
                    bool was_used, bool used, const char *label)
{
    for (size_t i = 0; i < count; i++) {
        for (uint32_t w = 0; used && !was_used && w <= plane->worker_count; w++)
            stats_set(stats_slot(plane->stats, families[i], w, slot), 0);
        stats_set_label(plane->stats, families[i], slot, used ? label : "");
    }
}

// Labels the counters of `quic-lb` for the config IDs that a VIP has, and removes the others.
static void label_quic(struct plane *plane, uint32_t slot, uint32_t old_ids, uint32_t ids,
                       const char *vip)
{
    char label[STATS_LABEL_SIZE];
    for (uint32_t id = 0; id < QUIC_LB_CONFIGS; id++) {
        snprintf(label, sizeof(label), "vip=\"%s\",config_id=\"%u\"", vip, id);
        relabel(plane, &(enum counter){COUNTER_QUIC_ROUTED}, 1, slot * QUIC_LB_CONFIGS + id,
                old_ids >> id & 1, ids >> id & 1, label);
    }
    for (uint32_t is_long = 0; is_long < 2; is_long++) {
        snprintf(label, sizeof(label), "vip=\"%s\",header=\"%s\"", vip, is_long ? "long" : "short");
        relabel(plane, &(enum counter){COUNTER_QUIC_UNROUTABLE}, 1, slot * 2 + is_long,
                old_ids != 0, ids != 0, label);
    }
}

static void label_services(struct plane *plane, const struct tables *old, const struct tables *now)
{
    static const enum counter families[] = {
        COUNTER_VIP_PACKETS,          COUNTER_VIP_BYTES,
        COUNTER_VIP_REPLY_PACKETS,    COUNTER_VIP_REPLY_BYTES,
        COUNTER_VIP_FLOWS_CREATED,    COUNTER_VIP_FLOWS,
        COUNTER_VIP_FLOWS_EARNED,     COUNTER_VIP_STATELESS,
        COUNTER_VIP_COOKIES_SENT,     COUNTER_VIP_COOKIES_ACCEPTED,
        COUNTER_VIP_COOKIES_REJECTED, COUNTER_VIP_SYN_RETRANSMITS,
        COUNTER_VIP_SYN_RESETS,       COUNTER_VIP_UNDER_ATTACK,
        COUNTER_VIP_FINISHED,         COUNTER_VIP_NAT_SYNS,
        COUNTER_VIP_NAT_REPLIES,      COUNTER_VIP_UNDELIVERABLE};
    uint32_t old_limit = old ? old->service_limit : 0;
    for (uint32_t slot = 1; slot < RTE_MAX(old_limit, now->service_limit); slot++) {
        bool was_used = slot < old_limit && old->services[slot].used;
        bool used = slot < now->service_limit && now->services[slot].used;
        char label[STATS_LABEL_SIZE] = "";
        if (used && !now->services[slot].removed)
            snprintf(label, sizeof(label), "vip=\"%s\"", now->services[slot].name);
        if (used || was_used)
            relabel(plane, families, RTE_DIM(families), slot, was_used, used, label);
        const uint32_t old_ids = was_used ? old->services[slot].quic_config_ids : 0;
        const uint32_t ids = label[0] ? now->services[slot].quic_config_ids : 0;
        if (old_ids || ids)
            label_quic(plane, slot, old_ids, ids, used ? now->services[slot].name : "");
        for (uint32_t w = 0; used && !was_used && w < plane->worker_count; w++)
            drops_forget(&plane->workers[w]->stage.drops, slot);
    }
}

static void label_members(struct plane *plane, const struct tables *old, const struct tables *now)
{
    static const enum counter families[] = {
        COUNTER_MEMBER_PACKETS,     COUNTER_MEMBER_BYTES,         COUNTER_MEMBER_REPLY_PACKETS,
        COUNTER_MEMBER_REPLY_BYTES, COUNTER_MEMBER_FLOWS_CREATED, COUNTER_MEMBER_FLOWS,
        COUNTER_MEMBER_REFUSALS,    COUNTER_MEMBER_FINISHED,      COUNTER_MEMBER_CHANGES,
        COUNTER_MEMBER_HANDSHAKES};
    uint32_t old_limit = old ? old->member_limit : 0;
    for (uint32_t slot = 1; slot < RTE_MAX(old_limit, now->member_limit); slot++) {
        bool was_used = slot < old_limit && old->members[slot].used;
        bool used = slot < now->member_limit && now->members[slot].used;
        char label[STATS_LABEL_SIZE] = "";
        if (used && !now->members[slot].removed)
            snprintf(label, sizeof(label), "pool=\"%s\",member=\"%s\"",
                     now->members[slot].pool_name, now->members[slot].name);
        if (used || was_used)
            relabel(plane, families, RTE_DIM(families), slot, was_used, used, label);
        if (used != was_used || (used && now->members[slot].removed != old->members[slot].removed))
            plane_forget_member(plane, slot);
        for (uint32_t w = 0; used && !was_used && w < plane->worker_count; w++)
            handshakes_forget(&plane->workers[w]->stage.handshakes, slot);
    }
}

static void label_pools(struct plane *plane, const struct tables *old, const struct tables *now)
{
    static const enum counter families[] = {COUNTER_POOL_DOWN, COUNTER_POOL_PANICS};
    bool used[TABLES_POOL_SLOTS] = {false};
    for (uint32_t i = 0; i < now->pool_count; i++) {
        const struct tables_pool *pool = now->pools[i];
        char label[STATS_LABEL_SIZE];
        snprintf(label, sizeof(label), "pool=\"%s\"", pool->name);
        relabel(plane, families, RTE_DIM(families), pool->slot, true, true, label);
        used[pool->slot] = true;
    }
    for (uint32_t i = 0; old && i < old->pool_count; i++) {
        if (!used[old->pools[i]->slot])
            relabel(plane, families, RTE_DIM(families), old->pools[i]->slot, true, false, "");
    }
}

static bool pool_panics(const struct tables *tables, const struct tables_pool *pool)
{
    for (uint32_t m = 0; m < pool->member_count; m++) {
        const struct tables_share *share = tables_share_in(tables, pool, pool->members[m]);
        if (share->down && share->active)
            return true;
    }
    return false;
}

static void count_down(const struct plane *plane, const struct tables *tables)
{
    bool panics[TABLES_POOL_SLOTS] = {false};
    for (const struct tables_pool *pool = tables->variants; pool; pool = pool->next_variant)
        panics[pool->slot] |= pool_panics(tables, pool);
    for (uint32_t i = 0; i < tables->pool_count; i++) {
        const struct tables_pool *pool = tables->pools[i];
        uint32_t down = 0;
        for (uint32_t m = 0; m < pool->member_count; m++)
            down += tables_shows_down(&tables->shares[pool->members[m]]);
        stats_set(&plane->counters.pool_down[pool->slot], down);
        stats_set(&plane->counters.pool_panics[pool->slot],
                  panics[pool->slot] || pool_panics(tables, pool));
    }
}

static void label_checks(struct plane *plane, const struct tables *old, const struct tables *now)
{
    for (uint32_t id = 1; id < VIA_VIP_IDS; id++) {
        const bool was_used = old && old->checks && old->checks->servers[id];
        const struct tables_member *server =
            &now->members[now->checks ? now->checks->servers[id] : 0];
        if (!was_used && !server->used)
            continue;
        char label[STATS_LABEL_SIZE];
        snprintf(label, sizeof(label), "pool=\"%s\",member=\"%s\"", server->pool_name,
                 server->name);
        relabel(plane, &(enum counter){COUNTER_CHECK_DROPS}, 1, id, was_used, server->used, label);
    }
}

static void label_locals(struct plane *plane, const struct tables *old, const struct tables *now)
{
    static const enum counter families[] = {COUNTER_LOCAL_PORTS, COUNTER_LOCAL_REFUSALS};
    uint32_t old_limit = old ? old->local_limit : 0;
    for (uint32_t slot = 1; slot < RTE_MAX(old_limit, now->local_limit); slot++) {
        bool was_used = slot < old_limit && old->locals[slot].used;
        bool used = slot < now->local_limit && now->locals[slot].used;
        if (!used || !now->locals[slot].peers)
            peer_locals_forget(plane, slot);
        char label[STATS_LABEL_SIZE] = "", address[IP_TEXT_SIZE];
        if (used)
            snprintf(label, sizeof(label), "address=\"%s\"",
                     ip_format(&now->locals[slot].address, address));
        if (used || was_used)
            relabel(plane, families, RTE_DIM(families), slot, was_used, used, label);
    }
}

// A slot's name never changes: it was acquired by that.
static void label_rules(struct plane *plane, const struct rules *old, const struct rules *now)
{
    static const enum counter families[] = {COUNTER_ACCESS_PACKETS};
    if (old == now)
        return;
    for (uint32_t i = 0; old && i < old->count; i++) {
        if (!rules_have_slot(now, old->items[i].slot))
            relabel(plane, families, RTE_DIM(families), old->items[i].slot, true, false, "");
    }
    for (uint32_t i = 0; now && i < now->count; i++) {
        char label[STATS_LABEL_SIZE];
        snprintf(label, sizeof(label), "rule=\"%s\"", now->items[i].name);
        uint32_t slot = now->items[i].slot;
        relabel(plane, families, RTE_DIM(families), slot, rules_have_slot(old, slot), true, label);
    }
}

// A limit keeps its slot for as long as it keeps its name.
static void label_limits(struct plane *plane, const struct l4_limits *old,
                         const struct l4_limits *now)
{
    static const enum counter families[] = {COUNTER_LIMIT_PASSED, COUNTER_LIMIT_DROPPED,
                                            COUNTER_LIMIT_WOULD_DROP};
    if (old == now)
        return;
    for (uint32_t i = 0; old && i < old->count; i++) {
        if (!l4_limit_at(now, old->items[i].state->slot))
            relabel(plane, families, RTE_DIM(families), old->items[i].state->slot, true, false, "");
    }
    for (uint32_t i = 0; now && i < now->count; i++) {
        const struct l4_limit_state *state = now->items[i].state;
        char label[STATS_LABEL_SIZE];
        snprintf(label, sizeof(label), "limit=\"%s\"", state->name);
        relabel(plane, families, RTE_DIM(families), state->slot,
                l4_limit_at(old, state->slot) != NULL, true, label);
    }
}

static void label_counters(struct plane *plane, const struct tables *old, const struct tables *now)
{
    label_rules(plane, old ? old->rules : NULL, now->rules);
    label_limits(plane, old ? old->limits : NULL, now->limits);
    label_services(plane, old, now);
    label_members(plane, old, now);
    label_pools(plane, old, now);
    label_checks(plane, old, now);
    label_locals(plane, old, now);
}

// The neighbours that these tables need count from now on; others are forgotten in time.
static void pin_hops(struct plane *plane, const struct tables *tables, uint64_t now_ns)
{
    neighbour_unpin_all(plane->neighbours);
    for (uint32_t i = 0; tables && i < tables->hop_count; i++) {
        const struct tables_hop *hop = &tables->hops[i];
        uint32_t slot;
        // It is in the table already, pinned while compiling: this cannot fail.
        neighbour_pin(plane->neighbours, hop->port, &hop->address, now_ns, &slot, &plane->actions);
    }
}

static struct tables_context context_of(struct plane *plane, uint64_t revision)
{
    return (struct tables_context){
        .revision = revision,
        .previous = plane->tables,
        .services = plane->services,
        .pools = plane->pools,
        .members = plane->member_slots,
        .endpoints = plane->endpoints,
        .rules = plane->rules,
        .locals = plane->locals,
        .peer_locals = &plane->peer_locals.list,
        .adopted = plane->peer_locals.adopted,
        .guests = &plane->guests,
        .neighbours = plane->neighbours,
        .actions = &plane->actions,
        .steer = plane->steers ? &plane->steer : NULL,
        .now_ns = clock_monotonic_ns(),
        .wall_ms = clock_realtime_ms(),
        .cookie_secret = &plane->keys.cookies,
        .said = said,
        .fails_vip = fails_vip,
        .was_current = was_current,
        .member_flows = member_flows,
        .service_flows = service_flows,
        .local_flows = local_flows,
        .path_mtu = path_mtu,
        .context = plane,
    };
}

static void replace_tables(struct plane *plane, const struct tables *tables)
{
    const struct tables *old = plane->tables;
    plane->tables = tables;
    plane->health_changed = false;
    count_down(plane, tables);
    atomic_store_explicit(&plane->shared.tables, tables, memory_order_release);
    if (old)
        epoch_retire(&plane->shared.epoch, tables_destroy, (void *)(uintptr_t)old);
}

enum error plane_publish(struct plane *plane, const struct config *config, uint64_t revision,
                         char *why)
{
    enum error error = plane_wait_for_workers(plane, why);
    if (error)
        return error;
    if (config != plane->config || !plane->tables)
        marks_track_health(&plane->marks, config);
    marks_review_health(&plane->marks, config);
    const struct tables *old = plane->tables;
    const struct tables_context context = context_of(plane, revision);
    // New next hops are asked for at once, from the addresses that the ports have now.
    const struct config *config_before = plane->config;
    plane->config = config;
    struct tables *tables;
    error = tables_compile(config, &context, &tables, why);
    if (error) {
        plane->config = config_before;
        marks_track_health(&plane->marks, config_before);
        marks_review_health(&plane->marks, config_before);
        plane->health_changed = true;
        pin_hops(plane, old, context.now_ns);
        return error;
    }
    label_counters(plane, old, tables);
    pin_hops(plane, tables, context.now_ns);
    replace_tables(plane, tables);
    plane->paths_changed = false;
    return ERROR_NONE;
}

// Slots that only flows kept, and which have none any more.
static bool slots_are_idle(struct plane *plane)
{
    const struct tables *tables = plane->tables;
    for (uint32_t slot = 1; slot < tables->member_limit; slot++) {
        if (tables->members[slot].removed && !tables->members[slot].is_guest &&
            member_flows(plane, slot) == 0)
            return true;
    }
    for (uint32_t slot = 1; slot < tables->service_limit; slot++) {
        if (tables->services[slot].removed && !tables->services[slot].is_guest &&
            service_flows(plane, slot) == 0)
            return true;
    }
    for (uint32_t slot = 1; slot < tables->local_limit; slot++) {
        if (tables->locals[slot].removed && !tables->locals[slot].is_guest &&
            local_flows(plane, slot) == 0)
            return true;
    }
    return false;
}

static bool is_due(uint64_t at_ns, uint64_t now_ns)
{
    return at_ns > 0 && now_ns >= at_ns;
}

// Members that warm up get more, those that are down nothing new. No worker that is stuck can
// hinder it, until there are too many snapshots that it may have.
static void follow_shares(struct plane *plane, uint64_t now_ns)
{
    if ((!plane->health_changed && !is_due(plane->tables->next_share_ns, now_ns)) ||
        epoch_reclaim(&plane->shared.epoch) >= RETIRED_MAX)
        return;
    const struct tables_context context = context_of(plane, plane->tables->revision);
    struct tables *tables;
    char why[ERRBUF_SIZE];
    if (tables_reweigh(plane->config, &context, &tables, why) == ERROR_NONE)
        replace_tables(plane, tables);
    else
        log_warning("cannot apply slow start and health changes to the packet tables",
                    LOG_STRING("why", why));
}

void plane_follow_time(struct plane *plane, uint64_t now_ns)
{
    follow_shares(plane, now_ns);
    const bool ends_guests = is_due(plane->guests_until_ns, now_ns);
    if (!plane->paths_changed && !is_due(plane->tables->next_path_ns, now_ns) && !ends_guests &&
        !slots_are_idle(plane))
        return;
    char why[ERRBUF_SIZE];
    if (ends_guests)
        plane->guests.count = 0;
    if (plane_publish(plane, plane->config, plane->tables->revision, why) == ERROR_NONE)
        plane->guests_until_ns = ends_guests ? 0 : plane->guests_until_ns;
    else
        log_warning("cannot apply server removals and path MTU changes to the packet tables",
                    LOG_STRING("why", why));
}

// Takes one step of a change from `running` to `next` on the punt interface of a port.
static enum error change_punt(const struct plane *plane, const struct config *running,
                              const struct config *next, enum monitor_request_type step,
                              uint32_t index, char *why)
{
    const struct port *port = plane->shared.ports[index];
    if (!port->punts)
        return ERROR_NONE;
    if (!monitor_is_attached())
        return port_change_punt(port, &running->ports[index], &next->ports[index], step, why);
    struct monitor_reply reply;
    if (monitor_request(step, index, &reply) == 0)
        return ERROR_NONE;
    return error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM, "%s",
                         reply.text[0] ? reply.text : "the file has changed during the reload");
}

// Commits or cancels the change on the first `count` ports, all of which were prepared.
static void finish_punts(const struct plane *plane, const struct config *running,
                         const struct config *next, enum monitor_request_type step, uint32_t count)
{
    char why[ERRBUF_SIZE];
    for (uint32_t p = 0; p < count; p++)
        change_punt(plane, running, next, step, p, why);
}

enum error plane_prepare(const struct plane *plane, const struct config *config, char *why)
{
    const struct config *before = plane->config;
    if (!config_can_change(before, config, why, ERRBUF_SIZE))
        return ERROR_UNSUPPORTED;
    if (!plane->has_ports)
        return error_explain(why, ERRBUF_SIZE, ERROR_DEVICE,
                             "an upgrade has taken the ports; try again when it has ended");
    for (uint32_t p = 0; p < config->port_count; p++) {
        enum error error = change_punt(plane, before, config, MONITOR_PUNT_PREPARE, p, why);
        if (error) {
            finish_punts(plane, before, config, MONITOR_PUNT_CANCEL, p);
            return error;
        }
    }
    return ERROR_NONE;
}

void plane_cancel(const struct plane *plane, const struct config *config)
{
    finish_punts(plane, plane->config, config, MONITOR_PUNT_CANCEL, config->port_count);
}

enum error plane_rehearse(struct plane *plane, const struct config *config, char *why)
{
    const struct tables_context context = context_of(plane, plane->tables->revision + 1);
    return tables_rehearse(config, &context, why);
}

enum error plane_change(struct plane *plane, const struct config *config, char *why)
{
    const struct config *before = plane->config;
    enum error error = marks_extend(&plane->marks, config);
    if (error)
        snprintf(why, ERRBUF_SIZE, "out of memory");
    else
        error = plane_publish(plane, config, plane->tables->revision + 1, why);
    marks_prune(&plane->marks, error ? before : config);
    if (error) {
        plane_cancel(plane, config);
        return error;
    }
    finish_punts(plane, before, config, MONITOR_PUNT_COMMIT, config->port_count);
    plane_announce(plane);
    return ERROR_NONE;
}

enum error plane_update_servers(struct plane *plane)
{
    char why[ERRBUF_SIZE];
    enum error error = marks_extend(&plane->marks, plane->config);
    if (error)
        return error;
    marks_track_health(&plane->marks, plane->config);
    return plane_publish(plane, plane->config, plane->tables->revision + 1, why);
}

void plane_prune_servers(struct plane *plane)
{
    marks_prune(&plane->marks, plane->config);
}

enum error plane_drain(struct plane *plane, const char *pool, const char *member, bool drain,
                       bool *changed, char *why)
{
    uint32_t slot = marks_find(&plane->marks, pool, member);
    if (slot == 0) {
        snprintf(why, ERRBUF_SIZE, "unknown pool %s", pool);
        for (uint32_t p = 0; p < plane->config->pool_count; p++) {
            if (strcmp(plane->config->pools[p].name, pool) == 0)
                snprintf(why, ERRBUF_SIZE, "pool %s has no server %s", pool, member);
        }
        return ERROR_NOT_FOUND;
    }
    bool *drained = &plane->marks.slots[slot].drained;
    *changed = drain != *drained;
    if (!*changed)
        return ERROR_NONE;
    *drained = drain;
    enum error error = plane_publish(plane, plane->config, plane->tables->revision + 1, why);
    if (error)
        *drained = !drain;
    return error;
}

void plane_hear_health(struct plane *plane, struct health_report *report)
{
    uint32_t before = report->changed;
    marks_hear_health(&plane->marks, report);
    plane->health_changed |= report->changed != before;
    plane->health_changed |= marks_review_health(&plane->marks, plane->config);
    follow_shares(plane, clock_monotonic_ns());
}

const struct health_table *plane_health(const struct plane *plane)
{
    return &plane->marks.health;
}

bool plane_is_down(const struct plane *plane, const char *pool, const char *member)
{
    return health_is_down(&plane->marks.health, marks_find(&plane->marks, pool, member));
}
