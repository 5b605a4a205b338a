#include "dataplane/packet/wire/splice.h"

#include "base/bytes/byteorder.h"
#include "dataplane/packet/wire/options.h"
#include "dataplane/packet/wire/wire_priv.h"

// Offsets in a timestamps option.
#define TSVAL           2
#define TSECR           6
#define TIMESTAMPS_SIZE 10

// Adds to a 32-bit field, and returns the difference for the checksum.
static inline uint64_t add_to_field(uint8_t *tcp, size_t at, uint32_t delta)
{
    uint32_t before = load_be32(tcp + at), after = before + delta;
    store_be32(tcp + at, after);
    uint64_t difference = (uint64_t)~__builtin_bswap32(before) + __builtin_bswap32(after);
    // At an odd offset, the bytes of each 16-bit word are swapped (RFC 1071 section 2 B).
    return at % 2 ? difference << 8 : difference;
}

static inline uint64_t rescale_window(uint8_t *tcp, uint8_t from, uint8_t to)
{
    if (from == to)
        return 0;
    uint16_t before = checksum_load(tcp + TCP_WINDOW);
    uint32_t window = (uint32_t)load_be16(tcp + TCP_WINDOW) << from >> to;
    store_be16(tcp + TCP_WINDOW, window < UINT16_MAX ? (uint16_t)window : UINT16_MAX);
    return (uint64_t)(uint16_t)~before + checksum_load(tcp + TCP_WINDOW);
}

static void remove_option(uint8_t *tcp, const struct wire_option *option)
{
    uint8_t nops[WIRE_OPTIONS_MAX];
    memset(nops, WIRE_OPTION_NOTHING, option->size);
    wire_tcp_replace(tcp, option->at, nops, option->size);
}

static size_t header_size_of(const uint8_t *tcp)
{
    return (tcp[TCP_DATA_OFFSET] >> 4) * 4u;
}

// Returns true for the usual layout of RFC 7323 appendix A: NOP, NOP, timestamps.
static bool has_only_timestamps(const uint8_t *tcp)
{
    return header_size_of(tcp) == WIRE_TCP_SIZE + 2 + TIMESTAMPS_SIZE &&
           load_be32(tcp + WIRE_TCP_SIZE) == 0x0101080a;
}

static uint64_t translate_client_options(uint8_t *tcp, const struct wire_splice *splice)
{
    uint64_t difference = 0;
    struct cursor cursor = wire_options(tcp, header_size_of(tcp));
    struct wire_option option;
    while (wire_option_next(&cursor, header_size_of(tcp), &option)) {
        bool sack = option.kind == WIRE_OPTION_SACK;
        bool timestamps = option.kind == WIRE_OPTION_TIMESTAMPS && option.size == TIMESTAMPS_SIZE;
        if ((sack && !splice->server_has_sack) || (timestamps && !splice->server_has_timestamps)) {
            remove_option(tcp, &option);
        } else if (timestamps) {
            difference += add_to_field(tcp, option.at + TSECR, splice->timestamp_delta);
        } else if (sack) {
            for (size_t edge = 2; edge + 4 <= option.size; edge += 4)
                difference += add_to_field(tcp, option.at + edge, splice->sequence_delta);
        }
    }
    return difference;
}

void wire_splice_to_server(uint8_t *tcp, const struct wire_splice *splice)
{
    uint64_t difference = rescale_window(tcp, splice->client_unscale, 0);
    if (tcp[TCP_FLAGS] & WIRE_TCP_ACK)
        difference += add_to_field(tcp, TCP_ACKNOWLEDGED, splice->sequence_delta);
    if (has_only_timestamps(tcp) && splice->server_has_timestamps)
        difference += add_to_field(tcp, WIRE_TCP_SIZE + 2 + TSECR, splice->timestamp_delta);
    else if (header_size_of(tcp) > WIRE_TCP_SIZE)
        difference += translate_client_options(tcp, splice);
    checksum_change(tcp + TCP_CHECKSUM, difference);
}

// The server's SACK blocks and TSecr are in the client's numbers, which do not change.
static uint64_t translate_server_options(uint8_t *tcp, const struct wire_splice *splice)
{
    uint64_t difference = 0;
    struct cursor cursor = wire_options(tcp, header_size_of(tcp));
    struct wire_option option;
    while (wire_option_next(&cursor, header_size_of(tcp), &option)) {
        if (option.kind == WIRE_OPTION_TIMESTAMPS && option.size == TIMESTAMPS_SIZE)
            difference += add_to_field(tcp, option.at + TSVAL, -splice->timestamp_delta);
    }
    return difference;
}

void wire_splice_to_client(uint8_t *tcp, const struct wire_splice *splice)
{
    uint64_t difference = rescale_window(tcp, splice->server_scale, splice->promised_scale) +
                          add_to_field(tcp, TCP_SEQUENCE, -splice->sequence_delta);
    if (has_only_timestamps(tcp))
        difference += add_to_field(tcp, WIRE_TCP_SIZE + 2 + TSVAL, -splice->timestamp_delta);
    else if (header_size_of(tcp) > WIRE_TCP_SIZE)
        difference += translate_server_options(tcp, splice);
    checksum_change(tcp + TCP_CHECKSUM, difference);
}

void wire_splice_quoted(uint8_t *frame, const struct wire_packet *packet,
                        const struct icmp_error *error, const struct wire_splice *splice,
                        bool sent_by_server)
{
    uint8_t *tcp = frame + error->l4_offset;
    size_t quoted = (size_t)error->end - error->l4_offset;
    size_t at = sent_by_server ? TCP_SEQUENCE : TCP_ACKNOWLEDGED;
    if (at + 4 > quoted)
        return;
    uint64_t difference =
        add_to_field(tcp, at, sent_by_server ? splice->sequence_delta : -splice->sequence_delta);
    // Correcting the quoted checksum leaves the sum of the whole ICMP message unchanged.
    bool has_checksum = TCP_CHECKSUM + 2 <= quoted;
    checksum_change(has_checksum ? tcp + TCP_CHECKSUM : frame + packet->l4_offset + ICMP_CHECKSUM,
                    difference);
}
