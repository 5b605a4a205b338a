// Listening sockets, for the stream workers and the log.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

// Binds a socket to a listener's address: `alone`, or with others of this process beside it. It
// gets no connections until it listens. `why` (ERRBUF_SIZE bytes) says what is in the way.
enum error socket_bind(const struct config_listener *listener, bool alone, int *fd, char *why);
enum error socket_start_listening(const struct config_listener *listener, int fd, char *why);

// Gives the file of a Unix socket the listener's `mode` and `group`, or their defaults.
enum error socket_set_access(const struct config_listener *listener, char *why);

// What a protocol does to its UDP sockets, before and after bind(). Both return false, with errno,
// if they fail.
struct udp_socket_setup {
    bool (*configure)(int fd, int family);
    bool (*steer)(int fd);
};

// Binds one worker's socket for HTTP/3.
enum error socket_bind_udp(const struct config_listener *listener, struct udp_socket_setup setup,
                           int *fd, char *why);
// Waits until a killed process's UDP sockets are gone. Those that leave an SO_REUSEPORT group later
// would change the order of ours.
void socket_await_udp_port(const struct config_listener *listener);

bool socket_is_bound_to(int fd, const struct config_endpoint *endpoint);
// Returns the local port, or 0 for a Unix socket.
uint16_t socket_port(int fd);

// Whether that would work, with others beside it. It does not listen: clients that came meanwhile
// would be reset. `address_comes`: the kernel will have the address by then.
enum error socket_rehearse(const struct config_listener *listener, bool address_comes, char *why);
// Whether the listener's UDP port is free for socket_bind_udp().
enum error socket_rehearse_udp(const struct config_listener *listener,
                               struct udp_socket_setup setup, char *why);

// Returns true if a socket listens at a TCP address that overlaps the listener's, and would share
// its connections with a new one instead of making socket_bind() fail. HAProxy's sockets do.
bool socket_would_share(const struct config_listener *listener);
