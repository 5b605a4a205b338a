#include "base/config/model/renames.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash/siphash.h"

// A pool or a server of either configuration. Names and addresses are compared by 64-bit hashes.
struct node {
    const char *name;
    uint64_t address;       // of a pool: the sum of its servers'
    uint64_t key;           // what the current round compares; 0: the node is left out
    struct node *pool;      // of a server
    struct node *partner;   // the same thing in the other configuration, or NULL
    struct node *candidate; // of a pool: its only possible partner by majority
    uint32_t size, votes;   // of a pool
    bool is_new, is_ambiguous;
};

struct nodes {
    struct node *all;
    struct node **sorted;
    uint32_t count;
};

// `seed` differs between the planes, so that a pool never matches a backend.
static struct node *add_pool(struct nodes *pools, const char *name, uint64_t seed, bool is_new)
{
    struct node *pool = &pools->all[pools->count++];
    *pool = (struct node){.name = name, .key = siphash_text(seed, name) | 1, .is_new = is_new};
    return pool;
}

static void add_server(struct nodes *servers, struct node *pool, const char *name, uint64_t seed,
                       struct config_endpoint at)
{
    uint64_t address =
        siphash24((struct siphash_key){seed, at.port}, &at.address, sizeof(at.address));
    address = siphash_text(siphash_text(address, at.host), at.path) | 1;
    servers->all[servers->count++] =
        (struct node){.name = name, .address = address, .pool = pool, .is_new = pool->is_new};
    pool->address += address;
    pool->size++;
}

static void add_config(struct nodes *pools, struct nodes *servers, const struct config *config,
                       bool is_new)
{
    enum {
        PACKET_SEED,
        STREAM_SEED
    };
    for (uint32_t i = 0; i < config->pool_count; i++) {
        const struct config_pool *from = &config->pools[i];
        struct node *pool = add_pool(pools, from->name, PACKET_SEED, is_new);
        for (uint32_t j = 0; j < from->member_count; j++) {
            const struct config_member *member = &from->members[j];
            add_server(servers, pool, member->name, PACKET_SEED,
                       (struct config_endpoint){.address = member->address, .port = member->port});
        }
    }
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *from = &config->backends[i];
        struct node *pool = add_pool(pools, from->name, STREAM_SEED, is_new);
        for (uint32_t j = 0; j < from->server_count; j++)
            add_server(servers, pool, from->servers[j].name, STREAM_SEED, from->servers[j].address);
    }
}

static int compare_keys(const void *left, const void *right)
{
    const struct node *a = *(struct node *const *)left, *b = *(struct node *const *)right;
    return a->key != b->key ? (a->key > b->key) - (a->key < b->key) : a->is_new - b->is_new;
}

// Pairs the nodes whose key occurs once in each configuration. An old node is ambiguous if its key
// occurs in the new configuration, and more than twice in all.
static void pair_by_key(struct nodes *nodes)
{
    struct node **sorted = nodes->sorted;
    uint32_t count = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (nodes->all[i].key != 0)
            sorted[count++] = &nodes->all[i];
    }
    qsort(sorted, count, sizeof(struct node *), compare_keys);
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        while (end < count && sorted[end]->key == sorted[first]->key)
            end++;
        struct node *old = sorted[first], *next = sorted[end - 1];
        if (old->is_new || !next->is_new)
            continue;
        if (end - first == 2) {
            old->partner = next;
            next->partner = old;
        }
        for (uint32_t i = first; i < end; i++)
            sorted[i]->is_ambiguous = end - first > 2;
    }
}

// Returns the pool for which an old server votes, or NULL.
static struct node *vote_of(const struct node *server)
{
    return !server->is_new && server->partner ? server->partner->pool : NULL;
}

// Pairs the remaining pools that share most of their servers. The majority vote is Boyer and
// Moore's: one pass finds the only candidate, and another counts its votes.
static void pair_by_majority(struct nodes *pools, struct nodes *servers)
{
    const struct node *end = servers->all + servers->count;
    for (struct node *server = servers->all; server < end; server++)
        server->key = server->pool->partner ? 0 : server->address;
    pair_by_key(servers);
    for (struct node *server = servers->all; server < end; server++) {
        struct node *pool = server->pool, *vote = vote_of(server);
        if (vote && pool->votes == 0)
            pool->candidate = vote;
        if (vote)
            pool->votes = vote == pool->candidate ? pool->votes + 1 : pool->votes - 1;
    }
    for (uint32_t i = 0; i < pools->count; i++)
        pools->all[i].votes = 0;
    for (struct node *server = servers->all; server < end; server++) {
        struct node *pool = server->pool, *vote = vote_of(server);
        server->partner = NULL;
        if (vote && vote == pool->candidate && 2 * ++pool->votes > pool->size &&
            2 * pool->votes > vote->size) {
            pool->partner = vote;
            vote->partner = pool;
        }
    }
}

// Pairs the remaining servers within each pair of pools.
static void pair_servers(const struct nodes *pools, struct nodes *servers, bool by_name)
{
    for (struct node *server = servers->all; server < servers->all + servers->count; server++) {
        const struct node *pool = server->pool;
        server->key = 0;
        if (!pool->partner || server->partner)
            continue;
        const uint64_t seed = (uint64_t)((pool->is_new ? pool : pool->partner) - pools->all);
        server->is_ambiguous = false;
        server->key =
            siphash_text(by_name ? seed : seed + server->address, by_name ? server->name : "") | 1;
    }
    pair_by_key(servers);
}

static void pair_all(struct nodes *pools, struct nodes *servers)
{
    pair_by_key(pools); // by name
    for (struct node *pool = pools->all; pool < pools->all + pools->count; pool++)
        pool->key = pool->partner ? 0 : pool->address;
    pair_by_key(pools);
    pair_by_majority(pools, servers);
    pair_servers(pools, servers, true);
    pair_servers(pools, servers, false);
}

static int compare_names(const void *left, const void *right)
{
    const struct config_server_name *a = left, *b = right; // the first field of a rename
    const int order = strcmp(a->pool, b->pool);
    return order ? order : strcmp(a->server, b->server);
}

static void list_renames(const struct nodes *servers, struct config_renames *renames)
{
    for (uint32_t i = 0; i < servers->count && !servers->all[i].is_new; i++) {
        const struct node *old = &servers->all[i], *next = old->partner;
        struct config_rename rename = {.from = {old->pool->name, old->name},
                                       .is_ambiguous = !next && old->is_ambiguous};
        if (next) {
            rename.to = (struct config_server_name){next->pool->name, next->name};
            rename.is_renamed = compare_names(&rename.from, &rename.to) != 0;
            rename.keeps_address = old->address == next->address;
        }
        if (rename.is_renamed || !rename.keeps_address)
            renames->items[renames->count++] = rename;
    }
    qsort(renames->items, renames->count, sizeof(*renames->items), compare_names);
}

static uint32_t count_servers(const struct config *config)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->pool_count; i++)
        count += config->pools[i].member_count;
    for (uint32_t i = 0; i < config->backend_count; i++)
        count += config->backends[i].server_count;
    return count;
}

enum error config_renames_init(struct config_renames *renames, const struct config *old,
                               const struct config *next)
{
    const size_t pool_count =
        (size_t)old->pool_count + old->backend_count + next->pool_count + next->backend_count;
    const size_t count = pool_count + count_servers(old) + count_servers(next);
    struct node *all = calloc(count + 1, sizeof(*all));
    struct node **sorted = calloc(count + 1, sizeof(struct node *));
    *renames =
        (struct config_renames){.items = calloc(count_servers(old) + 1, sizeof(*renames->items))};
    if (!all || !sorted || !renames->items) {
        config_renames_fini(renames);
    } else {
        struct nodes pools = {all, sorted, 0}, servers = {all + pool_count, sorted, 0};
        add_config(&pools, &servers, old, false);
        add_config(&pools, &servers, next, true);
        pair_all(&pools, &servers);
        list_renames(&servers, renames);
    }
    free(all);
    free(sorted);
    return renames->items ? ERROR_NONE : ERROR_NO_MEMORY;
}

void config_renames_fini(struct config_renames *renames)
{
    free(renames->items);
    *renames = (struct config_renames){.items = NULL};
}

const struct config_rename *config_renames_find(const struct config_renames *renames,
                                                const char *pool, const char *server)
{
    const struct config_server_name name = {pool, server};
    return renames->count > 0 ? bsearch(&name, renames->items, renames->count,
                                        sizeof(*renames->items), compare_names)
                              : NULL;
}
