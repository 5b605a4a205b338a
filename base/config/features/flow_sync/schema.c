// `flow-sync`: connection synchronization between nodes.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field flow_sync_fields[] = {
    {.key = "listen",
     .type = SCHEMA_ENDPOINT,
     AT(config_flow_sync, listen),
     .own = true,
     .initial = ":7470",
     .restart = true,
     .help = "The UDP address on which this node receives from its peers. It belongs to a kernel "
             "interface or a punt interface."},
    {.key = "peers",
     .type = SCHEMA_ENDPOINT,
     LIST_AT(config_flow_sync, peers, peer_count),
     .required = true,
     .items_max = CONFIG_SYNC_PEERS_MAX,
     .help = "The IP address and port of each other node. The list may include this node, so that "
             "all nodes can use the same file."},
    {.key = "secret-file",
     PATH_AT(config_flow_sync, secret_file),
     .required = true,
     .help = "A file whose first line is a secret of 16 to 1024 characters that all nodes share. "
             "Every reload reads it."},
    {.key = "min-age",
     DURATION_AT(config_flow_sync, min_age_ns, 100 * MILLISECOND, 60 * SECOND),
     .initial = "750ms",
     .help = "How long a flow must have been established before it is sent. It is sent by twice "
             "this age. A higher value saves work if most connections are short."},
};

const struct schema_record schema_flow_sync = {
    .name = "flow_sync",
    .path = "flow-sync",
    RECORD(config_flow_sync, flow_sync_fields),
    .help = "Copies the packet plane's flows to other nodes, so that connections survive a "
            "failover. Adding or removing it needs an upgrade or a restart."};
