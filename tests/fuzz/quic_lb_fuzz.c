// The first two bytes select a QUIC-LB configuration, and the rest is a datagram. The decoder stays
// inside the datagram, and the server ID that it finds survives another encoding.
#include <string.h>

#include "base/check.h"
#include "base/wire/quic_lb.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    const struct span cid = quic_lb_find_cid(span_of(data + 2, size - 2));
    CHECK(cid.size == 0 || cid.data + cid.size + QUIC_LB_SLACK <= data + size);
    if (quic_lb_config_id(cid) == QUIC_LB_CONFIGS)
        return 0;
    static const uint8_t key[QUIC_LB_KEY_SIZE] = {1};
    const uint32_t id_size = 1 + data[0] % (uint32_t)QUIC_LB_SERVER_ID_MAX;
    const uint32_t nonce_size =
        QUIC_LB_NONCE_MIN + (data[1] >> 1) % (QUIC_LB_SERVER_ID_MAX + 1 - id_size);
    struct quic_lb lb;
    quic_lb_init(&lb, quic_lb_config_id(cid), id_size, nonce_size, data[1] & 1 ? key : NULL);
    if (!quic_lb_can_decode(&lb, cid))
        return 0;
    union quic_lb_server_id id, again;
    quic_lb_decode(&lb, &cid.data, 1, &id);
    uint8_t encoded[1 + QUIC_LB_FIELDS_MAX + QUIC_LB_SLACK] = {0};
    quic_lb_encode(&lb, &id, cid.data, encoded, 1 + QUIC_LB_FIELDS_MAX);
    quic_lb_decode(&lb, (const uint8_t *[]){encoded}, 1, &again);
    CHECK(memcmp(id.bytes, again.bytes, sizeof(id)) == 0);
    return 0;
}
