// What the HTTP/3 workers of one process share: the secret of tokens, and the inboxes through
// which a datagram reaches the worker that its connection ID names. The ID ends with the process's
// generation and the worker's number. An upgrade increments the generation, and the new process
// keeps the inboxes of the old ones.
//
// The main thread calls these functions. Workers only read a node.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct datagram_links;
struct http3_node;

// The sending end of a SOCK_SEQPACKET pair.
struct http3_inbox {
    int fd;
    uint8_t generation, worker;
};

// The inboxes of the running processes, the newest first. The descriptors are borrowed.
struct http3_handover {
    struct http3_inbox *inboxes;
    uint32_t count;
};

// The secret is kept in a file next to `socket_path`, so that a restarted process can reset the
// connections of a crashed one. `links` is borrowed. It, `socket_path` and `inherited` may be NULL.
enum error http3_node_create(uint32_t workers, struct datagram_links *links,
                             const char *socket_path, const struct http3_handover *inherited,
                             struct http3_node **node, char *errbuf);
void http3_node_destroy(struct http3_node *node); // NULL is allowed

// Prepares for a successor. The result is borrowed from the node.
struct http3_handover http3_node_export(struct http3_node *node);

// Sets the options of a new UDP socket. Returns false, with errno, if one cannot be set.
bool http3_socket_configure(int fd, int family);
// Makes the kernel give a packet to the socket of its worker. Call it after bind(). The sockets of
// an address must be bound in the order of their workers, or else workers forward to each other.
bool http3_socket_steer(int fd);
