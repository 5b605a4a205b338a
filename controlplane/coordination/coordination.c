// The machine's table, and its beginning and end.
#include "controlplane/coordination/coordination_priv.h"

#include <stdlib.h>

static const struct machine_method methods[] = {
    {"key.put", key_put, NULL},           {"key.delete", key_delete, NULL},
    {"lease.grant", lease_grant, NULL},   {"lease.renew", lease_renew, NULL},
    {"lease.revoke", lease_revoke, NULL}, {"lock.acquire", lock_acquire, NULL},
    {"lock.release", lock_release, NULL}, {NULL, NULL, NULL},
};

static const struct machine_method reads[] = {
    {"key.get", key_get, NULL},
    {"key.list", key_list, NULL},
    {"key.watch", key_watch, NULL},
    {"lease.get", lease_get, NULL},
    {"lease.list", lease_list, NULL},
    {"lock.get", lock_get, NULL},
    {"lock.list", lock_list, NULL},
    {"lock.watch", lock_watch, NULL},
    {NULL, NULL, NULL},
};

// Leases run on a clock of their own, which only counts the steps of the cluster's clock.
static void rewind_clock(void *context, uint64_t step_ms)
{
    struct coordination *coordination = context;
    coordination->now_ms -= step_ms;
}

const struct machine coordination_machine = {
    .name = "coordination",
    .methods = methods,
    .reads = reads,
    .advance = leases_advance,
    .ends_ms = leases_end_ms,
    .rewind = rewind_clock,
    .save = coordination_save,
    .load = coordination_load,
};

void coordination_init(struct coordination *coordination)
{
    *coordination = (struct coordination){0};
    keys_init(coordination);
    leases_init(coordination);
    claims_init(coordination);
}

void coordination_fini(struct coordination *coordination)
{
    changes_fini(coordination);
    claims_fini(coordination);
    leases_fini(coordination);
    keys_fini(coordination);
}

enum error coordination_create(struct coordination **coordination)
{
    struct coordination *created = malloc(sizeof(*created));
    if (!created)
        return ERROR_NO_MEMORY;
    coordination_init(created);
    *coordination = created;
    return ERROR_NONE;
}

void coordination_destroy(struct coordination *coordination)
{
    if (!coordination)
        return;
    coordination_fini(coordination);
    free(coordination);
}
