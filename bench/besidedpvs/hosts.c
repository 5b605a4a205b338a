#include "bench/besidedpvs/hosts.h"

#include <ctype.h>
#include <rte_arp.h>
#include <rte_ip.h>
#include <rte_tcp.h>

// balancers.py configures the same addresses.
#define VIP           RTE_IPV4(10, 1, 0, 100)
#define ROUTER        RTE_IPV4(10, 1, 0, 254)
#define SERVERS       RTE_IPV4(10, 2, 0, 48)
#define LOCALS        RTE_IPV4(10, 2, 0, 200)
#define ADDRESS_COUNT 8U // of servers, and of local addresses
#define SERVICE_PORT  80
#define CLIENTS       RTE_IPV4(100, 64, 0, 0)
#define CLIENT_BITS   22

#define PLAYERS     1024U // scripts that are in progress at once
#define OPEN_MAX    65536U
#define DATA        "0123456789" // makes a frame of 64 bytes
#define DATA_BYTES  10U
#define FRAME_MIN   60U
#define TOA_KIND    254
#define WINDOW_BASE 0x8000U // the window field carries a segment's index in its batch

enum forward {
    FORWARD_IO,
    FORWARD_DIRECT,
    FORWARD_IPIP,
    FORWARD_NAT,
    FORWARD_FULLNAT,
    FORWARDS
};
static const char *const forward_names[] = {"io", "direct", "ipip", "nat", "fullnat"};

// All numbers are in host byte order.
struct connection {
    uint32_t client, client_seq, server_seq;
    uint16_t client_port;
    // What the server has learned from the SYN:
    uint16_t peer_port;
    uint32_t server, peer, seq_shift;
};

struct player {
    struct connection own, *connection;
    const char *step; // NULL between scripts
};

struct segment {
    uint32_t source, destination, seq, ack;
    uint16_t source_port, destination_port, data_bytes;
    uint8_t flags;
};

struct in_flight {
    struct connection *connection; // NULL once the segment has arrived
    struct segment segment;
    bool from_client, ends_handshake;
};

static struct {
    enum forward forward;
    char script[16];
    bool keeps_open;
    uint64_t count, started, finished;
    uint64_t random;
    uint32_t serial; // counts the connections of all commands
    struct player players[PLAYERS];
    struct in_flight batch[NIC_BATCH];
    uint32_t batch_size;
    struct connection open[OPEN_MAX];
    uint32_t open_count;
} hosts;

static uint32_t next_random(void)
{
    hosts.random = hosts.random * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(hosts.random >> 32);
}

static struct rte_ether_addr mac_of(uint32_t address)
{
    return (struct rte_ether_addr){{2, 0, (uint8_t)(address >> 24), (uint8_t)(address >> 16),
                                    (uint8_t)(address >> 8), (uint8_t)address}};
}

static bool has_replies(void)
{
    return hosts.forward == FORWARD_NAT || hosts.forward == FORWARD_FULLNAT;
}

bool hosts_begin(const char *forward, const char *script, uint64_t count)
{
    for (hosts.forward = 0; strcmp(forward, forward_names[hosts.forward]) != 0;) {
        if (++hosts.forward == FORWARDS)
            return false;
    }
    hosts.keeps_open = script[0] == 'S' && strchr(script, 'A') && !strchr(script, 'F');
    if (hosts.keeps_open)
        hosts.open_count = count <= OPEN_MAX ? (uint32_t)count : 0;
    const bool needs_open = hosts.keeps_open || script[0] != 'S';
    if ((needs_open && hosts.open_count == 0) || strlen(script) >= sizeof(hosts.script))
        return false;
    snprintf(hosts.script, sizeof(hosts.script), "%s", script);
    memset(hosts.players, 0, sizeof(hosts.players));
    hosts.count = count;
    hosts.random = hosts.started = hosts.finished = 0;
    return true;
}

uint64_t hosts_started(void)
{
    return hosts.started;
}

bool hosts_are_done(void)
{
    return hosts.finished == hosts.count;
}

// Returns the IP header's place in a new frame for the subject.
static void *post_frame(struct nic_port *port, uint32_t sender, uint16_t type, uint32_t bytes)
{
    const uint32_t index = port->posted_count++;
    struct rte_ether_hdr *ether = rte_pktmbuf_mtod(port->posted[index], struct rte_ether_hdr *);
    memset(ether, 0, FRAME_MIN);
    *ether = (struct rte_ether_hdr){port->mac, mac_of(sender), rte_cpu_to_be_16(type)};
    port->posted_lengths[index] = (uint16_t)RTE_MAX(sizeof(*ether) + bytes, FRAME_MIN);
    return ether + 1;
}

static void post_segment(struct nic_port *port, const struct segment *segment, uint32_t index)
{
    const uint16_t bytes =
        (uint16_t)(sizeof(struct rte_ipv4_hdr) + sizeof(struct rte_tcp_hdr) + segment->data_bytes);
    struct rte_ipv4_hdr *ip = post_frame(port, port->id == NIC_FRONT ? ROUTER : segment->source,
                                         RTE_ETHER_TYPE_IPV4, bytes);
    *ip = (struct rte_ipv4_hdr){.version_ihl = RTE_IPV4_VHL_DEF,
                                .total_length = rte_cpu_to_be_16(bytes),
                                .fragment_offset = RTE_BE16(RTE_IPV4_HDR_DF_FLAG),
                                .time_to_live = 64,
                                .next_proto_id = IPPROTO_TCP,
                                .src_addr = rte_cpu_to_be_32(segment->source),
                                .dst_addr = rte_cpu_to_be_32(segment->destination)};
    struct rte_tcp_hdr *tcp = (struct rte_tcp_hdr *)(ip + 1);
    *tcp = (struct rte_tcp_hdr){.src_port = rte_cpu_to_be_16(segment->source_port),
                                .dst_port = rte_cpu_to_be_16(segment->destination_port),
                                .sent_seq = rte_cpu_to_be_32(segment->seq),
                                .recv_ack = rte_cpu_to_be_32(segment->ack),
                                .data_off = sizeof(*tcp) << 2,
                                .tcp_flags = segment->flags,
                                .rx_win = rte_cpu_to_be_16((uint16_t)(WINDOW_BASE + index))};
    memcpy(tcp + 1, DATA, segment->data_bytes);
    ip->hdr_checksum = rte_ipv4_cksum(ip);
    tcp->cksum = rte_ipv4_udptcp_cksum(ip, tcp);
}

// Returns the segment for a letter of a script, and advances its sender's sequence number.
static struct segment next_segment(struct connection *connection, char step)
{
    const int kind = toupper(step);
    struct segment segment = {
        .data_bytes = kind == 'D' ? DATA_BYTES : 0,
        .flags = (step == 'S' ? 0 : RTE_TCP_ACK_FLAG) | (kind == 'S' ? RTE_TCP_SYN_FLAG : 0) |
                 (kind == 'F' ? RTE_TCP_FIN_FLAG : 0) | (kind == 'D' ? RTE_TCP_PSH_FLAG : 0)};
    const uint32_t length = segment.data_bytes + (kind == 'S' || kind == 'F' ? 1U : 0U);
    if (step == kind) {
        segment.source = connection->client;
        segment.source_port = connection->client_port;
        segment.destination = VIP;
        segment.destination_port = SERVICE_PORT;
        segment.seq = connection->client_seq;
        segment.ack = step == 'S' ? 0 : connection->server_seq;
        connection->client_seq += length;
    } else {
        segment.source = connection->server;
        segment.source_port = SERVICE_PORT;
        segment.destination = connection->peer;
        segment.destination_port = connection->peer_port;
        segment.seq = connection->server_seq;
        segment.ack = connection->client_seq + connection->seq_shift;
        connection->server_seq += length;
    }
    return segment;
}

static void start_script(struct player *player)
{
    if (hosts.script[0] == 'S') {
        // An odd multiplier permutes the numbers, so no two connections have the same client.
        const uint32_t client = ++hosts.serial * 2654435761U;
        player->step = hosts.script;
        player->connection = hosts.keeps_open ? &hosts.open[hosts.started] : &player->own;
        *player->connection = (struct connection){
            .client = CLIENTS + client % (1U << CLIENT_BITS),
            .client_port = (uint16_t)(32768 + (client >> CLIENT_BITS)),
            .client_seq = client,
            .server_seq = next_random(),
        };
    } else {
        player->step = has_replies() && next_random() % 2 ? "d" : "D";
        player->connection = &hosts.open[next_random() % hosts.open_count];
    }
    hosts.started++;
}

static void play_step(struct player *player, struct nic_port ports[NIC_PORTS])
{
    struct in_flight *sent = &hosts.batch[hosts.batch_size];
    sent->connection = player->connection;
    sent->from_client = isupper(*player->step);
    sent->ends_handshake = *player->step == 'A' && player->step == hosts.script + strlen("Ss");
    sent->segment = next_segment(player->connection, *player->step++);
    post_segment(&ports[sent->from_client ? NIC_FRONT : NIC_BACK], &sent->segment,
                 hosts.batch_size++);
    while (!has_replies() && islower(*player->step))
        next_segment(player->connection, *player->step++);
    if (*player->step == '\0') {
        player->step = NULL;
        hosts.finished++;
    }
}

// A batch is a random choice of players, so that it mixes the steps as real traffic does.
uint32_t hosts_send(struct nic_port ports[NIC_PORTS])
{
    const uint32_t first = next_random(), stride = next_random() | 1;
    const uint32_t space =
        NIC_BATCH - RTE_MAX(ports[NIC_FRONT].posted_count, ports[NIC_BACK].posted_count);
    for (uint32_t i = 0; i < space; i++) {
        struct player *player = &hosts.players[(first + i * stride) % PLAYERS];
        if (!player->step && hosts.started < hosts.count)
            start_script(player);
        if (player->step)
            play_step(player, ports);
    }
    return hosts.batch_size;
}

static void answer_arp(struct nic_port *port, const struct rte_arp_hdr *request)
{
    const uint32_t target = rte_be_to_cpu_32(request->arp_data.arp_tip);
    if (request->arp_opcode != RTE_BE16(RTE_ARP_OP_REQUEST) || port->posted_count == NIC_BATCH ||
        (target != ROUTER && target - SERVERS >= ADDRESS_COUNT))
        return;
    struct rte_arp_hdr *reply = post_frame(port, target, RTE_ETHER_TYPE_ARP, sizeof(*reply));
    *reply = *request;
    reply->arp_opcode = RTE_BE16(RTE_ARP_OP_REPLY);
    reply->arp_data = (struct rte_arp_ipv4){mac_of(target), request->arp_data.arp_tip,
                                            request->arp_data.arp_sha, request->arp_data.arp_sip};
}

// Does what the subject has asked of the NIC. The TCP checksum covers what the subject has put into
// the field, which must be the sum of the pseudo-header.
static void offload_checksums(struct rte_mbuf *packet)
{
    struct rte_ipv4_hdr *ip =
        rte_pktmbuf_mtod_offset(packet, struct rte_ipv4_hdr *, packet->l2_len);
    if (packet->ol_flags & RTE_MBUF_F_TX_IP_CKSUM) {
        ip->hdr_checksum = 0;
        ip->hdr_checksum = rte_ipv4_cksum(ip);
    }
    if ((packet->ol_flags & RTE_MBUF_F_TX_L4_MASK) == RTE_MBUF_F_TX_TCP_CKSUM) {
        struct rte_tcp_hdr *tcp = RTE_PTR_ADD(ip, packet->l3_len);
        const size_t bytes = (size_t)rte_be_to_cpu_16(ip->total_length) - packet->l3_len;
        tcp->cksum = (uint16_t)~rte_raw_cksum(tcp, RTE_MIN(bytes, packet->data_len));
    }
}

static bool is_valid_ip(const struct rte_ipv4_hdr *ip, uint8_t protocol, size_t bytes)
{
    return ip->version_ihl == RTE_IPV4_VHL_DEF && ip->next_proto_id == protocol &&
           rte_be_to_cpu_16(ip->total_length) <= bytes && ip->time_to_live > 0 &&
           rte_raw_cksum(ip, sizeof(*ip)) == UINT16_MAX;
}

static struct segment read_segment(const struct rte_ipv4_hdr *ip, const struct rte_tcp_hdr *tcp)
{
    return (struct segment){
        .source = rte_be_to_cpu_32(ip->src_addr),
        .destination = rte_be_to_cpu_32(ip->dst_addr),
        .seq = rte_be_to_cpu_32(tcp->sent_seq),
        .ack = rte_be_to_cpu_32(tcp->recv_ack),
        .source_port = rte_be_to_cpu_16(tcp->src_port),
        .destination_port = rte_be_to_cpu_16(tcp->dst_port),
        .data_bytes =
            (uint16_t)(rte_be_to_cpu_16(ip->total_length) - sizeof(*ip) - (tcp->data_off >> 2)),
        .flags = tcp->tcp_flags,
    };
}

// Records the subject's choices for a new connection. FullNAT may also shift the sequence numbers.
static const char *accept_syn(const struct in_flight *sent, const struct segment *syn,
                              uint32_t server)
{
    struct connection *connection = sent->connection;
    const bool is_fullnat = hosts.forward == FORWARD_FULLNAT;
    const struct segment *source = is_fullnat ? syn : &sent->segment;
    connection->server = server;
    connection->peer = source->source;
    connection->peer_port = source->source_port;
    connection->seq_shift = source->seq - sent->segment.seq;
    if (hosts.forward != FORWARD_IO && server - SERVERS >= ADDRESS_COUNT)
        return "a SYN went to no server";
    return is_fullnat && syn->source - LOCALS >= ADDRESS_COUNT ? "a SYN has no local address"
                                                               : NULL;
}

static struct segment expect_segment(const struct in_flight *sent)
{
    const struct connection *connection = sent->connection;
    struct segment segment = sent->segment;
    if (sent->from_client) {
        segment.source = connection->peer;
        segment.source_port = connection->peer_port;
        segment.destination = has_replies() ? connection->server : VIP;
        segment.seq += connection->seq_shift;
    } else {
        segment.source = VIP;
        segment.destination = connection->client;
        segment.destination_port = connection->client_port;
        segment.ack -= connection->seq_shift;
    }
    return segment;
}

static const char *compare_segments(const struct segment *a, const struct segment *b)
{
    if (a->source != b->source || a->destination != b->destination)
        return "wrong IP address";
    if (a->source_port != b->source_port || a->destination_port != b->destination_port)
        return "wrong TCP port";
    if (a->seq != b->seq || a->ack != b->ack)
        return "wrong sequence number";
    return a->flags != b->flags || a->data_bytes != b->data_bytes ? "wrong flags or length" : NULL;
}

// The clients send no options, so the TOA option is the first.
static bool has_client_address(const struct rte_tcp_hdr *tcp, const struct connection *connection)
{
    const struct {
        uint8_t kind, length;
        rte_be16_t port;
        rte_be32_t address;
    } option = {TOA_KIND, sizeof(option), rte_cpu_to_be_16(connection->client_port),
                rte_cpu_to_be_32(connection->client)};
    return tcp->data_off >> 2 >= sizeof(*tcp) + sizeof(option) &&
           memcmp(tcp + 1, &option, sizeof(option)) == 0;
}

static const char *check_frame(const struct nic_port *port, const struct rte_ether_hdr *ether,
                               size_t bytes)
{
    const struct rte_ipv4_hdr *outer = (const void *)(ether + 1);
    const struct rte_ipv4_hdr *ip = outer + (hosts.forward == FORWARD_IPIP);
    const struct rte_tcp_hdr *tcp = (const void *)(ip + 1);
    if (!is_valid_ip(outer, ip == outer ? IPPROTO_TCP : IPPROTO_IPIP, bytes - sizeof(*ether)) ||
        !is_valid_ip(ip, IPPROTO_TCP,
                     rte_be_to_cpu_16(outer->total_length) - RTE_PTR_DIFF(ip, outer)))
        return "invalid IP header";
    if (rte_ipv4_udptcp_cksum(ip, tcp) != 0)
        return "wrong TCP checksum";
    const uint32_t index = rte_be_to_cpu_16(tcp->rx_win) - WINDOW_BASE;
    if (index >= hosts.batch_size || !hosts.batch[index].connection)
        return "unexpected segment";

    struct in_flight *sent = &hosts.batch[index];
    const struct segment got = read_segment(ip, tcp);
    const uint32_t next_hop =
        rte_be_to_cpu_32(*(const unaligned_uint32_t *)&ether->dst_addr.addr_bytes[2]);
    const char *error =
        sent->segment.flags == RTE_TCP_SYN_FLAG ? accept_syn(sent, &got, next_hop) : NULL;
    const struct segment expected = expect_segment(sent);
    if (error || (error = compare_segments(&got, &expected)))
        return error;
    if (memcmp(RTE_PTR_ADD(tcp, tcp->data_off >> 2), DATA, got.data_bytes) != 0)
        return "wrong data";
    if (hosts.forward == FORWARD_FULLNAT && sent->ends_handshake &&
        !has_client_address(tcp, sent->connection))
        return "no TOA option with the client's address";
    if (port->id != (sent->from_client ? NIC_BACK : NIC_FRONT) ||
        next_hop != (sent->from_client ? sent->connection->server : ROUTER) ||
        (ip != outer && rte_be_to_cpu_32(outer->dst_addr) != next_hop))
        return "wrong next hop";
    sent->connection = NULL;
    return NULL;
}

const char *hosts_receive(struct nic_port ports[NIC_PORTS])
{
    const char *error = NULL;
    uint32_t arrived = 0;
    for (struct nic_port *port = ports; port < ports + NIC_PORTS; port++) {
        for (uint32_t i = 0; i < port->tx_count; i++) {
            struct rte_mbuf *packet = port->tx[i];
            const struct rte_ether_hdr *ether = rte_pktmbuf_mtod(packet, struct rte_ether_hdr *);
            if (ether->ether_type == RTE_BE16(RTE_ETHER_TYPE_ARP)) {
                answer_arp(port, (const void *)(ether + 1));
            } else if (ether->ether_type == RTE_BE16(RTE_ETHER_TYPE_IPV4) && !error) {
                offload_checksums(packet);
                error = check_frame(port, ether, packet->data_len);
                arrived++;
            }
        }
    }
    if (!error && arrived < hosts.batch_size)
        error = "a segment was not forwarded";
    hosts.batch_size = 0;
    return error;
}
