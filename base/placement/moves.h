// Finds the share of the clients that a change of the configuration sends to another server or
// backend, by comparing the tables of model.h.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

struct placement_move {
    double share;       // of the clients or keys, from 0 to 1
    double broken;      // of the connections of a stateless pool
    const char *remedy; // static
    error_buffer message;
};

// Calls `report` for each pool, backend and split that hashed before the change and moves clients.
// A pool is found by its VIPs, and the others by their names.
void placement_moves(const struct config *from, const struct config *to,
                     void (*report)(void *context, const struct placement_move *move),
                     void *context);

// Returns true if `pool` is stateless and has no second chance.
bool placement_drain_breaks(const struct config *config, const char *pool);
