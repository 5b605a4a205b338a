// UDP datagrams that start here, and those that get bytes of ours in front of their data. The
// latter keep their number of fragments: the first one has the bytes, and the others are moved
// (wire_fragment_move()). Their checksums change by difference.
#pragma once

#include "base/bytes/span.h"
#include "dataplane/packet/wire/parse.h"

#define WIRE_DATAGRAM_HEADERS_MAX (WIRE_ETHERNET_SIZE + WIRE_IPV6_SIZE + WIRE_UDP_SIZE)

struct wire_sides;

// Writes a frame except for its MAC addresses, and describes it in `packet`.
void wire_datagram_write(uint8_t *frame, const struct wire_sides *sides, struct span payload,
                         struct wire_packet *packet);

// Whether a datagram, or a fragment of one, stays within what its length fields can say.
bool wire_datagram_may_grow(const uint8_t *frame, const struct wire_packet *packet, uint32_t size);

// An even number of bytes, of a datagram in fragments a multiple of eight, into one that is whole,
// or its first fragment. The frame then begins so many bytes before `frame`, where there is room,
// and that is returned; packet->end follows.
uint8_t *wire_datagram_put_in_front(uint8_t *frame, struct wire_packet *packet, struct span bytes);
