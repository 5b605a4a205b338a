// The protocol on the UDP ports of listeners. It keeps its state in the `udp_state` of a proxy and
// of each listener.
#pragma once

#include "dataplane/listen/socket.h"
#include "dataplane/stream/proxy/proxy.h"

struct proxy_listener;

struct udp_protocol {
    struct udp_socket_setup socket; // runs on the main thread

    // Applies a listener's new configuration. `sockets` is empty if the listener keeps its own.
    void (*adopt_listener)(struct proxy_listener *listener, struct proxy_descriptors sockets);
    void (*close_listener)(void *listener_state);

    // These take the proxy's state, and run only if there is one.
    void (*share)(void *state, bool shares); // see proxy_share_datagrams()
    uint32_t (*connections)(const void *state);
    void (*finish)(void *state);  // see proxy_finish()
    void (*destroy)(void *state); // see proxy_abort()
};

// Call it only if a listener has a UDP port: see config_listener_has_udp().
const struct udp_protocol *udp_protocol(void);
