#include "dataplane/stream/worker/listen_sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/log.h"
#include "base/memory.h"
#include "dataplane/stream/worker/socket.h"

// The sockets of one listener.
struct socket_group {
    int *fds;       // the list is owned
    uint32_t count; // a multiple of the number of workers
    bool is_new;    // no worker has these sockets yet
};

struct listen_sockets {
    const struct config *config; // borrowed
    uint32_t workers;
    struct proxy_sockets *of_worker; // owned; the result of listen_sockets_of_worker()
    struct socket_group groups[];    // by listener
};

static const struct socket_group *find_group(const struct listen_sockets *sockets,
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
    return error_explain(why, STREAMS_WHY_SIZE, ERROR_SYSTEM,
                         "cannot duplicate a listening socket: %s", strerror(errno));
}

static enum error bind_group(const struct config_listener *listener, uint32_t workers,
                             const struct streams_handover *inherited, struct socket_group *group,
                             char *why)
{
    uint32_t offered = inherited ? inherited->socket_count : 0;
    *group = (struct socket_group){.fds = memory_need((offered + workers) * sizeof(int)),
                                   .is_new = true};
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < offered; i++) {
        if (!socket_is_bound_to(inherited->sockets[i], &listener->address))
            continue;
        error = duplicate(inherited->sockets[i], &group->fds[group->count], why);
        group->count += !error;
    }
    while (!error && (group->count == 0 || group->count % workers != 0)) {
        int *fd = &group->fds[group->count];
        // A Unix socket has one queue, which all workers share.
        error = listener->address.path && group->count > 0 ? duplicate(group->fds[0], fd, why)
                                                           : socket_bind(listener, false, fd, why);
        group->count += !error;
    }
    return error;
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
        struct socket_group *group = &made->groups[i];
        const struct socket_group *kept = find_group(current, &config->listeners[i].address);
        if (kept) {
            size_t size = kept->count * sizeof(int);
            group->fds = memcpy(memory_need(size), kept->fds, size);
            group->count = kept->count;
        } else {
            error = bind_group(&config->listeners[i], workers, inherited, group, why);
        }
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
        const struct socket_group *group = &sockets->groups[i];
        for (uint32_t j = 0; !error && group->is_new && j < group->count; j++)
            error = socket_start_listening(&sockets->config->listeners[i], group->fds[j], why);
    }
    return error;
}

const struct proxy_sockets *listen_sockets_of_worker(struct listen_sockets *sockets,
                                                     uint32_t worker)
{
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        const struct socket_group *group = &sockets->groups[i];
        uint32_t share = group->is_new ? group->count / sockets->workers : 0;
        sockets->of_worker[i] =
            (struct proxy_sockets){.fds = &group->fds[(size_t)worker * share], .count = share};
    }
    return sockets->of_worker;
}

void listen_sockets_export(const struct listen_sockets *sockets, struct streams_handover *handover)
{
    size_t capacity = 1;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++)
        capacity += sockets->groups[i].count;
    handover->sockets = memory_need(capacity * sizeof(int));
    handover->socket_count = 0;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++) {
        const struct socket_group *group = &sockets->groups[i];
        uint32_t distinct = sockets->config->listeners[i].address.path ? 1 : group->count;
        for (uint32_t j = 0; j < distinct; j++)
            handover->sockets[handover->socket_count++] = group->fds[j];
    }
}

void listen_sockets_cancel(struct listen_sockets *sockets)
{
    for (uint32_t i = 0; sockets && i < sockets->config->listener_count; i++) {
        const struct socket_group *group = &sockets->groups[i];
        for (uint32_t j = 0; group->is_new && j < group->count; j++)
            close(group->fds[j]);
    }
    listen_sockets_free(sockets);
}

void listen_sockets_free(struct listen_sockets *sockets)
{
    if (!sockets)
        return;
    for (uint32_t i = 0; i < sockets->config->listener_count; i++)
        free(sockets->groups[i].fds);
    free(sockets->of_worker);
    free(sockets);
}
