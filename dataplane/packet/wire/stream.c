#include "dataplane/packet/wire/stream.h"

#include "base/bytes/byteorder.h"
#include "base/check.h"
#include "dataplane/packet/wire/options.h"
#include "dataplane/packet/wire/rewrite.h"
#include "dataplane/packet/wire/wire_priv.h"

#define TCP_PUSH       0x08
#define TCP_HEADER_MAX (WIRE_TCP_SIZE + WIRE_OPTIONS_MAX)
#define SACK_BLOCK     8 // bytes: two edges
#define STAMPS_SIZE    10

uint32_t wire_stream_sequence(const uint8_t *tcp)
{
    return load_be32(tcp + TCP_SEQUENCE);
}

uint32_t wire_stream_acknowledged(const uint8_t *tcp)
{
    return load_be32(tcp + TCP_ACKNOWLEDGED);
}

struct wire_segment wire_segment_read(const uint8_t *tcp, size_t size)
{
    return (struct wire_segment){
        .sequence = wire_stream_sequence(tcp),
        .acknowledged = wire_stream_acknowledged(tcp),
        .flags = tcp[TCP_FLAGS],
        .has_data = size > wire_tcp_header_size(tcp, size),
    };
}

// wire_parse() has seen that it is all there.
static uint32_t header_size_of(const uint8_t *frame, const struct wire_packet *packet)
{
    return (uint32_t)wire_tcp_header_size(frame + packet->l4_offset,
                                          (size_t)packet->end - packet->l4_offset);
}

uint32_t wire_stream_occupies(const uint8_t *frame, const struct wire_packet *packet)
{
    uint32_t header_size = header_size_of(frame, packet);
    uint32_t data = (uint32_t)packet->end - packet->l4_offset - header_size;
    return data + (packet->tcp_flags & WIRE_TCP_FIN ? 1 : 0);
}

static void put_be32(uint8_t *tcp, size_t at, uint32_t value)
{
    uint8_t bytes[4];
    store_be32(bytes, value);
    wire_tcp_replace(tcp, at, bytes, sizeof(bytes));
}

void wire_stream_shift(uint8_t *tcp, uint32_t added)
{
    put_be32(tcp, TCP_SEQUENCE, wire_stream_sequence(tcp) + added);
}

uint32_t wire_stream_unshifted(uint32_t number, const struct wire_addition *addition)
{
    int32_t offset = wire_stream_offset(addition, number);
    if (addition->taken || offset >= (int32_t)addition->size)
        return number - addition->size;
    return offset > 0 ? addition->begins : number;
}

static void unshift_at(uint8_t *tcp, size_t at, const struct wire_addition *addition)
{
    put_be32(tcp, at, wire_stream_unshifted(load_be32(tcp + at), addition));
}

void wire_stream_unshift(uint8_t *tcp, size_t size, const struct wire_addition *addition)
{
    unshift_at(tcp, TCP_ACKNOWLEDGED, addition);
    size_t header_size = wire_tcp_header_size(tcp, size);
    if (header_size <= WIRE_TCP_SIZE)
        return;
    // No more of options that cannot be read than was understood.
    struct cursor cursor = wire_options(tcp, header_size);
    struct wire_option option;
    while (wire_option_next(&cursor, header_size, &option)) {
        if (option.kind != WIRE_OPTION_SACK)
            continue;
        for (size_t edge = 2; edge + SACK_BLOCK / 2 <= option.size; edge += SACK_BLOCK / 2)
            unshift_at(tcp, option.at + edge, addition);
    }
}

void wire_stream_narrow(uint8_t *tcp, uint32_t added)
{
    uint8_t narrowed[2];
    uint32_t window = load_be16(tcp + TCP_WINDOW);
    store_be16(narrowed, (uint16_t)(window > added ? window - added : 0));
    wire_tcp_replace(tcp, TCP_WINDOW, narrowed, sizeof(narrowed));
}

void wire_stream_calm(uint8_t *frame, struct wire_packet *packet)
{
    uint8_t *tcp = frame + packet->l4_offset;
    packet->tcp_flags &= (uint8_t)~WIRE_TCP_URG;
    wire_tcp_replace(tcp, TCP_FLAGS, &packet->tcp_flags, 1);
    wire_tcp_replace(tcp, TCP_URGENT, "\0", 2);
}

static bool every_connection_has(uint8_t kind)
{
    return kind == WIRE_OPTION_MSS || kind == WIRE_OPTION_WINDOW_SCALE ||
           kind == WIRE_OPTION_SACK_PERMITTED || kind == WIRE_OPTION_TIMESTAMPS;
}

static void blank(uint8_t *tcp, size_t at, size_t size)
{
    uint8_t nothing[WIRE_OPTIONS_MAX];
    memset(nothing, WIRE_OPTION_NOTHING, size);
    wire_tcp_replace(tcp, at, nothing, size);
}

static void plain_options(uint8_t *tcp, size_t header_size)
{
    struct cursor cursor = wire_options(tcp, header_size);
    struct wire_option option;
    while (wire_option_next(&cursor, header_size, &option)) {
        if (!every_connection_has(option.kind))
            blank(tcp, option.at, option.size);
    }
    if (!cursor_ok(&cursor))
        blank(tcp, WIRE_TCP_SIZE, header_size - WIRE_TCP_SIZE);
}

// The packet's length and the checksums that are over it, where the packet has become longer by so
// many bytes or (below 0) shorter. `difference`: what the bytes make of the TCP checksum.
static void change_length(uint8_t *frame, const struct wire_packet *packet, int32_t by,
                          uint64_t difference)
{
    difference += wire_ip_lengthen(frame + packet->l3_offset, packet->kind == WIRE_IPV4, by);
    checksum_change(frame + packet->l4_offset + TCP_CHECKSUM, difference);
}

void wire_stream_blank_option(uint8_t *frame, const struct wire_packet *packet, uint8_t kind)
{
    uint8_t *tcp = frame + packet->l4_offset;
    uint32_t header_size = header_size_of(frame, packet);
    struct cursor cursor = wire_options(tcp, header_size);
    struct wire_option option;
    while (wire_option_next(&cursor, header_size, &option)) {
        if (option.kind == kind)
            blank(tcp, option.at, option.size);
    }
}

// The data offset, of a header that has become longer by so many bytes or (below 0) shorter.
// Returns what that makes of the checksum.
static uint64_t change_header_size(uint8_t *tcp, int32_t by)
{
    uint8_t before[2];
    memcpy(before, tcp + TCP_DATA_OFFSET, sizeof(before));
    tcp[TCP_DATA_OFFSET] = (uint8_t)(tcp[TCP_DATA_OFFSET] + by / 4 * 16);
    return checksum_difference(0, before, tcp + TCP_DATA_OFFSET, sizeof(before));
}

// Less a sum is more by its complement.
static uint16_t less(const uint8_t *bytes, size_t size)
{
    return checksum_finish(checksum_add(0, span_of(bytes, size)));
}

uint8_t *wire_stream_insert_option(uint8_t *frame, struct wire_packet *packet, struct span option)
{
    uint32_t size = (uint32_t)option.size, in_front = packet->l4_offset + (uint32_t)WIRE_TCP_SIZE;
    uint8_t *begins = frame - size;
    DCHECK(size % 4 == 0 && header_size_of(frame, packet) + size <= TCP_HEADER_MAX);
    memmove(begins, frame, in_front);
    memcpy(begins + in_front, option.data, size);
    uint64_t difference = change_header_size(begins + packet->l4_offset, (int32_t)size);
    change_length(begins, packet, (int32_t)size, checksum_add(difference, option));
    packet->end = (uint16_t)(packet->end + size);
    return begins;
}

// The bytes in front of the options as they are kept, or of the data, move to them.
static uint8_t *shorten(uint8_t *frame, struct wire_packet *packet, uint32_t in_front, uint32_t by,
                        uint64_t difference)
{
    uint8_t *begins = frame + by;
    memmove(begins, frame, in_front);
    change_length(begins, packet, -(int32_t)by, difference);
    packet->end = (uint16_t)(packet->end - by);
    return begins;
}

uint8_t *wire_stream_shed_options(uint8_t *frame, struct wire_packet *packet)
{
    uint8_t *tcp = frame + packet->l4_offset, *options = tcp + WIRE_TCP_SIZE;
    uint32_t header_size = header_size_of(frame, packet), size = header_size - WIRE_TCP_SIZE;
    uint8_t stamps[STAMPS_SIZE + 2] = {WIRE_OPTION_NOTHING, WIRE_OPTION_NOTHING};
    uint32_t kept = 0;
    struct cursor cursor = wire_options(tcp, header_size);
    struct wire_option option;
    while (!kept && wire_option_next(&cursor, header_size, &option)) {
        if (option.kind != WIRE_OPTION_TIMESTAMPS || option.size != STAMPS_SIZE)
            continue;
        memcpy(stamps + 2, tcp + option.at, STAMPS_SIZE);
        kept = sizeof(stamps);
    }
    uint32_t gone = size - kept;
    uint64_t difference = checksum_add(less(options, size), span_of(stamps, kept));
    memcpy(options + gone, stamps, kept);
    difference += change_header_size(tcp, -(int32_t)gone);
    return shorten(frame, packet, packet->l4_offset + (uint32_t)WIRE_TCP_SIZE, gone, difference);
}

uint8_t *wire_stream_shed_data(uint8_t *frame, struct wire_packet *packet, uint32_t size)
{
    uint8_t *tcp = frame + packet->l4_offset;
    uint32_t header_size = header_size_of(frame, packet);
    DCHECK(size % 2 == 0 && packet->l4_offset + header_size + size < packet->end);
    uint16_t difference = less(tcp + header_size, size);
    wire_stream_shift(tcp, size);
    return shorten(frame, packet, packet->l4_offset + header_size, size, difference);
}

uint32_t wire_stream_plain_syn(uint8_t *frame, const struct wire_packet *packet)
{
    uint8_t *tcp = frame + packet->l4_offset;
    uint32_t header_size = header_size_of(frame, packet);
    plain_options(tcp, header_size);
    uint32_t data = (uint32_t)packet->end - packet->l4_offset - header_size;
    if (data == 0)
        return 0;
    change_length(frame, packet, -(int32_t)data, less(tcp + header_size, data));
    return data;
}

void wire_stream_append(uint8_t *frame, struct wire_packet *packet, const uint8_t *bytes,
                        uint32_t size)
{
    DCHECK(size % 2 == 0 && wire_stream_occupies(frame, packet) == 0);
    memcpy(frame + packet->end, bytes, size);
    change_length(frame, packet, (int32_t)size, checksum_add(0, span_of(bytes, size)));
    packet->end = (uint16_t)(packet->end + size);
}

// The header of a packet, for another of the same flow.
static struct ip_header header_like(const uint8_t *frame, const struct wire_packet *packet)
{
    const uint8_t *ip = frame + packet->l3_offset;
    bool v4 = packet->kind == WIRE_IPV4;
    uint32_t first = load_be32(ip);
    return (struct ip_header){
        .source = wire_source(frame, packet),
        .destination = wire_destination(frame, packet),
        .flow_label = v4 ? 0 : first & 0xfffff,
        .traffic_class = (uint8_t)(first >> (v4 ? 16 : 20)),
        .hop_limit = ip[v4 ? IPV4_TTL : IPV6_HOP_LIMIT],
        .protocol = packet->protocol,
    };
}

uint32_t wire_stream_write(uint8_t *out, const uint8_t *frame, const struct wire_packet *packet,
                           uint32_t sequence, struct span data, struct wire_packet *written)
{
    bool v4 = packet->kind == WIRE_IPV4;
    const uint8_t *like = frame + packet->l4_offset;
    uint32_t tcp_size = header_size_of(frame, packet);
    uint32_t ip_size = v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE;
    uint32_t l4_size = tcp_size + (uint32_t)data.size;
    uint8_t *ip = out + WIRE_ETHERNET_SIZE, *tcp = ip + ip_size;
    const struct ip_header header = header_like(frame, packet);
    memcpy(out, frame, WIRE_ETHERNET_SIZE);
    wire_ip_write(ip, &header, l4_size);
    memcpy(tcp, like, tcp_size);
    memcpy(tcp + tcp_size, data.data, data.size);
    store_be32(tcp + TCP_SEQUENCE, sequence);
    tcp[TCP_FLAGS] = WIRE_TCP_ACK | TCP_PUSH;
    memset(tcp + TCP_URGENT, 0, 2);
    memset(tcp + TCP_CHECKSUM, 0, 2);
    *written = *packet;
    written->tcp_flags = tcp[TCP_FLAGS];
    written->fragment = written->first_fragment = false;
    written->l3_offset = WIRE_ETHERNET_SIZE;
    written->l4_offset = (uint16_t)(WIRE_ETHERNET_SIZE + ip_size);
    written->end = (uint16_t)(WIRE_ETHERNET_SIZE + ip_size + l4_size);
    uint64_t sum = checksum_pseudo(&header.source, &header.destination, IPPROTO_TCP, l4_size);
    checksum_store(tcp + TCP_CHECKSUM, checksum_finish(checksum_add(sum, span_of(tcp, l4_size))));
    return written->end;
}

uint32_t wire_stream_reset(uint8_t *out, const uint8_t *frame, const struct wire_packet *packet,
                           const uint8_t *mac)
{
    bool v4 = packet->kind == WIRE_IPV4;
    const uint8_t *to = frame + packet->l4_offset;
    uint8_t *ip = out + WIRE_ETHERNET_SIZE, *tcp = ip + (v4 ? WIRE_IPV4_SIZE : WIRE_IPV6_SIZE);
    const struct ip_header header = {
        .source = wire_destination(frame, packet),
        .destination = wire_source(frame, packet),
        .hop_limit = 64,
        .protocol = IPPROTO_TCP,
    };
    wire_set_macs(out, frame + WIRE_MAC_SIZE, mac);
    wire_set_type(out, v4);
    wire_ip_write(ip, &header, WIRE_TCP_SIZE);
    memset(tcp, 0, WIRE_TCP_SIZE);
    memcpy(tcp, to + 2, 2);
    memcpy(tcp + 2, to, 2);
    store_be32(tcp + TCP_SEQUENCE, wire_stream_acknowledged(to));
    tcp[TCP_DATA_OFFSET] = WIRE_TCP_SIZE / 4 << 4;
    tcp[TCP_FLAGS] = WIRE_TCP_RST;
    uint64_t sum = checksum_pseudo(&header.source, &header.destination, IPPROTO_TCP, WIRE_TCP_SIZE);
    checksum_store(tcp + TCP_CHECKSUM,
                   checksum_finish(checksum_add(sum, span_of(tcp, WIRE_TCP_SIZE))));
    return (uint32_t)(tcp + WIRE_TCP_SIZE - out);
}
