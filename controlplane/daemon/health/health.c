#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/edit/found.h"
#include "base/config/lenient.h"
#include "base/config/origins.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "controlplane/daemon/health/health_priv.h"

#define RETRY_NS     (500ull * NANOSECONDS_PER_MILLISECOND)
#define ALL_NS       (60ull * NANOSECONDS_PER_SECOND) // the data plane is told all again
#define HEARTBEAT_NS (500ull * NANOSECONDS_PER_MILLISECOND)
#define BEGINS_MAX   8u   // checks in a turn: others of the loop wait for its end
#define SERVERS_MAX  500u // in a request, which a socket takes at once

// The server keeps its state, and is checked again after its interval.
static void skip_for_shortage(struct health *health, uint64_t key, const char *why)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING,
                "health check skipped: this machine is short of ports, descriptors or memory",
                LOG_STRING("why", why),
                LOG_STRING("remedy", "check net.ipv4.ip_local_port_range, and the limits of "
                                     "weir-controlplane"));
    health->checks[HEALTH_SHORTAGE]++;
    targets_skip(health->targets, key, NULL, health->now_ns);
}

// Checks may leave through a punt interface, which exists only while the data plane runs. Their
// failures then say nothing about the servers.
static bool lacks_punt_interfaces(const struct health *health)
{
    for (uint32_t i = 0; !health->client && health->config && i < health->config->port_count; i++) {
        if (health->config->ports[i].punt.interface[0])
            return true;
    }
    return false;
}

// A timeout says nothing about a server whose replies the data plane has dropped meanwhile.
static bool skip_for_drops(struct health *health, uint64_t key, const char *why)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    static const char reason[] =
        "this node dropped the reply: see weirctl show drops and punt.rate";
    if (key >= VIP_PROBES_MAX || !why || !strstr(why, "timed out") ||
        health_dropped_replies(health, health->vip_probes[key].id) <= health->vip_probes[key].drops)
        return false;
    log_limited(&limit, LOG_WARNING, "health check skipped", LOG_STRING("why", reason));
    health->checks[HEALTH_SHORTAGE]++;
    targets_skip(health->targets, key, reason, health->now_ns);
    return true;
}

static void is_checked(void *context, uint64_t key, const char *why, bool is_shortage,
                       uint64_t took_ns)
{
    struct health *health = context;
    if (targets_fall_back(health->targets, key, why, health->now_ns) ||
        skip_for_drops(health, key, why))
        return;
    if (is_shortage) {
        skip_for_shortage(health, key, why);
        return;
    }
    health->checks[why ? HEALTH_FAILED : HEALTH_PASSED]++;
    histogram_add((uint64_t *)&health->durations, took_ns);
    if (!why || !lacks_punt_interfaces(health)) {
        targets_note_reply(health->targets, key, probes_had_reply(health->probes));
        targets_judge(health->targets, key, probes_result(health->probes), why, health->now_ns);
        return;
    }
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    log_limited(
        &limit, LOG_INFO,
        "failed health checks are ignored until the data plane and its punt interfaces return",
        LOG_STRING("why", why));
    targets_skip(health->targets, key, NULL, health->now_ns);
}

static bool watch(const struct health *health, int fd)
{
    struct epoll_event event = {.events = EPOLLIN};
    return fd >= 0 && shortage_check("add to an epoll",
                                     epoll_ctl(health->epoll_fd, EPOLL_CTL_ADD, fd, &event)) == 0;
}

enum error health_create(const struct health_options *options, struct health **health)
{
    struct health *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->options = *options;
    made->epoll_fd = shortage_check("create an epoll", epoll_create1(EPOLL_CLOEXEC));
    made->timer_fd = shortage_check("create a timer",
                                    timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
    uint64_t seed = random_os_u64();
    enum error error = targets_create(options->name, seed, clock_monotonic_ns(), &made->targets);
    if (!error)
        error = probes_create(is_checked, made, &made->probes);
    if (!error && (!watch(made, made->timer_fd) || !watch(made, probes_fd(made->probes))))
        error = ERROR_SYSTEM;
    if (error) {
        health_destroy(made);
        return error;
    }
    health_wake(made);
    *health = made;
    return ERROR_NONE;
}

void health_destroy(struct health *health)
{
    if (!health)
        return;
    health_hints_end(health);
    ipc_client_close(health->client);
    probes_destroy(health->probes);
    targets_destroy(health->targets);
    config_destroy(health->config);
    close(health->timer_fd);
    close(health->epoll_fd);
    free(health);
}

int health_fd(const struct health *health)
{
    return health->epoll_fd;
}

static void wake_at(const struct health *health, uint64_t due_ns)
{
    const struct itimerspec when = {
        .it_value = {.tv_sec = (time_t)(due_ns / NANOSECONDS_PER_SECOND),
                     .tv_nsec = (long)(due_ns % NANOSECONDS_PER_SECOND)}};
    timerfd_settime(health->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
}

void health_wake(struct health *health)
{
    wake_at(health, 1); // zero would stop it
}

// ---- What the data plane runs, and what it is told.

static void part(struct health *health, uint64_t now_ns)
{
    ipc_client_close(health->client);
    health->client = NULL;
    health->asked = HEALTH_ASKED_NOTHING;
    health->own_revision = 0;
    health->retry_ns = now_ns + RETRY_NS;
}

static void meet(struct health *health, uint64_t now_ns)
{
    char why[ERRBUF_SIZE];
    if (now_ns < health->retry_ns)
        return;
    if (ipc_client_open(health->options.socket, &health->client, why, sizeof(why)) != ERROR_NONE)
        health->client = NULL; // which plane.c tells
    if (!health->client || !watch(health, ipc_client_fd(health->client))) {
        part(health, now_ns);
        return;
    }
    health->has_config = health->refuses = false; // it may be another one
    health->versions = (struct health_versions){.config = 0};
}

static struct health_versions versions_of(const json_t *result)
{
    return (struct health_versions){.config = get_integer(result, "config_version"),
                                    .hosts = get_integer(result, "hosts_version")};
}

static uint32_t find_addresses(const void *hosts, const char *host, struct ip_address *out)
{
    const json_t *addresses = json_object_get(hosts, host);
    uint32_t count = 0;
    for (size_t i = 0; i < json_array_size(addresses) && count < TARGETS_ADDRESSES_MAX; i++) {
        const char *text = json_string_value(json_array_get(addresses, i));
        count += text && ip_parse(text, &out[count]) == ERROR_NONE;
    }
    return count;
}

static uint16_t find_id(const void *ids, const char *pool, const char *server)
{
    return (uint16_t)get_unsigned(json_object_get(ids, pool), server);
}

static enum error read_config(struct health *health, const json_t *result)
{
    const json_t *text = json_object_get(result, "text");
    const char *node = get_text(result, "node");
    const json_t *secrets = json_object_get(result, "secrets");
    // The data plane may be of an earlier release.
    struct config *config = text ? config_read_lenient(span_of_json(text), node, secrets) : NULL;
    if (text && !config)
        return ERROR_INVALID;
    config_destroy(health->config);
    health->config = config;
    return ERROR_NONE;
}

// The targets point into the lists that this replaces, so the caller releases the result after
// them.
static struct server_list **take_discovered(struct config *config, const json_t *groups)
{
    struct server_list **replaced =
        memory_need((json_object_size(groups) + 1) * sizeof(struct server_list *));
    uint32_t count = 0;
    for (uint32_t i = 0; config && i < config_group_count(config); i++) {
        const json_t *servers = json_object_get(groups, config_group_at(config, i).name);
        if (!servers || count == json_object_size(groups))
            continue;
        uint32_t found_count;
        struct config_found *found = config_found_from_json(servers, &found_count);
        struct server_list *list =
            server_list_create(config, i, found, found_count, &(struct config_skipped){0});
        CHECK(found && list);
        free(found);
        replaced[count] = config_swap_servers(config, i, list);
        count += replaced[count] != NULL;
    }
    replaced[count] = NULL;
    return replaced;
}

static void take_config(struct health *health, const json_t *result, uint64_t now_ns)
{
    const struct targets_hosts hosts = {.find = find_addresses,
                                        .context = json_object_get(result, "hosts"),
                                        .fallbacks = json_object_get(result, "fallbacks"),
                                        .find_id = find_id,
                                        .ids = json_object_get(result, "via_vip_ids")};
    struct health_versions versions = versions_of(result);
    bool same = versions.config != 0 && versions.config == health->versions.config;
    enum error error = same ? ERROR_NONE : read_config(health, result);
    if (!error) {
        struct server_list **replaced =
            take_discovered(health->config, json_object_get(result, "discovered"));
        error = targets_use(health->targets, health->config, &hosts, now_ns);
        CHECK(!error || !replaced[0]);
        for (struct server_list **list = replaced; *list; list++)
            server_list_release(*list);
        free((void *)replaced);
        if (!error && health->config)
            config_hold(health->config); // for the targets
    }
    if (error)
        log_warning("cannot load the data plane's configuration: still checking the previous "
                    "servers",
                    LOG_STRING("why", error_text(error)));
    if (!hosts.context && health->config)
        log_warning("the data plane is too old to report the addresses of host names: servers that "
                    "have a host name are not checked",
                    LOG_STRING("remedy", "restart weir-dataplane with this version"));
    struct plane_view plane = plane_view(health->options.plane);
    health_hints_begin(health, &plane);
    health->versions = versions;
    health->own_revision = health->revision;
    health->has_config = true;
    health->tells_all = true;
    health->tells_at = 0;
    health->all_ns = 0;
    health->heartbeat_ns = 0;
}

static void take_reply(struct health *health, uint64_t now_ns)
{
    json_t *reply;
    enum error error = ipc_client_take(health->client, &reply, NULL);
    if (error == ERROR_EMPTY)
        return;
    if (error) {
        part(health, now_ns);
        return;
    }
    const json_t *refusal = json_object_get(reply, "error");
    if (health->asked == HEALTH_ASKED_CONFIG && !refusal)
        take_config(health, json_object_get(reply, "result"), now_ns);
    if (refusal) {
        static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
        const char *why = get_text(refusal, "message");
        log_limited(&limit, LOG_WARNING, "health check results not delivered to the data plane",
                    LOG_STRING("why", why ? why : ""));
        health->refuses = true;
        if (!health->has_config)
            part(health, now_ns); // and asks anew after a while
    } else if (health->asked == HEALTH_ASKED_VERDICTS) {
        struct health_versions versions = versions_of(json_object_get(reply, "result"));
        health->has_config &=
            versions.config == health->versions.config && versions.hosts == health->versions.hosts;
        if (health->change_ns != 0)
            histogram_add((uint64_t *)&health->transitions, now_ns - health->change_ns);
    }
    health->asked = HEALTH_ASKED_NOTHING;
    json_decref(reply);
}

static json_t *verdicts_of_vips(const struct vip_round *round)
{
    static const char letters[] = {[HEALTH_UNKNOWN] = '?', [HEALTH_UP] = 'u', [HEALTH_DOWN] = 'd'};
    char text[CONFIG_VIPS_MAX] = "";
    for (uint32_t i = 0; i < round->count; i++)
        text[i] = letters[round->checks[i].judge.state];
    return json_stringn(text, round->count);
}

// Returns how much of SERVERS_MAX the entry takes.
static uint32_t add_verdict(const struct target *target, json_t *up, json_t *down)
{
    json_t *server = json_pack("{s:s, s:s}", "pool", target->pool, "member", target->member);
    char address[IP_TEXT_SIZE];
    if (target->at.host)
        json_object_set_new(server, "address",
                            json_string(ip_format(&target->at.address, address)));
    if (target->verdict == HEALTH_DOWN)
        json_object_set_new(server, "why", ipc_text(target->reason));
    if (target->verdict == HEALTH_DOWN && target->is_busy)
        json_object_set_new(server, "busy", json_true());
    if (target->round.config)
        json_object_set_new(server, "vips", verdicts_of_vips(&target->round));
    json_array_append_new(target->verdict == HEALTH_DOWN ? down : up, server);
    return 1 + target->round.count / 128;
}

static void log_change(const struct target *target)
{
    static struct log_limit limit = LOG_LIMIT(100, 10ull * NANOSECONDS_PER_SECOND);
    char address[HEALTH_ADDRESS_SIZE];
    if (target->is_quiet)
        return;
    health_format_address(target, address);
    if (target->verdict == HEALTH_DOWN)
        log_limited(&limit, LOG_WARNING, "server is down", LOG_STRING("pool", target->pool),
                    LOG_STRING("member", target->member), LOG_STRING("address", address),
                    LOG_STRING("why", target->reason));
    else
        log_limited(&limit, LOG_INFO, "server is up", LOG_STRING("pool", target->pool),
                    LOG_STRING("member", target->member), LOG_STRING("address", address));
}

// While nobody is there to be told.
static void log_changes(struct health *health)
{
    for (const struct target *target; (target = targets_changed(health->targets));)
        log_change(target);
}

// What has changed since it was told last.
static void collect_changes(struct health *health, json_t *up, json_t *down)
{
    const struct target *target;
    uint32_t used = 0;
    while (used < SERVERS_MAX && (target = targets_changed(health->targets))) {
        if (health->change_ns == 0 && !target->is_quiet)
            health->change_ns = target->since_ns;
        log_change(target);
        used += add_verdict(target, up, down);
    }
}

// Collects the next part of a report of all verdicts. Returns true if it is the last part and the
// report is complete, so that every server which it does not name is unchecked and may be used.
static bool collect_all(struct health *health, json_t *up, json_t *down)
{
    uint32_t count;
    const struct target *all = targets_all(health->targets, &count);
    for (uint32_t used = 0; health->tells_at < count && used < SERVERS_MAX; health->tells_at++) {
        if (all[health->tells_at].verdict != HEALTH_UNKNOWN)
            used += add_verdict(&all[health->tells_at], up, down);
    }
    health->tells_all = health->tells_at < count;
    return !health->tells_all && targets_all_known(health->targets);
}

static enum error ask(struct health *health, const char *method, json_t *arguments,
                      enum health_asked asked)
{
    enum error error = ipc_client_ask(health->client, method, arguments);
    json_decref(arguments);
    health->asked = asked;
    return error;
}

static enum error tell_verdicts(struct health *health, uint64_t now_ns)
{
    json_t *up = json_array(), *down = json_array();
    bool all = false;
    health->change_ns = 0;
    if (now_ns >= health->all_ns && targets_all_known(health->targets) && !health->tells_all) {
        health->tells_all = true;
        health->tells_at = 0;
    }
    if (health->tells_all)
        all = collect_all(health, up, down);
    else
        collect_changes(health, up, down);
    if (all)
        health->all_ns = now_ns + ALL_NS;
    if (!all && json_array_size(up) + json_array_size(down) == 0 && now_ns < health->heartbeat_ns) {
        json_decref(up);
        json_decref(down);
        return ERROR_NONE;
    }
    json_t *arguments = json_pack("{s:b, s:b, s:o, s:o, s:I, s:I}", "all", all, "more",
                                  health->tells_all, "up", up, "down", down, "config_version",
                                  health->versions.config, "hosts_version", health->versions.hosts);
    health->heartbeat_ns = now_ns + HEARTBEAT_NS;
    return ask(health, "health", arguments, HEALTH_ASKED_VERDICTS);
}

// Asks what is next, if anything is.
static void speak(struct health *health, const struct plane_view *plane, uint64_t now_ns)
{
    enum error error = ERROR_NONE;
    if (health->client &&
        (!health->has_config || (plane->up && plane->revision != health->revision))) {
        health->revision = plane->revision;
        error =
            ask(health, "show.checked",
                json_pack("{s:I}", "config_version", health->versions.config), HEALTH_ASKED_CONFIG);
    } else if (!health->client || health->refuses) {
        log_changes(health);
    } else {
        error = tell_verdicts(health, now_ns);
    }
    if (error)
        part(health, now_ns);
}

static void turn_plane(struct health *health, uint64_t now_ns)
{
    struct plane_view plane = plane_view(health->options.plane);
    if (!health->client && plane.up)
        meet(health, now_ns);
    do {
        if (health->client)
            take_reply(health, now_ns); // which sends the request first
        if (health->asked == HEALTH_ASKED_NOTHING)
            speak(health, &plane, now_ns);
        else
            break; // the reply will wake us
    } while (health->asked != HEALTH_ASKED_NOTHING);
}

// ---- The loop.

// `request` has its `key`, `at` and `via`.
static void begin_probe(struct health *health, const struct target *target,
                        struct probe_request *request)
{
    request->pool = target->pool;
    request->member = target->member;
    request->how = target->how;
    request->connections = target->connections;
    request->certificate = target->certificate;
    request->proxy_header = target->proxy_header;
    request->is_up = target->verdict == HEALTH_UP;
    enum error error = probes_begin(health->probes, request, health->now_ns);
    if (error)
        skip_for_shortage(health, request->key,
                          error == ERROR_SYSTEM ? strerror(errno) : error_text(error));
}

// Probes via VIPs wait for the data plane, because the IDs of their servers may have changed.
static void open_lanes(struct health *health, uint64_t now_ns)
{
    const uint32_t lanes = probes_open_lanes(health->probes, now_ns);
    targets_open_lanes(health->targets, lanes, health->client && health->has_config ? lanes : 0);
}

// Returns false if no due check can begin.
static bool begin_check(struct health *health, uint64_t now_ns)
{
    struct probe_request request;
    open_lanes(health, now_ns);
    const struct target *target = targets_due_via_vip(health->targets, &request, now_ns);
    if (target) {
        health->vip_probes[request.key] = (struct health_vip_probe){
            .id = request.via.id, .drops = health_dropped_replies(health, request.via.id)};
        begin_probe(health, target, &request);
        return true;
    }
    target = targets_due(health->targets);
    if (target && target->unresolved) {
        health->checks[HEALTH_UNRESOLVED]++;
        targets_skip(health->targets, target->key, "host name has no address", now_ns);
    } else if (target) {
        request = (struct probe_request){.key = target->key, .at = target->at};
        if (target->checks_fallback)
            request.at.address = target->fallback;
        begin_probe(health, target, &request);
    }
    return target != NULL;
}

uint64_t health_config_version(const struct health *health)
{
    return (uint64_t)health->versions.config;
}

bool health_catch_up(struct health *health)
{
    const struct plane_view plane = plane_view(health->options.plane);
    const bool is_behind = plane.up && plane.revision != health->own_revision;
    if (is_behind)
        health_wake(health);
    return is_behind;
}

void health_ask_again(struct health *health)
{
    health->has_config = false;
    health_wake(health);
}

void health_turn(struct health *health, uint64_t now_ns)
{
    health->now_ns = now_ns;
    struct plane_view plane = plane_view(health->options.plane);
    uint64_t look_ns = health_hints_look(health, &plane);
    targets_turn(health->targets, now_ns);
    for (uint32_t i = 0; i < BEGINS_MAX && begin_check(health, now_ns); i++)
        ;
    uint64_t probes_ns = probes_turn(health->probes, now_ns);
    turn_plane(health, now_ns);
    struct span message = targets_tell(health->targets, now_ns);
    if (message.size > 0)
        cluster_tell(health->options.cluster, message);
    open_lanes(health, now_ns);
    uint64_t due_ns = targets_turn(health->targets, now_ns);
    due_ns = look_ns < due_ns ? look_ns : due_ns;
    if (health->asked == HEALTH_ASKED_NOTHING && !health->refuses && (health->client || plane.up)) {
        uint64_t speak_ns = health->client ? health->heartbeat_ns : health->retry_ns;
        due_ns = speak_ns < due_ns ? speak_ns : due_ns;
    }
    wake_at(health, probes_ns < due_ns ? probes_ns : due_ns);
}

void health_hear(struct health *health, const char *member, struct span message, uint64_t now_ns)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    if (targets_hear(health->targets, member, message, now_ns) != ERROR_NONE) {
        health->malformed++;
        log_limited(&limit, LOG_WARNING,
                    "malformed health message from a peer: run the same weir-controlplane version "
                    "on all nodes",
                    LOG_STRING("member", member));
    }
    health_wake(health);
}
