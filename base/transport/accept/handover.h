// What a binary upgrade needs from the transport: listeners that stop without losing a connection,
// and session ticket keys that move to the next process.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct transport;

// Stops accepting on all listeners, whose sockets another process shares. Unlike listener_close(),
// it still delivers the connections that the kernel has accepted. Call it after every turn until it
// returns true, and close the listeners then.
bool transport_stop_accepting(struct transport *transport);

// A new connection wakes only one of the rings that accept from a socket. If that ring's process is
// dying, no other sees the connection until the next one arrives. A new accept looks at the queue
// first. While `are_shared`, each transport of the process therefore renews its accepts every
// second, from its next turn on. Any thread.
void transports_share_sockets(bool are_shared);

// The state from which all ticket keys derive. Other releases read it, so the layout is fixed.
struct tls_ticket_state {
    uint64_t period;
    uint8_t secret[32];
    uint8_t keys[2][96];
};

void tls_tickets_export(struct tls_ticket_state *state);
// Call it before the first handshake.
void tls_tickets_import(const struct tls_ticket_state *state);
