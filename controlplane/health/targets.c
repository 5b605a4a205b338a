#include "controlplane/health/targets_priv.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/containers/container.h"
#include "base/hash/siphash.h"
#include "base/os/clock.h"

#define TICK_NS  ((uint64_t)NANOSECONDS_PER_MILLISECOND)
#define SIGN_NS  (1ull * NANOSECONDS_PER_SECOND)  // of life, to the others
#define AWAY_NS  (7 * SIGN_NS / 2)                // who was not heard for so long
#define WHOLE_NS (10ull * NANOSECONDS_PER_SECOND) // from one whole message to the next
#define RELAXED  5u // intervals between checks of a target that three other nodes check
#define SELF     1u // our bit

#define VIP_GAP_NS (NANOSECONDS_PER_SECOND / VIA_VIP_PROBES_PER_SECOND)
#define VIP_BURST  16U

// A probe of a server with `via-vip`. It has no pointers, because it may outlast the configuration.
struct vip_probe {
    uint64_t target; // key; 0: a reload has made the result worthless
    struct ip_address address;
    uint16_t id;
    bool is_own_address;
    bool under_way;
};

// The checks that wait to begin.
struct due_queue {
    struct due_lane {
        struct target *first, *last;
        uint64_t delayed_ticket; // the latest ticket at a time when the lane was closed
    } lanes[PROBE_LANES];
    uint32_t open; // one bit per lane
};

struct member {
    char name[CONFIG_NAME_SIZE];
    uint64_t heard_ns;
};

struct targets {
    struct random random;
    struct config *config; // owned; NULL: none yet
    struct target *all;    // owned
    uint32_t count;
    uint32_t counts[HEALTH_DOWN + 1];
    uint32_t unresolved;                // targets
    void *states[CONFIG_HEALTH_CHECKS]; // owned; of the types of checks
    struct timer_wheel wheel;
    struct due_queue due, due_via_vip;
    uint64_t tickets, delayed; // checks so far that have become due, and that have had to wait
    struct vip_probe vip_probes[VIP_PROBES_MAX]; // by their keys
    uint32_t vip_probe_count;                    // under way
    uint32_t vip_servers;
    uint64_t vip_paced_ns; // when the probes so far would have begun at an even pace
    struct target *first_changed, **last_changed;
    struct member members[SHARE_MEMBERS_MAX]; // the first is this one
    uint64_t numbers[SHARE_MEMBERS_MAX];      // by which servers are shared
    uint32_t there;                           // bits of those that were heard lately
    struct news news, said;                   // what changed here; what was told last
    uint64_t sign_ns, whole_ns;               // when the others are told next
};

enum error targets_create(const char *name, uint64_t seed, uint64_t now_ns,
                          struct targets **targets)
{
    struct targets *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->random = random_from_seed(seed);
    timer_wheel_init(&made->wheel, TICK_NS, now_ns);
    made->last_changed = &made->first_changed;
    snprintf(made->members[0].name, CONFIG_NAME_SIZE, "%s", name);
    made->numbers[0] = siphash_text(0, name);
    made->there = SELF;
    made->due.open = made->due_via_vip.open = UINT32_MAX;
    for (enum config_health_check i = 0; i < CONFIG_HEALTH_CHECKS; i++) {
        if (check_type_of(i)->state_size == 0)
            continue;
        made->states[i] = calloc(1, check_type_of(i)->state_size);
        if (!made->states[i]) {
            targets_destroy(made);
            return ERROR_NO_MEMORY;
        }
        check_type_of(i)->init(made->states[i]);
    }
    *targets = made;
    return ERROR_NONE;
}

void targets_destroy(struct targets *targets)
{
    if (!targets)
        return;
    news_fini(&targets->news);
    news_fini(&targets->said);
    for (enum config_health_check i = 0; i < CONFIG_HEALTH_CHECKS; i++) {
        if (targets->states[i])
            check_type_of(i)->fini(targets->states[i]);
        free(targets->states[i]);
    }
    targets_free(targets->all, targets->count);
    config_destroy(targets->config);
    free(targets);
}

// ---- What is due, and what has changed.

static void is_due(struct timer *timer, uint64_t now_ns, void *context)
{
    struct targets *targets = context;
    struct target *target = CONTAINER_OF(timer, struct target, timer);
    if (target->ticket || target->under_way)
        return;
    target->ticket = ++targets->tickets;
    target->next_due = NULL;
    struct due_queue *queue = target->round.config ? &targets->due_via_vip : &targets->due;
    struct due_lane *lane =
        &queue->lanes[probe_lane(target->how->check, target->verdict == HEALTH_UP)];
    *(lane->first ? &lane->last->next_due : &lane->first) = target;
    lane->last = target;
}

// Returns the open lane whose first check has waited longest, or NULL.
static struct due_lane *next_lane(struct due_queue *queue)
{
    struct due_lane *next = NULL;
    for (uint32_t i = 0; i < PROBE_LANES; i++) {
        struct due_lane *lane = &queue->lanes[i];
        if (queue->open >> i & 1 && lane->first &&
            (!next || lane->first->ticket < next->first->ticket))
            next = lane;
    }
    return next;
}

static struct target *pop_due(struct targets *targets, struct due_lane *lane)
{
    struct target *target = lane->first;
    lane->first = target->next_due;
    targets->delayed += target->ticket <= lane->delayed_ticket;
    target->ticket = 0;
    return target;
}

void targets_open_lanes(struct targets *targets, uint32_t lanes, uint32_t lanes_via_vip)
{
    targets->due.open = lanes;
    targets->due_via_vip.open = lanes_via_vip;
    for (uint32_t i = 0; i < PROBE_LANES; i++) {
        if (!(lanes >> i & 1))
            targets->due.lanes[i].delayed_ticket = targets->due_via_vip.lanes[i].delayed_ticket =
                targets->tickets;
    }
}

uint64_t targets_delayed(const struct targets *targets)
{
    return targets->delayed;
}

const struct target *targets_due(struct targets *targets)
{
    struct due_lane *lane = next_lane(&targets->due);
    if (!lane)
        return NULL;
    lane->first->under_way = true;
    return pop_due(targets, lane);
}

void targets_note_change(struct targets *targets, struct target *target)
{
    target->is_quiet = false;
    if (target->is_changed)
        return;
    target->is_changed = true;
    target->next_changed = NULL;
    *targets->last_changed = target;
    targets->last_changed = &target->next_changed;
}

const struct target *targets_changed(struct targets *targets)
{
    struct target *target = targets->first_changed;
    if (!target)
        return NULL;
    targets->first_changed = target->next_changed;
    if (!targets->first_changed)
        targets->last_changed = &targets->first_changed;
    target->is_changed = false;
    return target;
}

void targets_check_at(struct targets *targets, struct target *target, uint64_t due_ns)
{
    target->due_ns = due_ns;
    timer_start(&targets->wheel, &target->timer, due_ns);
}

static void check_early(struct targets *targets, struct target *target, uint64_t due_ns)
{
    vip_round_hurry(&target->round, due_ns);
    targets_check_at(targets, target, due_ns);
}

// ---- Who checks, and what comes of it.

static void decide(struct targets *targets, struct target *target, uint64_t now_ns)
{
    enum health_state verdict = target->own.state;
    targets->counts[target->verdict]--;
    targets->counts[verdict]++;
    target->verdict = verdict;
    target->since_ns = now_ns;
    targets_note_change(targets, target);
}

static uint64_t pause_ns(struct targets *targets, const struct target *target,
                         const struct judge *judge, uint64_t now_ns)
{
    bool relaxed = !target->has_peers && !(target->checkers & SELF) && judge->against == 0 &&
                   target->verdict != HEALTH_UNKNOWN &&
                   share_verdict(target->states, target->checkers) == target->verdict;
    // While a server is down, the other nodes' news says nothing about its single VIP addresses.
    relaxed &= target->round.count <= 1 || target->verdict == HEALTH_UP;
    return judge_pause_ns(judge, target->how, &targets->random, now_ns) * (relaxed ? RELAXED : 1);
}

static void share(struct targets *targets, struct target *target, uint64_t now_ns)
{
    uint32_t before = target->checkers;
    target->checkers =
        share_checkers(target->key, targets->numbers, target->holders & targets->there);
    if (!(target->checkers & ~before & SELF) || target->under_way)
        return;
    uint64_t soon_ns = now_ns + judge_first_ns(target->how, &targets->random);
    if (before != 0 && soon_ns < target->due_ns) // this node replaces another checker
        check_early(targets, target, soon_ns);
}

static void share_all(struct targets *targets, uint64_t now_ns)
{
    for (uint32_t i = 0; i < targets->count; i++)
        share(targets, &targets->all[i], now_ns);
}

static void keep_reason(struct target *target, const char *reason)
{
    snprintf(target->reason, sizeof(target->reason), "%s", reason);
}

static struct news_entry own_entry(const struct target *target)
{
    struct news_entry entry = {.key = target->key, .state = target->own.state};
    if (entry.state == HEALTH_DOWN)
        memcpy(entry.reason, target->reason, sizeof(entry.reason) - 1);
    return entry;
}

// Publishes a change of `own.state`.
void targets_announce(struct targets *targets, struct target *target, uint64_t now_ns)
{
    const struct news_entry entry = own_entry(target);
    target->states[0] = (uint8_t)target->own.state;
    if ((targets->news.size == 0 && !news_start(&targets->news, false)) ||
        !news_add(&targets->news, &entry))
        targets->whole_ns = now_ns;
    decide(targets, target, now_ns);
}

// Ends a check. Returns NULL if none is under way for that key.
static struct target *end_check(struct targets *targets, uint64_t key)
{
    struct target *target = targets_find(targets->all, targets->count, key);
    if (!target || !target->under_way)
        return NULL;
    target->under_way = false;
    return target;
}

// libpq reports an errno only as text, and a script need not report it at all.
static bool may_be_unreachable(const struct target *target, const char *failure)
{
    return target->how->check == CONFIG_HEALTH_SCRIPT || strstr(failure, strerror(ECONNREFUSED)) ||
           strstr(failure, strerror(ENETUNREACH)) || strstr(failure, strerror(EHOSTUNREACH));
}

bool targets_fall_back(struct targets *targets, uint64_t key, const char *failure, uint64_t now_ns)
{
    struct target *target = targets_find(targets->all, targets->count, key);
    if (!target || !target->under_way || !target->has_fallback)
        return false;
    target->checks_fallback =
        !target->checks_fallback && failure && may_be_unreachable(target, failure);
    if (target->checks_fallback)
        targets_check_at(targets, end_check(targets, key), now_ns);
    return target->checks_fallback;
}

// ---- Probes via VIPs.

static void schedule_vips(struct targets *targets, struct target *target, uint64_t now_ns)
{
    uint64_t due_ns;
    if (!vip_round_next(&target->round, targets->vip_servers, &due_ns))
        return;
    if (due_ns <= now_ns)
        is_due(&target->timer, now_ns, targets);
    else
        targets_check_at(targets, target, due_ns);
}

// Returns when the next probe may begin.
static uint64_t vip_gate_ns(struct targets *targets)
{
    if (!next_lane(&targets->due_via_vip) || targets->vip_probe_count == VIP_PROBES_MAX)
        return UINT64_MAX;
    return targets->vip_paced_ns - MIN(targets->vip_paced_ns, (uint64_t)VIP_BURST * VIP_GAP_NS);
}

static void begin_vip_probe(struct targets *targets, struct target *target, struct vip_check *check,
                            struct probe_request *request, uint64_t now_ns)
{
    *request = (struct probe_request){.at = target->at};
    while (targets->vip_probes[request->key].under_way)
        request->key++;
    if (check->address) {
        request->at.address = *check->address;
        request->via =
            (struct probe_via){.is_set = true,
                               .id = target->round.id,
                               .source = *config_via_vip_source(targets->config, check->address)};
    }
    targets->vip_probes[request->key] = (struct vip_probe){.target = target->key,
                                                           .address = request->at.address,
                                                           .id = target->round.id,
                                                           .is_own_address = !check->address,
                                                           .under_way = true};
    targets->vip_probe_count++;
    targets->vip_paced_ns = MAX(targets->vip_paced_ns, now_ns) + VIP_GAP_NS;
    vip_round_begin(&target->round, check, targets->vip_servers, now_ns);
}

const struct target *targets_due_via_vip(struct targets *targets, struct probe_request *request,
                                         uint64_t now_ns)
{
    while (vip_gate_ns(targets) <= now_ns) {
        struct due_lane *lane = next_lane(&targets->due_via_vip), *rival = next_lane(&targets->due);
        if (rival && rival->first->ticket < lane->first->ticket)
            break;
        struct target *target = pop_due(targets, lane);
        uint64_t due_ns;
        struct vip_check *check = vip_round_next(&target->round, targets->vip_servers, &due_ns);
        if (due_ns <= now_ns)
            begin_vip_probe(targets, target, check, request, now_ns);
        schedule_vips(targets, target, now_ns);
        if (due_ns <= now_ns)
            return target;
    }
    return NULL;
}

// Returns NULL if a reload has removed the probe's server or address, or changed its path.
static struct vip_check *find_vip_check(struct targets *targets, const struct vip_probe *probe,
                                        struct target **target)
{
    *target = targets_find(targets->all, targets->count, probe->target);
    if (!*target || (*target)->round.id != probe->id)
        return NULL;
    return vip_round_find(&(*target)->round, probe->is_own_address ? NULL : &probe->address);
}

static bool is_vip_probe(const struct targets *targets, uint64_t key)
{
    return key < VIP_PROBES_MAX && targets->vip_probes[key].under_way;
}

static struct vip_check *end_vip_probe(struct targets *targets, uint64_t key,
                                       struct target **target)
{
    struct vip_check *check = find_vip_check(targets, &targets->vip_probes[key], target);
    targets->vip_probes[key] = (struct vip_probe){.under_way = false};
    targets->vip_probe_count--;
    if (check)
        check->under_way = false;
    return check;
}

static void summarize_vips(struct targets *targets, struct target *target, uint64_t now_ns)
{
    vip_round_explain(&target->round, target->reason);
    target->own.state = vip_round_verdict(&target->round, target->verdict);
    if (target->own.state != target->verdict)
        targets_announce(targets, target, now_ns);
}

static void judge_vip_probe(struct targets *targets, uint64_t key, const char *failure,
                            uint64_t now_ns)
{
    struct target *target;
    struct vip_check *check = end_vip_probe(targets, key, &target);
    if (!check)
        return;
    if (vip_round_take(&target->round, check, failure, now_ns) &&
        target->verdict != HEALTH_UNKNOWN && !target->is_changed) {
        targets_note_change(targets, target);
        target->is_quiet = true;
    }
    summarize_vips(targets, target, now_ns);
    if (check->address)
        check->due_ns = now_ns + pause_ns(targets, target, &check->judge, now_ns);
    schedule_vips(targets, target, now_ns);
}

// Connects the probes under way to a new configuration, which may also have removed a failing VIP.
static void adopt_vip_probes(struct targets *targets, uint64_t now_ns)
{
    struct target *target;
    for (size_t i = 0; i < VIP_PROBES_MAX; i++) {
        struct vip_check *check = find_vip_check(targets, &targets->vip_probes[i], &target);
        if (check)
            check->under_way = true;
        else
            targets->vip_probes[i].target = 0;
    }
    targets->vip_servers = 0;
    for (uint32_t i = 0; i < targets->count; i++) {
        target = &targets->all[i];
        if (!target->round.config)
            continue;
        targets->vip_servers++;
        summarize_vips(targets, target, now_ns);
        targets_check_at(targets, target, now_ns);
    }
}

// ---- Results.

void targets_judge(struct targets *targets, uint64_t key, const void *result, const char *failure,
                   uint64_t now_ns)
{
    if (is_vip_probe(targets, key)) {
        judge_vip_probe(targets, key, failure, now_ns);
        return;
    }
    struct target *target = end_check(targets, key);
    if (!target)
        return;
    if (failure)
        keep_reason(target, failure);
    if (result)
        check_type_of(target->how->check)->judge(targets, target, result, now_ns);
    else if (judge_take(&target->own, target->how, !failure))
        targets_announce(targets, target, now_ns);
    targets_check_at(targets, target, now_ns + pause_ns(targets, target, &target->own, now_ns));
}

void targets_note_reply(struct targets *targets, uint64_t key, bool has_replied)
{
    struct target *target = targets_find(targets->all, targets->count, key);
    if (target)
        target->has_replied = has_replied;
}

const struct config *targets_config(const struct targets *targets)
{
    return targets->config;
}

void *targets_state_of(struct targets *targets, enum config_health_check check)
{
    return targets->states[check];
}

void targets_skip(struct targets *targets, uint64_t key, const char *why, uint64_t now_ns)
{
    struct target *target = targets_find(targets->all, targets->count, key);
    struct vip_check *check =
        is_vip_probe(targets, key) ? end_vip_probe(targets, key, &target) : NULL;
    if (!target)
        return;
    const uint64_t due_ns = now_ns + target->how->interval_ns;
    target->under_way = false;
    if (check) {
        check->due_ns = due_ns;
        schedule_vips(targets, target, now_ns);
    } else {
        targets_check_at(targets, target, due_ns);
    }
    if (why && target->verdict != HEALTH_DOWN)
        keep_reason(target, why);
}

void targets_hint(struct targets *targets, const char *pool, const char *member, uint64_t now_ns)
{
    for (uint32_t i = 0; i < targets->count; i++) {
        struct target *target = &targets->all[i];
        if (strcmp(target->member, member) == 0 && strcmp(target->pool, pool) == 0)
            check_early(targets, target, now_ns);
    }
}

// ---- Another configuration.

// What is known of a server goes on with it.
static void keep(struct target *target, const struct target *before)
{
    target->verdict = before->verdict;
    target->since_ns = before->since_ns;
    memcpy(target->reason, before->reason, sizeof(target->reason));
    target->holders = before->holders;
    target->checkers = before->checkers;
    memcpy(target->states, before->states, sizeof(target->states));
    target->own = before->own;
    target->is_busy = before->is_busy;
    target->has_replied = before->has_replied;
    target->findings = before->findings;
    target->under_way = before->under_way;
    target->due_ns = before->due_ns;
    target->ticket = before->ticket;
    target->checks_fallback = before->checks_fallback && target->has_fallback;
    if (target->round.config)
        vip_round_keep(&target->round, &before->round);
}

// Lets the running targets of renamed servers be found by the keys of `config`.
static enum error follow_renames(struct targets *targets, const struct config *config)
{
    struct config_renames renames;
    if (!config || config == targets->config || targets->count == 0)
        return ERROR_NONE;
    enum error error = config_renames_init(&renames, targets->config, config);
    if (!error)
        targets_rename(targets->all, targets->count, &renames, targets->numbers[0]);
    config_renames_fini(&renames);
    return error;
}

static int compare_tickets(const void *one, const void *other)
{
    const uint64_t a = (*(struct target *const *)one)->ticket;
    const uint64_t b = (*(struct target *const *)other)->ticket;
    return (a > b) - (a < b);
}

// Fills the lanes again in the old order, or frequent changes would starve the last checks.
// `waiting` has space for all targets.
static void restore_due(struct targets *targets, struct target **waiting, uint64_t now_ns)
{
    size_t count = 0;
    for (uint32_t i = 0; i < PROBE_LANES; i++)
        targets->due.lanes[i].first = targets->due_via_vip.lanes[i].first = NULL;
    for (uint32_t i = 0; i < targets->count; i++) {
        if (targets->all[i].ticket)
            waiting[count++] = &targets->all[i];
    }
    qsort(waiting, count, sizeof(struct target *), compare_tickets);
    for (size_t i = 0; i < count; i++) {
        waiting[i]->ticket = 0;
        is_due(&waiting[i]->timer, now_ns, targets);
    }
}

enum error targets_use(struct targets *targets, struct config *config,
                       const struct targets_hosts *hosts, uint64_t now_ns)
{
    struct target *all;
    uint32_t count;
    enum error error = targets_read(config, hosts, targets->numbers[0], &all, &count);
    if (error)
        return error;
    struct target **waiting = calloc(count + 1, sizeof(struct target *));
    if ((error = waiting ? follow_renames(targets, config) : ERROR_NO_MEMORY)) {
        free(waiting);
        targets_free(all, count);
        return error;
    }
    timer_wheel_init(&targets->wheel, TICK_NS, now_ns);
    targets->first_changed = NULL;
    targets->last_changed = &targets->first_changed;
    memset(targets->counts, 0, sizeof(targets->counts));
    targets->unresolved = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct target *target = &all[i];
        const struct target *before = targets_find(targets->all, targets->count, target->key);
        timer_init(&target->timer, is_due);
        if (before) {
            keep(target, before);
        } else {
            target->since_ns = now_ns;
            target->due_ns = now_ns + judge_first_ns(target->how, &targets->random);
        }
        targets->unresolved += target->unresolved;
        target->holders |= SELF;
        targets->counts[target->verdict]++;
        if (!target->under_way && !target->ticket)
            targets_check_at(targets, target, target->due_ns);
    }
    for (enum config_health_check i = 0; i < CONFIG_HEALTH_CHECKS; i++) {
        if (check_type_of(i)->adopt)
            check_type_of(i)->adopt(targets, all, count);
    }
    targets_free(targets->all, targets->count);
    config_destroy(targets->config);
    targets->config = config;
    targets->all = all;
    targets->count = count;
    targets->whole_ns = now_ns;
    restore_due(targets, waiting, now_ns);
    free(waiting);
    adopt_vip_probes(targets, now_ns);
    share_all(targets, now_ns);
    return ERROR_NONE;
}

// ---- The others.

// Of who left, or was never there: a place for another one.
static uint32_t make_room(struct targets *targets, const char *name)
{
    uint32_t oldest = 1;
    for (uint32_t i = 1; i < SHARE_MEMBERS_MAX; i++) {
        if (targets->members[i].heard_ns < targets->members[oldest].heard_ns)
            oldest = i;
    }
    snprintf(targets->members[oldest].name, CONFIG_NAME_SIZE, "%s", name);
    targets->numbers[oldest] = siphash_text(0, name);
    targets->there &= ~(1u << oldest);
    for (uint32_t i = 0; i < targets->count; i++) {
        targets->all[i].holders &= ~(1u << oldest);
        targets->all[i].states[oldest] = HEALTH_UNKNOWN;
    }
    return oldest;
}

static uint32_t find_member(struct targets *targets, const char *name)
{
    for (uint32_t i = 1; i < SHARE_MEMBERS_MAX; i++) {
        if (strcmp(targets->members[i].name, name) == 0)
            return i;
    }
    return make_room(targets, name);
}

// Records another node's result. A change that contradicts ours triggers a check at once.
static void take_entry(struct targets *targets, uint32_t member, const struct news_entry *entry,
                       uint64_t now_ns)
{
    struct target *target = targets_find(targets->all, targets->count, entry->key);
    if (!target)
        return; // our node has no such server
    bool changed = target->states[member] != entry->state;
    target->holders |= 1u << member;
    target->states[member] = (uint8_t)entry->state;
    if (changed && entry->state != HEALTH_UNKNOWN && entry->state != target->own.state &&
        !target->under_way)
        check_early(targets, target, now_ns);
}

static void forget_holdings(struct targets *targets, uint32_t member)
{
    for (uint32_t i = 0; i < targets->count; i++)
        targets->all[i].holders &= ~(1u << member);
}

enum error targets_hear(struct targets *targets, const char *name, struct span message,
                        uint64_t now_ns)
{
    struct cursor cursor = cursor_of(message);
    struct news_entry entry;
    bool whole;
    if (!news_begin(&cursor, &whole))
        return ERROR_INVALID;
    uint32_t member = find_member(targets, name);
    bool is_new = !(targets->there >> member & 1);
    targets->members[member].heard_ns = now_ns;
    targets->there |= 1u << member;
    if (whole)
        forget_holdings(targets, member);
    while (news_next(&cursor, &entry))
        take_entry(targets, member, &entry, now_ns);
    if (is_new)
        targets->whole_ns = now_ns; // it may have heard nothing yet
    if (is_new || whole)
        share_all(targets, now_ns);
    return cursor_ok(&cursor) ? ERROR_NONE : ERROR_INVALID;
}

static bool write_whole(struct targets *targets)
{
    bool good = news_start(&targets->said, true);
    for (uint32_t i = 0; good && i < targets->count; i++) {
        const struct news_entry entry = own_entry(&targets->all[i]);
        good = news_add(&targets->said, &entry);
    }
    return good;
}

struct span targets_tell(struct targets *targets, uint64_t now_ns)
{
    bool good = true;
    if (now_ns >= targets->whole_ns) {
        good = write_whole(targets);
        targets->whole_ns = now_ns + WHOLE_NS;
        targets->news.size = 0;
    } else if (targets->news.size > 0) {
        struct news said = targets->said;
        targets->said = targets->news;
        targets->news = said;
        targets->news.size = 0;
    } else if (now_ns >= targets->sign_ns) {
        good = news_start(&targets->said, false);
    } else {
        return span_of(NULL, 0);
    }
    targets->sign_ns = now_ns + SIGN_NS;
    return span_of(targets->said.bytes, good ? targets->said.size : 0);
}

// What a member found before it was away says nothing when it is back.
static void forget_findings(struct targets *targets, uint32_t member)
{
    for (uint32_t i = 0; i < targets->count; i++)
        targets->all[i].states[member] = HEALTH_UNKNOWN;
}

static void miss_members(struct targets *targets, uint64_t now_ns)
{
    uint32_t before = targets->there;
    for (uint32_t i = 1; i < SHARE_MEMBERS_MAX; i++) {
        if (!(targets->there >> i & 1) || now_ns <= targets->members[i].heard_ns + AWAY_NS)
            continue;
        targets->there &= ~(1u << i);
        forget_findings(targets, i);
    }
    if (targets->there != before)
        share_all(targets, now_ns);
}

uint64_t targets_turn(struct targets *targets, uint64_t now_ns)
{
    miss_members(targets, now_ns);
    timer_wheel_advance(&targets->wheel, now_ns, targets);
    uint64_t due_ns = timer_wheel_idle_until_ns(&targets->wheel);
    due_ns = MIN(due_ns, MAX(vip_gate_ns(targets), now_ns));
    if (next_lane(&targets->due) || targets->news.size > 0)
        return now_ns;
    if (targets->whole_ns < due_ns)
        due_ns = targets->whole_ns;
    return targets->sign_ns < due_ns ? targets->sign_ns : due_ns;
}

const struct target *targets_all(const struct targets *targets, uint32_t *count)
{
    *count = targets->count;
    return targets->all;
}

bool targets_all_known(const struct targets *targets)
{
    return targets->counts[HEALTH_UNKNOWN] == targets->unresolved;
}

const uint32_t *targets_counts(const struct targets *targets)
{
    return targets->counts;
}

const char *targets_member(const struct targets *targets, uint32_t bit)
{
    return targets->members[bit].name;
}
