// PostgreSQL's start-up and login messages, and the routing by them.
#include "tests/test.h"

#include <stdio.h>

#include "base/bytes/byteorder.h"
#include "dataplane/stream/proxy/postgres/messages/cancel_keys.h"
#include "dataplane/stream/proxy/postgres/messages/login.h"
#include "dataplane/stream/proxy/postgres/messages/routing.h"

#define BYTES(text) span_of(text, sizeof(text) - 1)

// `|` ends each name and value. The result is valid until the next call.
static struct span message_of(const char *parameters)
{
    static uint8_t bytes[POSTGRES_STARTUP_MAX + 1];
    uint32_t size = 8;
    for (const char *at = parameters; *at; at++)
        bytes[size++] = *at == '|' ? 0 : (uint8_t)*at;
    bytes[size++] = 0;
    store_be32(bytes, size);
    store_be32(bytes + 4, 3 << 16);
    return span_of(bytes, size);
}

static struct postgres_startup startup_of(const char *parameters)
{
    struct postgres_startup startup;
    assert_int_equal(postgres_startup_read(message_of(parameters), &startup), POSTGRES_STARTUP);
    return startup;
}

static void messages_are_told_apart(void **state)
{
    const struct {
        struct span bytes;
        enum postgres_message message;
        const char *code;
    } rows[] = {
        {BYTES(POSTGRES_SSL_REQUEST_BYTES), POSTGRES_SSL_REQUEST, NULL},
        {BYTES("\0\0\0\x08\x04\xd2\x16\x30"), POSTGRES_GSS_REQUEST, NULL},
        {BYTES("\0\0\0\x10\x04\xd2\x16\x2epid.key."), POSTGRES_CANCEL, NULL},
        {BYTES("\0\0\0\x10\0\3\0\2user\0u\0\0"), POSTGRES_STARTUP, NULL},
        {BYTES("\x16\3\1"), POSTGRES_TLS_HANDSHAKE, NULL},
        {BYTES("\0\0\0\x07"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\x27\x14"), POSTGRES_MORE, NULL},
        {BYTES("\0\0\x27\x15"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x09\x04\xd2\x16\x2fx"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x0c\x04\xd2\x16\x2epid."), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x08\0\3\0\0"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x0f\0\3\0\0user\0u\0"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x11\0\3\0\0user\0u\0\0x"), POSTGRES_INVALID, "08P01"},
        {BYTES("\0\0\0\x0f\0\3\0\0user\0\0\0"), POSTGRES_INVALID, "28000"},
        {BYTES("\0\0\0\x10\0\2\0\0user\0u\0\0"), POSTGRES_INVALID, "0A000"},
    };
    struct postgres_startup startup;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        assert_int_equal(postgres_startup_read(rows[i].bytes, &startup), rows[i].message);
        if (rows[i].code)
            assert_string_equal(startup.error->code, rows[i].code);
    }
    struct span whole = message_of("user|u|");
    for (size_t size = 0; size < whole.size; size++)
        assert_int_equal(postgres_startup_read(span_of(whole.data, size), &startup), POSTGRES_MORE);
}

static void names_are_those_of_the_server(void **state)
{
    struct postgres_startup startup = startup_of("user|first|database||user|last|");
    assert_string_equal(startup.names.user, "last");
    assert_string_equal(startup.names.database, "last");
    char text[128];
    snprintf(text, sizeof(text), "user|u|database|%070d|", 1);
    startup = startup_of(text);
    assert_int_equal(strlen(startup.names.database), CONFIG_POSTGRES_NAME_MAX);
}

static void settings_come_from_options_and_parameters(void **state)
{
    static const char *const rows[][2] = {
        {"options|-c app.my_id=a|", "a"},
        {"options|\t-capp.my_id=a=b |", "a=b"},
        {"options|--APP.my-id=a|", "a"},
        {"options|-Ec app.my_id=a\\ b\\\\\\|", "a b\\"},
        {"options|-c app.my_id=a -c app.my_id=b|", "b"},
        {"app.my_id|a|options|-c app.my_id=b|", "a"},
        {"options|-c app.my_id=a|options|-E|", ""},
        {"options|-c other=\\ --app.my_id=a|", ""},
        {"options|-d --app.my_id=a -c|", ""},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char text[128];
        char value[POSTGRES_VALUE_SIZE];
        snprintf(text, sizeof(text), "user|u|%s", rows[i][0]);
        const struct postgres_startup startup = startup_of(text);
        postgres_startup_setting(&startup, "app.my_id", value);
        assert_string_equal(value, rows[i][1]);
    }
    static const char *const words[] = {"on", "T", "true", "ye", "1", "off", "o", "0", "", "truer"};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        char text[128];
        snprintf(text, sizeof(text), "user|u|default_transaction_read_only|%s|", words[i]);
        assert_int_equal(startup_of(text).is_read_only, i < 5);
    }
}

static uint32_t shard_of(uint32_t tenant, uint32_t shards, uint16_t first_weight)
{
    struct config_share split[] = {{0, first_weight, 1}, {1, 1, 2}, {2, 1, 3}, {3, 1, 4}};
    const struct config_http_route route = {
        .postgres.shard_by = CONFIG_SHARD_USER, .split = split, .split_count = shards};
    char text[32];
    snprintf(text, sizeof(text), "user|t%u|", tenant);
    const struct postgres_startup startup = startup_of(text);
    return postgres_route_backend(&route, &startup);
}

static void a_new_shard_takes_only_its_share(void **state)
{
    uint32_t moved = 0;
    uint32_t heavy = 0;
    for (uint32_t tenant = 0; tenant < 4000; tenant++) {
        uint32_t after = shard_of(tenant, 4, 1);
        assert_true(after == 3 || after == shard_of(tenant, 3, 1));
        moved += after == 3;
        heavy += shard_of(tenant, 4, 3) == 0;
    }
    assert_in_range(moved, 900, 1100);
    assert_in_range(heavy, 1900, 2100);
}

// A change of this mapping would send users' sessions to shards without their data.
static void shards_never_change(void **state)
{
    char shards[17] = "";
    for (uint32_t tenant = 0; tenant < 16; tenant++)
        shards[tenant] = (char)('0' + shard_of(tenant, 4, 1));
    assert_string_equal(shards, "2103321310100113");
}

static void the_cancel_key_is_found_in_any_slices(void **state)
{
    const struct span bytes = BYTES("R\0\0\0\x08\0\0\0\0n\0\0\0\4S\0\0\0\x08K\0K\0"
                                    "K\0\0\0\x0cpid.key.Z\0\0\0\5I");
    for (size_t cut = 0; cut <= bytes.size; cut++) {
        struct postgres_login login = {0};
        postgres_login_read(&login, span_of(bytes.data, cut));
        postgres_login_read(&login, span_of(bytes.data + cut, bytes.size - cut));
        assert_true(login.is_over);
        assert_true(span_equal(span_of(login.key, login.key_size), BYTES("pid.key.")));
    }
    struct cancel_key entry = {0};
    char owner[4];
    cancel_keys_add(&entry, BYTES("pid.key."), "pg1");
    assert_false(cancel_keys_find(BYTES("pid.KEY."), owner, sizeof(owner)));
    assert_true(cancel_keys_find(BYTES("pid.key."), owner, sizeof(owner)));
    assert_string_equal(owner, "pg1");
    cancel_keys_remove(&entry);
    assert_false(cancel_keys_find(BYTES("pid.key."), owner, sizeof(owner)));
}

static void channel_binding_is_removed(void **state)
{
    uint8_t offer[] = "v\0\0\0\4R\0\0\0\x2a\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0";
    assert_int_equal(postgres_remove_channel_binding(offer, sizeof(offer) - 1), sizeof(offer) - 1);
    uint32_t size = postgres_remove_channel_binding(offer, sizeof(offer));
    assert_true(
        span_equal(span_of(offer, size), BYTES("v\0\0\0\4R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_told_apart),
        cmocka_unit_test(names_are_those_of_the_server),
        cmocka_unit_test(settings_come_from_options_and_parameters),
        cmocka_unit_test(a_new_shard_takes_only_its_share),
        cmocka_unit_test(shards_never_change),
        cmocka_unit_test(the_cancel_key_is_found_in_any_slices),
        cmocka_unit_test(channel_binding_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
