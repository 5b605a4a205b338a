// Whether the packet plane can serve a VIP, for the decision to announce it. Main thread.
#pragma once

#include "dataplane/bgp/policy.h"
#include "dataplane/packet/worker/plane.h"

// Writes the state of each VIP of the running configuration: that of its best server.
void readiness_of_vips(const struct plane *plane, enum bgp_state *states);

// Returns false if none of the ports on which clients can reach the address has a link. Those are
// the ports whose network contains it and the ports with a router, or else all ports.
bool readiness_has_client_link(const struct plane *plane, const struct ip_address *address);

bool readiness_has_all_links(const struct plane *plane);

// Returns true if a port has no link, and is not still negotiating its first one.
bool readiness_has_lost_link(const struct plane *plane);

// Returns true if there are VIPs, and none has a link to its clients.
bool readiness_is_cut_off(const struct plane *plane);

// Returns true if servers may be unable to reach some local address: its port has no link, or a
// FullNAT pool has no server left, as happens behind a dead switch that keeps the link up.
bool readiness_may_miss_replies(const struct plane *plane);

// Returns true if this is the punt interface of a port that has no link.
bool readiness_punt_lacks_link(const struct plane *plane, const char *interface);

// A standby node neither answers ARP and neighbour discovery for its VIPs and local addresses nor
// announces them. It forwards as usual. Each call with false announces them. With `vrrp`, the plane
// starts as a standby.
void plane_set_standby(struct plane *plane, bool standby);

// Each worker's count of loop iterations, and when it was last seen to change. Starts as zeros.
struct readiness_progress {
    struct {
        uint64_t turns, changed_ns;
    } workers[CONFIG_WORKERS_MAX];
};

// Updates `progress`, and returns the longest time for which a worker has been stuck.
uint64_t readiness_stall_ns(const struct plane *plane, struct readiness_progress *progress,
                            uint64_t now_ns);
