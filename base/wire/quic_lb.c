#include "base/wire/quic_lb.h"

#include "base/check.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "blocks are shifted as integers");

#define CID_MAX 32 // the first byte has five bits for the length of the rest

static quic_lb_block load_block(const uint8_t *bytes)
{
    quic_lb_block block;
    memcpy(&block, bytes, sizeof(block));
    return block;
}

void quic_lb_init(struct quic_lb *lb, uint32_t config_id, uint32_t server_id_size,
                  uint32_t nonce_size, const uint8_t *key)
{
    const uint32_t size = server_id_size + nonce_size, half = (size + 1) / 2;
    CHECK(config_id < QUIC_LB_CONFIGS && server_id_size > 0);
    CHECK(nonce_size >= QUIC_LB_NONCE_MIN && size <= QUIC_LB_FIELDS_MAX);
    uint8_t server_id[AES_BLOCK_SIZE] = {0}, left[AES_BLOCK_SIZE] = {0},
            right[AES_BLOCK_SIZE] = {0};
    memset(server_id, 0xff, server_id_size);
    memset(left, 0xff, half);
    memset(right, 0xff, half);
    if (size % 2) { // the halves share the middle byte
        left[half - 1] = 0xf0;
        right[0] = 0x0f;
    }
    *lb = (struct quic_lb){.config_id = (uint8_t)config_id,
                           .server_id_size = (uint8_t)server_id_size,
                           .fields_size = (uint8_t)size,
                           .is_encrypted = key != NULL,
                           .server_id_mask = load_block(server_id),
                           .left_mask = load_block(left),
                           .right_mask = load_block(right)};
    if (!key)
        return;
    aes128_set_encrypt_key(&lb->encrypt, key);
    aes128_set_decrypt_key(&lb->decrypt, key);
}

// The state of the four-pass Feistel network (section 5.4.2) for a batch of IDs.
struct halves {
    quic_lb_block left[QUIC_LB_BATCH_MAX], right[QUIC_LB_BATCH_MAX];
};

static void split(const struct quic_lb *lb, const uint8_t *fields, struct halves *halves,
                  uint32_t index)
{
    halves->left[index] = load_block(fields) & lb->left_mask;
    halves->right[index] = load_block(fields + lb->fields_size / 2) & lb->right_mask;
}

// Runs one pass, which is its own inverse. Odd passes change the right half.
static void run_pass(const struct quic_lb *lb, uint64_t pass, struct halves *halves, uint32_t count)
{
    const quic_lb_block *from = pass % 2 ? halves->left : halves->right;
    quic_lb_block *to = pass % 2 ? halves->right : halves->left;
    const quic_lb_block mask = pass % 2 ? lb->right_mask : lb->left_mask;
    const quic_lb_block length_and_pass = {0, (uint64_t)lb->fields_size << 48 | pass << 56};
    quic_lb_block blocks[QUIC_LB_BATCH_MAX];
    for (uint32_t i = 0; i < count; i++)
        blocks[i] = from[i] | length_and_pass;
    aes128_encrypt(&lb->encrypt, count * sizeof(*blocks), (uint8_t *)blocks, (uint8_t *)blocks);
    for (uint32_t i = 0; i < count; i++)
        to[i] ^= blocks[i] & mask;
}

static void encrypt_four_pass(const struct quic_lb *lb, uint8_t *fields)
{
    struct halves halves;
    split(lb, fields, &halves, 0);
    for (uint32_t pass = 1; pass <= 4; pass++)
        run_pass(lb, pass, &halves, 1);
    memcpy(fields, halves.left, sizeof(*halves.left));
    const uint8_t *right = (const uint8_t *)halves.right;
    uint8_t *middle = fields + lb->fields_size / 2;
    middle[0] |= right[0];
    memcpy(middle + 1, right + 1, sizeof(*halves.right) - 1);
}

void quic_lb_encode(const struct quic_lb *lb, const union quic_lb_server_id *server_id,
                    const uint8_t *nonce, uint8_t *cid, uint32_t cid_size)
{
    CHECK(cid_size > lb->fields_size && cid_size <= CID_MAX);
    uint8_t fields[QUIC_LB_FIELDS_MAX + QUIC_LB_SLACK] = {0};
    memcpy(fields, server_id->bytes, lb->server_id_size);
    memcpy(fields + lb->server_id_size, nonce, (size_t)(lb->fields_size - lb->server_id_size));
    if (lb->is_encrypted && lb->fields_size == AES_BLOCK_SIZE)
        aes128_encrypt(&lb->encrypt, AES_BLOCK_SIZE, fields, fields);
    else if (lb->is_encrypted)
        encrypt_four_pass(lb, fields);
    cid[0] = (uint8_t)((uint32_t)lb->config_id << 5 | (cid_size - 1));
    memcpy(cid + 1, fields, lb->fields_size);
}

// Returns a block whose bytes are moved towards the end by `count`, which is below 16.
static quic_lb_block shift_bytes(quic_lb_block block, uint32_t count)
{
    const unsigned __int128 value = ((unsigned __int128)block[1] << 64 | block[0]) << 8 * count;
    return (quic_lb_block){(uint64_t)value, (uint64_t)(value >> 64)};
}

static void decode_four_pass(const struct quic_lb *lb, const uint8_t *const *cids, uint32_t count,
                             union quic_lb_server_id *server_ids)
{
    struct halves halves;
    for (uint32_t i = 0; i < count; i++)
        split(lb, cids[i] + 1, &halves, i);
    for (uint32_t pass = 4; pass > 1; pass--)
        run_pass(lb, pass, &halves, count);
    // Three passes restore the left half, which is enough unless the server ID exceeds it.
    const uint32_t middle = lb->fields_size / 2;
    if (lb->server_id_size > middle) {
        run_pass(lb, 1, &halves, count);
        for (uint32_t i = 0; i < count; i++)
            halves.left[i] |= shift_bytes(halves.right[i], middle);
    }
    const quic_lb_block mask = lb->server_id_mask;
    for (uint32_t i = 0; i < count; i++)
        server_ids[i].block = halves.left[i] & mask;
}

void quic_lb_decode(const struct quic_lb *lb, const uint8_t *const *cids, uint32_t count,
                    union quic_lb_server_id *server_ids)
{
    CHECK(count <= QUIC_LB_BATCH_MAX);
    const quic_lb_block mask = lb->server_id_mask;
    if (!lb->is_encrypted) {
        for (uint32_t i = 0; i < count; i++)
            server_ids[i].block = load_block(cids[i] + 1) & mask;
    } else if (lb->fields_size == AES_BLOCK_SIZE) {
        for (uint32_t i = 0; i < count; i++)
            server_ids[i].block = load_block(cids[i] + 1);
        uint8_t *bytes = (uint8_t *)server_ids;
        aes128_decrypt(&lb->decrypt, count * sizeof(*server_ids), bytes, bytes);
        for (uint32_t i = 0; i < count; i++)
            server_ids[i].block &= mask;
    } else {
        decode_four_pass(lb, cids, count, server_ids);
    }
}
