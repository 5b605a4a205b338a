// The packet plane's families in the statistics segment, each one line: workers write their own
// slots, anyone reads. By-slot families are indexed by the slots of struct tables, by-port ones by
// port.
#pragma once

#include <stdint.h>

#include "base/config/features/health/via_vip.h"
#include "base/config/model/model.h"
#include "base/stats/stats.h"
#include "base/wire/quic_lb.h"
#include "dataplane/packet/context/meter.h"
#include "dataplane/packet/tables/slots.h"
#include "dataplane/packet/wire/drop.h"

#define COUNTERS_SYNC_REASONS 5

// The indexes are service * QUIC_LB_CONFIGS + config ID, and service * 2 + 1 for a long header.
#define COUNTERS_QUIC_ROUTED     (TABLES_SERVICE_SLOTS * QUIC_LB_CONFIGS)
#define COUNTERS_QUIC_UNROUTABLE (TABLES_SERVICE_SLOTS * 2)

// Of the devices that bonds are made of: index port * CONFIG_BOND_MAX + member.
#define COUNTERS_BOND_DEVICES (CONFIG_PORTS_MAX * CONFIG_BOND_MAX)

// X(enumerator, field, name, type, capacity, help). T(enumerator, beside, name, type, capacity,
// help): of those that lie beside each other four are a struct tally, three a struct meter_tally.
#define COUNTER_LIST(X, T)                                                                         \
    X(COUNTER_DROPS, drops, "weir_drops_packets_total", STATS_COUNTER, DROP_REASONS,               \
      "Packets dropped, by reason.")                                                               \
    X(COUNTER_PORT_RX_PACKETS, port_rx_packets, "weir_port_rx_packets_total", STATS_COUNTER,       \
      CONFIG_PORTS_MAX, "Packets received on a port.")                                             \
    X(COUNTER_PORT_RX_BYTES, port_rx_bytes, "weir_port_rx_bytes_total", STATS_COUNTER,             \
      CONFIG_PORTS_MAX, "Bytes received on a port, including Ethernet headers.")                   \
    X(COUNTER_PORT_TX_PACKETS, port_tx_packets, "weir_port_tx_packets_total", STATS_COUNTER,       \
      CONFIG_PORTS_MAX, "Packets queued for transmission on a port.")                              \
    X(COUNTER_PORT_TX_BYTES, port_tx_bytes, "weir_port_tx_bytes_total", STATS_COUNTER,             \
      CONFIG_PORTS_MAX, "Bytes queued for transmission on a port, including Ethernet headers.")    \
    X(COUNTER_PORT_PUNTED, port_punted, "weir_port_punted_packets_total", STATS_COUNTER,           \
      CONFIG_PORTS_MAX, "Packets punted from a port to the kernel.")                               \
    X(COUNTER_PORT_DELIVERED, port_delivered, "weir_port_http3_packets_total", STATS_COUNTER,      \
      CONFIG_PORTS_MAX, "Packets passed from a port to an HTTP/3 listener, without the kernel.")   \
    X(COUNTER_PORT_LINK_DOWNS, port_link_downs, "weir_port_link_downs_total", STATS_COUNTER,       \
      CONFIG_PORTS_MAX, "Link-down events of a port, including a link that was down at startup.")  \
    X(COUNTER_PORT_FAILOVERS, port_failovers, "weir_port_failovers_total", STATS_COUNTER,          \
      CONFIG_PORTS_MAX, "Failovers between the devices of a port's bond.")                         \
    T(COUNTER_PORT_LINK_UP, false, "weir_port_link_up", STATS_GAUGE, CONFIG_PORTS_MAX,             \
      "1 while a port has a link.")                                                                \
    T(COUNTER_PORT_RX_MISSED, false, "weir_port_rx_missed_total", STATS_COUNTER, CONFIG_PORTS_MAX, \
      "Packets that the device or the kernel dropped because a receive queue was full.")           \
    T(COUNTER_PORT_RX_ERRORS, false, "weir_port_rx_errors_total", STATS_COUNTER, CONFIG_PORTS_MAX, \
      "Packets that the device received with an error.")                                           \
    X(COUNTER_PORT_INJECTED, port_injected, "weir_port_injected_packets_total", STATS_COUNTER,     \
      CONFIG_PORTS_MAX, "Packets from the kernel transmitted on a port.")                          \
    X(COUNTER_BOND_LINK_DOWNS, bond_link_downs, "weir_bond_link_downs_total", STATS_COUNTER,       \
      COUNTERS_BOND_DEVICES,                                                                       \
      "Link-down events of a bond member, including a link that was down at startup.")             \
    T(COUNTER_VIP_PACKETS, false, "weir_vip_packets_total", STATS_COUNTER, TABLES_SERVICE_SLOTS,   \
      "Client packets to a VIP that were forwarded to a server.")                                  \
    T(COUNTER_VIP_BYTES, true, "weir_vip_bytes_total", STATS_COUNTER, TABLES_SERVICE_SLOTS,        \
      "Client bytes forwarded for a VIP, including Ethernet headers.")                             \
    T(COUNTER_VIP_FLOWS_CREATED, true, "weir_vip_flows_created_total", STATS_COUNTER,              \
      TABLES_SERVICE_SLOTS, "Flows created for a VIP.")                                            \
    T(COUNTER_VIP_FLOWS, true, "weir_vip_flows", STATS_GAUGE, TABLES_SERVICE_SLOTS,                \
      "Active flows of a VIP, excluding finished ones.")                                           \
    T(COUNTER_MEMBER_PACKETS, false, "weir_member_packets_total", STATS_COUNTER,                   \
      TABLES_MEMBER_SLOTS, "Client packets forwarded to a server.")                                \
    T(COUNTER_MEMBER_BYTES, true, "weir_member_bytes_total", STATS_COUNTER, TABLES_MEMBER_SLOTS,   \
      "Client bytes forwarded to a server, including Ethernet headers.")                           \
    T(COUNTER_MEMBER_FLOWS_CREATED, true, "weir_member_flows_created_total", STATS_COUNTER,        \
      TABLES_MEMBER_SLOTS, "Flows assigned to a server.")                                          \
    T(COUNTER_MEMBER_FLOWS, true, "weir_member_flows", STATS_GAUGE, TABLES_MEMBER_SLOTS,           \
      "Active flows of a server, excluding finished ones.")                                        \
    X(COUNTER_VIP_REPLY_PACKETS, vip_replies, "weir_vip_reply_packets_total", STATS_COUNTER,       \
      TABLES_SERVICE_SLOTS, "Packets forwarded from a VIP's servers to clients (NAT modes only).") \
    T(COUNTER_VIP_REPLY_BYTES, true, "weir_vip_reply_bytes_total", STATS_COUNTER,                  \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Bytes forwarded from a VIP's servers to clients, including Ethernet headers.")              \
    X(COUNTER_MEMBER_REPLY_PACKETS, member_replies, "weir_member_reply_packets_total",             \
      STATS_COUNTER, TABLES_MEMBER_SLOTS,                                                          \
      "Packets forwarded from a server to clients (NAT modes only).")                              \
    T(COUNTER_MEMBER_REPLY_BYTES, true, "weir_member_reply_bytes_total", STATS_COUNTER,            \
      TABLES_MEMBER_SLOTS,                                                                         \
      "Bytes forwarded from a server to clients, including Ethernet headers.")                     \
    T(COUNTER_STAGE_CALLS, false, "weir_stage_calls_total", STATS_COUNTER, METER_STAGES,           \
      "Calls of a pipeline stage, estimated by sampling.")                                         \
    T(COUNTER_STAGE_PACKETS, true, "weir_stage_packets_total", STATS_COUNTER, METER_STAGES,        \
      "Packets processed by a pipeline stage, estimated by sampling.")                             \
    T(COUNTER_STAGE_CYCLES, true, "weir_stage_cycles_total", STATS_COUNTER, METER_STAGES,          \
      "TSC cycles spent in a pipeline stage, estimated by sampling.")                              \
    X(COUNTER_MEMBER_REFUSALS, member_refusals, "weir_member_refusals_total", STATS_COUNTER,       \
      TABLES_MEMBER_SLOTS, "SYNs that a server answered with a RST (NAT and FullNAT only).")       \
    X(COUNTER_VIP_FINISHED, vip_finished, "weir_vip_finished_flows", STATS_GAUGE,                  \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Closed connections and answered UDP flows of a VIP in the flow table.")                     \
    X(COUNTER_CHECK_DROPS, check_drops, "weir_member_check_drops_total", STATS_COUNTER,            \
      VIA_VIP_IDS, "Replies to a server's `via-vip` checks that this node dropped.")               \
    X(COUNTER_MEMBER_FINISHED, member_finished, "weir_member_finished_flows", STATS_GAUGE,         \
      TABLES_MEMBER_SLOTS,                                                                         \
      "Closed connections and answered UDP flows of a server in the flow table.")                  \
    T(COUNTER_MEMBER_STATE, false, "weir_member_state", STATS_GAUGE, TABLES_MEMBER_SLOTS,          \
      "1 for the state in weirctl show pools.")                                                    \
    T(COUNTER_MEMBER_CHANGES, false, "weir_member_state_changes_total", STATS_COUNTER,             \
      TABLES_MEMBER_SLOTS, "Changes of weir_member_state.")                                        \
    T(COUNTER_MEMBER_HANDSHAKES, false, "weir_member_handshakes_total", STATS_COUNTER,             \
      TABLES_MEMBER_SLOTS,                                                                         \
      "TCP handshakes of a server that weirctl show handshakes has timed. Updated each minute.")   \
    X(COUNTER_POOL_DOWN, pool_down, "weir_pool_down_members", STATS_GAUGE, TABLES_POOL_SLOTS,      \
      "Servers of a pool that fail their health check, excluding drained servers.")                \
    X(COUNTER_POOL_PANICS, pool_panics, "weir_pool_panics", STATS_GAUGE, TABLES_POOL_SLOTS,        \
      "1 if the pool is in panic mode: too few servers are healthy, so all are used.")             \
    X(COUNTER_ACCESS_PACKETS, access_packets, "weir_access_packets_total", STATS_COUNTER,          \
      TABLES_RULE_SLOTS, "Packets that matched an access rule.")                                   \
    X(COUNTER_LIMIT_PASSED, limit_passed, "weir_l4_limit_passed_total", STATS_COUNTER,             \
      TABLES_LIMIT_SLOTS,                                                                          \
      "Packets or new connections that were within a VIP's or pool's rate limit.")                 \
    X(COUNTER_LIMIT_DROPPED, limit_dropped, "weir_l4_limit_dropped_total", STATS_COUNTER,          \
      TABLES_LIMIT_SLOTS, "Packets dropped by a VIP's or pool's rate limit.")                      \
    X(COUNTER_LIMIT_WOULD_DROP, limit_would_drop, "weir_l4_limit_would_drop_total", STATS_COUNTER, \
      TABLES_LIMIT_SLOTS, "Packets that a rate limit in a dry run would have dropped.")            \
    X(COUNTER_LOCAL_PORTS, local_ports, "weir_local_ports", STATS_GAUGE, TABLES_LOCAL_SLOTS,       \
      "Source ports in use on a FullNAT local address.")                                           \
    X(COUNTER_LOCAL_REFUSALS, local_refusals, "weir_local_refusals_total", STATS_COUNTER,          \
      TABLES_LOCAL_SLOTS, "New flows that found no free source port on a FullNAT local address.")  \
    X(COUNTER_INTRODUCTIONS, introductions, "weir_introductions_total", STATS_COUNTER, 1,          \
      "PROXY protocol headers sent to servers, including retransmissions.")                        \
    X(COUNTER_CLIENT_OPTIONS, client_options, "weir_client_options_total", STATS_COUNTER, 1,       \
      "TCP segments sent to servers with a TOA option, including retransmissions.")                \
    X(COUNTER_OPTIONS_OMITTED, client_options_omitted, "weir_client_options_omitted_total",        \
      STATS_COUNTER, 1,                                                                            \
      "Segments sent without their TOA option: fragments, full ones with urgent data, no "         \
      "buffers.")                                                                                  \
    X(COUNTER_LOCAL_EVICTIONS, local_evictions, "weir_local_evictions_total", STATS_COUNTER, 1,    \
      "Finished or embryonic flows whose FullNAT source port was reassigned to a new flow.")       \
    X(COUNTER_AFFINITIES_EVICTED, affinities_evicted, "weir_affinity_evictions_total",             \
      STATS_COUNTER, 1,                                                                            \
      "Affinity entries of confirmed clients evicted because the table was full.")                 \
    X(COUNTER_VIP_FLOWS_EARNED, vip_flows_earned, "weir_vip_flows_earned_total", STATS_COUNTER,    \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Flows of a VIP that were confirmed, for example by a completed handshake.")                 \
    X(COUNTER_VIP_NAT_SYNS, vip_nat_syns, "weir_vip_nat_syns_total", STATS_COUNTER,                \
      TABLES_SERVICE_SLOTS,                                                                        \
      "New TCP connections of a VIP that were sent to a server (NAT modes only).")                 \
    X(COUNTER_VIP_NAT_REPLIES, vip_nat_replies, "weir_vip_nat_replies_total", STATS_COUNTER,       \
      TABLES_SERVICE_SLOTS, "Connections of weir_vip_nat_syns_total whose server has replied.")    \
    T(COUNTER_VIP_UNDELIVERABLE, false, "weir_vip_undeliverable_packets_total", STATS_COUNTER,     \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Client packets to a VIP dropped for lack of a server, a flow entry, a port or a path.")     \
    X(COUNTER_VIP_STATELESS, vip_stateless, "weir_vip_stateless_workers", STATS_GAUGE,             \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Workers that serve a VIP statelessly, hashing new flows without tracking them.")            \
    X(COUNTER_VIP_COOKIES_SENT, vip_cookies_sent, "weir_vip_syn_cookies_sent_total",               \
      STATS_COUNTER, TABLES_SERVICE_SLOTS, "SYNs that the SYN proxy answered with a cookie.")      \
    X(COUNTER_VIP_COOKIES_ACCEPTED, vip_cookies_accepted, "weir_vip_syn_cookies_accepted_total",   \
      STATS_COUNTER, TABLES_SERVICE_SLOTS,                                                         \
      "Handshakes that clients completed with a valid SYN cookie.")                                \
    X(COUNTER_VIP_COOKIES_REJECTED, vip_cookies_rejected, "weir_vip_syn_cookies_rejected_total",   \
      STATS_COUNTER, TABLES_SERVICE_SLOTS,                                                         \
      "Segments dropped because they had neither a flow nor a valid SYN cookie.")                  \
    X(COUNTER_VIP_SYN_RETRANSMITS, vip_syn_retransmits, "weir_vip_syn_proxy_retransmits_total",    \
      STATS_COUNTER, TABLES_SERVICE_SLOTS, "SYNs that the SYN proxy retransmitted to servers.")    \
    X(COUNTER_VIP_SYN_RESETS, vip_syn_resets, "weir_vip_syn_proxy_resets_total", STATS_COUNTER,    \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Clients with a valid SYN cookie that were reset because no server accepted them.")          \
    X(COUNTER_SYN_ACK_RETRANSMITS, syn_ack_retransmits, "weir_syn_cookies_retransmitted_total",    \
      STATS_COUNTER, 1, "SYN-ACKs that the SYN proxy retransmitted because no ACK followed.")      \
    X(COUNTER_VIP_UNDER_ATTACK, vip_under_attack, "weir_vip_under_attack_workers", STATS_GAUGE,    \
      TABLES_SERVICE_SLOTS,                                                                        \
      "Workers that detect a SYN flood on a VIP with `syn-proxy: under-attack`.")                  \
    X(COUNTER_QUIC_ROUTED, quic_routed, "weir_vip_quic_routed_packets_total", STATS_COUNTER,       \
      COUNTERS_QUIC_ROUTED, "Packets whose QUIC connection ID named a server.")                    \
    X(COUNTER_QUIC_UNROUTABLE, quic_unroutable, "weir_vip_quic_unroutable_packets_total",          \
      STATS_COUNTER, COUNTERS_QUIC_UNROUTABLE,                                                     \
      "Packets to a VIP with `quic-lb` whose server was selected by a hash.")                      \
    X(COUNTER_FLOWS_MOVED, flows_moved, "weir_flows_moved_total", STATS_COUNTER, 1,                \
      "UDP flows and TCP handshakes that left a server because it was down or removed.")           \
    X(COUNTER_FLOWS_ENDED, flows_ended, "weir_flows_ended_total", STATS_COUNTER, 1,                \
      "Flows ended by `weirctl flows end` or by a pool's `reset-connections`.")                    \
    X(COUNTER_UNTRACKED, untracked, "weir_untracked_packets_total", STATS_COUNTER, 1,              \
      "Packets forwarded without a flow entry: the VIP was stateless or the table was full.")      \
    X(COUNTER_PROBATION_EVICTIONS, probation_evictions, "weir_probation_evictions_total",          \
      STATS_COUNTER, 1,                                                                            \
      "Embryonic flows evicted because the limit on embryonic flows was reached.")                 \
    X(COUNTER_ICMP_RELAYED, icmp_relayed, "weir_icmp_errors_relayed_total", STATS_COUNTER, 1,      \
      "ICMP errors about flows that were relayed to servers or clients.")                          \
    X(COUNTER_ICMP_UNSEARCHED, icmp_unsearched, "weir_icmp_errors_unsearched_total",               \
      STATS_COUNTER, 1,                                                                            \
      "ICMP errors whose flow was not looked up on other workers because of the rate limit.")      \
    X(COUNTER_TUNNEL_ERRORS, tunnel_errors, "weir_tunnel_errors_total", STATS_COUNTER, 1,          \
      "ICMP errors received from routers about tunnelled packets.")                                \
    X(COUNTER_ICMP_SENT, icmp_sent, "weir_icmp_errors_sent_total", STATS_COUNTER, 1,               \
      "ICMP errors generated for packets that could not be forwarded.")                            \
    X(COUNTER_ICMP_SUPPRESSED, icmp_suppressed, "weir_icmp_errors_suppressed_total",               \
      STATS_COUNTER, 1, "ICMP errors not sent because of the rate limit or a lack of buffers.")    \
    X(COUNTER_TOO_BIG_SUPPRESSED, too_big_suppressed, "weir_icmp_too_big_suppressed_total",        \
      STATS_COUNTER, 1, "Rate-limited ICMP too-big errors. Path MTU discovery may stall.")         \
    X(COUNTER_FRAGMENTS, fragments, "weir_fragments_followed_total", STATS_COUNTER, 1,             \
      "Non-first fragments forwarded to the destination of their first fragment.")                 \
    X(COUNTER_FRAGMENTS_EVICTED, fragments_evicted, "weir_fragment_evictions_total",               \
      STATS_COUNTER, 1, "Incomplete fragmented datagrams evicted because the table was full.")     \
    X(COUNTER_FRAGMENT_DATAGRAMS, fragment_datagrams, "weir_fragment_datagrams", STATS_GAUGE, 1,   \
      "Fragmented datagrams that a worker is tracking (at most 1024).")                            \
    X(COUNTER_FRAGMENTS_WAITING, fragments_waiting, "weir_fragments_waiting", STATS_GAUGE, 1,      \
      "Fragments queued on a worker until the first fragment arrives (at most 256).")              \
    X(COUNTER_SPLIT, split, "weir_split_packets_total", STATS_COUNTER, 1,                          \
      "Packets that were fragmented to fit the path MTU.")                                         \
    X(COUNTER_MSS_CLAMPED, mss_clamped, "weir_mss_clamped_packets_total", STATS_COUNTER, 1,        \
      "SYNs whose MSS was clamped to fit the path MTU.")                                           \
    X(COUNTER_MSS_MALFORMED, mss_malformed, "weir_mss_malformed_packets_total", STATS_COUNTER, 1,  \
      "SYNs whose MSS was not clamped because their TCP options were malformed.")                  \
    X(COUNTER_SECOND_CHANCES, second_chances, "weir_second_chance_packets_total", STATS_COUNTER,   \
      1, "Packets of unknown flows sent with a GUE second-chance hop list.")                       \
    X(COUNTER_SECOND_CHANCES_CUT, second_chances_cut, "weir_second_chance_cut_packets_total",      \
      STATS_COUNTER, 1,                                                                            \
      "Second-chance packets whose hop list was too short for all drained servers.")               \
    X(COUNTER_HANDOFFS, handoffs, "weir_worker_handoffs_total", STATS_COUNTER, 1,                  \
      "Packets handed off to the worker that owns their flow or transmit queue.")                  \
    X(COUNTER_FULLNAT_HANDOFFS, fullnat_handoffs, "weir_worker_fullnat_handoffs_total",            \
      STATS_COUNTER, 1, "FullNAT packets that arrived on a worker that does not own their flow.")  \
    X(COUNTER_NEWS_LOST, news_lost, "weir_news_lost_total", STATS_COUNTER, 1,                      \
      "Neighbour and path MTU updates lost because the main thread's mailbox was full.")           \
    X(COUNTER_NEIGHBOURS, neighbours, "weir_neighbours", STATS_GAUGE, 1,                           \
      "Dynamic neighbour entries, excluding the configured next hops.")                            \
    X(COUNTER_NEIGHBOURS_EVICTED, neighbours_evicted, "weir_neighbour_evictions_total",            \
      STATS_COUNTER, 1, "Dynamic neighbour entries evicted because the table was full.")           \
    X(COUNTER_NEIGHBOURS_REFUSED, neighbours_refused, "weir_neighbours_refused_total",             \
      STATS_COUNTER, 1, "Neighbours not added because the table was full.")                        \
    X(COUNTER_SYNC_PEERS, sync_peers, "weir_flow_sync_peers", STATS_GAUGE, 1,                      \
      "Connected peers of flow synchronization.")                                                  \
    X(COUNTER_SYNC_SYNCHRONIZED, sync_synchronized, "weir_flow_sync_synchronized_peers",           \
      STATS_GAUGE, 1, "Peers whose flow tables were found equal to this node's.")                  \
    X(COUNTER_SYNC_MISSING, sync_missing, "weir_flow_sync_missing_flows", STATS_GAUGE,             \
      CONFIG_SYNC_PEERS_MAX, "Flows that a peer lacks. All count until it has been compared.")     \
    X(COUNTER_SYNC_SENT, sync_sent, "weir_flow_sync_records_sent_total", STATS_COUNTER, 1,         \
      "Records queued for a peer.")                                                                \
    X(COUNTER_SYNC_APPLIED, sync_applied, "weir_flow_sync_records_applied_total", STATS_COUNTER,   \
      1, "Records from peers that created or updated a flow.")                                     \
    X(COUNTER_SYNC_SKIPPED, sync_skipped, "weir_flow_sync_records_skipped_total", STATS_COUNTER,   \
      1,                                                                                           \
      "Records from peers that matched no VIP or server, found no room, or lost to a local flow.") \
    X(COUNTER_SYNC_REJECTED, sync_rejected, "weir_flow_sync_rejected_total", STATS_COUNTER,        \
      COUNTERS_SYNC_REASONS, "Synchronization datagrams that were rejected, by reason.")           \
    X(COUNTER_SYNC_QUERIES, sync_queries, "weir_flow_sync_queries_total", STATS_COUNTER, 1,        \
      "Queries to the peers for the flow of a mid-stream TCP segment.")                            \
    X(COUNTER_SYNC_PASSES, sync_passes, "weir_flow_sync_scans_total", STATS_COUNTER, 1,            \
      "Completed scans of a worker's flow table for flows to send.")                               \
    X(COUNTER_TURNS, turns, "weir_worker_turns_total", STATS_COUNTER, 1,                           \
      "Iterations of a worker's poll loop.")                                                       \
    X(COUNTER_EMPTY_TURNS, empty_turns, "weir_worker_empty_turns_total", STATS_COUNTER, 1,         \
      "Poll loop iterations that found no work.")                                                  \
    X(COUNTER_SLEEPS, sleeps, "weir_worker_sleeps_total", STATS_COUNTER, 1,                        \
      "Times an idle worker slept.")                                                               \
    X(COUNTER_PACKETS, packets, "weir_worker_packets_total", STATS_COUNTER, 1,                     \
      "Packets that a worker received from ports, TAP interfaces and other workers.")              \
    X(COUNTER_BUSY_CYCLES, busy_cycles, "weir_worker_busy_cycles_total", STATS_COUNTER, 1,         \
      "TSC cycles spent in poll loop iterations that found work.")                                 \
    X(COUNTER_CYCLES, cycles, "weir_worker_cycles_total", STATS_COUNTER, 1,                        \
      "TSC cycles since a worker started, including sleep.")                                       \
    X(COUNTER_LATE, late_s, "weir_worker_late_seconds_total", STATS_COUNTER, 1,                    \
      "Time in poll loop iterations that took over 50 ms.")                                        \
    X(COUNTER_FLOWS, flows, "weir_worker_flows", STATS_GAUGE, 1,                                   \
      "Entries in use in a worker's flow table. A NAT flow uses two.")

enum counter {
#define COUNTER_ENUMERATOR(enumerator, field, name, type, capacity, help)   enumerator,
#define COUNTER_OF_TALLY(enumerator, is_beside, name, type, capacity, help) enumerator,
    COUNTER_LIST(COUNTER_ENUMERATOR, COUNTER_OF_TALLY)
#undef COUNTER_OF_TALLY
#undef COUNTER_ENUMERATOR
    COUNTERS,
};

// What is counted of a vip or a member, half a cache line: families in the order of the list.
struct tally {
    uint64_t packets, bytes;
    uint64_t flows_created, flows;
};

// One worker's slots of every family.
struct counters {
#define COUNTER_FIELD(enumerator, field, name, type, capacity, help) uint64_t *field;
#define COUNTER_OF_TALLY(enumerator, is_beside, name, type, capacity, help)
    COUNTER_LIST(COUNTER_FIELD, COUNTER_OF_TALLY)
#undef COUNTER_OF_TALLY
#undef COUNTER_FIELD
    struct tally *vips;         // by slot
    struct tally *members;      //
    struct meter_tally *stages; // by enum meter_stage
};

static inline void tally_packet(struct tally *tally, uint32_t bytes)
{
    stats_add_two(&tally->packets, 1, bytes);
}

// Each slot of the replies has two counters: packets and bytes.
static inline void tally_reply(const struct counters *counters, size_t service, size_t member,
                               uint32_t bytes)
{
    stats_add_two(&counters->vip_replies[2 * service], 1, bytes);
    stats_add_two(&counters->member_replies[2 * member], 1, bytes);
}

static inline void tally_new_flow(struct tally *tally)
{
    stats_add_two(&tally->flows_created, 1, 1);
}

// The families in the order of enum counter, for stats_create().
extern const struct stats_family counter_families[COUNTERS];

// The slots that `writer` owns.
struct counters counters_of(struct stats *stats, uint32_t writer);
