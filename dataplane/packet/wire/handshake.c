#include "dataplane/packet/wire/handshake.h"

void wire_handshake_read_options(const uint8_t *tcp, size_t header_size,
                                 struct wire_handshake *segment)
{
    struct cursor cursor = wire_options(tcp, header_size);
    struct wire_option option;
    while (wire_option_next(&cursor, header_size, &option)) {
        const uint8_t *value = tcp + option.at + 2;
        if (option.kind == WIRE_OPTION_MSS && option.size == 4) {
            segment->offer.mss = load_be16(value);
        } else if (option.kind == WIRE_OPTION_WINDOW_SCALE && option.size == 3) {
            segment->offer.scale = MIN(*value, WIRE_SCALE_MAX);
        } else if (option.kind == WIRE_OPTION_SACK_PERMITTED && option.size == 2) {
            segment->offer.sack = true;
        } else if (option.kind == WIRE_OPTION_TIMESTAMPS && option.size == 10) {
            segment->offer.timestamps = true;
            segment->tsval = load_be32(value);
            segment->tsecr = load_be32(value + 4);
        }
    }
}
