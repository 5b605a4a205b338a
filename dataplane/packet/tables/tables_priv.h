// One compilation of struct tables, shared by the files tables*.c.
#pragma once

#include "base/bytes/byteorder.h"
#include "dataplane/packet/tables/tables.h"

#define TABLES_WHY_SIZE 256

#define TABLES_BANK_NONE UINT8_MAX

struct compiler {
    const struct config *config;
    const struct tables_context *context;
    struct tables *tables;
    bool rehearses; // nobody will use them: no neighbour is asked for, no balancer built
    char *why;
    struct endpoint *endpoints; // grows
    uint32_t endpoint_count;
    uint32_t endpoint_room;
    uint32_t hop_room;
};

static inline uint16_t network_port(uint16_t port)
{
    return __builtin_bswap16(port);
}

// The tables are to be made anew at that time, if not before.
static inline void tables_step_at(uint64_t *first_ns, uint64_t time_ns)
{
    *first_ns = *first_ns == 0 || time_ns < *first_ns ? time_ns : *first_ns;
}

static inline uint32_t tables_guest_count(const struct tables_context *context)
{
    return context->guests ? context->guests->count : 0;
}

// compiler.c: what went wrong is told in compiler->why.
enum error tables_out_of_memory(struct compiler *compiler);
// `of` says what `name` is.
enum error tables_no_slot(struct compiler *compiler, enum error error, const char *of,
                          const char *name);
enum error tables_add_endpoint(struct compiler *compiler, struct endpoint endpoint);
// Resolves a neighbour that the configuration needs, and keeps it in the list of those.
enum error tables_need_hop(struct compiler *compiler, uint32_t port,
                           const struct ip_address *address, uint32_t *slot);

// tables_pools.c
enum error tables_compile_pools(struct compiler *compiler);
enum error tables_keep_members(struct compiler *compiler);
// Returns the slot of a guest's server, which it adds if need be. 0: it cannot be added.
// `pool` replaces a pool that the tables do not know.
uint32_t tables_add_guest_server(struct compiler *compiler, const struct tables_guest *guest,
                                 const char pool[static CONFIG_NAME_SIZE]);
void tables_release_pool(struct tables_pool *pool); // main thread; NULL is allowed

// tables_shares.c: weighs the members of a pool of the configuration, and makes its balancer, or
// finds the pool unchanged since the previous snapshot.
enum error tables_share_out(struct compiler *compiler, uint32_t index);
// Gives variants of their pools to the services that need them. Runs once all slots are known.
enum error tables_compile_variants(struct compiler *compiler);

// tables_locals.c
enum error tables_compile_locals(struct compiler *compiler);
// Runs once the routes and all configured endpoints are known.
enum error tables_compile_peer_locals(struct compiler *compiler);
void tables_keep_locals(struct compiler *compiler);
enum error tables_add_guest_local(struct compiler *compiler, const struct tables_guest *guest);
// Once all endpoints are known: which of them share local ports.
void tables_share_banks(struct compiler *compiler);
void tables_release_locals(struct tables *tables); // what a snapshot refers to

// guests.c: runs once the slots that flows keep are known.
enum error tables_compile_guests(struct compiler *compiler);

// tables_static_nat.c: runs once all endpoints are known.
enum error tables_compile_static_nat(struct compiler *compiler);

// tables_syn_proxy.c: runs once all services are known.
void tables_compile_syn_proxy(struct compiler *compiler);

// tables_plans.c: runs last, also when only the weights have changed.
enum error tables_compile_plans(struct compiler *compiler);

// tables_quic.c
enum error tables_compile_quic(struct compiler *compiler, const struct config_vip *vip,
                               struct tables_service *service);
void tables_release_quic(struct tables *tables);

// tables_wide.c: runs once all services are known.
enum error tables_link_wide_services(struct compiler *compiler);

// tables_services.c
enum error tables_compile_services(struct compiler *compiler);
void tables_keep_services(struct compiler *compiler);
// Returns the slot of a guest's VIP, which it adds if need be. 0: it cannot be added.
uint32_t tables_add_guest_service(struct compiler *compiler, const struct tables_guest *guest);
// Adds the endpoints by which a server's replies for a service, or errors about its tunnel, are
// recognized.
enum error tables_add_server_endpoints(struct compiler *compiler, uint32_t service,
                                       uint32_t server);
// The set of what is configured and of what flows still need.
enum error tables_compile_endpoints(struct compiler *compiler);
bool tables_uses_number(const struct tables *tables, uint32_t number);
