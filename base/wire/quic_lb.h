// Routable QUIC connection IDs (draft-ietf-quic-load-balancers-21). After its first byte, an ID has
// a server ID and a nonce, plain or encrypted with AES-128. Any further bytes are the server's own.
// Pure. A prepared configuration is immutable, so all threads may share it.
#pragma once

#include <nettle/aes.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"

#define QUIC_LB_CONFIGS       7 // config IDs are 0 to 6; 7 marks an ID as unroutable
#define QUIC_LB_KEY_SIZE      16
#define QUIC_LB_NONCE_MIN     4
#define QUIC_LB_FIELDS_MAX    19 // bytes of the server ID and the nonce together
#define QUIC_LB_SERVER_ID_MAX (QUIC_LB_FIELDS_MAX - QUIC_LB_NONCE_MIN)
#define QUIC_LB_BATCH_MAX     32

// The bytes after the nonce that the decoder may read. Every QUIC packet has them: it ends with an
// authentication tag of this size.
#define QUIC_LB_SLACK 16

// Sixteen bytes as they are on the wire.
typedef uint64_t quic_lb_block __attribute__((vector_size(16), aligned(8)));

union quic_lb_server_id {
    uint8_t bytes[16]; // zeros follow the ID
    quic_lb_block block;
};

struct quic_lb {
    uint8_t config_id;
    uint8_t server_id_size;
    uint8_t fields_size; // of the server ID and the nonce
    bool is_encrypted;
    quic_lb_block server_id_mask, left_mask, right_mask;
    struct aes128_ctx encrypt, decrypt;
};

// Prepares a configuration. The numbers must be within the limits above. `key` is NULL for plain
// IDs.
void quic_lb_init(struct quic_lb *lb, uint32_t config_id, uint32_t server_id_size,
                  uint32_t nonce_size, const uint8_t *key);

// Writes the first 1 + lb->fields_size bytes of a connection ID of `cid_size` bytes, and leaves the
// others. `nonce` has the configured size. It must be random for a plain ID, and unique otherwise.
void quic_lb_encode(const struct quic_lb *lb, const union quic_lb_server_id *server_id,
                    const uint8_t *nonce, uint8_t *cid, uint32_t cid_size);

// Extracts the server IDs of up to QUIC_LB_BATCH_MAX connection IDs that quic_lb_can_decode() has
// accepted. A batch costs less per ID, because its AES operations overlap.
void quic_lb_decode(const struct quic_lb *lb, const uint8_t *const *cids, uint32_t count,
                    union quic_lb_server_id *server_ids);

// Returns true if a datagram starts with a long header, as those of a handshake do.
static inline bool quic_lb_is_long(struct span datagram)
{
    return datagram.size > 0 && datagram.data[0] & 0x80;
}

// Returns the destination connection ID of a datagram's first packet (RFC 8999 section 5), less the
// bytes that are not followed by QUIC_LB_SLACK others. A short header does not say where its ID
// ends, so the result may be longer than the ID.
static inline struct span quic_lb_find_cid(struct span datagram)
{
    enum {
        LENGTH_AT = 5
    };
    if (datagram.size < LENGTH_AT + 1 + QUIC_LB_SLACK)
        return span_of(datagram.data, 0);
    if (__builtin_expect(!quic_lb_is_long(datagram), 1))
        return span_of(datagram.data + 1, datagram.size - 1 - QUIC_LB_SLACK);
    const size_t size = datagram.data[LENGTH_AT];
    const size_t max = datagram.size - LENGTH_AT - 1 - QUIC_LB_SLACK;
    return span_of(datagram.data + LENGTH_AT + 1, MIN(size, max));
}

// Returns a number from 0 to QUIC_LB_CONFIGS.
static inline uint32_t quic_lb_config_id(struct span cid)
{
    return cid.size > 0 ? cid.data[0] >> 5 : QUIC_LB_CONFIGS;
}

// Returns true if a result of quic_lb_find_cid() is long enough for its configuration.
static inline bool quic_lb_can_decode(const struct quic_lb *lb, struct span cid)
{
    return cid.size > lb->fields_size;
}
