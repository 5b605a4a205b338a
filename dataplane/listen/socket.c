#include "dataplane/listen/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/os/file.h"
#include "base/os/host.h"
#include "base/os/monitor_client.h"
#include "base/os/privilege.h"
#include "base/os/reclaim.h"
#include "base/os/shortage.h"
#include "base/os/write_error.h"
#include "base/transport/accept/server_socket.h"

#define BACKLOG 4096 // net.core.somaxconn has the last word

static enum error refuse(const struct config_listener *listener, const char *doing, char *why)
{
    const char *remedy = errno == EADDRINUSE && listener->address.path
                             ? ": a file exists at this path, or another process is listening on it"
                         : errno == EADDRINUSE ? ": another process is listening on this address"
                         : errno == EACCES && !listener->address.path
                             ? ": ports below 1024 need root or CAP_NET_BIND_SERVICE"
                         : errno == EAFNOSUPPORT
                             ? ": this host has no IPv6; use an IPv4 address, or only a port"
                         : errno == EADDRNOTAVAIL
                             ? ": no kernel interface has this address; list a floating address in "
                               "`vrrp.addresses`, or set the sysctl net.ipv4.ip_nonlocal_bind or "
                               "net.ipv6.ip_nonlocal_bind to 1"
                             : "";
    snprintf(why, ERRBUF_SIZE, "listener %s cannot %s: %s%s", listener->name, doing,
             write_error_text(errno), remedy);
    return ERROR_SYSTEM;
}

// A Unix socket whose program is gone is only a name. Other files refuse connections, too.
static void remove_leftover(const struct transport_address *address)
{
    struct stat status;
    if (lstat(address->socket.local.sun_path, &status) != 0 || !S_ISSOCK(status.st_mode))
        return;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int result = fd < 0 ? -1 : connect(fd, &address->socket.any, address->size);
    if (result < 0 && errno == ECONNREFUSED)
        result = unlink(address->socket.local.sun_path);
    shortage_check("remove an old socket", result);
    fd_close(&fd);
}

static struct transport_address address_of(const struct config_endpoint *endpoint)
{
    if (endpoint->path)
        return transport_address_local(endpoint->path);
    return transport_address_of(&endpoint->address, endpoint->port);
}

// Negative: errno says why there is none.
static int make_socket(struct transport_address *address, bool alone)
{
    int fd = server_socket_create(address, SOCK_STREAM);
    if (fd < 0)
        return fd;
    const int on = 1;
    if (address->socket.any.sa_family == AF_UNIX) {
        remove_leftover(address);
    } else {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
        if (!alone)
            setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)); // connections inherit it
    }
    return fd;
}

// A port with SO_REUSEPORT needs no wait, because a killed process's sockets can share it.
static int bind_when_free(int fd, const struct transport_address *address, bool alone)
{
    bool is_local = address->socket.any.sa_family == AF_UNIX;
    uint32_t attempts = 0;
    while (privileged_bind(fd, &address->socket.any, address->size) < 0) {
        if (errno != EADDRINUSE || !(alone || is_local) || !reclaim_wait(&attempts))
            return -1;
        if (is_local)
            remove_leftover(address);
    }
    return 0;
}

enum error socket_bind(const struct config_listener *listener, bool alone, int *fd, char *why)
{
    struct transport_address address = address_of(&listener->address);
    int made = make_socket(&address, alone);
    if (made < 0)
        return refuse(listener, "create a socket", why);
    const int on = 1;
    if (listener->is_floating) // the standby node does not have the address
        setsockopt(made, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
    if (bind_when_free(made, &address, alone) < 0) {
        enum error error = refuse(listener, "listen", why);
        close(made);
        return error;
    }
    *fd = made;
    return ERROR_NONE;
}

static mode_t mode_of(const struct config_listener *listener)
{
    char mask[16]; // umask() cannot read it without changing it for all threads
    if (listener->mode || listener->group)
        return listener->mode ? (mode_t)strtoul(listener->mode, NULL, 8) : 0660;
    bool is_known = host_read_field("", "Umask:", mask, sizeof(mask), "/proc/self/status");
    return is_known ? 0777 & ~(mode_t)strtoul(mask, NULL, 8) : 0700;
}

// It uses no right of the monitor. The file is pinned, so that a link in its place changes nothing.
enum error socket_set_access(const struct config_listener *listener, char *why)
{
    gid_t gid = getegid();
    struct stat status;
    char pinned[32];
    int fd = open(listener->address.path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return refuse(listener, "find its socket", why);
    snprintf(pinned, sizeof(pinned), "/proc/self/fd/%d", fd);
    errno = ENOTSOCK;
    bool is_set = fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) && status.st_nlink == 1 &&
                  (!listener->group || privilege_find_group(listener->group, &gid)) &&
                  fchownat(fd, "", (uid_t)-1, gid, AT_EMPTY_PATH) == 0 &&
                  chmod(pinned, mode_of(listener)) == 0;
    enum error error = is_set ? ERROR_NONE : refuse(listener, "set its `mode` and `group`", why);
    close(fd);
    return error;
}

enum error socket_start_listening(const struct config_listener *listener, int fd, char *why)
{
    if ((listener->mode || listener->group) && socket_set_access(listener, why))
        return ERROR_SYSTEM;
    return listen(fd, BACKLOG) < 0 ? refuse(listener, "listen", why) : ERROR_NONE;
}

void socket_await_udp_port(const struct config_listener *listener)
{
    struct transport_address address = address_of(&listener->address);
    int fd = server_socket_create(&address, SOCK_DGRAM);
    if (fd < 0)
        return;
    uint32_t attempts = 0;
    while (privileged_bind(fd, &address.socket.any, address.size) < 0 && errno == EADDRINUSE &&
           reclaim_wait(&attempts))
        ;
    close(fd);
}

// A rehearsal must not steer, because the program stays with the other sockets of the port.
static enum error bind_udp(const struct config_listener *listener, struct udp_socket_setup setup,
                           bool rehearses, int *fd, char *why)
{
    struct transport_address address = address_of(&listener->address);
    int made = server_socket_create(&address, SOCK_DGRAM);
    if (made < 0)
        return refuse(listener, "create a socket", why);
    const int on = 1;
    if (rehearses || listener->is_floating) // socket_rehearse() checks the address
        setsockopt(made, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
    if (!setup.configure(made, address.socket.any.sa_family) ||
        privileged_bind(made, &address.socket.any, address.size) < 0 ||
        (!rehearses && !setup.steer(made))) {
        enum error error = refuse(listener, "open its UDP port for HTTP/3", why);
        close(made);
        return error;
    }
    *fd = made;
    return ERROR_NONE;
}

enum error socket_bind_udp(const struct config_listener *listener, struct udp_socket_setup setup,
                           int *fd, char *why)
{
    return bind_udp(listener, setup, false, fd, why);
}

static struct transport_address local_address(int fd)
{
    struct transport_address address = {.size = sizeof(address.socket)};
    if (getsockname(fd, &address.socket.any, &address.size) < 0)
        address.socket.any.sa_family = AF_UNSPEC;
    return address;
}

bool socket_is_bound_to(int fd, const struct config_endpoint *endpoint)
{
    const struct transport_address bound = local_address(fd);
    struct transport_address wanted = address_of(endpoint);
    if (bound.socket.any.sa_family == AF_INET && wanted.socket.any.sa_family == AF_INET6 &&
        ntohs(bound.socket.v4.sin_port) == endpoint->port) {
        int probe = server_socket_create(&wanted, SOCK_STREAM); // it may change `wanted`
        fd_close(&probe);
    }
    if (bound.socket.any.sa_family != wanted.socket.any.sa_family)
        return false;
    if (endpoint->path)
        return strcmp(bound.socket.local.sun_path, wanted.socket.local.sun_path) == 0;
    return memcmp(&bound.socket.any, &wanted.socket.any, wanted.size) == 0;
}

uint16_t socket_port(int fd)
{
    const struct transport_address bound = local_address(fd);
    uint16_t port;
    transport_address_ip(&bound, &port);
    return port;
}

enum error socket_rehearse(const struct config_listener *listener, bool address_comes, char *why)
{
    struct transport_address address = address_of(&listener->address);
    int fd = make_socket(&address, false);
    if (fd < 0)
        return refuse(listener, "create a socket", why);
    const int on = 1;
    if (address_comes || listener->is_floating)
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)); // of IPv6, too
    enum error error = ERROR_NONE;
    if (privileged_bind(fd, &address.socket.any, address.size) < 0)
        error = refuse(listener, "listen", why);
    else if (listener->address.path)
        unlink(listener->address.path);
    close(fd);
    return error;
}

enum error socket_rehearse_udp(const struct config_listener *listener,
                               struct udp_socket_setup setup, char *why)
{
    int fd = -1;
    enum error error = bind_udp(listener, setup, true, &fd, why);
    if (!error)
        close(fd);
    return error;
}

// Returns 0, or the errno of binding the address.
static int try_bind(struct transport_address *address, bool alone)
{
    int fd = make_socket(address, alone);
    if (fd < 0)
        return errno;
    int error = privileged_bind(fd, &address->socket.any, address->size) < 0 ? errno : 0;
    close(fd);
    return error;
}

bool socket_would_share(const struct config_listener *listener)
{
    if (listener->address.path)
        return false;
    struct transport_address address = address_of(&listener->address);
    return try_bind(&address, true) == EADDRINUSE && try_bind(&address, false) == 0;
}
