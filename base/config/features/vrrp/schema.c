// `vrrp`: an active/standby pair through keepalived.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field track_fields[] = {
    {.key = "script",
     .type = SCHEMA_PATH,
     AT(config_vrrp_track, script),
     .most = 127,
     .absent = "none",
     .help = "A program in `" CONFIG_VRRP_SCRIPTS "`, which runs as `node.user` and without "
             "arguments. Exit status 0 means success."},
    {.key = "interface",
     .type = SCHEMA_INTERFACE,
     AT(config_vrrp_track, interface),
     .most = 15,
     .absent = "none",
     .help = "A kernel interface that must be up and have a link."},
    {.key = "weight",
     COUNT_AT(config_vrrp_track, weight, 1, 253),
     .absent = "a failure takes the node out of the election",
     .help = "How much a failure lowers the node's priority. With `preempt: off` or "
             "`preempt-delay`, any weight makes the node yield to a healthy peer."},
    {.key = "interval",
     DURATION_AT(config_vrrp_track, interval_ns, SECOND, 3600 * SECOND),
     .initial = "1s",
     .help = "The time between runs of `script`, in whole seconds."},
    {.key = "timeout",
     DURATION_AT(config_vrrp_track, timeout_ns, SECOND, 3600 * SECOND),
     .absent = "`interval`",
     .help = "The time after which `script` is ended and has failed, in whole seconds."},
    {.key = "rise",
     COUNT_AT(config_vrrp_track, rise, 1, 100),
     .initial = "1",
     .help = "Consecutive successful runs that end a failure."},
    {.key = "fall",
     COUNT_AT(config_vrrp_track, fall, 1, 100),
     .initial = "1",
     .help = "Consecutive failed runs that count as a failure."},
};

static const struct schema_record track_record = {
    .name = "tracked-item",
    .path = "vrrp.track[]",
    RECORD(config_vrrp_track, track_fields),
    .unnamed = true,
    .help = "A script or an interface on which the node's role depends."};

static const struct schema_field vrrp_fields[] = {
    {.key = "interface",
     .type = SCHEMA_INTERFACE,
     AT(config_vrrp, interface),
     .required = true,
     .most = 15,
     .restart = true,
     .help = "The kernel interface on which the nodes exchange VRRP advertisements. With `ports`, "
             "use the punt interface of the port that faces the clients."},
    {.key = "router-id",
     COUNT_AT(config_vrrp, router_id, 1, 255),
     .required = true,
     .help = "The virtual router ID (VRID) of both nodes, unique on the network."},
    {.key = "addresses",
     .type = SCHEMA_ADDRESS,
     LIST_AT(config_vrrp, addresses, address_count),
     .items_max = CONFIG_FLOATING_MAX,
     .absent = "only VIPs and `local-addresses` move",
     .help = "Floating addresses, which only the active node's kernel has: the gateway of NAT "
             "servers, the next hop of a route to the VIPs, or the address of a listener. An "
             "address in a port's network is added to that port's punt interface, and any other "
             "to `interface`."},
    {.key = "interval",
     DURATION_AT(config_vrrp, interval_ns, 50 * MILLISECOND, 10 * SECOND),
     .initial = "300ms",
     .help = "The time between advertisements, in multiples of 10 ms. The standby takes over after "
             "three missing ones."},
    {.key = "hang-timeout",
     DURATION_AT(config_vrrp, hang_timeout_ns, SECOND, 3600 * SECOND),
     .initial = "5s",
     .help = "How long a thread may stall before the node gives up the active role."},
    {.key = "peers",
     .type = SCHEMA_ADDRESS,
     LIST_AT(config_vrrp, peers, peer_count),
     .items_max = CONFIG_VRRP_PEERS_MAX,
     .absent = "advertisements use multicast",
     .help = "The nodes' own addresses on `interface`, for advertisements by unicast. The list may "
             "include this node, which then sends from that address."},
    {.key = "priority",
     COUNT_AT(config_vrrp, priority, CONFIG_VRRP_PRIORITY_MIN, CONFIG_VRRP_PRIORITY_MAX),
     .absent = "250, and the active node keeps its role",
     .help = "The node with the highest priority becomes active, unless it has a reason to yield, "
             "such as a drain. Set it for each node, under `nodes`."},
    {.key = "preempt",
     SWITCH_AT(config_vrrp, preempt),
     .initial = "on",
     .help = "Whether this node takes the role from a working node with a lower `priority`."},
    {.key = "preempt-delay",
     DURATION_AT(config_vrrp, preempt_delay_ns, 0, 3600 * SECOND),
     .initial = "0s",
     .help = "How long this node must be a standby without a reason to yield before it preempts. "
             "It does not delay a failover or a drain."},
    {.key = "track",
     RECORDS_AT(config_vrrp, tracks, track_count, &track_record),
     .items_max = CONFIG_VRRP_TRACKS_MAX,
     .absent = "none",
     .help = "Scripts and interfaces whose failure makes the node give up the active role."},
    {.key = "notify",
     .type = SCHEMA_PATH,
     AT(config_vrrp, notify),
     .most = 127,
     .absent = "none",
     .help = "A program in `" CONFIG_VRRP_SCRIPTS "`, which runs as `node.user` at each change of "
             "role. Its third argument is `MASTER`, `BACKUP`, `FAULT` or `STOP`."},
};

const struct schema_record schema_vrrp = {
    .name = "vrrp",
    .path = "vrrp",
    RECORD(config_vrrp, vrrp_fields),
    .help = "Makes this node one of an active/standby pair. The data plane runs keepalived for the "
            "election. Only the active node answers ARP and neighbour discovery for the VIPs, the "
            "`local-addresses` and the floating addresses. Adding or removing it needs a restart."};
