// Opens a probe's socket. For a check via a VIP, its TTL and source port tell the data plane where
// to forward its packets. Neither needs a capability.
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/config/features/health/via_vip.h"
#include "base/hash/random.h"
#include "base/transport/transport.h"
#include "controlplane/health/probe_priv.h"

#define PORTS_PER_ID ((UINT16_MAX + 1 - VIA_VIP_PORT_MIN) / VIA_VIP_IDS)
#define TUNNEL_MSS   536 // the kernel does not know a tunnel's MTU

static bool set_option(int fd, int level, int name, int value)
{
    return setsockopt(fd, level, name, &value, sizeof(value)) == 0;
}

// An ID's last port is above the default range of ephemeral ports, so a busy proxy leaves it free.
static bool bind_to_id(int fd, const struct probe_via *via)
{
    const uint64_t first = random_os_u64() % PORTS_PER_ID;
    for (uint64_t i = first; i < first + PORTS_PER_ID; i++) {
        const struct transport_address address = transport_address_of(
            &via->source, (uint16_t)(VIA_VIP_PORT_MIN + i % PORTS_PER_ID * VIA_VIP_IDS + via->id));
        if (bind(fd, &address.socket.any, address.size) == 0)
            return true;
    }
    return false;
}

static bool prepare_via_vip(const struct probe *probe, int fd, int family)
{
    // A server has few ports, so none may stay in TIME_WAIT.
    const struct linger reset = {.l_onoff = 1, .l_linger = 0};
    if (probe->check != CONFIG_HEALTH_UDP &&
        (setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) != 0 ||
         !set_option(fd, IPPROTO_TCP, TCP_MAXSEG, TUNNEL_MSS)))
        return false;
    return (family == AF_INET ? set_option(fd, IPPROTO_IP, IP_TTL, VIA_VIP_TTL)
                              : set_option(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, VIA_VIP_TTL)) &&
           set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) && // probes of different VIPs share a port
           bind_to_id(fd, &probe->via);
}

int probe_open_socket(const struct probe *probe, int family, int type)
{
    const int fd = socket(family, type | SOCK_CLOEXEC, 0);
    if (fd < 0 || !probe->via.is_set || prepare_via_vip(probe, fd, family))
        return fd;
    // The punt interface lacks the source address if IPv6 is disabled, which is no shortage.
    const int error = errno == EADDRNOTAVAIL ? EAFNOSUPPORT : errno;
    close(fd);
    errno = error;
    return -1;
}

// The kernel chooses a local address as the source towards itself. Connecting sends no datagram.
bool probe_is_local(const struct ip_address *address)
{
    struct transport_address end = transport_address_of(address, 1);
    const int fd = socket(end.socket.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    const bool has_source = connect(fd, &end.socket.any, end.size) == 0 &&
                            getsockname(fd, &end.socket.any, &end.size) == 0;
    close(fd);
    uint16_t port;
    const struct ip_address source = transport_address_ip(&end, &port);
    return has_source && ip_equal(&source, address);
}
