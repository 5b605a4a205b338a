// Which old server a new one is.
#include "base/config/model/renames.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/test.h"

#define POOLS_MAX   4
#define SERVERS_MAX 4

struct site {
    struct config config;
    struct config_pool pools[POOLS_MAX];
    struct config_backend backends[POOLS_MAX];
    struct config_member members[POOLS_MAX][SERVERS_MAX];
    struct config_server servers[POOLS_MAX][SERVERS_MAX];
};

// "Aa1b2" is A with the servers a and b at the ports 1 and 2. Spaces separate such words. A word is
// a pool if `as_pools` is set, and otherwise a backend.
static const struct config *parse(struct site *site, const char *text, bool as_pools)
{
    *site = (struct site){.config = {.pools = site->pools, .backends = site->backends}};
    uint32_t *count = as_pools ? &site->config.pool_count : &site->config.backend_count;
    for (; *text; text += *text == ' ') {
        const uint32_t i = (*count)++;
        uint32_t size = 0;
        const char name = *text++;
        for (; *text && *text != ' '; text += 2, size++) {
            const uint16_t port = (uint16_t)text[1];
            site->members[i][size] = (struct config_member){.name = {*text}, .port = port};
            site->servers[i][size] = (struct config_server){.name = {*text}, .address.port = port};
        }
        site->pools[i] =
            (struct config_pool){.name = {name}, .members = site->members[i], .member_count = size};
        site->backends[i] = (struct config_backend){
            .name = {name}, .servers = site->servers[i], .server_count = size};
    }
    return &site->config;
}

// "Aa>Bx": a of A is x of B now. "~" in place of ">": at another address. "Aa-": it is gone. "Aa?":
// it is gone, and the match is ambiguous.
static const char *describe(const struct config *old, const struct config *next)
{
    static char text[128];
    struct config_renames renames;
    assert_int_equal(config_renames_init(&renames, old, next), ERROR_NONE);
    char *end = text + sprintf(text, " ");
    for (const struct config_rename *it = renames.items; it < renames.items + renames.count; it++) {
        assert_ptr_equal(config_renames_find(&renames, it->from.pool, it->from.server), it);
        end += sprintf(end, " %s%s", it->from.pool, it->from.server);
        if (!it->to.pool) {
            end += sprintf(end, it->is_ambiguous ? "?" : "-");
            continue;
        }
        end += sprintf(end, "%c%s%s", it->keeps_address ? '>' : '~', it->to.pool, it->to.server);
        assert_int_equal(it->is_renamed, memcmp(end - 5, end - 2, 2) != 0);
    }
    assert_null(config_renames_find(&renames, "Z", "a"));
    config_renames_fini(&renames);
    return text + strspn(text, " ");
}

static void a_server_continues_by_its_name_or_else_by_its_address(void **state)
{
    static const char *const rows[][3] = {
        {"Aa1b2", "Ab2a1c3", ""},
        {"Aa1b2", "Ax1b2", "Aa>Ax"},
        {"Aa1b2", "Ab2", "Aa-"},
        {"Aa1b2", "Ax3b2", "Aa-"},
        // Names come first.
        {"Aa1b2", "Ab1a2", "Aa~Aa Ab~Ab"},
        {"Aa1b2", "Ab1", "Aa- Ab~Ab"},
        {"Aa1", "Aa2x1", "Aa~Aa"},
        {"Aa1 Bb2", "Ba1 Ab2", "Aa- Bb-"},
        // Renamed pools.
        {"Aa1b2", "Ba1b2", "Aa>Ba Ab>Bb"},
        {"Aa1b2", "Bx1y2", "Aa>Bx Ab>By"},
        {"Aa1b2", "Bb1a2", "Aa~Ba Ab~Bb"},
        {"Aa1b2", "Ba1b2c3", "Aa>Ba Ab>Bb"},
        {"Aa1b2c3", "Bb2c3 Ca1", "Aa- Ab>Bb Ac>Bc"},
        {"Aa1b2 Ba1", "Ca1 Da1b2", "Aa>Da Ab>Db Ba>Ca"},
        {"Aa1 Ba1", "Aa1 Ca1", "Ba>Ca"},
        // Unrelated pools with the same address.
        {"Aa1b2", "Ab2 Ba1", "Aa-"},
        {"Aa1 Bb2", "Bb2a1", "Aa-"},
        {"Aa1 Ba1", "Ba1", "Aa-"},
        {"Aa1b2c3", "Ba1", "Aa- Ab- Ac-"},
        {"Aa1", "Ba1b2", "Aa-"},
        {"Aa1b2", "Ba1b3", "Aa- Ab-"},
        // Ambiguous matches.
        {"Aa1", "Ax1y1", "Aa?"},
        {"Aa1b1", "Ax1", "Aa? Ab?"},
        {"Aa1b1", "Ax1b1", "Aa>Ax"},
        {"Aa1", "Ba1 Ca1", "Aa?"},
        {"Aa1 Ba1", "Ca1", "Aa? Ba?"},
        {"Aa1 Ba1", "Ca1 Da1", "Aa? Ba?"},
    };
    static struct site old, next;
    for (size_t i = 0; i < 2 * (sizeof(rows) / sizeof(rows[0])); i++) {
        const char *const *row = rows[i / 2];
        const char *found = describe(parse(&old, row[0], i % 2), parse(&next, row[1], i % 2));
        if (strcmp(found, row[2]) != 0)
            fail_msg("from %s to %s: \"%s\", not \"%s\"", row[0], row[1], found, row[2]);
    }
    assert_string_equal(describe(parse(&old, "Aa1", true), parse(&next, "Aa1", false)), "Aa-");
    assert_string_equal(describe(parse(&old, "Aa1", false), parse(&next, "Ba1", true)), "Aa-");
}

static void an_address_is_an_ip_address_a_host_name_or_a_path(void **state)
{
    static const struct config_endpoint addresses[] = {
        {.address.bytes = {1}}, {.address.bytes = {2}}, {.host = "a"},
        {.host = "b"},          {.path = "a"},          {.path = "b"},
    };
    static struct site old, next;
    const size_t count = sizeof(addresses) / sizeof(addresses[0]);
    parse(&old, "Aa1", false);
    parse(&next, "Ax1", false);
    for (size_t i = 0; i < count * count; i++) {
        old.servers[0][0].address = addresses[i / count];
        next.servers[0][0].address = addresses[i % count];
        assert_string_equal(describe(&old.config, &next.config),
                            i / count == i % count ? "Aa>Ax" : "Aa-");
    }
}

// All backends share one address, which would make a comparison of all pairs quadratic.
static void the_largest_configuration_may_be_renamed_at_once(void **state)
{
    enum {
        BACKENDS = CONFIG_SERVERS_MAX / 2
    };
    struct config configs[2];
    for (uint32_t side = 0; side < 2; side++) {
        struct config_backend *backends = calloc(BACKENDS, sizeof(*backends));
        struct config_server *servers = calloc(CONFIG_SERVERS_MAX, sizeof(*servers));
        for (uint32_t i = 0; i < BACKENDS; i++, servers += 2) {
            servers[0] = (struct config_server){.name = "shared"};
            servers[1] = (struct config_server){.name = "own", .address.port = (uint16_t)(i + 1)};
            backends[i] = (struct config_backend){.servers = servers, .server_count = 2};
            sprintf(backends[i].name, "%u-%u", side, i);
        }
        configs[side] = (struct config){.backends = backends, .backend_count = BACKENDS};
    }
    struct config_renames renames;
    assert_int_equal(config_renames_init(&renames, &configs[0], &configs[1]), ERROR_NONE);
    assert_int_equal(renames.count, CONFIG_SERVERS_MAX);
    for (uint32_t i = 0; i < renames.count; i++)
        assert_string_equal(renames.items[i].from.pool + 1, renames.items[i].to.pool + 1);
    config_renames_fini(&renames);
    for (uint32_t side = 0; side < 2; side++) {
        free(configs[side].backends[0].servers);
        free(configs[side].backends);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_continues_by_its_name_or_else_by_its_address),
        cmocka_unit_test(an_address_is_an_ip_address_a_host_name_or_a_path),
        cmocka_unit_test(the_largest_configuration_may_be_renamed_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
