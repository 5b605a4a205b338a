// Puts a packet into its server's tunnel.
//
// A UDP sender that clears DF does not repeat a lost datagram. Its outer IPv4 header therefore has
// no DF either, and gets an identification from a counter for the server's address.
#pragma once

#include "dataplane/packet/parts/forward/forward.h"
#include "dataplane/packet/parts/select/select.h"

// The last step of wrapping: the headers end at `end`.
static inline uint8_t *member_wrapped(struct rte_mbuf *mbuf, uint8_t *end,
                                      const struct wire_tunnel_header *header)
{
    uint8_t *frame = end - header->size - WIRE_ETHERNET_SIZE;
    ptrdiff_t added = rte_pktmbuf_mtod(mbuf, uint8_t *) - frame;
    return (uint8_t *)rte_pktmbuf_prepend(mbuf, (uint16_t)added);
}

// Puts a tunnelled member's outer headers in front of an IP packet, and moves the start of the mbuf
// to the Ethernet header in front of them, whose addresses are still to be set. Returns that, or
// NULL where the buffer has no room; then nothing has changed. `udp`: the member is a GUE one.
static inline __attribute__((always_inline)) uint8_t *
member_wrap(struct rte_mbuf *mbuf, uint8_t *inner, uint32_t inner_size,
            const struct tables_member *member, bool udp)
{
    uint8_t *start = rte_pktmbuf_mtod(mbuf, uint8_t *);
    uint32_t in_front = (uint32_t)(inner - start);
    if (__builtin_expect(rte_pktmbuf_headroom(mbuf) + in_front < WIRE_TUNNEL_ROOM, 0))
        return NULL;
    const struct wire_tunnel_header *header = wire_tunnel_write(inner, inner_size, &member->tunnel);
    if (udp)
        wire_tunnel_write_udp(inner, inner_size, header);
    else if (unlikely(header->source_bits))
        wire_tunnel_vary_source(inner, header);
    return member_wrapped(mbuf, inner, header);
}

// Copies a cleared DF of UDP to the outer IPv4 header in `frame`. The identifications count by the
// server's address, which several pools may share. Their low bits are the worker's number.
static inline void member_copy_df(struct stage *stage, uint8_t *frame, bool may_fragment,
                                  const struct tables_member *member)
{
    if (!may_fragment || !member->tunnel.of[true].v4)
        return;
    const uint32_t worker_bits = 31 - (uint32_t)__builtin_clz(2 * stage->tables->workers - 1);
    const uint32_t count = ++stage->forwarder->tunnel_ids[member->address.bytes[15]];
    wire_tunnel_clear_df(frame + WIRE_ETHERNET_SIZE,
                         (uint16_t)(count << worker_bits | stage->worker));
}

// Does what member_wrap() does, and adds a list of hops.
uint8_t *chances_wrap(struct rte_mbuf *mbuf, uint8_t *inner, uint32_t inner_size,
                      const struct tables_member *member, const struct chances *chances);
