// Puts a packet into a GUE tunnel with a list of hops.
#include "dataplane/packet/parts/forward/wrap_priv.h"
#include "dataplane/packet/wire/vlan.h"

// Moves a packet back in its buffer, so that `room` bytes are free in front of `inner`. NULL:
// the buffer is full.
static uint8_t *make_room(struct rte_mbuf *mbuf, uint8_t *inner, uint32_t room)
{
    uint8_t *start = rte_pktmbuf_mtod(mbuf, uint8_t *);
    uint32_t there = rte_pktmbuf_headroom(mbuf) + (uint32_t)(inner - start);
    if (there >= room)
        return inner;
    uint32_t missing = room - there;
    if (rte_pktmbuf_tailroom(mbuf) < missing)
        return NULL;
    memmove(start + missing, start, rte_pktmbuf_data_len(mbuf));
    mbuf->data_off = (uint16_t)(mbuf->data_off + missing);
    return inner + missing;
}

uint8_t *chances_wrap(struct rte_mbuf *mbuf, uint8_t *inner, uint32_t inner_size,
                      const struct tables_member *member, const struct chances *chances)
{
    if (chances->count == 0)
        return member_wrap(mbuf, inner, inner_size, member, true);
    uint32_t list_size = gue_hops_size(chances->count, ip_is_v4(&member->address));
    inner = make_room(mbuf, inner, WIRE_VLAN_TAG_SIZE + WIRE_TUNNEL_ROOM + list_size);
    if (!inner)
        return NULL;
    const struct wire_tunnel_header *header =
        wire_tunnel_write_hops(inner, inner_size, &member->tunnel, chances->hops, chances->count);
    return member_wrapped(mbuf, inner - list_size, header);
}
