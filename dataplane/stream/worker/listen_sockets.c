#include "dataplane/stream/worker/listen_sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/config/model/listeners.h"
#include "base/log.h"
#include "base/memory.h"
#include "dataplane/stream/proxy/udp_protocol.h"

// The TCP or the UDP sockets of one listener.
struct socket_group {
    int *fds;       // the list is owned
    int *shares;    // owned, or NULL; `fds` by worker
    uint32_t count; // a multiple of the number of workers
    bool is_new;    // no worker has these sockets yet
};

struct listener_groups {
    struct socket_group stream, udp;
};

struct listen_sockets {
    const struct config *config; // borrowed
    uint32_t workers;
    struct proxy_sockets *of_worker; // owned; the result of listen_sockets_of_worker()
    struct listener_groups groups[]; // by listener
};

static const struct listener_groups *find_groups(const struct listen_sockets *sockets,
                                                 const struct config_endpoint *address)
{
    for (uint32_t i = 0; sockets && i < sockets->config->listener_count; i++) {
        if (config_same_endpoint(&sockets->config->listeners[i].address, address))
            return &sockets->groups[i];
    }
    return NULL;
}

static bool uses_port(const struct listen_sockets *sockets, uint16_t port)
{
    for (uint32_t i = 0; sockets && i < sockets->config->listener_count; i++) {
        if (sockets->config->listeners[i].address.port == port)
            return true;
    }
    return false;
}

static bool inherits_port(const struct streams_handover *inherited, uint16_t port)
{
    for (uint32_t i = 0; inherited && i < inherited->socket_count; i++) {
        if (socket_port(inherited->sockets[i]) == port)
            return true;
    }
    return false;
}

// The workers need SO_REUSEPORT, which also lets them join the sockets of another process. That is
// no error, because it allows a takeover without a gap. A probe cannot tell whose socket it meets,
// so it runs before the new sockets exist, and skips the ports that are already ours.
static void warn_of_shared_ports(const struct config *config, const struct listen_sockets *current,
                                 const struct streams_handover *inherited)
{
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        uint16_t port = listener->address.port;
        if (!uses_port(current, port) && socket_would_share(listener) &&
            !inherits_port(inherited, port))
            log_warning("another process listens on this port and takes some or all connections",
                        LOG_STRING("listener", listener->name), LOG_UINT("port", port),
                        LOG_STRING("remedy", "stop it; `weirctl doctor` names the process"));
    }
}

static enum error duplicate(int fd, int *copy, char *why)
{
    *copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (*copy >= 0)
        return ERROR_NONE;
    return error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM, "cannot duplicate a listening socket: %s",
                         strerror(errno));
}

// Takes the inherited sockets that have the listener's address, and binds the rest.
static enum error bind_group(const struct config_listener *listener, bool is_udp, uint32_t workers,
                             const struct streams_handover *inherited, struct socket_group *group,
                             char *why)
{
    struct offer {
        int *fds;
        uint32_t count;
    } offered = {.count = 0};
    if (inherited && is_udp)
        offered = (struct offer){inherited->udp_sockets, inherited->udp_socket_count};
    else if (inherited)
        offered = (struct offer){inherited->sockets, inherited->socket_count};
    *group = (struct socket_group){.fds = memory_need((offered.count + workers) * sizeof(int)),
                                   .is_new = true};
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < offered.count; i++) {
        if (!socket_is_bound_to(offered.fds[i], &listener->address))
            continue;
        fcntl(offered.fds[i], F_SETFD, FD_CLOEXEC);
        group->fds[group->count++] = offered.fds[i];
        offered.fds[i] = -1;
    }
    while (!error && (group->count == 0 || group->count % workers != 0)) {
        int *fd = &group->fds[group->count];
        if (is_udp)
            error = socket_bind_udp(listener, udp_protocol()->socket, fd, why);
        else if (listener->address.path && group->count > 0) // all workers share its one queue
            error = duplicate(group->fds[0], fd, why);
        else
            error = socket_bind(listener, false, fd, why);
        group->count += !error;
    }
    return error;
}

static struct socket_group keep_group(const struct socket_group *kept)
{
    size_t size = kept->count * sizeof(int);
    return (struct socket_group){.fds = memcpy(memory_need(size), kept->fds, size),
                                 .count = kept->count};
}

enum error listen_sockets_bind(const struct config *config, uint32_t workers,
                               const struct listen_sockets *current,
                               const struct streams_handover *inherited,
                               struct listen_sockets **sockets, char *why)
{
    uint32_t count = config->listener_count;
    struct listen_sockets *made = memory_need(sizeof(*made) + count * sizeof(made->groups[0]));
    *made = (struct listen_sockets){
        .config = config,
        .workers = workers,
        .of_worker = memory_need((count + 1) * sizeof(*made->of_worker)),
    };
    memset(made->groups, 0, count * sizeof(made->groups[0]));
    warn_of_shared_ports(config, current, inherited);
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        struct listener_groups *groups = &made->groups[i];
        const struct listener_groups *kept = find_groups(current, &listener->address);
        if (kept)
            groups->stream = keep_group(&kept->stream);
        else
            error = bind_group(listener, false, workers, inherited, &groups->stream, why);
        if (error || !config_listener_has_udp(listener))
            continue;
        if (!current && !inherited)
            socket_await_udp_port(listener);
        if (kept && kept->udp.count > 0)
            groups->udp = keep_group(&kept->udp);
        else
            error = bind_group(listener, true, workers, inherited, &groups->udp, why);
    }
    if (error)
        listen_sockets_cancel(made);
    else
        *sockets = made;
    return error;
}

enum error listen_sockets_listen(const struct listen_sockets *sockets, char *why)
{
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        const struct socket_group *group = &sockets->groups[i].stream;
        for (uint32_t j = 0; !error && group->is_new && j < group->count; j++)
            error = socket_start_listening(&sockets->config->listeners[i], group->fds[j], why);
    }
    return error;
}

// The kernel steers QUIC packets to the socket whose position is the worker's number. So worker w
// gets the sockets w, w + workers and so on, which are gathered in `shares`.
static struct proxy_descriptors share_of(struct socket_group *group, uint32_t worker,
                                         uint32_t workers)
{
    if (!group->is_new)
        return (struct proxy_descriptors){.count = 0};
    if (!group->shares)
        group->shares = memory_need(group->count * sizeof(int));
    uint32_t count = group->count / workers;
    int *share = &group->shares[(size_t)worker * count];
    for (uint32_t i = 0; i < count; i++)
        share[i] = group->fds[worker + (i * workers)];
    return (struct proxy_descriptors){.fds = share, .count = count};
}

const struct proxy_sockets *listen_sockets_of_worker(struct listen_sockets *sockets,
                                                     uint32_t worker)
{
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        struct listener_groups *groups = &sockets->groups[i];
        sockets->of_worker[i] =
            (struct proxy_sockets){.stream = share_of(&groups->stream, worker, sockets->workers),
                                   .udp = share_of(&groups->udp, worker, sockets->workers)};
    }
    return sockets->of_worker;
}

void listen_sockets_export(const struct listen_sockets *sockets, struct streams_handover *handover)
{
    size_t capacity = 1;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++)
        capacity += sockets->groups[i].stream.count + sockets->groups[i].udp.count;
    handover->sockets = memory_need(capacity * sizeof(int));
    handover->udp_sockets = memory_need(capacity * sizeof(int));
    handover->socket_count = handover->udp_socket_count = 0;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        const struct listener_groups *groups = &sockets->groups[i];
        uint32_t distinct = sockets->config->listeners[i].address.path ? 1 : groups->stream.count;
        for (uint32_t j = 0; j < distinct; j++)
            handover->sockets[handover->socket_count++] = groups->stream.fds[j];
        for (uint32_t j = 0; j < groups->udp.count; j++)
            handover->udp_sockets[handover->udp_socket_count++] = groups->udp.fds[j];
    }
}

static void close_if_new(const struct socket_group *group)
{
    for (uint32_t i = 0; group->is_new && i < group->count; i++)
        close(group->fds[i]);
}

void listen_sockets_cancel(struct listen_sockets *sockets)
{
    for (uint32_t i = 0; sockets && i < sockets->config->listener_count; i++) {
        close_if_new(&sockets->groups[i].stream);
        close_if_new(&sockets->groups[i].udp);
    }
    listen_sockets_free(sockets);
}

static void free_group(struct socket_group *group)
{
    free(group->fds);
    free(group->shares);
}

void listen_sockets_free(struct listen_sockets *sockets)
{
    if (!sockets)
        return;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        free_group(&sockets->groups[i].stream);
        free_group(&sockets->groups[i].udp);
    }
    free(sockets->of_worker);
    free(sockets);
}
