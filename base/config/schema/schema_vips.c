// `vips`: services as clients see them.
#include "base/config/schema/schema_table_priv.h"
#include "base/wire/quic_lb.h"

const char *const schema_words_protocol[] = {"tcp", "udp", "icmp", NULL};
const char *const schema_words_syn_proxy[] = {"off", "always", "under-attack", NULL};
const char *const schema_words_scheduling[] = {"per-flow", "per-packet", NULL};

static const struct schema_field vip_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_vip, name),
     .required = true,
     .help = "The service's name."},
    {.key = "address",
     .type = SCHEMA_ADDRESS,
     AT(config_vip, address),
     .required = true,
     .help = "The IP address that clients connect to. It must not be an address of a port."},
    {.key = "port",
     .type = SCHEMA_PORTS,
     AT(config_vip, ports),
     .least = 1,
     .most = 65535,
     .absent = "none",
     .help =
         "The port that clients connect to, a range such as `30000-32767`, or `any`. A VIP with "
         "a single port takes precedence over a range, and ranges must not overlap. The key is "
         "required with `tcp` and `udp`, and not allowed with `icmp`."},
    {.key = "protocol",
     .type = SCHEMA_WORD,
     AT(config_vip, protocol),
     .required = true,
     .words = schema_words_protocol,
     .help = "`icmp` forwards echo requests (ping) to the servers; it needs `forward: fullnat` and "
             "ignores the servers' ports. Without an `icmp` VIP, Weir answers pings itself."},
    {.key = "pool",
     .type = SCHEMA_REFERENCE,
     .of = "pools",
     AT(config_vip, pool),
     .required = true,
     .help = "The pool that serves the VIP."},
    {.key = "scheduling",
     .type = SCHEMA_WORD,
     AT(config_vip, scheduling),
     .words = schema_words_scheduling,
     .initial = "per-flow",
     .help = "`per-packet` selects a server for each UDP datagram, which suits DNS. IPVS calls "
             "that one-packet scheduling."},
    {.key = "quic-lb",
     .type = SCHEMA_RECORD,
     LIST_AT(config_vip, quic_lbs, quic_lb_count),
     .items_max = QUIC_LB_CONFIGS,
     .record = &schema_vip_quic_lb,
     .absent = "packets are routed by flow",
     .help = "Routes QUIC packets by the server ID in their connection ID, without flows "
             "(docs/topics/quic-lb.md). It needs `protocol: udp`, a single port, and a forwarding "
             "method other than `nat` and `fullnat`."},
    {.key = "syn-proxy",
     .type = SCHEMA_WORD,
     AT(config_vip, syn_proxy),
     .words = schema_words_syn_proxy,
     .initial = "off",
     .help = "When Weir answers SYNs with SYN cookies, so that only clients that complete the "
             "handshake reach a server. `under-attack` does so during a SYN flood, as defined by "
             "`node.syn-proxy`. It needs `protocol: tcp` and a pool with `forward: nat` or "
             "`fullnat`."},
    {.key = "rate-limits",
     .type = SCHEMA_REFERENCE,
     LIST_AT(config_vip, rate_limits, rate_limit_count),
     .of = "rate-limits",
     .items_max = CONFIG_NAMED_LIMITS_MAX,
     .absent = "none",
     .help = "The limits on the packets, bytes and connections that clients send to the VIP."},
};

const struct schema_record schema_vip = {.name = "vip",
                                         .path = "vips[]",
                                         RECORD(config_vip, vip_fields),
                                         .help = "One layer 4 service."};
