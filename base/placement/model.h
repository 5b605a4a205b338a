// The table that a data plane builds for a pool or backend while no server is down, warming up or
// drained by command. A host name counts as one server.
#pragma once

#include "base/balance/shared.h"
#include "base/config/model/model.h"

struct placement_model {
    uint32_t count;                  // of servers
    struct config_endpoint *servers; // owned; the texts are borrowed from the configuration
    struct balance_member *members;  // owned, like `servers`
    const struct balancer_ops *policy;
    struct balance_params params;
    struct shared_balancer *shared; // one reference; NULL until placement_model_build()
    uint64_t key;                   // equal in models whose balancers get a client's same hash
};

// A balancer by turn or load is modelled by a Maglev table. In a pool, that is the table for the
// packets that have no flow. Call placement_model_fini() also after an error.
enum error placement_model_of_pool(struct placement_model *model, const struct config *config,
                                   const struct config_vip *vip);
enum error placement_model_of_backend(struct placement_model *model, const struct config *config,
                                      const struct config_backend *backend);
enum error placement_model_build(struct placement_model *model);
void placement_model_fini(struct placement_model *model);

// Returns the index of a hash's server, or BALANCE_NONE.
static inline uint32_t placement_model_pick(const struct placement_model *model, uint64_t hash)
{
    return balancer_pick(model->shared->balancer, &(struct balance_request){.hash = hash});
}
