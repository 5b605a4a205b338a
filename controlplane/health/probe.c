#include "controlplane/health/probe_priv.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "base/transport/socket/liveness.h"
#include "controlplane/health/judge.h"

#define EVENTS_MAX 16 // in a turn: others of the loop wait for its end

// Extend the default timeout. HTTPS needs up to 4 round trips, a PostgreSQL login over TLS 7.
#define TIMEOUT_TRIPS 8u

enum error probes_create(probes_done *done, void *context, struct probes **probes)
{
    struct probes *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    descriptor_account_init(&made->descriptors);
    made->done = done;
    made->context = context;
    made->epoll_fd = shortage_check("create an epoll", epoll_create1(EPOLL_CLOEXEC));
    for (uint32_t i = 0; i < PROBES_MAX; i++)
        made->all[i] =
            (struct probe){.probes = made, .process_fd = -1, .output_fd = -1, .socket_fd = -1};
    for (uint32_t i = 0; i < PROBE_GROUPS; i++)
        made->groups[i] = (struct probe_group){.probes = made, .due_ns = UINT64_MAX};
    enum error error = made->epoll_fd < 0 ? ERROR_SYSTEM : ERROR_NONE;
    if (error)
        probes_destroy(made);
    else
        *probes = made;
    return error;
}

// A script has a pipe and a pidfd.
static void count_descriptors(struct probes *probes)
{
    descriptor_account_set(&probes->descriptors, probes->under_way + probes->scripts, 0);
}

static void clear(struct probe *probe)
{
    if (probe->driver)
        probe->driver->clear(probe);
    probe->probes->under_way -= probe->check != CONFIG_HEALTH_NONE;
    probe->probes->in_lane[probe->lane] -= probe->check != CONFIG_HEALTH_NONE;
    probe->probes->scripts -= probe->check == CONFIG_HEALTH_SCRIPT;
    count_descriptors(probe->probes);
    probe->check = CONFIG_HEALTH_NONE;
    probe->driver = NULL;
}

void probes_destroy(struct probes *probes)
{
    if (!probes)
        return;
    for (uint32_t i = 0; i < PROBES_MAX; i++)
        clear(&probes->all[i]);
    probe_curl_fini(probes);
    descriptor_account_fini(&probes->descriptors);
    if (probes->epoll_fd >= 0)
        close(probes->epoll_fd);
    free(probes);
}

void probe_end(struct probe *probe, const char *why, uint64_t now_ns)
{
    struct probes *probes = probe->probes;
    char words[PROBE_WHY_SIZE];
    if (probe->via.is_set && probe_is_local(&probe->address))
        why = PROBE_VIP_IS_LOCAL;
    if (why) // which may be the place's own
        snprintf(words, sizeof(words), "%s", why);
    probes->result = probe->result;
    probes->had_reply = probe->has_replied;
    clear(probe);
    probes->done(probes->context, probe->key, why ? words : NULL, probe->is_shortage,
                 now_ns - probe->began_ns);
}

// Without a TCP handshake there is no round trip, so a server that is gone gets no extra time.
bool probe_is_late(struct probe *probe, int fd, uint64_t now_ns)
{
    if (probe->may_extend && now_ns >= probe->began_ns + probe->timeout_ns) {
        probe->may_extend = false;
        probe->timeout_ns +=
            TIMEOUT_TRIPS * (socket_round_trip_us(fd) / 1000ULL) * NANOSECONDS_PER_MILLISECOND;
    }
    return now_ns >= probe->began_ns + probe->timeout_ns;
}

void probe_end_timed_out(struct probe *probe, uint64_t now_ns)
{
    char why[PROBE_WHY_SIZE];
    snprintf(why, sizeof(why), "timed out after %" PRIu64 " ms",
             probe->timeout_ns / NANOSECONDS_PER_MILLISECOND);
    probe_end(probe, why, now_ns);
}

const char *probe_host_name(const struct probe_request *request, const char *fallback)
{
    if (request->how->host)
        return request->how->host;
    if (request->connections && request->connections->host)
        return request->connections->host;
    return request->at.host ? request->at.host : fallback;
}

bool probe_watch(const struct probe *probe, int fd, uint32_t events)
{
    int epoll_fd = probe->probes->epoll_fd;
    struct epoll_event event = {
        .events = events,
        .data.u64 = probe_event_data(PROBE_SOURCE_OWN, (uint32_t)(probe - probe->probes->all))};
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ||
           (errno == EEXIST && epoll_ctl(epoll_fd, EPOLL_CTL_MOD, fd, &event) == 0);
}

// Returns the time until which a check counts for PROBES_TLS_MAX, or 0.
static uint64_t handshake_until_ns(const struct probe *probe)
{
    return probe_uses_tls(probe->check)
               ? probe->began_ns + ((uint64_t)PROBES_TLS_MS * NANOSECONDS_PER_MILLISECOND)
               : 0;
}

uint32_t probes_open_lanes(const struct probes *probes, uint64_t now_ns)
{
    const uint64_t room = descriptors_room(&probes->descriptors, DESCRIPTORS_BACKGROUND);
    const uint64_t places = MAX(1, MIN(PROBES_MAX, probes->under_way + MIN(room, PROBES_MAX)));
    if (probes->under_way >= places)
        return 0;
    uint32_t not_up = 0, handshakes = 0, lanes = 0;
    for (uint32_t lane = 0; lane < PROBE_LANES; lane++)
        not_up += lane & PROBE_LANE_NOT_UP ? probes->in_lane[lane] : 0;
    const struct probe *probe = probes->all;
    for (uint32_t left = probes->under_way; left > 0; probe++) {
        left -= probe->check != CONFIG_HEALTH_NONE;
        handshakes += now_ns < handshake_until_ns(probe);
    }
    for (uint32_t lane = 0; lane < PROBE_LANES; lane++) {
        bool is_full = (lane & PROBE_LANE_TLS && handshakes >= PROBES_TLS_MAX) ||
                       (lane & PROBE_LANE_SCRIPT && probes->scripts >= PROBES_SCRIPTS_MAX);
        if (lane & PROBE_LANE_NOT_UP)
            is_full |=
                not_up >= MAX(1, places / 2) ||
                (lane & PROBE_LANE_SCRIPT && probes->in_lane[lane] >= PROBES_SCRIPTS_MAX / 2);
        lanes |= (uint32_t)!is_full << lane;
    }
    return lanes;
}

enum error probes_begin(struct probes *probes, const struct probe_request *request, uint64_t now_ns)
{
    enum config_health_check check = request->how->check;
    CHECK(probes->under_way < PROBES_MAX);
    struct probe *probe = probes->all;
    while (probe->check != CONFIG_HEALTH_NONE)
        probe++;
    probe->check = check;
    probe->driver = check_type_of(check)->driver;
    if (probe->driver == &probe_curl_driver && probe_uses_cgi(request))
        probe->driver = &probe_socket_driver;
    probe->result = NULL;
    probe->key = request->key;
    probe->address = request->at.address;
    probe->via = request->via;
    probe->is_shortage = probe->has_replied = false;
    probe->socket_error = 0;
    probe->began_ns = now_ns;
    probe->may_extend = request->how->timeout_ns == 0;
    probe->timeout_ns = judge_timeout_ns(request->how);
    probes->under_way++;
    probe->lane = probe_lane(check, request->is_up);
    probes->in_lane[probe->lane]++;
    probes->scripts += check == CONFIG_HEALTH_SCRIPT;
    count_descriptors(probes);
    enum error error = probe->driver->begin(probe, request);
    int number = errno;
    if (error)
        clear(probe);
    errno = number;
    return error;
}

const void *probes_result(const struct probes *probes)
{
    return probes->result;
}

bool probes_had_reply(const struct probes *probes)
{
    return probes->had_reply;
}

int probes_fd(const struct probes *probes)
{
    return probes->epoll_fd;
}

// An earlier event of the same turn may have ended the check.
static void turn_own(struct probe *probe, uint64_t now_ns)
{
    if (probe->driver)
        probe->driver->turn(probe, now_ns);
}

static uint64_t deadline_ns(const struct probe *probe)
{
    return probe->driver ? probe->driver->deadline_ns(probe) : UINT64_MAX;
}

uint64_t probes_turn(struct probes *probes, uint64_t now_ns)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(probes->epoll_fd, events, EVENTS_MAX, 0);
    for (int i = 0; i < count; i++) {
        uint32_t source = (uint32_t)(events[i].data.u64 >> 32);
        uint32_t number = (uint32_t)events[i].data.u64;
        if (source == PROBE_SOURCE_OWN)
            turn_own(&probes->all[number], now_ns);
        else
            probe_curl_turn(&probes->groups[source], (int)number, events[i].events, now_ns);
    }
    uint64_t due_ns = UINT64_MAX;
    for (struct probe_group *group = probes->groups; group < probes->groups + PROBE_GROUPS;
         group++) {
        if (now_ns >= group->due_ns)
            probe_curl_turn(group, CURL_SOCKET_TIMEOUT, 0, now_ns);
        due_ns = group->due_ns < due_ns ? group->due_ns : due_ns;
    }
    struct probe *probe = probes->all;
    for (uint32_t left = probes->under_way; left > 0; probe++) {
        left -= probe->check != CONFIG_HEALTH_NONE;
        if (now_ns >= deadline_ns(probe))
            turn_own(probe, now_ns);
        due_ns = deadline_ns(probe) < due_ns ? deadline_ns(probe) : due_ns;
        if (now_ns < handshake_until_ns(probe)) // a lane may open then
            due_ns = MIN(due_ns, handshake_until_ns(probe));
    }
    return due_ns;
}

struct probes_counts probes_counts(const struct probes *probes)
{
    return probes->counts;
}
