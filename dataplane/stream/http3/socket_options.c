// The options of the UDP sockets. Main thread.
#include <linux/filter.h>
#include <netinet/udp.h>

#include "base/os/monitor_client.h"
#include "dataplane/stream/http3/http3_priv.h"

#define BUFFER_BYTES (4 << 20) // all clients of a worker share one socket

static bool set(int fd, int level, int name, int value)
{
    return setsockopt(fd, level, name, &value, sizeof(value)) == 0;
}

bool http3_socket_configure(int fd, int family)
{
    privileged_grow_buffer(fd, SO_RCVBUF, BUFFER_BYTES);
    privileged_grow_buffer(fd, SO_SNDBUF, BUFFER_BYTES);
    set(fd, IPPROTO_UDP, UDP_GRO, 1); // without it, datagrams arrive one by one
    // RFC 9000 section 14: packets are never fragmented. ngtcp2 probes the path MTU, and ICMP
    // messages, which can be forged, do not lower it.
    if (!set(fd, SOL_SOCKET, SO_REUSEPORT, 1) ||
        !set(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE))
        return false;
    if (family == AF_INET)
        return set(fd, IPPROTO_IP, IP_PKTINFO, 1);
    return set(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1) &&
           set(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
}

// The client chooses the ID of its first packets, and cannot migrate during the handshake. So a
// long header gets an index that no socket has, which makes the kernel hash the addresses.
bool http3_socket_steer(int fd)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x80, 2, 0),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 1 + CID_WORKER_AT),
        BPF_STMT(BPF_RET | BPF_A, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
    };
    const struct sock_fprog program = {.len = COUNT_OF(code), .filter = code};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof(program)) == 0;
}
