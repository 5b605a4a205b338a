// TCP keepalive (RFC 9293 section 3.8.4) finds a peer that has vanished, and keeps the state of a
// quiet connection in firewalls. The kernel suspends it while data is in flight, and retransmits
// for 15 minutes instead. A timer covers that case. TCP_USER_TIMEOUT would too, but it also ends a
// connection whose peer only keeps its window closed.
#include "base/transport/socket/liveness.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <sys/ioctl.h>

#include "base/transport/socket/socket_priv.h"

#define PROBES         5U
#define DOUBT_TIMEOUTS 2U

// The probes span about `idle_s`, so a quiet connection outlasts an outage of nearly that length.
static uint32_t probe_interval_s(uint32_t idle_s)
{
    return MAX(idle_s / (PROBES - 1), 1U);
}

uint16_t keepalive_enable(int fd, uint64_t idle_ns)
{
    const uint16_t idle_s =
        (uint16_t)((idle_ns + NANOSECONDS_PER_SECOND - 1) / NANOSECONDS_PER_SECOND);
    if (setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){idle_s}, sizeof(int)) < 0)
        return 0; // a Unix socket
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(uint32_t){probe_interval_s(idle_s)}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){PROBES}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    return idle_s;
}

void transport_keep_alive(struct connection *connection, uint64_t idle_ns)
{
    CHECK(connection->ops == &socket_ops);
    socket_of(connection)->keepalive_s = keepalive_enable(socket_of(connection)->fd, idle_ns);
}

// Returns zeros for a Unix socket.
static struct tcp_info read_info(int fd)
{
    struct tcp_info info = {.tcpi_state = 0};
    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)});
    return info;
}

// Linux limits its replies to window probes, so their count says nothing about a slow reader.
static uint32_t unanswered_of(const struct tcp_info *info)
{
    return info->tcpi_snd_wnd > 0 ? MAX(info->tcpi_retransmits, info->tcpi_probes) : 0;
}

// Retransmissions back off, so they get twice the time of the keepalive probes.
static uint64_t silence_limit_ms(const struct socket_connection *self)
{
    return (self->keepalive_s + (2ULL * PROBES * probe_interval_s(self->keepalive_s))) * 1000;
}

static void check_again(struct socket_connection *self, uint64_t delay_ms)
{
    timer_start(&self->transport->timers, &self->liveness,
                self->transport->now_ns + (delay_ms * NANOSECONDS_PER_MILLISECOND));
}

static void check_silence(struct timer *timer, uint64_t now_ns, void *context)
{
    struct socket_connection *self = CONTAINER_OF(timer, struct socket_connection, liveness);
    const struct tcp_info info = read_info(self->fd);
    const uint64_t silent_ms = MIN(info.tcpi_last_ack_recv, info.tcpi_last_data_recv);
    const uint64_t limit_ms = silence_limit_ms(self);
    if (info.tcpi_unacked == 0 && info.tcpi_notsent_bytes == 0 && !socket_has_unsent(self))
        return; // TCP keepalive applies again
    if (silent_ms < limit_ms)
        check_again(self, limit_ms - silent_ms);
    else if (socket_is_connecting(self) || unanswered_of(&info) < DOUBT_TIMEOUTS)
        check_again(self, self->keepalive_s * 1000ULL);
    else
        socket_fail(self, -ETIMEDOUT);
}

void socket_await_acknowledgement(struct socket_connection *self)
{
    timer_init(&self->liveness, check_silence);
    check_again(self, self->keepalive_s * 1000ULL);
}

uint64_t connection_received_ns(struct connection *connection)
{
    return socket_below(connection)->received_ns;
}

uint32_t connection_unanswered(struct connection *connection)
{
    const struct socket_connection *self = socket_below(connection);
    if (self->closing == SOCKET_FAILED)
        return UINT32_MAX;
    const struct tcp_info info = read_info(self->fd);
    return unanswered_of(&info);
}

bool connection_is_in_doubt(struct connection *connection)
{
    const struct socket_connection *self = socket_below(connection);
    return self->transport->now_ns - self->received_ns >= LIVENESS_QUIET_NS &&
           connection_unanswered(connection) >= DOUBT_TIMEOUTS;
}

// The socket holds received data, but none of it can be read.
bool connection_has_gap(struct connection *connection)
{
    const struct socket_connection *self = socket_below(connection);
    uint32_t memory[SK_MEMINFO_VARS] = {0};
    int readable = 0;
    if (self->transport->now_ns - self->received_ns < LIVENESS_QUIET_NS)
        return false;
    getsockopt(self->fd, SOL_SOCKET, SO_MEMINFO, memory, &(socklen_t){sizeof(memory)});
    return memory[SK_MEMINFO_RMEM_ALLOC] > 0 && ioctl(self->fd, SIOCINQ, &readable) == 0 &&
           readable == 0;
}

bool connection_awaits_retransmission(struct connection *connection, uint64_t timeout_ns)
{
    struct socket_connection *self = socket_below(connection);
    if (!connection_has_gap(connection))
        return false;
    if (self->gap_ns <= self->received_ns)
        self->gap_ns = self->transport->now_ns;
    return self->transport->now_ns - self->gap_ns < timeout_ns;
}

uint32_t connection_arrived_segments(struct connection *connection)
{
    return read_info(socket_below(connection)->fd).tcpi_data_segs_in;
}

void connection_set_user_timeout(struct connection *connection, uint32_t timeout_ms)
{
    setsockopt(socket_below(connection)->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms,
               sizeof(timeout_ms));
}

uint32_t connection_age_ms(struct connection *connection)
{
    return read_info(socket_below(connection)->fd).tcpi_last_data_sent;
}

uint32_t socket_round_trip_us(int fd)
{
    const uint32_t lowest_us = read_info(fd).tcpi_min_rtt;
    return lowest_us == UINT32_MAX ? 0 : lowest_us; // the maximum stands for no sample
}

uint32_t connection_round_trip_us(struct connection *connection)
{
    return socket_round_trip_us(socket_below(connection)->fd);
}

uint64_t connection_allow_ns(struct connection *connection, uint64_t floor_ns)
{
    return floor_ns +
           ((uint64_t)connection_round_trip_us(connection) * NANOSECONDS_PER_MICROSECOND);
}

bool connection_has_waited(struct connection *connection, uint64_t waited_ns, uint64_t floor_ns)
{
    return waited_ns >= floor_ns && waited_ns >= connection_allow_ns(connection, floor_ns);
}
