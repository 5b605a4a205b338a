// Decides which server of a new configuration is which server of the old one. A "pool" is a pool or
// a backend here. Pure.
//
// A pool continues under its name. If the name is gone, it continues as a pool with a new name in
// the same plane: the only one with the same addresses, or else the one that shares more than half
// of its servers. An address that several such pools have does not count for the majority.
//
// A server continues under its name in that pool. If the name is gone, it continues as the server
// with a new name and the same address, provided that neither has a rival.
//
// A wrong match keeps a server out of service until an undrain or its next health checks. A missed
// match discards the state, which the reload reports.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

struct config_server_name {
    const char *pool, *server; // borrowed from a configuration
};

// An old server whose names or address the new configuration lacks.
struct config_rename {
    struct config_server_name from, to; // `to` is all NULL if the server does not continue
    bool is_renamed;                    // it continues under other names
    bool keeps_address;                 // it continues at the same address and port
    bool is_ambiguous;                  // it does not continue, because the match is not unique
};

struct config_renames {
    struct config_rename *items; // owned; sorted by `from`
    uint32_t count;
};

// The result borrows from both configurations. ERROR_NO_MEMORY leaves it empty.
enum error config_renames_init(struct config_renames *renames, const struct config *old,
                               const struct config *next);
void config_renames_fini(struct config_renames *renames);

// Returns the item of an old server, or NULL if its names and its address stay.
const struct config_rename *config_renames_find(const struct config_renames *renames,
                                                const char *pool, const char *server);
