// `bgp`: how addresses are announced through BIRD.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field bgp_fields[] = {
    {.key = "table",
     COUNT_AT(config_bgp, table, 1, INT32_MAX),
     .initial = "87",
     .restart = true,
     .help = "The kernel routing table that gets a host route for each announced address. BIRD's "
             "`kernel table` must name the same one. Use it for nothing else."},
    {.key = "interface",
     .type = SCHEMA_INTERFACE,
     AT(config_bgp, interface),
     .most = 15,
     .initial = "weir-bgp",
     .restart = true,
     .help = "The TUN interface that Weir creates for these routes. It carries no traffic, and "
             "ends with the data plane."},
    {.key = "listeners",
     .type = SCHEMA_REFERENCE,
     LIST_AT(config_bgp, listeners, listener_count),
     .of = "listeners",
     .items_max = CONFIG_LISTENERS_MAX,
     .absent = "only VIPs are announced",
     .help = "Listeners of the stream plane whose addresses are announced too."},
    {.key = "hold-down",
     DURATION_AT(config_bgp, hold_down_ns, 0, 3600 * SECOND),
     .initial = "5s",
     .help = "How long an address must be healthy, after a failure has withdrawn it, before it is "
             "announced again."},
    {.key = "stop-delay",
     DURATION_AT(config_bgp, stop_delay_ns, 0, 60 * SECOND),
     .initial = "5s",
     .help = "How long a stopping data plane keeps forwarding after it has withdrawn its "
             "addresses, so that the routers can converge."},
    {.key = "hang-timeout",
     DURATION_AT(config_bgp, hang_timeout_ns, SECOND, 3600 * SECOND),
     .initial = "5s",
     .help = "How long a thread may stall before all addresses are withdrawn."},
};

const struct schema_record schema_bgp = {
    .name = "bgp",
    .path = "bgp",
    RECORD(config_bgp, bgp_fields),
    .help =
        "Announces the address of each VIP through BIRD while it has a healthy server and the node "
        "is not drained. `bgp: {}` selects the defaults. Adding or removing it needs a restart."};
