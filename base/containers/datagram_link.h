// A link carries QUIC datagrams between the packet plane and one stream worker, without the kernel.
// One packet worker serves each link, so both of its queues have one producer and one consumer.
//
// The packet worker polls. The stream worker polls while datagrams arrive, and then sleeps until
// the link's descriptor is readable.
#pragma once

#include <stdatomic.h>

#include "base/bytes/span.h"
#include "base/error.h"
#include "base/wire/ip.h"

#define DATAGRAM_QUEUE_BYTES (2U << 20)
// The byte of Weir's connection IDs that names the stream worker.
#define DATAGRAM_CID_WORKER_AT 19U

struct datagram_addresses {
    struct ip_address local, remote;
    uint16_t local_port, remote_port; // network byte order
};

// Offsets run freely and wrap.
struct datagram_queue {
    _Alignas(64) uint32_t written;      // the producer's own
    uint32_t head_known;                // the producer's copy of `head`
    _Alignas(64) _Atomic uint32_t tail; // writer: producer; the end of what is published
    _Alignas(64) _Atomic uint32_t head; // writer: consumer
    _Alignas(64) uint8_t bytes[DATAGRAM_QUEUE_BYTES + UINT16_MAX + 64]; // no record wraps
};

struct datagram_link {
    _Atomic bool is_open; // writer: the stream worker; if false, datagrams go through the kernel
    _Atomic bool sleeps;  // set by the stream worker, and cleared by the thread that wakes it
    int wake_fd;          // owned
    struct datagram_queue inbound, outbound;
};

struct datagram_links {
    uint32_t count;
    struct datagram_link items[]; // by stream worker
};

// Returns NULL, with errno, on failure. Memory is touched only when a link is used.
struct datagram_links *datagram_links_create(uint32_t count);
void datagram_links_destroy(struct datagram_links *links); // NULL is allowed

// Producer. Copies a datagram of at most UINT16_MAX bytes. Returns false if the queue is full.
bool datagram_queue_put(struct datagram_queue *queue, const struct datagram_addresses *addresses,
                        struct span payload);
// Producer. Shows the consumer what was put. Returns false if nothing is new.
bool datagram_queue_publish(struct datagram_queue *queue);

// Consumer. Passes up to `max` datagrams to `receive`, and returns their number.
uint32_t datagram_queue_take(struct datagram_queue *queue, uint32_t max,
                             void (*receive)(void *context,
                                             const struct datagram_addresses *addresses,
                                             struct span payload),
                             void *context);

// Packet worker. Publishes the inbound queue, and wakes the stream worker if it sleeps.
void datagram_link_notify(struct datagram_link *link);
// Stream worker. Returns false if a datagram is waiting. Otherwise the next one makes `wake_fd`
// readable.
bool datagram_link_sleep(struct datagram_link *link);
