// Whether the peer of a TCP connection is still there. Only what arrives proves that: data or an
// acknowledgement. docs/design/proxy.md#dead-peers
//
// The functions accept sockets and TLS. A Unix socket has no timeouts to count.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct connection;

// TCP needs longer than this for two timeouts, so a shorter silence is not worth a system call.
#define LIVENESS_QUIET_NS 400000000ULL

// Fails a plain socket's connection with ETIMEDOUT once the peer is gone. That takes about twice
// `idle_ns` on a quiet connection, and over three times with data in flight.
void transport_keep_alive(struct connection *connection, uint64_t idle_ns);

// Returns when the connection was established, or has last read data.
uint64_t connection_received_ns(struct connection *connection);

// Returns how long ago a new connection's handshake ended, which is its time in the listen queue.
// Call it before the first send. Costs a system call.
uint32_t connection_age_ms(struct connection *connection);

// Returns true if the connection has stalled, and the peer's data waits behind a lost segment.
bool connection_has_gap(struct connection *connection);

// Returns true if an expired wait of `timeout_ns` for the peer's data should start again, because
// there is a gap. The peer has done its part then. After an outage, its next retransmission may
// take as long again. One stall gets one such extension.
bool connection_awaits_retransmission(struct connection *connection, uint64_t timeout_ns);

// Returns how many segments with data have arrived, also those that wait behind a lost one. The
// count wraps. Costs a system call.
uint32_t connection_arrived_segments(struct connection *connection);

// Sets TCP_USER_TIMEOUT: the connection fails if sent data stays unacknowledged for `timeout_ms`.
// That also ends a connection to a slow reader.
void connection_set_user_timeout(struct connection *connection, uint32_t timeout_ms);

// Returns how many retransmission timeouts or keepalive probes in a row have had no reply. A peer
// whose window is closed has none, and a connection that has failed has UINT32_MAX.
uint32_t connection_unanswered(struct connection *connection);

// Returns true if new work should prefer another connection. This is no reason to end the work that
// the connection has, because the path may come back.
bool connection_is_in_doubt(struct connection *connection);

// Returns `floor_ns` plus the connection's round-trip time. Costs a system call.
uint64_t connection_allow_ns(struct connection *connection, uint64_t floor_ns);
// Returns true if `waited_ns` has reached that sum. A shorter wait than the floor costs no call.
bool connection_has_waited(struct connection *connection, uint64_t waited_ns, uint64_t floor_ns);

// Like connection_round_trip_us(), for a socket that the transport does not own.
uint32_t socket_round_trip_us(int fd);
