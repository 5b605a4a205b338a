// `quic-lb`: the format of routable QUIC connection IDs, for a listener and for a VIP.
#include "base/config/schema/schema_table_priv.h"
#include "base/wire/quic_lb.h"

// A VIP has all of these keys but the last.
static const struct schema_field quic_lb_fields[] = {
    {.key = "config-id",
     COUNT_AT(config_quic_lb, config_id, 0, QUIC_LB_CONFIGS - 1),
     .initial = "0",
     .help = "This format's number in a connection ID. Change it with the key or a length."},
    {.key = "server-id-length",
     COUNT_AT(config_quic_lb, server_id_bytes, 1, QUIC_LB_SERVER_ID_MAX),
     .initial = "4",
     .help = "The bytes of the server ID."},
    {.key = "nonce-length",
     COUNT_AT(config_quic_lb, nonce_bytes, QUIC_LB_NONCE_MIN, QUIC_LB_FIELDS_MAX - 1),
     .initial = "12",
     .help = "The bytes of the nonce. Both lengths may total 19 for a VIP, and 17 for a listener. "
             "16 is fastest."},
    {.key = "key",
     .type = SCHEMA_TEXT,
     AT(config_quic_lb, key),
     .secret = SCHEMA_SECRET,
     .most = 255,
     .absent = "connection IDs are not encrypted",
     .help = "The AES-128 key as 32 hexadecimal digits (`openssl rand -hex 16`). Without it, "
             "anyone can read the server ID and choose a server."},
    {.key = "server-id",
     .type = SCHEMA_TEXT,
     AT(config_quic_lb, server_id),
     .most = 255,
     .absent = "a hash of the node's name",
     .help = "This node's server ID as a hexadecimal number. It must equal the `quic-server-id` of "
             "its member in the balancer's pool. Omit both if the member has the node's name."},
};

const struct schema_record schema_listener_quic_lb = {
    .name = "listener-quic-lb",
    .path = "listeners[].quic-lb",
    RECORD(config_quic_lb, quic_lb_fields),
    .help = "Makes an HTTP/3 listener issue connection IDs by which a QUIC-LB balancer finds this "
            "node. `quic-lb: {}` selects the defaults."};

const struct schema_record schema_vip_quic_lb = {
    .name = "vip-quic-lb",
    .path = "vips[].quic-lb[]",
    .size = sizeof(struct config_quic_lb),
    .fields = quic_lb_fields,
    .field_count = COUNT_OF(quic_lb_fields) - 1,
    .unnamed = true,
    .help = "A format of the connection IDs that the servers issue."};
