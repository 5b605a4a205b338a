// The host routes that BIRD imports. They point to a TUN interface that only this process holds
// open, so the kernel removes them however the process ends. They are in a table that no rule
// selects, so they route nothing. Functions that return an int return 0 or an errno value.
#pragma once

#include "base/config/model/model.h"

struct bgp_kernel {
    int fd;         // of the TUN interface; -1: closed
    uint32_t index; // of the interface
    uint32_t table;
    char name[16];
};

// Creates the interface and sets it up. EBUSY: an interface of that name exists.
int bgp_kernel_open(struct bgp_kernel *kernel, const struct config_bgp *config);
// Uses a duplicate of `fd`, which belongs to the interface that a predecessor created.
int bgp_kernel_inherit(struct bgp_kernel *kernel, const struct config_bgp *config, int fd);

// Returns false if the interface was set down or deleted. Either deletes all its routes.
bool bgp_kernel_is_up(const struct bgp_kernel *kernel);

// Sets an interface up or down, by name.
int bgp_kernel_set_link(const char *name, bool up);

// Adding a route that exists, or deleting one that does not, succeeds.
int bgp_kernel_set_route(const struct bgp_kernel *kernel, const struct ip_address *address,
                         bool adds);
