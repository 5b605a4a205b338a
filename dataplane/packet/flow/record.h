// Portable records of flows, for other nodes and for the next process. A record names its VIP,
// server and local address by their addresses, because slots mean nothing elsewhere. Pure.
//
// The encoding is a stored format. A reader skips a kind that it does not know, and bytes after the
// fields that it knows.
//
// A record is its kind (1 byte), the length of its body (1 byte), and the body. An endpoint is a
// length of 4 or 16, the address, and the port. A key is the IP protocol, the client's endpoint and
// the VIP's endpoint. The bodies are:
//  - 1, flow: key, mode (0 one-way, 1 NAT, 2 FullNAT), state, milliseconds left, the server's
//    endpoint. NAT and FullNAT add sequence numbers and the SYN proxy's translation. FullNAT adds
//    the progress of the PROXY header and the local endpoint.
//  - 2, query, and 7, moved: a key.
//  - 3, local address: an endpoint.
//  - 4 and 5: none. They end the local addresses and the table.
//  - 6, affinity: key, mode, milliseconds left, the server's endpoint.
//  - 8 to 11: see dataplane/sync/compare.c.
//
// Kinds 1 and 6 end with six bytes that release 0.2.0 does not write. The first has flags: 1, the
// sender does not carry the flow; 2, it has removed the VIP; 4, it has had no packet of the flow.
// The second has the server's `forward` and `client-address`. The others are the CRC-32C of its
// pool's name. Since 0.5.0, kind 1 adds four bytes: the milliseconds from the last packet to the
// expiry.
#pragma once

#include "base/bytes/cursor.h"
#include "dataplane/packet/flow/flow.h"

#define FLOW_RECORD_SIZE_MAX 136U // encoded

enum flow_record_kind {
    FLOW_RECORD_UNKNOWN = 0, // decoded from a kind of a later version
    FLOW_RECORD_FLOW = 1,
    FLOW_RECORD_QUERY = 2,      // asks for the flow of `client` at `vip`
    FLOW_RECORD_LOCAL = 3,      // `local` is one of the sender's FullNAT addresses
    FLOW_RECORD_LOCALS_END = 4, // the preceding local addresses are the complete set
    FLOW_RECORD_TABLE_END = 5,  // the sender has sent its whole table
    FLOW_RECORD_AFFINITY = 6,   // `client` stays with `server` in the pool of `vip`, for `ttl_ms`
    FLOW_RECORD_MOVED = 7,      // the one-way flow of `client` at `vip` now passes the sender
    // Kinds 8 to 11 compare tables (dataplane/sync/compare.c), and are decoded as unknown here.
    // So is kind 12, the state of a bond (dataplane/packet/worker/handover/state.h).
};

enum flow_record_mode {
    FLOW_RECORD_ONE_WAY = 0,
    FLOW_RECORD_NAT = 1,
    FLOW_RECORD_FULLNAT = 2,
};

// What the SYN proxy needs to translate a connection, and to repeat the end of its handshake.
struct flow_record_splice {
    uint32_t sequence_delta, timestamp_delta;
    uint32_t cookie, client_isn, client_tsval, proxy_tsval;
    uint16_t client_window, client_mss, server_mss;
    uint8_t client_scale, server_scale, promised_scale, client_unscale;
    bool client_sack, client_timestamps, server_sack, server_timestamps;
};

// Ports are in network byte order.
struct flow_record {
    uint8_t kind; // enum flow_record_kind
    uint8_t protocol;
    uint16_t client_port, vip_port;
    struct ip_address client, vip;

    uint8_t mode;         // enum flow_record_mode
    uint8_t state;        // enum flow_state
    uint16_t server_port; // as configured; 0: the VIP's
    uint32_t ttl_ms;      // time until the flow expires
    struct ip_address server;

    // NAT and FullNAT: as in struct flow_pair.
    uint32_t stream_begins;
    uint16_t client_begins;
    bool spliced; // `splice` is valid
    struct flow_record_splice splice;

    // FullNAT:
    uint8_t introduction; // progress of the PROXY header or TOA
    uint16_t local_port;
    struct ip_address local;

    // The remaining fields of a flow or an affinity are zero without `has_details`. Release 0.2
    // writes none.
    bool has_details;
    bool is_copy;           // the sender does not carry the flow, so the record may be outdated
    bool is_idle;           // the sender has had no packet since it got the flow from a peer
    bool is_vip_removed;    // the sender keeps the VIP only for its flows
    uint8_t forward;        // enum config_forward of the server
    uint8_t client_address; // enum config_client_address of the server
    uint32_t pool_hash;     // CRC-32C of the name of the server's pool

    // The time from a flow's last packet to the end of `ttl_ms`, or 0 if the record does not say.
    // Releases before 0.5 do not.
    uint32_t lifetime_ms;
};

// Writes a record, and returns its size.
size_t flow_record_encode(const struct flow_record *record,
                          uint8_t out[static FLOW_RECORD_SIZE_MAX]);

// Reads the next record. Returns false if it is truncated, or if its fields contradict each other.
bool flow_record_decode(struct cursor *cursor, struct flow_record *record);

// Returns true if `bytes` consists of valid records.
bool flow_records_are_valid(struct span bytes);
