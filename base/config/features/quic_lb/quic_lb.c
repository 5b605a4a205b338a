#include "base/config/features/quic_lb/quic_lb.h"

#include "base/check.h"
#include "base/config/config.h"
#include "base/config/edit/secrets.h"
#include "base/hash/siphash.h"

// Writes a hexadecimal number as `size` bytes, the most significant first.
static void write_number(const char *digits, uint8_t *out, size_t size)
{
    char padded[2 * QUIC_LB_KEY_SIZE + 1];
    digits += strspn(digits, "0");
    const size_t length = strlen(digits);
    CHECK(size <= QUIC_LB_KEY_SIZE && length <= 2 * size);
    memset(padded, '0', sizeof(padded));
    memcpy(padded + 2 * size - length, digits, length + 1);
    uint8_t bytes[CONFIG_HEALTH_SEND_MAX];
    const size_t decoded = config_health_payload(NULL, padded, bytes);
    CHECK(decoded == size);
    memcpy(out, bytes, size);
}

void config_quic_lb_prepare(const struct config_quic_lb *from, struct quic_lb *lb)
{
    uint8_t key[QUIC_LB_KEY_SIZE] = {0};
    if (from->key && strcmp(from->key, CONFIG_MASK) != 0) // a masked text is checked, but not run
        write_number(from->key, key, sizeof(key));
    quic_lb_init(lb, from->config_id, from->server_id_bytes, from->nonce_bytes,
                 from->key ? key : NULL);
}

union quic_lb_server_id config_quic_lb_server_id(uint32_t size, const char *given, const char *name)
{
    CHECK(size <= QUIC_LB_SERVER_ID_MAX);
    union quic_lb_server_id id = {.bytes = {0}};
    if (given) {
        write_number(given, id.bytes, size);
        return id;
    }
    // Balancers and servers of different releases must agree on this hash.
    uint64_t hash[2];
    siphash24_wide((struct siphash_key){0, 0}, name, strlen(name), hash);
    memcpy(id.bytes, hash, size);
    return id;
}
