#include "dataplane/sync/link.h"

#include "base/number.h"
#include "dataplane/packet/flow/record.h"

#define MAGIC   0x5753U // "WS"
#define VERSION 1U

#define FLAG_GAP 2U // a batch after the acknowledged ones is missing

_Static_assert(SYNC_WINDOW == 64, "`held` has a bit for each batch of the window");

struct header {
    uint8_t flags;
    uint64_t nonce, counter, echo_nonce, echo_counter;
    uint32_t oldest; // the first batch that the sender still has
    uint32_t ack;    // the batch that the sender expects next
    uint32_t batch;  // the number of the payload, if there is one
};

void sync_link_init(struct sync_link *link, struct siphash_key key, uint64_t nonce)
{
    CHECK(nonce != 0);
    memset(link, 0, offsetof(struct sync_link, queue));
    link->key = key;
    link->nonce = nonce;
}

uint32_t sync_link_space(const struct sync_link *link)
{
    return SYNC_QUEUE - (link->end - link->oldest);
}

void sync_link_append(struct sync_link *link, struct span bytes)
{
    CHECK(link->connected && bytes.size > 0 && bytes.size <= SYNC_BATCH_MAX);
    struct sync_batch *batch = &link->queue[(link->end - 1) % SYNC_QUEUE];
    if (link->highest == link->end || batch->size + bytes.size > SYNC_BATCH_MAX) {
        CHECK(sync_link_space(link) > 0);
        batch = &link->queue[link->end++ % SYNC_QUEUE];
        batch->size = 0;
    }
    memcpy(batch->bytes + batch->size, bytes.data, bytes.size);
    batch->size += (uint16_t)bytes.size;
}

static void restart_stream(struct sync_link *link)
{
    link->oldest = link->next = link->highest = link->end;
    link->restarted = true;
}

static size_t encode(struct sync_link *link, const struct header *header,
                     const struct sync_batch *batch, uint8_t *datagram)
{
    store_be16(datagram, MAGIC);
    datagram[2] = VERSION;
    datagram[3] = header->flags | link->flags;
    store_be64(datagram + 4, link->nonce);
    store_be64(datagram + 12, ++link->counter);
    store_be64(datagram + 20, header->echo_nonce);
    store_be64(datagram + 28, header->echo_counter);
    store_be32(datagram + 36, link->oldest);
    store_be32(datagram + 40, header->ack);
    store_be32(datagram + 44, header->batch);
    size_t size = SYNC_HEADER_SIZE;
    if (batch) {
        memcpy(datagram + size, batch->bytes, batch->size);
        size += batch->size;
    }
    store_be64(datagram + size, siphash24(link->key, datagram, size));
    return size + SYNC_MAC_SIZE;
}

static void follow_timers(struct sync_link *link, uint64_t now_ms)
{
    if (link->oldest == link->highest)
        link->progress_ms = link->retransmit_ms = now_ms;
    if (link->connected && now_ms - link->heard_ms >= SYNC_SILENCE_MS) {
        link->connected = false;
        restart_stream(link);
    } else if (now_ms - link->progress_ms >= SYNC_SILENCE_MS + link->round_trip_ms) {
        restart_stream(link);
        link->progress_ms = link->retransmit_ms = now_ms;
    } else if (now_ms - link->retransmit_ms >= SYNC_HEARTBEAT_MS + link->round_trip_ms) {
        link->next = link->oldest;
        link->retransmit_ms = now_ms;
    }
}

size_t sync_link_poll(struct sync_link *link, uint64_t now_ms,
                      uint8_t datagram[static SYNC_DATAGRAM_MAX])
{
    follow_timers(link, now_ms);
    if (link->hello_nonce) {
        const struct header reply = {.echo_nonce = link->hello_nonce,
                                     .echo_counter = link->hello_counter};
        link->hello_nonce = 0;
        return encode(link, &reply, NULL, datagram);
    }
    const struct header header = {.flags = link->held && !(link->held & 1) ? FLAG_GAP : 0,
                                  .echo_nonce = link->peer_nonce,
                                  .echo_counter = link->peer_counter,
                                  .ack = link->expected,
                                  .batch = link->next};
    const struct sync_batch *batch = NULL;
    if (link->next != link->end && link->next - link->oldest < SYNC_WINDOW) {
        link->highest += link->next == link->highest;
        batch = &link->queue[link->next++ % SYNC_QUEUE];
    } else if (!link->owes_ack && link->counter > 0 && now_ms - link->sent_ms < SYNC_HEARTBEAT_MS) {
        return 0;
    }
    link->owes_ack = false;
    link->sent_ms = now_ms;
    if (link->timed_counter == 0) {
        link->timed_counter = link->counter + 1;
        link->timed_ms = now_ms;
    }
    if (batch && link->batch_counter == 0) {
        link->batch_counter = link->counter + 1;
        link->batch_ms = now_ms;
    }
    return encode(link, &header, batch, datagram);
}

// Nothing but the size is examined before the MAC is verified.
static enum sync_verdict decode(struct siphash_key key, struct span datagram, struct header *header,
                                struct span *payload)
{
    if (datagram.size < SYNC_HEADER_SIZE + SYNC_MAC_SIZE || datagram.size > SYNC_DATAGRAM_MAX)
        return SYNC_MALFORMED;
    const size_t size = datagram.size - SYNC_MAC_SIZE;
    if (load_be64(datagram.data + size) != siphash24(key, datagram.data, size))
        return SYNC_FORGED;
    struct cursor cursor = cursor_of(span_of(datagram.data, size));
    if (cursor_be16(&cursor) != MAGIC)
        return SYNC_MALFORMED;
    if (cursor_u8(&cursor) != VERSION)
        return SYNC_VERSION;
    header->flags = cursor_u8(&cursor);
    header->nonce = cursor_be64(&cursor);
    header->counter = cursor_be64(&cursor);
    header->echo_nonce = cursor_be64(&cursor);
    header->echo_counter = cursor_be64(&cursor);
    header->oldest = cursor_be32(&cursor);
    header->ack = cursor_be32(&cursor);
    header->batch = cursor_be32(&cursor);
    *payload = span_of(datagram.data + SYNC_HEADER_SIZE, cursor_left(&cursor));
    return header->nonce != 0 && flow_records_are_valid(*payload) ? SYNC_ACCEPTED : SYNC_MALFORMED;
}

// RFC 4303 section 3.4.3 has the same window.
static bool has_seen(const struct sync_link *link, uint64_t counter)
{
    return counter <= link->peer_counter &&
           (link->peer_counter - counter >= SYNC_REORDER_MAX ||
            (link->seen[counter % SYNC_REORDER_MAX / 64] >> counter % 64 & 1));
}

static void note_counter(struct sync_link *link, uint64_t counter)
{
    for (uint64_t i = 1; i <= SYNC_REORDER_MAX && link->peer_counter + i < counter; i++) {
        const uint64_t skipped = link->peer_counter + i;
        link->seen[skipped % SYNC_REORDER_MAX / 64] &= ~(1ULL << skipped % 64);
    }
    link->seen[counter % SYNC_REORDER_MAX / 64] |= 1ULL << counter % 64;
    if (counter > link->peer_counter)
        link->peer_counter = counter;
}

static enum sync_verdict check_freshness(struct sync_link *link, const struct header *header)
{
    const bool known = header->nonce == link->peer_nonce;
    if (header->nonce == link->nonce)
        return link->peer_nonce ? SYNC_REPLAYED : SYNC_OWN;
    if (known && has_seen(link, header->counter))
        return SYNC_REPLAYED;
    if (header->echo_nonce != link->nonce) {
        link->hello_nonce = header->nonce;
        link->hello_counter = header->counter;
        return SYNC_HANDSHAKE;
    }
    // An earlier process of the peer cannot have seen what we sent after we adopted its successor.
    return known || header->echo_counter > link->adopted ? SYNC_ACCEPTED : SYNC_REPLAYED;
}

static void take_ack(struct sync_link *link, const struct header *header, uint64_t now_ms)
{
    const uint32_t acknowledged = header->ack - link->oldest;
    if (acknowledged > link->highest - link->oldest)
        return;
    if (acknowledged > 0) {
        if (link->next - link->oldest < acknowledged)
            link->next = header->ack;
        link->oldest = header->ack;
        link->progress_ms = link->retransmit_ms = now_ms;
        link->rewound = false;
    }
    if ((header->flags & FLAG_GAP) && !link->rewound) {
        link->next = link->oldest;
        link->rewound = true;
    }
}

// A loss makes a sample too long, never too short, so the estimate falls at once and rises slowly.
static void note_round_trip(struct sync_link *link, uint64_t sample_ms)
{
    if (sample_ms < link->round_trip_ms)
        link->round_trip_ms = sample_ms;
    else
        link->round_trip_ms += (min_u64(sample_ms, SYNC_SILENCE_MS) - link->round_trip_ms) / 4;
}

static void take_payload(struct sync_link *link, const struct header *header, struct span payload)
{
    if ((int32_t)(header->oldest - link->expected) > 0) { // the stream has restarted
        const uint32_t skipped = header->oldest - link->expected;
        link->held = skipped < SYNC_WINDOW ? link->held >> skipped : 0;
        link->expected = header->oldest;
    }
    link->owes_ack |= payload.size > 0;
    const uint32_t ahead = header->batch - link->expected;
    if (payload.size == 0 || ahead >= SYNC_WINDOW)
        return;
    struct sync_batch *batch = &link->arrived[header->batch % SYNC_WINDOW];
    batch->size = (uint16_t)payload.size;
    memcpy(batch->bytes, payload.data, payload.size);
    link->held |= 1ULL << ahead;
}

enum sync_verdict sync_link_receive(struct sync_link *link, struct span datagram, uint64_t now_ms)
{
    struct header header;
    struct span payload;
    enum sync_verdict verdict = decode(link->key, datagram, &header, &payload);
    if (verdict != SYNC_ACCEPTED || (verdict = check_freshness(link, &header)) != SYNC_ACCEPTED)
        return verdict;
    if (header.nonce != link->peer_nonce) {
        link->peer_nonce = header.nonce;
        link->adopted = link->counter;
        link->peer_counter = header.counter;
        memset(link->seen, 0xff, sizeof(link->seen));
        link->expected = header.oldest;
        link->held = 0;
        link->connected = false;
        link->echoed = 0;
        link->owes_ack = true;
    }
    note_counter(link, header.counter);
    if (header.counter == link->peer_counter)
        link->peer_flags = header.flags;
    if (header.echo_counter > link->echoed) {
        if (!link->connected)
            restart_stream(link);
        link->echoed = header.echo_counter;
        link->heard_ms = now_ms;
        link->connected = true;
    }
    if (link->timed_counter != 0 && header.echo_counter >= link->timed_counter) {
        link->fresh_ms = link->timed_ms;
        link->timed_counter = 0;
    }
    if (link->batch_counter != 0 && header.echo_counter >= link->batch_counter) {
        note_round_trip(link, now_ms - link->batch_ms);
        link->batch_counter = 0;
    }
    take_ack(link, &header, now_ms);
    take_payload(link, &header, payload);
    return SYNC_ACCEPTED;
}

struct span sync_link_take(struct sync_link *link)
{
    if (!(link->held & 1))
        return span_of("", 0);
    const struct sync_batch *batch = &link->arrived[link->expected++ % SYNC_WINDOW];
    link->held >>= 1;
    link->owes_ack = true;
    return span_of(batch->bytes, batch->size);
}
