// Announces addresses through BIRD, by keeping a host route for each in a kernel table that BIRD
// imports (docs/topics/bgp.md). Weir never talks to BIRD, so either can restart on its own. Main
// thread.
//
// A withdrawal must also happen when the data plane cannot act. BIRD therefore imports kernel
// routes that end with the process. State written to BIRD would outlive a crash. Addresses on an
// interface would make the host serve SSH on the VIPs. If the control plane decided, its failure
// would withdraw a working node or leave a dead one announced.
//
// One working service keeps its address announced, because all nodes usually see the same service
// fail.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"
#include "dataplane/bgp/policy.h"

#define BGP_SERVICES_MAX (CONFIG_VIPS_MAX + CONFIG_LISTENERS_MAX)

struct bgp;

// A VIP or a listener. Several may have the same address.
struct bgp_service {
    const char *name; // borrowed
    struct ip_address address;
    enum bgp_state state;
};

// What passes to the next process in an upgrade. The routes stay while any process has `fd`.
struct bgp_handover {
    int fd;                       // of the interface; borrowed
    struct ip_address *announced; // the addresses that have a route
    uint32_t announced_count;
};

// The caller frees `handover->announced`.
void bgp_export(const struct bgp *bgp, struct bgp_handover *handover);

// Tells a successor, before its first update, that the predecessor has left a route to `address`.
void bgp_inherit_route(struct bgp *bgp, const struct ip_address *address);

// Creates the interface and forks the watchdog, so the process must not have other threads yet.
// `inherited_fd` is -1, or the interface of a predecessor with the same `interface` and `table`.
// On an error, `why` gets a message with a remedy.
enum error bgp_create(const struct config_bgp *config, int inherited_fd, struct bgp **bgp,
                      char *why, size_t size);

// Withdraws everything, unless another process has the interface. NULL is allowed.
void bgp_destroy(struct bgp *bgp);

// Adds and deletes routes to match `services`, which lists all there are. `node` is BGP_READY, or
// the reason to withdraw every address. If `config->hang_timeout_ns` passes without another call,
// the watchdog withdraws everything. `drained` only sets the metric.
void bgp_update(struct bgp *bgp, const struct config_bgp *config, enum bgp_state node, bool drained,
                const struct bgp_service *services, uint32_t count, uint64_t now_ns);

// Returns the last time at which any address was announced, or 0 if none ever was.
uint64_t bgp_last_announced_ns(const struct bgp *bgp);

struct bgp_address_view {
    bool announced;
    enum bgp_state state;
    int error;         // errno value of BGP_KERNEL_ERROR
    uint64_t since_ms; // time of the last announcement or withdrawal, since the epoch
    uint64_t withdrawals;
};
// `address` must be that of a service of the last bgp_update().
struct bgp_address_view bgp_address_view(const struct bgp *bgp, const struct ip_address *address);

int bgp_stats_fd(const struct bgp *bgp); // borrowed

// The monitor's side, for a data plane without privileges. Both return 0 or an errno value.
int bgp_serve_open(const struct config_bgp *config, int *fd);
int bgp_serve_route(const struct config_bgp *config, const struct ip_address *address, bool adds);
