#include "bench/pktgen/generator.h"

#include <rte_cycles.h>
#include <rte_errno.h>
#include <signal.h>
#include <stdio.h>

#include "dataplane/packet/wire/neighbourhood.h"
#include "dataplane/packet/wire/vlan.h"

#define BURST GENERATOR_BURST

// Where no other trial follows, half a second of silence is enough.
#define SILENCE_PARTS 2 // of a second

#define RESOLVE_SECONDS 5
#define LINK_SECONDS    30 // 10GBASE-T can train for over ten
#define LINK_POLLS      10 // per second

#define PROBE_SECONDS 3
#define PROBE_PAUSES  20 // per second

// Above this rate, --expect checks a sample. The interval is prime, so that it meets every flow.
#define CHECK_ALL_RATE 10000
#define SAMPLE_EVERY   127

static volatile sig_atomic_t stopping;

void generator_stop(int signal)
{
    stopping = 1;
}

bool generator_is_stopping(void)
{
    return stopping;
}

static uint32_t transmit(const struct port *port, struct rte_mbuf **mbufs, uint32_t count)
{
    for (uint32_t i = 0; port->vlan && i < count; i++) {
        uint8_t *frame = rte_pktmbuf_mtod(mbufs[i], uint8_t *);
        if (rte_pktmbuf_prepend(mbufs[i], WIRE_VLAN_TAG_SIZE))
            wire_vlan_insert(frame, port->vlan);
    }
    return rte_eth_tx_burst(port->id, 0, mbufs, (uint16_t)count);
}

// Removes the frame's tag, unless the device has. Returns the VLAN, or 0 for an untagged frame.
static uint16_t untag(struct rte_mbuf *mbuf)
{
    bool tagged = (mbuf->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) || rte_vlan_strip(mbuf) == 0;
    return tagged ? mbuf->vlan_tci & WIRE_VLAN_ID_MASK : 0;
}

static bool is_ours(const struct generator *generator, const struct port *port,
                    const struct ip_address *address)
{
    const struct options *options = &generator->options;
    return (port == generator->rx && ip_equal(address, &options->answer)) ||
           (port == generator->tx && frames_are_from(&options->profile, address));
}

// Learns where the gateway is. A neighbour's question about our own addresses is answered in its
// own frame. Returns whether the mbuf was sent.
static bool meet_neighbour(struct generator *generator, const struct port *port,
                           struct rte_mbuf *mbuf, const struct wire_packet *packet)
{
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    struct neighbourhood_message message;
    if (neighbourhood_read(span_of(frame, mbuf->data_len), packet, &message) != DROP_NONE)
        return false;
    struct options *options = &generator->options;
    if (options->resolve && port == generator->tx && message.sender_known &&
        ip_equal(&message.sender, &options->gateway)) {
        memcpy(options->profile.destination_mac, message.sender_mac, WIRE_MAC_SIZE);
        options->resolve = false;
    }
    if (!message.request || !is_ours(generator, port, &message.target))
        return false;
    uint32_t room = (uint32_t)mbuf->data_len + rte_pktmbuf_tailroom(mbuf);
    uint32_t size = neighbourhood_answer(frame, room, packet, &message, port->mac.addr_bytes);
    if (size == 0)
        return false;
    mbuf->data_len = (uint16_t)size;
    mbuf->pkt_len = size;
    return transmit(port, &mbuf, 1) == 1;
}

// Returns true if the frame belongs to a handshake, and sends the replies that it needs.
static bool take_handshake(struct generator *generator, const struct port *port, struct span frame,
                           uint64_t now, struct receiver *receiver)
{
    const struct options *options = &generator->options;
    struct handshake_replies replies;
    struct rte_mbuf *mbufs[RTE_DIM(replies.frames)];
    if (!pattern_expects_replies(options->profile.pattern) ||
        !handshakes_take(&generator->handshakes, &options->profile, &options->answer,
                         port->mac.addr_bytes, frame, now, receiver, &replies))
        return false;
    if (replies.count == 0 || rte_pktmbuf_alloc_bulk(port->buffers, mbufs, replies.count) != 0)
        return true;
    for (uint32_t i = 0; i < replies.count; i++) {
        memcpy(rte_pktmbuf_mtod(mbufs[i], void *), replies.frames[i], replies.sizes[i]);
        mbufs[i]->data_len = (uint16_t)replies.sizes[i];
        mbufs[i]->pkt_len = replies.sizes[i];
    }
    uint32_t sent = transmit(port, mbufs, replies.count);
    rte_pktmbuf_free_bulk(mbufs + sent, replies.count - sent);
    return true;
}

static void check_frame(struct generator *generator, const struct port *port, struct span frame,
                        const struct receiver *receiver)
{
    const struct options *options = &generator->options;
    if (!options->expect || ++generator->since_sample < generator->sample_every)
        return;
    generator->since_sample = 0;
    const struct expectation expectation = {
        .mode = options->expect,
        .server = options->answer,
        .source = options->expect_source,
        .frames = &generator->frames,
        .destination_mac = port->mac.addr_bytes,
        .source_mac = port == generator->tx ? options->profile.destination_mac : NULL,
    };
    expect_frame(&expectation, receiver, frame, &generator->damage);
}

// Takes one burst; `ours` grows by what belongs to the trial. Returns whether there may be more.
static bool receive(struct generator *generator, const struct port *port, struct receiver *receiver,
                    uint32_t *ours)
{
    struct rte_mbuf *mbufs[BURST];
    uint16_t count = rte_eth_rx_burst(port->id, 0, mbufs, BURST);
    uint64_t now = rte_rdtsc();
    uint32_t done = 0;
    for (uint16_t i = 0; i < count; i++) {
        if (port->vlan && untag(mbufs[i]) != port->vlan) {
            receiver->foreign++;
            mbufs[done++] = mbufs[i];
            continue;
        }
        struct wire_packet packet;
        struct span frame = span_of(rte_pktmbuf_mtod(mbufs[i], uint8_t *), mbufs[i]->data_len);
        check_frame(generator, port, frame, receiver);
        enum received what = take_handshake(generator, port, frame, now, receiver)
                                 ? RECEIVED_PACKET
                                 : receiver_take(receiver, frame, now, &packet);
        *ours += what == RECEIVED_PACKET;
        if (what != RECEIVED_NEIGHBOUR || !meet_neighbour(generator, port, mbufs[i], &packet))
            mbufs[done++] = mbufs[i];
    }
    rte_pktmbuf_free_bulk(mbufs, done);
    return count == BURST;
}

static uint32_t receive_all(struct generator *generator, struct receiver *receiver,
                            struct latency *turns)
{
    uint64_t now = rte_rdtsc();
    uint32_t ours = 0;
    // More than a turn sends, or what piled up once would stay, and be taken for latency.
    if (receive(generator, generator->rx, receiver, &ours))
        receive(generator, generator->rx, receiver, &ours);
    if (generator->tx != generator->rx && receive(generator, generator->tx, receiver, &ours))
        receive(generator, generator->tx, receiver, &ours);
    if (ours > 0)
        latency_add(turns, rte_rdtsc() - generator->looked);
    generator->looked = now;
    return ours;
}

// Sends up to a burst. What the device does not take is made anew the next time, so that its
// latency begins when it is sent.
static uint32_t send_burst(struct generator *generator, struct receiver *receiver, uint64_t due)
{
    struct rte_mbuf *mbufs[BURST];
    uint32_t count = due < BURST ? (uint32_t)due : BURST;
    if (count == 0 || rte_pktmbuf_alloc_bulk(generator->tx->buffers, mbufs, count) != 0)
        return 0;
    uint64_t now = rte_rdtsc();
    for (uint32_t i = 0; i < count; i++) {
        uint16_t size = frames_write(&generator->frames, receiver->sent + i, generator->trial, now,
                                     rte_pktmbuf_mtod(mbufs[i], uint8_t *));
        mbufs[i]->data_len = size;
        mbufs[i]->pkt_len = size;
        if (pattern_expects_replies(generator->frames.pattern))
            generator->handshakes.sent_cycles[(receiver->sent + i) % HANDSHAKES_TIMED] = now;
    }
    uint32_t sent = transmit(generator->tx, mbufs, count);
    rte_pktmbuf_free_bulk(mbufs + sent, count - sent);
    receiver->sent += sent;
    return sent;
}

// Receives for so many seconds, or until all has returned and there was silence for so many cycles.
static void listen_for(struct generator *generator, struct result *result, uint32_t seconds,
                       uint64_t silence)
{
    uint64_t last = rte_rdtsc(), end = last + seconds * rte_get_tsc_hz();
    for (uint64_t now = last; now < end && !stopping; now = rte_rdtsc()) {
        if (now - last >= silence && result_lost(result) == 0)
            break;
        if (receive_all(generator, &result->receiver, &result->turns) > 0)
            last = now;
    }
}

// What came back while the generator's devices were full: lost, but not by the device under test.
static uint64_t count_missed(const struct generator *generator)
{
    const struct port *ports[] = {generator->rx, generator->tx};
    uint32_t count = generator->rx == generator->tx ? 1 : 2;
    uint64_t missed = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct rte_eth_stats stats;
        if (rte_eth_stats_get(ports[i]->id, &stats) == 0)
            missed += stats.imissed + stats.rx_nombuf;
    }
    return missed;
}

struct result generator_run(struct generator *generator, uint64_t rate, uint32_t seconds)
{
    uint64_t hz = rte_get_tsc_hz();
    if (generator->began && generator->in_series) {
        struct result late = {.receiver = receiver_start(generator->trial)};
        listen_for(generator, &late, GENERATOR_SETTLE_SECONDS, UINT64_MAX);
    }
    generator->began = true;
    generator->sample_every = rate == PACE_MAX || rate > CHECK_ALL_RATE ? SAMPLE_EVERY : 1;
    struct result result = {.receiver = receiver_start(++generator->trial)};
    struct receiver *receiver = &result.receiver;
    uint64_t missed = count_missed(generator);
    struct pace pace = {.rate = rate, .hz = hz, .began = rte_rdtsc()};
    generator->looked = pace.began;
    uint64_t end = pace.began + seconds * hz;
    uint64_t now;
    while ((now = rte_rdtsc()) < end && !stopping) {
        send_burst(generator, receiver, pace_due(&pace, now, receiver->sent));
        receive_all(generator, receiver, &result.turns);
    }
    result.seconds = (double)(now - pace.began) / (double)hz;
    if (rate != PACE_MAX) {
        uint64_t until = RTE_MIN(now, end);
        // What is still due when the time is up, unless the device is full.
        while (send_burst(generator, receiver, pace_due(&pace, until, receiver->sent)) > 0)
            receive_all(generator, receiver, &result.turns);
        result.wanted = (uint64_t)((__uint128_t)(until - pace.began) * rate / hz);
    }
    listen_for(generator, &result, GENERATOR_RESIDUAL_SECONDS,
               generator->in_series ? UINT64_MAX : hz / SILENCE_PARTS);
    // Other traffic is missed, too, if there is any.
    result.missed = RTE_MIN(count_missed(generator) - missed, result_lost(&result));
    return result;
}

static bool wait_for_link(const struct port *port, const char *device)
{
    uint32_t speed_mbps;
    for (int i = 0; i < LINK_SECONDS * LINK_POLLS && !stopping; i++) {
        if (!port->link_negotiates || port_link_up(port, &speed_mbps))
            return true;
        rte_delay_us_sleep(US_PER_S / LINK_POLLS);
    }
    if (!stopping)
        fprintf(stderr, "weir-pktgen: %s has no link: check the cable\n", device);
    return false;
}

bool generator_prepare_links(const struct generator *generator)
{
    const struct options *options = &generator->options;
    if (options->flap > 0) {
        if (!wait_for_link(generator->tx, options->tx))
            return false;
        rte_delay_us_sleep(2 * US_PER_S); // a peer that polls its link must see it up first
        int result = rte_eth_dev_set_link_down(generator->tx->id);
        for (uint32_t i = 0; result == 0 && i < options->flap * LINK_POLLS && !stopping; i++)
            rte_delay_us_sleep(US_PER_S / LINK_POLLS);
        if (result == 0)
            result = rte_eth_dev_set_link_up(generator->tx->id);
        if (result != 0) {
            fprintf(stderr, "weir-pktgen: cannot flap the link of %s: %s\n", options->tx,
                    rte_strerror(-result));
            return false;
        }
    }
    return wait_for_link(generator->tx, options->tx) && wait_for_link(generator->rx, options->rx);
}

static void send_frame(const struct port *port, const uint8_t *frame, uint32_t size)
{
    struct rte_mbuf *mbuf = rte_pktmbuf_alloc(port->buffers);
    if (!mbuf)
        return;
    memcpy(rte_pktmbuf_mtod(mbuf, uint8_t *), frame, size);
    mbuf->data_len = (uint16_t)size;
    mbuf->pkt_len = size;
    if (transmit(port, &mbuf, 1) == 0)
        rte_pktmbuf_free(mbuf);
}

// Asks once a second, until the gateway is known or does not answer.
bool generator_resolve(struct generator *generator)
{
    struct options *options = &generator->options;
    struct result nothing = {.receiver = receiver_start(0)};
    uint64_t hz = rte_get_tsc_hz();
    // A NIC may report a link before it, or a switch port, carries frames.
    int seconds = generator->tx->link_negotiates ? LINK_SECONDS : RESOLVE_SECONDS;
    for (int asked = 0; options->resolve && asked < seconds; asked++) {
        uint8_t frame[NEIGHBOURHOOD_FRAME_MAX];
        send_frame(generator->tx, frame,
                   neighbourhood_request(frame, &options->gateway, NULL, &options->profile.from,
                                         generator->tx->mac.addr_bytes));
        for (uint64_t end = rte_rdtsc() + hz; options->resolve && rte_rdtsc() < end;) {
            if (stopping)
                return false;
            receive_all(generator, &nothing.receiver, &nothing.turns);
        }
    }
    if (!options->resolve)
        return true;
    char text[IP_TEXT_SIZE];
    ip_format(&options->gateway, text);
    fprintf(stderr,
            "weir-pktgen: no ARP or ND reply on %s for %s: use --gateway or --destination-mac\n",
            options->tx, text);
    return false;
}

static void receive_briefly(struct generator *generator, struct result *result)
{
    const uint64_t end = rte_rdtsc() + rte_get_tsc_hz() / PROBE_PAUSES;
    while (rte_rdtsc() < end)
        receive_all(generator, &result->receiver, &result->turns);
}

void generator_probe(struct generator *generator)
{
    const struct ip_address *server = &generator->options.answer;
    struct result probes = {.receiver = receiver_start(++generator->trial)};
    const uint64_t end = rte_rdtsc() + PROBE_SECONDS * rte_get_tsc_hz();
    while (probes.receiver.received == 0 && rte_rdtsc() < end && !stopping) {
        // The device learns the server from this, even if it has given up resolving it.
        uint8_t frame[NEIGHBOURHOOD_FRAME_MAX];
        if (ip_is_unicast(server))
            send_frame(generator->rx, frame,
                       neighbourhood_announce(frame, server, generator->rx->mac.addr_bytes));
        receive_briefly(generator, &probes);
        send_burst(generator, &probes.receiver,
                   generator->frames.pattern == PATTERN_FRAGMENTS ? 2 : 1);
        receive_briefly(generator, &probes);
    }
    generator->damage = (struct damage){.checked = 0};
    if (probes.receiver.received > 0 || stopping)
        return;
    fprintf(stderr, "weir-pktgen: no probe came back within %d seconds; running anyway\n",
            PROBE_SECONDS);
    report_write_icmp(stderr, &probes.receiver.icmp);
}
