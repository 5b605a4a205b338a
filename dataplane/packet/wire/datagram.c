#include "dataplane/packet/wire/datagram.h"

#include <net/ethernet.h>

#include "base/bytes/byteorder.h"
#include "base/check.h"
#include "dataplane/packet/wire/fragment.h"
#include "dataplane/packet/wire/rewrite.h"
#include "dataplane/packet/wire/wire_priv.h"

void wire_datagram_write(uint8_t *frame, const struct wire_sides *sides, struct span payload,
                         struct wire_packet *packet)
{
    const bool v4 = ip_is_v4(sides->source);
    const uint16_t l4_offset = WIRE_ETHERNET_SIZE + (v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE);
    const uint16_t size = (uint16_t)(WIRE_UDP_SIZE + payload.size);
    const struct ip_header header = {.source = *sides->source,
                                     .destination = *sides->destination,
                                     .hop_limit = HOP_LIMIT_DEFAULT,
                                     .protocol = IPPROTO_UDP};
    store_be16(frame + ETHERNET_TYPE, v4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
    wire_ip_write(frame + WIRE_ETHERNET_SIZE, &header, size);
    uint8_t *udp = frame + l4_offset;
    memcpy(udp, &sides->source_port, 2);
    memcpy(udp + 2, &sides->destination_port, 2);
    store_be16(udp + UDP_LENGTH, size);
    checksum_store(udp + UDP_CHECKSUM, 0);
    memcpy(udp + WIRE_UDP_SIZE, payload.data, payload.size);
    uint64_t sum = checksum_pseudo(sides->source, sides->destination, IPPROTO_UDP, size);
    uint16_t checksum =
        checksum_finish(checksum_add(checksum_add(sum, span_of(udp, WIRE_UDP_SIZE)), payload));
    checksum_store(udp + UDP_CHECKSUM, checksum ? checksum : 0xffff); // RFC 768: 0 means none
    *packet = (struct wire_packet){.kind = v4 ? WIRE_IPV4 : WIRE_IPV6,
                                   .protocol = IPPROTO_UDP,
                                   .ttl = HOP_LIMIT_DEFAULT,
                                   .l3_offset = WIRE_ETHERNET_SIZE,
                                   .l4_offset = l4_offset,
                                   .end = (uint16_t)(l4_offset + size),
                                   .source_port = sides->source_port,
                                   .destination_port = sides->destination_port};
}

bool wire_datagram_may_grow(const uint8_t *frame, const struct wire_packet *packet, uint32_t size)
{
    uint32_t headers_size = (uint32_t)packet->l4_offset - packet->l3_offset;
    if (packet->fragment && !packet->first_fragment) {
        struct wire_fragment fragment;
        wire_fragment_read(frame, packet, &fragment);
        return headers_size + fragment.offset + fragment.size + size <= UINT16_MAX;
    }
    return headers_size + load_be16(frame + packet->l4_offset + UDP_LENGTH) + size <= UINT16_MAX;
}

uint8_t *wire_datagram_put_in_front(uint8_t *frame, struct wire_packet *packet, struct span bytes)
{
    uint32_t size = (uint32_t)bytes.size, in_front = packet->l4_offset + (uint32_t)WIRE_UDP_SIZE;
    DCHECK(size % (packet->fragment ? 8 : 2) == 0);
    uint8_t *begins = frame - size, *udp = begins + packet->l4_offset, before[2];
    memmove(begins, frame, in_front);
    memcpy(begins + in_front, bytes.data, size);
    wire_ip_lengthen(begins + packet->l3_offset, packet->kind == WIRE_IPV4, (int32_t)size);
    packet->end = (uint16_t)(packet->end + size);
    memcpy(before, udp + UDP_LENGTH, sizeof(before));
    store_be16(udp + UDP_LENGTH, (uint16_t)(load_be16(udp + UDP_LENGTH) + size));
    if (checksum_load(udp + UDP_CHECKSUM) == 0)
        return begins; // there is none: RFC 768
    // The length is in the pseudo header, too, that of the whole datagram.
    uint64_t longer = checksum_difference(0, before, udp + UDP_LENGTH, sizeof(before));
    checksum_change(udp + UDP_CHECKSUM, checksum_add(2 * longer, bytes));
    if (checksum_load(udp + UDP_CHECKSUM) == 0)
        checksum_store(udp + UDP_CHECKSUM, 0xffff);
    return begins;
}
