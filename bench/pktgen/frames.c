#include "bench/pktgen/frames.h"

#include <net/ethernet.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "dataplane/packet/wire/vlan.h"
#include "dataplane/packet/wire/wire_priv.h"

#define IP            WIRE_ETHERNET_SIZE
#define SOURCE_PORT_0 1024u
#define WIRE_EXTRA    20 // bytes: preamble and start delimiter 8, gap 12

static const uint8_t imix_order[12] = {0, 1, 0, 0, 1, 0, 2, 0, 1, 0, 0, 1};

uint16_t frames_size_min(bool v4, bool syn)
{
    int headers =
        IP + (v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE) + (syn ? WIRE_TCP_SIZE : WIRE_UDP_SIZE);
    int size = headers + SIGNATURE_SIZE + FRAMES_FCS;
    return (uint16_t)(size > FRAMES_SIZE_MIN ? size : FRAMES_SIZE_MIN);
}

static uint16_t imix_size(const struct profile *profile, uint8_t template)
{
    const uint16_t sizes[3] = {frames_size_min(ip_is_v4(&profile->from), profile->syn), 594,
                               FRAMES_SIZE_USUAL};
    return sizes[template];
}

double frames_wire_bits(const struct profile *profile)
{
    double bytes = profile->size;
    if (profile->size == FRAMES_IMIX) {
        for (size_t i = 0; i < sizeof(imix_order); i++)
            bytes += imix_size(profile, imix_order[i]);
        bytes /= sizeof(imix_order);
    }
    return (bytes + (profile->vlan ? WIRE_VLAN_TAG_SIZE : 0) + WIRE_EXTRA) * 8;
}

uint32_t frames_sources(const struct profile *profile)
{
    return pattern_counts_sources(profile->pattern)
               ? profile->flows
               : (profile->flows - 1) / FRAMES_FLOWS_A_SOURCE + 1;
}

bool frames_are_from(const struct profile *profile, const struct ip_address *address)
{
    uint32_t last = frames_sources(profile) - 1;
    return memcmp(address->bytes, profile->from.bytes, 12) == 0 &&
           load_be32(address->bytes + 12) - load_be32(profile->from.bytes + 12) <= last;
}

// All that flows share; the first flow's address, no port and no signature.
static void fill(const struct frames *frames, struct frame_template *template,
                 const struct profile *profile, uint16_t size)
{
    *template = (struct frame_template){.size = (uint16_t)(size - FRAMES_FCS)};
    uint8_t *bytes = template->bytes;
    uint8_t *l4 = bytes + frames->l4;
    uint16_t l4_size = (uint16_t)(template->size - frames->l4);
    uint8_t protocol = profile->syn ? IPPROTO_TCP : IPPROTO_UDP;
    memcpy(bytes, profile->destination_mac, WIRE_MAC_SIZE);
    memcpy(bytes + WIRE_MAC_SIZE, profile->source_mac, WIRE_MAC_SIZE);
    store_be16(bytes + ETHERNET_TYPE, frames->v4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
    const struct ip_header header = {.source = profile->from,
                                     .destination = profile->to,
                                     .hop_limit = HOP_LIMIT_DEFAULT,
                                     .protocol = protocol};
    wire_ip_write(bytes + IP, &header, l4_size);
    store_be16(l4 + 2, profile->port);
    if (profile->syn) {
        l4[TCP_DATA_OFFSET] = (WIRE_TCP_SIZE / 4) << 4;
        l4[TCP_FLAGS] = profile->pattern == PATTERN_SEGMENTS ? WIRE_TCP_ACK : WIRE_TCP_SYN;
        store_be16(l4 + TCP_WINDOW, 0xffff);
    } else {
        store_be16(l4 + UDP_LENGTH, l4_size);
    }
    // A payload of zeros would hide bytes that a device has moved or not written.
    for (int i = profile->syn ? WIRE_TCP_SIZE : WIRE_UDP_SIZE; i < l4_size - SIGNATURE_SIZE; i++)
        l4[i] = (uint8_t)(i % 251);
    uint64_t pseudo = checksum_pseudo(&profile->from, &profile->to, protocol, l4_size);
    checksum_store(bytes + frames->l4_checksum,
                   checksum_finish(checksum_add(pseudo, span_of(l4, l4_size))));
}

void frames_init(struct frames *frames, const struct profile *profile)
{
    bool v4 = ip_is_v4(&profile->from);
    uint16_t least = frames_size_min(v4, profile->syn);
    CHECK(profile->flows > 0 && v4 == ip_is_v4(&profile->to) && profile->size % 2 == 0);
    CHECK(profile->size == FRAMES_IMIX || profile->size >= least);
    uint16_t l4 = (uint16_t)(IP + (v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE));
    *frames = (struct frames){
        .order_count = 1,
        .flows = profile->flows,
        .pattern = profile->pattern,
        .first = load_be32(profile->from.bytes + 12),
        .v4 = v4,
        .source = (uint16_t)(IP + (v4 ? WIRE_IPV4_SOURCE : WIRE_IPV6_SOURCE + 12)),
        .l4 = l4,
        .l4_checksum = (uint16_t)(l4 + (profile->syn ? TCP_CHECKSUM : UDP_CHECKSUM)),
    };
    if (profile->size != FRAMES_IMIX) {
        fill(frames, &frames->templates[0], profile, profile->size);
        return;
    }
    for (uint8_t i = 0; i < 3; i++)
        fill(frames, &frames->templates[i], profile, imix_size(profile, i));
    memcpy(frames->order, imix_order, sizeof(imix_order));
    frames->order_count = sizeof(imix_order);
}

static void change_checksum(uint8_t *field, uint64_t difference)
{
    uint16_t sum = checksum_apply(checksum_load(field), difference);
    // Zero says that there is none (RFC 768); to TCP and IP both zeros are the same.
    checksum_store(field, sum ? sum : 0xffff);
}

// Offsets from the first source address and the first source port.
struct sender {
    uint32_t address, port;
};

static struct sender sender_of(const struct frames *frames, uint64_t sequence, uint16_t trial)
{
    switch (frames->pattern) {
    case PATTERN_SYN_FLOOD: {
        struct random random = random_from_seed(sequence << 16 | trial);
        return (struct sender){(uint32_t)random_below(&random, frames->flows),
                               (uint32_t)random_below(&random, FRAMES_FLOWS_A_SOURCE)};
    }
    case PATTERN_HEAVY_SENDER:
        return (struct sender){
            sequence % 2 ? 1 + (uint32_t)(sequence / 2 % (frames->flows - 1)) : 0, 0};
    case PATTERN_HANDSHAKES: // each trial starts at other ports than the one before
        return (struct sender){
            (uint32_t)(sequence % frames->flows),
            (uint32_t)((sequence / frames->flows + trial * 24631u) % FRAMES_FLOWS_A_SOURCE)};
    case PATTERN_FRAGMENTS:
        sequence /= 2;
        break;
    case PATTERN_FLOWS:
    case PATTERN_SEGMENTS:
        break;
    }
    uint32_t flow = (uint32_t)(sequence % frames->flows);
    return (struct sender){flow / FRAMES_FLOWS_A_SOURCE, flow % FRAMES_FLOWS_A_SOURCE};
}

// Turns a whole datagram into one of two fragments of the same size. Each has its own signature, so
// the receiver reassembles nothing. A UDP checksum would span both signatures, so there is none.
static void make_fragment(uint8_t *frame, uint16_t size, uint64_t sequence, uint16_t trial)
{
    uint8_t *ip = frame + IP, *udp = ip + WIRE_IPV4_SIZE;
    const uint16_t half = (uint16_t)(size - IP - WIRE_IPV4_SIZE);
    store_be16(ip + IPV4_ID, (uint16_t)frames_isn(sequence / 2, trial));
    store_be16(ip + IPV4_FRAGMENT, sequence % 2 ? half / 8 : IPV4_MORE_FRAGMENTS);
    store_be16(ip + IPV4_CHECKSUM, 0);
    checksum_store(ip + IPV4_CHECKSUM,
                   checksum_finish(checksum_add(0, span_of(ip, WIRE_IPV4_SIZE))));
    store_be16(udp + UDP_LENGTH, (uint16_t)(2 * half));
    store_be16(udp + UDP_CHECKSUM, 0);
}

uint16_t frames_write(const struct frames *frames, uint64_t sequence, uint16_t trial,
                      uint64_t cycles, uint8_t *out)
{
    uint32_t turn = frames->order_count > 1 ? (uint32_t)(sequence % frames->order_count) : 0;
    const struct frame_template *template = &frames->templates[frames->order[turn]];
    const uint8_t *before = template->bytes;
    size_t tail = template->size - (size_t)SIGNATURE_SIZE;
    size_t source = frames->source;
    size_t l4 = frames->l4;
    const struct sender sender = sender_of(frames, sequence, trial);
    memcpy(out, before, template->size);
    store_be32(out + source, frames->first + sender.address);
    store_be16(out + l4, (uint16_t)(SOURCE_PORT_0 + sender.port));
    const struct signature signature = {
        .trial = trial, .sequence = (uint32_t)sequence, .cycles = cycles};
    signature_write(&signature, out + tail);

    uint64_t address = checksum_difference(0, before + source, out + source, 4);
    if (frames->v4)
        change_checksum(out + IP + IPV4_CHECKSUM, address);
    uint64_t rest = checksum_difference(address, before + l4, out + l4, 2);
    if (pattern_expects_replies(frames->pattern) || frames->pattern == PATTERN_SEGMENTS) {
        const uint64_t offset =
            frames->pattern == PATTERN_SEGMENTS
                ? sequence / frames->flows * (template->size - l4 - WIRE_TCP_SIZE)
                : sequence;
        store_be32(out + l4 + TCP_SEQUENCE, frames_isn(offset, trial));
        rest = checksum_difference(rest, before + l4 + TCP_SEQUENCE, out + l4 + TCP_SEQUENCE, 4);
    }
    rest = checksum_difference(rest, before + tail, out + tail, SIGNATURE_SIZE);
    change_checksum(out + frames->l4_checksum, rest);
    if (frames->pattern == PATTERN_FRAGMENTS)
        make_fragment(out, template->size, sequence, trial);
    return template->size;
}
