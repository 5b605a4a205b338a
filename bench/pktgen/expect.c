#include "bench/pktgen/expect.h"

#include "base/bytes/escape.h"
#include "base/number.h"
#include "base/wire/gue.h"
#include "bench/pktgen/handshakes.h"
#include "dataplane/packet/wire/wire_priv.h"

// The sizes and offsets of one IP version.
struct layout {
    size_t size, address_size, source, ttl, protocol;
};

static const struct layout ipv4 = {WIRE_IPV4_SIZE, 4, WIRE_IPV4_SOURCE, 8, 9};
static const struct layout ipv6 = {WIRE_IPV6_SIZE, 16, WIRE_IPV6_SOURCE, 7, 6};

struct original {
    uint32_t size;
    bool is_reply;
    uint8_t bytes[FRAMES_SIZE_MAX];
};

// Rebuilds the frame that was sent. Returns false if the packet is not from this trial.
static bool find_original(const struct frames *frames, const struct receiver *receiver,
                          const uint8_t *frame, const struct wire_packet *packet,
                          struct original *original)
{
    struct signature signature = {.cycles = 0};
    const bool is_signed = signature_read(span_of(frame, packet->end), &signature);
    original->is_reply = !is_signed && (packet->tcp_flags & WIRE_TCP_SYN);
    if (!is_signed) {
        if (frames->pattern != PATTERN_HANDSHAKES || !wire_has_ports(packet) ||
            packet->protocol != IPPROTO_TCP)
            return false;
        struct wire_handshake tcp;
        wire_handshake_read(frame + packet->l4_offset, &tcp);
        signature.trial = receiver->trial;
        signature.sequence = (original->is_reply ? tcp.acknowledged : tcp.sequence) - 1 -
                             frames_isn(0, receiver->trial);
    }
    const uint32_t behind = (uint32_t)receiver->sent - signature.sequence;
    if (signature.trial != receiver->trial || behind == 0 || behind > receiver->sent)
        return false;
    original->size = frames_write(frames, receiver->sent - behind, receiver->trial,
                                  signature.cycles, original->bytes);
    if (!is_signed)
        original->size = handshakes_rebuild(original->bytes, original->size, packet->tcp_flags);
    return true;
}

static bool has_header_checksum(const struct layout *layout, const uint8_t *ip)
{
    return layout == &ipv6 || checksum_finish(checksum_add(0, span_of(ip, layout->size))) == 0;
}

static bool has_l4_checksum(const struct layout *layout, const uint8_t *ip, size_t size)
{
    uint64_t sum = (uint64_t)htons(ip[layout->protocol]) + htons((uint16_t)(size - layout->size));
    sum = checksum_add(sum, span_of(ip + layout->source, size - layout->source));
    return checksum_finish(sum) == 0;
}

static bool has_tunnel_header(const struct expectation *expectation, const struct layout *layout,
                              const uint8_t *frame, const struct wire_packet *outer)
{
    const struct ip_address source = wire_source(frame, outer);
    const struct ip_address destination = wire_destination(frame, outer);
    const uint8_t *ip = frame + WIRE_ETHERNET_SIZE, *l4 = ip + layout->size;
    const uint32_t inner = layout == &ipv4 ? IPPROTO_IPIP : IPPROTO_IPV6;
    const size_t size = outer->end - (size_t)WIRE_ETHERNET_SIZE;
    if (!ip_equal(&source, &expectation->source) || !ip_equal(&destination, &expectation->server) ||
        outer->fragment || outer->ttl != HOP_LIMIT_DEFAULT || !has_header_checksum(layout, ip))
        return false;
    if (expectation->mode == EXPECT_IPIP)
        return outer->protocol == inner;
    if (expectation->mode == EXPECT_GRE)
        return outer->protocol == IPPROTO_GRE && load_be32(l4) == load_be16(frame + ETHERNET_TYPE);
    return outer->protocol == IPPROTO_UDP && ntohs(outer->destination_port) == GUE_PORT &&
           load_be16(l4 + UDP_LENGTH) == size - layout->size &&
           load_be32(l4 + WIRE_UDP_SIZE) == inner << 16 &&
           ((layout == &ipv4 && load_be16(l4 + UDP_CHECKSUM) == 0) ||
            has_l4_checksum(layout, ip, size));
}

// Turns the original into the expected packet. Fields that the balancer chooses, and the checksums,
// are taken from the received packet `ip`.
static void forward(const struct expectation *expectation, const struct layout *layout,
                    const uint8_t *ip, struct original *original)
{
    uint8_t *want = original->bytes + WIRE_ETHERNET_SIZE;
    const size_t size = layout->address_size;
    const size_t checksum = expectation->frames->l4_checksum - (size_t)WIRE_ETHERNET_SIZE;
    want[layout->ttl]--;
    if (expectation->frames->pattern != PATTERN_FRAGMENTS)
        memcpy(want + checksum, ip + checksum, 2);
    if (layout == &ipv4)
        memcpy(want + IPV4_CHECKSUM, ip + IPV4_CHECKSUM, 2);
    if (original->is_reply)
        return;
    if (expectation->mode == EXPECT_NAT || expectation->mode == EXPECT_FULLNAT)
        memcpy(want + layout->source + size, expectation->server.bytes + 16 - size, size);
    if (expectation->mode == EXPECT_FULLNAT) {
        memcpy(want + layout->source, expectation->source.bytes + 16 - size, size);
        memcpy(want + layout->size, ip + layout->size, 2);
    }
}

// Returns the name of the first wrong part, or NULL.
static const char *compare(const struct expectation *expectation, const uint8_t *frame,
                           const struct wire_packet *packet, struct original *original)
{
    static const size_t shims[EXPECT_MODES] = {
        [EXPECT_GRE] = 4, [EXPECT_GUE] = WIRE_UDP_SIZE + GUE_SIZE};
    const struct layout *layout = expectation->frames->v4 ? &ipv4 : &ipv6;
    const size_t outer =
        expectation->mode >= EXPECT_IPIP ? layout->size + shims[expectation->mode] : 0;
    if (memcmp(frame, expectation->destination_mac, WIRE_MAC_SIZE) != 0 ||
        (expectation->source_mac &&
         memcmp(frame + WIRE_MAC_SIZE, expectation->source_mac, WIRE_MAC_SIZE) != 0))
        return "MAC address";
    if (packet->end != original->size + outer)
        return "length";
    if (outer > 0 && !has_tunnel_header(expectation, layout, frame, packet))
        return "tunnel header";

    const uint8_t *ip = frame + WIRE_ETHERNET_SIZE + outer;
    forward(expectation, layout, ip, original);
    const size_t size = original->size - WIRE_ETHERNET_SIZE;
    const struct {
        size_t end;
        const char *name;
    } parts[] = {{layout->source, "IP header"},
                 {layout->size, "IP address"},
                 {layout->size + 4, "port"},
                 {size, "TCP or UDP content"}};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (memcmp(ip, original->bytes + WIRE_ETHERNET_SIZE, parts[i].end) != 0)
            return parts[i].name;
    }
    if (!has_header_checksum(layout, ip))
        return "IP checksum";
    const bool has_checksum = expectation->frames->pattern != PATTERN_FRAGMENTS;
    return !has_checksum || has_l4_checksum(layout, ip, size) ? NULL : "TCP or UDP checksum";
}

void expect_frame(const struct expectation *expectation, const struct receiver *receiver,
                  struct span frame, struct damage *damage)
{
    struct wire_packet packet;
    struct original original;
    if (wire_parse(frame, (uint32_t)frame.size, WIRE_KNOWN_IPV4_CHECKSUM_GOOD, &packet) !=
            DROP_NONE ||
        (packet.kind != WIRE_IPV4 && packet.kind != WIRE_IPV6) || receiver_is_icmp(&packet) ||
        !find_original(expectation->frames, receiver, frame.data, &packet, &original))
        return;
    const char *wrong = compare(expectation, frame.data, &packet, &original);
    damage->checked++;
    if (wrong && damage->damaged++ == 0) {
        damage->first = wrong;
        escape_hex(frame.data, min_u64(frame.size, DAMAGE_BYTES_MAX), damage->first_frame);
    }
}
