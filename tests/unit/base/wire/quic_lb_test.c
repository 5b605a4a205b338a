#include "base/wire/quic_lb.h"

#include <stdlib.h>

#include "base/hash/random.h"
#include "tests/test.h"

static uint32_t from_hex(const char *text, uint8_t *bytes)
{
    uint32_t size = 0;
    for (; text && text[0]; text += 2)
        bytes[size++] = (uint8_t)strtoul((char[]){text[0], text[1], '\0'}, NULL, 16);
    return size;
}

// The examples of the draft. It prints 12 as the first byte of the last one, which contradicts its
// config ID.
static void ids_match_the_draft(void **state)
{
    static const char key[] = "8f95f09245765f80256934e50c66207f";
    static const struct {
        uint32_t config_id;
        const char *key, *server_id, *nonce, *cid;
    } rows[] = {
        {0, NULL, "c4605e", "4504cc4f", "07c4605e4504cc4f"},
        {0, "fdf726a9893ec05c0632d3956680baf0", "31441a", "9c69c275", "0767947d29be054a"},
        {0, key, "ed793a", "ee080dbf", "0720b1d07b359d3c"},
        {1, key, "ed793a51d49b8f5fab65", "ee080dbf48", "2fcc381bc74cb4fbad2823a3d1f8fed2"},
        {2, key, "ed793a51d49b8f5f", "ee080dbf48c0d1e5", "504dd2d05a7b0de9b2b9907afb5ecf8cc3"},
        {3, key, "ed793a51d49b8f5fab", "ee080dbf48c0d1e55d",
         "725779c9cc86beb3a3a4a3ca96fce4bfe0cdbc"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        uint8_t secret[QUIC_LB_KEY_SIZE], nonce[QUIC_LB_FIELDS_MAX], expected[40] = {0}, cid[20];
        union quic_lb_server_id id = {.bytes = {0}}, decoded;
        struct quic_lb lb;
        quic_lb_init(&lb, rows[i].config_id, from_hex(rows[i].server_id, id.bytes),
                     from_hex(rows[i].nonce, nonce), from_hex(rows[i].key, secret) ? secret : NULL);
        uint32_t size = from_hex(rows[i].cid, expected);
        quic_lb_encode(&lb, &id, nonce, cid, size);
        assert_memory_equal(cid, expected, size);
        quic_lb_decode(&lb, (const uint8_t *[]){expected}, 1, &decoded);
        assert_memory_equal(&decoded, &id, sizeof(id));
    }
}

static void fill(struct random *random, uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)random_next(random);
}

static void round_trip(struct random *random, const struct quic_lb *lb)
{
    const uint32_t count = 1 + (uint32_t)random_below(random, QUIC_LB_BATCH_MAX);
    uint8_t cids[QUIC_LB_BATCH_MAX][20 + QUIC_LB_SLACK], nonce[QUIC_LB_FIELDS_MAX];
    const uint8_t *pointers[QUIC_LB_BATCH_MAX];
    union quic_lb_server_id ids[QUIC_LB_BATCH_MAX] = {0}, decoded[QUIC_LB_BATCH_MAX];
    for (uint32_t i = 0; i < count; i++) {
        fill(random, ids[i].bytes, lb->server_id_size);
        fill(random, nonce, sizeof(nonce));
        fill(random, cids[i], sizeof(cids[i]));
        const uint8_t next = cids[i][1 + lb->fields_size];
        quic_lb_encode(lb, &ids[i], nonce, cids[i], 20);
        assert_int_equal(cids[i][0], lb->config_id * 32 + 19);
        assert_int_equal(cids[i][1 + lb->fields_size], next);
        pointers[i] = cids[i];
    }
    quic_lb_decode(lb, pointers, count, decoded);
    assert_memory_equal(decoded, ids, count * sizeof(*ids));
}

static void every_pair_of_lengths_decodes(void **state)
{
    struct random random = random_from_seed(1);
    for (uint32_t id = 1; id <= QUIC_LB_SERVER_ID_MAX; id++) {
        for (uint32_t nonce = QUIC_LB_NONCE_MIN; id + nonce <= QUIC_LB_FIELDS_MAX; nonce++) {
            uint8_t key[QUIC_LB_KEY_SIZE];
            fill(&random, key, sizeof(key));
            for (int is_encrypted = 0; is_encrypted < 2; is_encrypted++) {
                struct quic_lb lb;
                quic_lb_init(&lb, id % QUIC_LB_CONFIGS, id, nonce, is_encrypted ? key : NULL);
                round_trip(&random, &lb);
            }
        }
    }
}

static void the_id_is_found_in_both_header_forms(void **state)
{
    static const struct {
        uint8_t first, length;
        uint32_t datagram_size, at, size;
    } rows[] = {
        {0x40, 0, 40, 1, 23}, {0x00, 9, 22, 1, 5},    {0x40, 0, 21, 0, 0}, {0xc0, 8, 40, 6, 8},
        {0x80, 0, 40, 6, 0},  {0xc0, 255, 40, 6, 18}, {0xc0, 8, 0, 0, 0},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const uint8_t datagram[40] = {rows[i].first, 0xa0, [5] = rows[i].length, 0xa0};
        const struct span cid = quic_lb_find_cid(span_of(datagram, rows[i].datagram_size));
        assert_ptr_equal(cid.data, datagram + rows[i].at);
        assert_int_equal(cid.size, rows[i].size);
        assert_int_equal(quic_lb_config_id(cid), cid.size ? 5 : QUIC_LB_CONFIGS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_match_the_draft),
        cmocka_unit_test(every_pair_of_lengths_decodes),
        cmocka_unit_test(the_id_is_found_in_both_header_forms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
