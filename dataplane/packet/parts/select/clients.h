// Keeps a client's affinity alive while it has a confirmed flow. Established packets do nothing for
// this: each worker scans its flow table in the background and renews the entries.
// docs/design/packet-plane.md#affinity-and-slow-start
//
// A reference count would need the client's address wherever a flow is evicted, and one missed
// decrement would pin an entry forever. A SYN creates a provisional entry, because waiting for the
// handshake would spread a browser's parallel connections over several servers.
#pragma once

#include "dataplane/packet/tables/tables.h"

struct stage;

// Receives an affinity that a flow has set or renewed. `hash` is from client_hash().
typedef void clients_subscriber(struct stage *stage, const struct flow_key *client, uint16_t member,
                                uint64_t hash);

// One worker's scan.
struct clients_scan {
    clients_subscriber *subscriber; // or NULL
    uint32_t position;
    uint32_t turn_ms;    // when the scan last got credit
    uint32_t timeout_ms; // the shortest affinity timeout that an entry may still depend on
    uint32_t latest_ms;  // the shortest one since this pass began
    int64_t credit;      // in 1/CLIENTS_CREDIT_UNIT positions
};
#define CLIENTS_CREDIT_UNIT 1024

// Fills two words with the part of an address that identifies a client in this pool.
static inline void client_words(const struct ip_address *client, const struct tables_pool *pool,
                                uint64_t *words)
{
    const uint64_t *mask = pool->client_masks[ip_is_v4(client)];
    __builtin_memcpy(words, client->bytes, sizeof(client->bytes));
    words[0] &= mask[0];
    words[1] &= mask[1];
}

#define CLIENT_HASH_WORDS 3

static inline void client_hash_words(const struct ip_address *client,
                                     const struct tables_pool *pool,
                                     uint64_t words[static CLIENT_HASH_WORDS])
{
    client_words(client, pool, words);
    words[2] = pool->slot;
}

// The client's key in the affinity table. `key` is secret, because clients choose their addresses.
static inline uint64_t client_hash(struct siphash_key key, const struct ip_address *client,
                                   const struct tables_pool *pool)
{
    uint64_t words[CLIENT_HASH_WORDS];
    client_hash_words(client, pool, words);
    return siphash13_words(key, words, CLIENT_HASH_WORDS);
}

// Returns true if affinity may lead to the server in this slot. The slot may have been reused.
static inline bool client_may_stay(const struct tables *tables, const struct tables_pool *pool,
                                   uint32_t slot)
{
    if (slot >= tables->member_limit || pool->uses_fallback)
        return false;
    const struct tables_member *member = &tables->members[slot];
    return member->used && tables_share_in(tables, pool, slot)->active && member->weight > 0 &&
           member->pool == pool->slot;
}

// Called when a flow is confirmed, and when a confirmed flow is closed or reset.
void clients_flow_confirmed(struct stage *stage, struct flow *flow, uint16_t service);
void clients_flow_closed(struct stage *stage, struct flow *flow, uint16_t service);

// Continues the scan. Called once per iteration while some pool has affinity.
void clients_turn(struct stage *stage);

// Takes over the affinity that a peer reports. Returns false if the pool cannot use it.
// The client's present server stays, unless the entry `replaces` it.
bool clients_import(struct stage *stage, const struct flow_key *client, uint16_t member,
                    uint32_t left_ms, bool replaces);

struct clients_entry {
    struct flow_key client; // at one of the pool's VIPs
    uint16_t member;
    uint32_t left_ms;
};

// Reads a slot of the affinity table. Returns false if it has no affinity that is in force.
bool clients_read(const struct stage *stage, uint32_t slot, struct clients_entry *entry);

void clients_subscribe(struct stage *stage, clients_subscriber *subscriber); // NULL is allowed
