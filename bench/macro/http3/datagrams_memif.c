// The datagram I/O of http3-load-memif, on the DPDK device that $HTTP3_DEVICE names. The client is
// the host after the server's address. It stays connected until its standard input ends, because a
// memif peer that leaves can crash the other side.
#include <err.h>
#include <rte_ethdev.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "bench/macro/http3/datagrams.h"
#include "dataplane/packet/port/port.h"
#include "dataplane/packet/wire/datagram.h"
#include "dataplane/packet/wire/neighbourhood.h"
#include "dataplane/packet/wire/rewrite.h"

#define BURST      32
#define BURSTS_MAX 16 // in one call of datagrams_receive()
#define FIRST_PORT 10000

static struct port *port;
static struct ip_address client_ip, server_ip;
static struct sockaddr_in client_address, server_address;
static uint8_t server_mac[WIRE_MAC_SIZE];
static bool is_resolved;

static void transmit(struct rte_mbuf *mbuf, uint32_t size)
{
    mbuf->pkt_len = mbuf->data_len = (uint16_t)size;
    if (rte_eth_tx_burst(port->id, 0, &mbuf, 1) == 0)
        rte_pktmbuf_free(mbuf);
}

static struct rte_mbuf *allocate(void)
{
    struct rte_mbuf *mbuf = rte_pktmbuf_alloc(port->buffers);
    if (!mbuf)
        errx(1, "out of packet buffers");
    return mbuf;
}

static void wait_for_input_end(void)
{
    char byte;
    while (read(STDIN_FILENO, &byte, 1) > 0)
        ;
}

void datagrams_init(const struct sockaddr_in *server, uint32_t endpoint_count)
{
    static struct config_port device = {.name = "client", .descriptors = 4096, .mtu = 1500};
    static const struct config config = {
        .node = {.memory_bytes = 128U << 20, .log_level = LOG_WARNING},
        .ports = &device,
        .port_count = 1};
    char why[ERRBUF_SIZE] = "HTTP3_DEVICE is not set";
    device.device = getenv("HTTP3_DEVICE");
    if (!device.device || port_system_start(&config, why) ||
        port_open(&config, 0, 1, BURST, &port, why) || port_start(port, why) ||
        atexit(wait_for_input_end))
        errx(1, "%s", why);
    client_address = server_address = *server;
    client_address.sin_addr.s_addr = htonl(ntohl(server->sin_addr.s_addr) + 1);
    server_ip = ip_from_v4(&server_address.sin_addr);
    client_ip = ip_from_v4(&client_address.sin_addr);
    for (int tries = 0; !is_resolved; tries++) {
        if (tries == 1000)
            errx(1, "the server does not answer ARP");
        struct rte_mbuf *mbuf = allocate();
        transmit(mbuf, neighbourhood_request(rte_pktmbuf_mtod(mbuf, uint8_t *), &server_ip, NULL,
                                             &client_ip, port->mac.addr_bytes));
        usleep(10000);
        datagrams_receive(0, NULL);
    }
}

struct sockaddr_in datagrams_bind(uint32_t endpoint)
{
    client_address.sin_port = htons((uint16_t)(FIRST_PORT + endpoint));
    return client_address;
}

void datagrams_send(uint32_t endpoint, struct span datagram)
{
    struct rte_mbuf *mbuf = allocate();
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    const struct wire_sides sides = {.source = &client_ip,
                                     .source_port = datagrams_bind(endpoint).sin_port,
                                     .destination = &server_ip,
                                     .destination_port = server_address.sin_port};
    struct wire_packet packet;
    wire_datagram_write(frame, &sides, datagram, &packet);
    memcpy(frame, server_mac, WIRE_MAC_SIZE);
    memcpy(frame + WIRE_MAC_SIZE, port->mac.addr_bytes, WIRE_MAC_SIZE);
    transmit(mbuf, packet.end);
}

static void receive_frame(struct rte_mbuf *mbuf, void (*receive)(uint32_t, struct span))
{
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    const struct span whole = span_of(frame, mbuf->data_len);
    struct wire_packet packet;
    struct neighbourhood_message message;
    const bool is_valid = wire_parse(whole, mbuf->pkt_len, 0, &packet) == DROP_NONE;
    if (is_valid && packet.kind == WIRE_IPV4 && packet.protocol == IPPROTO_UDP && receive) {
        const uint32_t at = packet.l4_offset + WIRE_UDP_SIZE;
        receive(ntohs(packet.destination_port) - FIRST_PORT, span_of(frame + at, packet.end - at));
    } else if (is_valid && packet.kind == WIRE_ARP &&
               neighbourhood_read(whole, &packet, &message) == DROP_NONE) {
        memcpy(server_mac, message.sender_mac, WIRE_MAC_SIZE);
        is_resolved = true;
        if (message.request && ip_equal(&message.target, &client_ip)) {
            transmit(mbuf, neighbourhood_answer(frame, NEIGHBOURHOOD_FRAME_MAX, &packet, &message,
                                                port->mac.addr_bytes));
            return;
        }
    }
    rte_pktmbuf_free(mbuf);
}

// Polls instead of waiting.
void datagrams_receive(uint64_t timeout_ns, void (*receive)(uint32_t, struct span))
{
    struct rte_mbuf *mbufs[BURST];
    sched_yield(); // to a packet worker on the same CPU
    for (uint32_t bursts = 0, count = BURST; count == BURST && bursts < BURSTS_MAX; bursts++) {
        count = rte_eth_rx_burst(port->id, 0, mbufs, BURST);
        for (uint32_t i = 0; i < count; i++)
            receive_frame(mbufs[i], receive);
    }
}
