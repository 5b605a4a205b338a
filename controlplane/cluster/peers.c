#include "controlplane/cluster/peers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/bytes/cursor.h"
#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/transport/socket/liveness.h"
#include "base/transport/tls/tls.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/cluster/inbox.h"
#include "controlplane/cluster/peers_priv.h"

#define SILENCE_MS       3000u // without an acknowledgement, until a connection is closed
#define SILENCE_TRIPS    8u    // are added: TCP's backoff needs about 7 for three retransmissions
#define BULK_BYTES       8192u
#define VISITORS_MAX     (3 * PEERS_MAX)
#define EXPRESS_SIZE_MAX 128u
#define ADDRESS_SIZE_MAX 63u

// A message on its way out.
struct letter {
    struct buffer_lent lent; // first
    struct letter *next;
    uint32_t size;
    uint8_t bytes[];
};

// Somebody we send to.
struct peer {
    struct peers *peers;
    struct peer_address address;     // id 0: nobody
    struct transport_address socket; // the same, for the kernel, which reads it later
    struct connection *connection;
    bool is_express;
    bool reached;
    uint32_t round_trip_ms;
    uint64_t stalled_ns; // until then, a connection that has timed out casts doubt on its successor
    uint64_t reached_ms;
    uint64_t retry_ns;
    uint64_t used_ns;            // when we had something to say last
    struct letter *first, **end; // that the connection has not taken
    uint64_t queued_bytes;
};

// Somebody who sends to us.
struct visitor {
    struct peers *peers;
    struct connection *connection; // NULL: a free place
    uint64_t from;                 // 0: has not said, or is a stranger
    struct peer_address address;   // where it is reached, as it says
    uint8_t flags;                 // of its greeting
    uint64_t since_ns, heard_ns;
    uint64_t question; // of a stranger, by its number; 0: it has asked nothing
    bool is_asking;    // `asked` is running: the inbox is in use
    bool leaves;       // a stranger who has been answered
    struct inbox inbox;
    uint32_t segments; // at the last peers_repeat_express()
    bool has_spoken;   // since then
    uint8_t last_size; // of the last message, on an express connection; 0: there is none
    uint8_t last[EXPRESS_SIZE_MAX];
};

struct peers {
    struct transport *transport;
    const struct peers_user *user;
    void *context;
    uint64_t id;
    const char *address; // borrowed
    struct identity_paths paths;
    struct tls_context *accepting, *connecting;
    struct listener *listener;
    struct peers_counters counters;
    uint64_t questions;
    struct peer peers[PEERS_MAX];
    struct peer express[PEERS_MAX]; // each belongs to the peer with its index
    struct visitor visitors[VISITORS_MAX];
};

static void letter_sent(struct buffer_lent *lent)
{
    free(lent);
}

struct letter *letter_write(uint8_t kind, struct span message)
{
    struct letter *letter = malloc(sizeof(*letter) + INBOX_SIZE_BYTES + 1 + message.size);
    if (!letter)
        return NULL;
    *letter = (struct letter){
        .lent = {.buffer = {.data = letter->bytes, .uses = 1, .kind = BUFFER_LENT},
                 .released = letter_sent},
        .size = (uint32_t)(INBOX_SIZE_BYTES + 1 + message.size),
    };
    store_be32(letter->bytes, (uint32_t)message.size + 1);
    letter->bytes[INBOX_SIZE_BYTES] = kind;
    memcpy(letter->bytes + INBOX_SIZE_BYTES + 1, message.data, message.size);
    return letter;
}

void letter_post(struct connection *connection, struct letter *letter)
{
    struct piece piece = {.buffer = &letter->lent.buffer, .size = letter->size};
    connection_send(connection, &piece, 1);
}

enum error peer_address_parse(const char *text, struct peer_address *address)
{
    const char *colon = strrchr(text, ':');
    char host[IP_TEXT_SIZE], *end;
    if (!colon || colon - text >= (ptrdiff_t)sizeof(host))
        return ERROR_INVALID;
    bool bracketed = text[0] == '[' && colon[-1] == ']';
    snprintf(host, sizeof(host), "%.*s", (int)(colon - text) - 2 * bracketed, text + bracketed);
    unsigned long port = strtoul(colon + 1, &end, 10);
    if (port == 0 || port > UINT16_MAX || *end || ip_parse(host, &address->address) != ERROR_NONE)
        return ERROR_INVALID;
    address->port = (uint16_t)port;
    return ERROR_NONE;
}

// ---- Who we send to.

static void lose_letters(struct peer *peer)
{
    struct letter *letter;
    while ((letter = peer->first)) {
        peer->first = letter->next;
        free(letter);
        peer->peers->counters.lost++;
    }
    peer->end = &peer->first;
    peer->queued_bytes = 0;
}

static void part(struct peer *peer)
{
    if (peer->connection)
        connection_close(peer->connection, true);
    peer->connection = NULL;
    peer->reached = false;
    peer->retry_ns = transport_now_ns(peer->peers->transport) + RETRY_NS;
    lose_letters(peer);
}

static void flush(struct peer *peer)
{
    struct letter *letter;
    while (peer->reached && (letter = peer->first) && connection_room(peer->connection) > 0) {
        peer->first = letter->next;
        if (!peer->first)
            peer->end = &peer->first;
        peer->queued_bytes -= letter->size;
        peer->peers->counters.sent++;
        letter_post(peer->connection, letter);
    }
}

static uint32_t silence_ms(const struct peer *peer)
{
    return SILENCE_MS + SILENCE_TRIPS * peer->round_trip_ms;
}

static void on_reached(struct connection *connection)
{
    struct peer *peer = connection->context;
    uint8_t greeting[GREETING_SIZE + ADDRESS_SIZE_MAX] = {GREETING_VERSION};
    size_t size = strnlen(peer->peers->address, ADDRESS_SIZE_MAX - 2);
    store_be64(greeting + 1, peer->peers->id);
    store_be64(greeting + 9, peer->address.id);
    memcpy(greeting + GREETING_SIZE, peer->peers->address, size);
    size += 2;
    greeting[GREETING_SIZE + size - 1] =
        peer->is_express ? GREETING_IS_EXPRESS : GREETING_TAKES_EXPRESS;
    struct letter *letter = letter_write(GREETING_MEMBER, span_of(greeting, GREETING_SIZE + size));
    if (!letter) {
        part(peer);
        return;
    }
    letter_post(connection, letter);
    connection_expire(peer->peers->transport, connection, 0);
    peer->reached = true;
    peer->reached_ms = clock_monotonic_ns() / NANOSECONDS_PER_MILLISECOND;
    peer->peers->counters.connected += !peer->is_express;
    peer->round_trip_ms = connection_round_trip_us(connection) / 1000;
    connection_set_user_timeout(connection, silence_ms(peer));
    connection_receive(connection, true); // nothing but its end
    flush(peer);
}

static void on_peer_sent(struct connection *connection)
{
    flush(connection->context);
}

static void on_peer_speaks(struct connection *connection, struct piece piece)
{
    struct peer *peer = connection->context;
    buffer_release(transport_buffers(peer->peers->transport), piece.buffer);
    part(peer);
}

static void on_peer_finished(struct connection *connection)
{
    part(connection->context);
}

static void on_peer_failed(struct connection *connection, enum connection_fault fault)
{
    struct peer *peer = connection->context;
    if (peer->reached && fault == connection_fault_of(ETIMEDOUT))
        peer->stalled_ns = transport_now_ns(peer->peers->transport) +
                           2ull * silence_ms(peer) * NANOSECONDS_PER_MILLISECOND;
    part(peer);
}

static const struct connection_user peer_user = {
    .connected = on_reached,
    .received = on_peer_speaks,
    .finished = on_peer_finished,
    .sent = on_peer_sent,
    .failed = on_peer_failed,
    .expired = on_peer_finished,
};

static void reach(struct peer *peer)
{
    struct transport *transport = peer->peers->transport;
    peer->socket = transport_address_of(&peer->address.address, peer->address.port);
    struct connection *below = transport_connect(transport, &peer->socket, &peer_user, peer);
    if (!below)
        return;
    connection_set_user_timeout(below, silence_ms(peer));
    peer->connection = tls_connect(transport, peer->peers->connecting, below, IDENTITY_ANY_MEMBER);
    if (!peer->connection) {
        connection_close(below, true);
        return;
    }
    connection_use(peer->connection, &peer_user, peer);
    connection_expire(transport, peer->connection, transport_now_ns(transport) + GREETING_NS);
}

static bool same_place(const struct peer_address *a, const struct peer_address *b)
{
    return a->port == b->port && memcmp(&a->address, &b->address, sizeof(a->address)) == 0;
}

static struct peer *find_peer(struct peers *peers, uint64_t id)
{
    uint32_t i = 0;
    while (i < PEERS_MAX && peers->peers[i].address.id != id)
        i++;
    return i < PEERS_MAX ? &peers->peers[i] : NULL;
}

static struct peer *express_of(struct peer *peer)
{
    return &peer->peers->express[peer - peer->peers->peers];
}

static void part_both(struct peer *peer)
{
    part(peer);
    part(express_of(peer));
    peer->stalled_ns = 0;
}

uint64_t peers_reached_ms(const struct peers *peers, uint64_t id)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        if (peers->peers[i].address.id == id && peers->peers[i].reached)
            return peers->peers[i].reached_ms;
    return UINT64_MAX;
}

bool peers_reaches(const struct peers *peers, uint64_t id)
{
    return peers_reached_ms(peers, id) != UINT64_MAX;
}

void peers_forget(struct peers *peers, uint64_t id)
{
    struct peer *peer = find_peer(peers, id);
    if (!peer)
        return;
    part_both(peer);
    peer->address.id = 0;
}

// A free place, or that of who was not spoken to for longest: there are no more members than
// places, so it is none any more.
static struct peer *make_room(struct peers *peers)
{
    struct peer *oldest = find_peer(peers, 0);
    if (oldest)
        return oldest;
    oldest = &peers->peers[0];
    for (uint32_t i = 1; i < PEERS_MAX; i++)
        if (peers->peers[i].used_ns < oldest->used_ns)
            oldest = &peers->peers[i];
    part_both(oldest);
    return oldest;
}

static struct peer *peer_at(struct peers *peers, const struct peer_address *to)
{
    struct peer *peer = find_peer(peers, to->id);
    if (peer && same_place(&peer->address, to))
        return peer;
    if (peer)
        part_both(peer);
    else
        peer = make_room(peers);
    peer->address = express_of(peer)->address = *to;
    peer->retry_ns = 0;
    return peer;
}

static bool comes_from(const struct visitor *visitor, uint64_t from, bool is_express)
{
    return visitor->connection && visitor->from == from &&
           ((visitor->flags & GREETING_IS_EXPRESS) != 0) == is_express;
}

// Returns a member's ordinary connection to us, or NULL.
static const struct visitor *find_visitor(const struct peers *peers, uint64_t from)
{
    uint32_t i = 0;
    while (i < VISITORS_MAX && !comes_from(&peers->visitors[i], from, false))
        i++;
    return i < VISITORS_MAX ? &peers->visitors[i] : NULL;
}

void peers_send(struct peers *peers, const struct peer_address *to, uint8_t kind,
                struct span message)
{
    DCHECK(message.size < PEERS_MESSAGE_BYTES_MAX);
    const struct visitor *visitor = find_visitor(peers, to->id);
    struct peer *peer = peer_at(peers, visitor ? &visitor->address : to);
    peer->used_ns = transport_now_ns(peers->transport);
    if (!peer->connection && peer->used_ns >= peer->retry_ns)
        reach(peer);
    bool room = peer->connection && peer->queued_bytes < PEERS_QUEUE_BYTES_MAX;
    struct letter *letter = room ? letter_write(kind, message) : NULL;
    if (!letter) {
        peers->counters.lost++;
        return;
    }
    *peer->end = letter;
    peer->end = &letter->next;
    peer->queued_bytes += letter->size;
    flush(peer);
}

// A path that drops large packets lets each new connection stand, and then time out. Express
// messages must not hide that.
static bool works(const struct peer *peer)
{
    return peer->reached && transport_now_ns(peer->peers->transport) >= peer->stalled_ns;
}

void peers_send_express(struct peers *peers, uint64_t id, uint8_t kind, struct span message)
{
    const struct visitor *visitor = find_visitor(peers, id);
    struct peer *peer = find_peer(peers, id);
    if (!peer || !works(peer) || !visitor || !(visitor->flags & GREETING_TAKES_EXPRESS))
        return;
    struct peer *express = express_of(peer);
    if (!express->connection && transport_now_ns(peers->transport) >= express->retry_ns)
        reach(express);
    bool has_room =
        express->connection && express->reached && connection_room(express->connection) > 0;
    struct letter *letter = has_room ? letter_write(kind, message) : NULL;
    if (!letter)
        return;
    peers->counters.sent++;
    letter_post(express->connection, letter);
}

// A connection whose bytes make no progress is closed after silence_ms().
bool peers_sends_bulk(const struct peers *peers, uint64_t id)
{
    for (const struct peer *peer = peers->peers; peer < peers->peers + PEERS_MAX; peer++)
        if (peer->address.id == id && works(peer))
            return peer->queued_bytes + connection_unacknowledged(peer->connection) >= BULK_BYTES;
    return false;
}

static bool is_recent(const struct visitor *visitor)
{
    return transport_now_ns(visitor->peers->transport) <
           visitor->heard_ns + SILENCE_MS * NANOSECONDS_PER_MILLISECOND;
}

bool peers_receives_bulk(const struct peers *peers, uint64_t id)
{
    const struct visitor *visitor = find_visitor(peers, id);
    return visitor && visitor->inbox.got >= BULK_BYTES && is_recent(visitor);
}

uint32_t peers_round_trip_ms(const struct peers *peers)
{
    uint32_t longest_ms = 0;
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        if (peers->peers[i].reached && peers->peers[i].round_trip_ms > longest_ms)
            longest_ms = peers->peers[i].round_trip_ms;
    return longest_ms;
}

// ---- Who sends to us.

static void dismiss(struct visitor *visitor)
{
    connection_close(visitor->connection, !visitor->leaves);
    inbox_fini(&visitor->inbox);
    visitor->connection = NULL;
    visitor->from = 0;
}

static bool refuse_visitor(struct visitor *visitor, const char *why, const char *who)
{
    static struct log_limit limit = LOG_LIMIT(3, 60 * NANOSECONDS_PER_SECOND);
    visitor->peers->counters.refused++;
    log_limited(&limit, LOG_WARNING, "peer connection rejected", LOG_STRING("why", why),
                LOG_STRING("who", who));
    return false;
}

static bool take_address(struct cursor *cursor, uint64_t from, struct visitor *visitor)
{
    char text[ADDRESS_SIZE_MAX + 2] = "";
    size_t size = cursor_left(cursor);
    const uint8_t *said = size <= ADDRESS_SIZE_MAX ? cursor_take(cursor, size) : NULL;
    if (said)
        memcpy(text, said, size);
    visitor->flags = (uint8_t)text[strlen(text) + 1];
    visitor->address.id = from;
    return peer_address_parse(text, &visitor->address) == ERROR_NONE;
}

// What its certificate says, against what the cluster knows.
static bool greet_member(struct visitor *visitor, struct cursor *cursor)
{
    struct peers *peers = visitor->peers;
    uint64_t from = cursor_be64(cursor), to = cursor_be64(cursor);
    char subject[256];
    bool shown = tls_client_subject(visitor->connection, subject, sizeof(subject)) &&
                 strncmp(subject, "CN=", 3) == 0;
    if (!shown)
        return refuse_visitor(visitor, "no certificate of this cluster", "");
    const char *name = subject + 3;
    if (!take_address(cursor, from, visitor) || to != peers->id)
        return refuse_visitor(visitor, "the peer expects another node at this address", name);
    if (from == 0 || !peers->user->knows(peers->context, from, name))
        return refuse_visitor(visitor, "the peer is not a node of this cluster", name);
    for (uint32_t i = 0; i < VISITORS_MAX; i++)
        if (comes_from(&peers->visitors[i], from, visitor->flags & GREETING_IS_EXPRESS))
            dismiss(&peers->visitors[i]); // what it says now comes after all that it said there
    visitor->from = from;
    visitor->inbox.size_max = PEERS_MESSAGE_BYTES_MAX;
    connection_expire(peers->transport, visitor->connection, 0);
    return true;
}

static bool hear_stranger(struct visitor *visitor, struct span question)
{
    struct peers *peers = visitor->peers;
    if (visitor->question != 0)
        return refuse_visitor(visitor, "more than one join request on a connection", "");
    visitor->question = ++peers->questions;
    visitor->is_asking = true;
    peers->user->asked(peers->context, visitor->question, question);
    visitor->is_asking = false;
    return !visitor->leaves;
}

static void reply_to_stranger(struct peers *peers, uint64_t number, uint8_t kind, struct span text)
{
    uint32_t i = 0;
    while (i < VISITORS_MAX &&
           !(peers->visitors[i].connection && peers->visitors[i].question == number))
        i++;
    if (i == VISITORS_MAX)
        return; // it did not wait
    struct visitor *visitor = &peers->visitors[i];
    struct letter *letter = letter_write(kind, text);
    if (letter)
        letter_post(visitor->connection, letter);
    visitor->leaves = true;
    if (kind == GREETING_REJECTED)
        refuse_visitor(visitor, (const char *)text.data, "");
    if (!visitor->is_asking)
        dismiss(visitor);
}

void peers_answer(struct peers *peers, uint64_t number, struct span answer)
{
    reply_to_stranger(peers, number, GREETING_ASK, answer);
}

void peers_reject(struct peers *peers, uint64_t number, bool transient, const char *message)
{
    reply_to_stranger(peers, number, transient ? GREETING_LATER : GREETING_REJECTED,
                      span_of(message, strlen(message)));
}

static bool take_message(void *context, struct span message)
{
    struct visitor *visitor = context;
    struct peers *peers = visitor->peers;
    struct cursor cursor = cursor_of(message);
    uint8_t kind = cursor_u8(&cursor);
    if (visitor->from != 0) {
        peers->counters.received++;
        visitor->has_spoken = true;
        if ((visitor->flags & GREETING_IS_EXPRESS) && message.size <= EXPRESS_SIZE_MAX) {
            visitor->last_size = (uint8_t)message.size;
            memcpy(visitor->last, message.data, message.size);
        }
        peers->user->received(peers->context, visitor->from, kind,
                              span_of(cursor.at, cursor_left(&cursor)));
        return true;
    }
    uint8_t version = cursor_u8(&cursor);
    if (version != GREETING_VERSION)
        return refuse_visitor(visitor, "unsupported peer protocol version", "");
    if (kind == GREETING_ASK)
        return hear_stranger(visitor, span_of(cursor.at, cursor_left(&cursor)));
    return kind == GREETING_MEMBER ? greet_member(visitor, &cursor)
                                   : refuse_visitor(visitor, "not the peer protocol", "");
}

void peers_repeat_express(struct peers *peers)
{
    for (struct visitor *express = peers->visitors; express < peers->visitors + VISITORS_MAX;
         express++) {
        if (!express->connection || express->last_size == 0 || !is_recent(express))
            continue;
        bool has_segments = false, has_spoken = false;
        for (struct visitor *each = peers->visitors; each < peers->visitors + VISITORS_MAX;
             each++) {
            if (!each->connection || each->from != express->from)
                continue;
            uint32_t segments = connection_arrived_segments(each->connection);
            has_segments |= segments != each->segments;
            has_spoken |= each->has_spoken;
            each->segments = segments;
            each->has_spoken = false;
        }
        if (has_segments && !has_spoken)
            peers->user->received(peers->context, express->from, express->last[0],
                                  span_of(express->last + 1, express->last_size - 1u));
    }
}

static void on_visitor_connected(struct connection *connection)
{
    connection_receive(connection, true);
}

static void on_visitor_received(struct connection *connection, struct piece piece)
{
    struct visitor *visitor = connection->context;
    struct buffers *buffers = transport_buffers(visitor->peers->transport);
    visitor->heard_ns = transport_now_ns(visitor->peers->transport);
    bool good = inbox_take(&visitor->inbox, piece_span(&piece), take_message, visitor);
    buffer_release(buffers, piece.buffer);
    if (!good)
        dismiss(visitor);
}

static void on_visitor_finished(struct connection *connection)
{
    dismiss(connection->context);
}

static void on_visitor_failed(struct connection *connection, enum connection_fault fault)
{
    const char *why = tls_client_fault(connection);
    if (why)
        refuse_visitor(connection->context, why, "");
    dismiss(connection->context);
}

static void on_visitor_sent(struct connection *connection)
{
}

static const struct connection_user visitor_user = {
    .connected = on_visitor_connected,
    .received = on_visitor_received,
    .finished = on_visitor_finished,
    .sent = on_visitor_sent,
    .failed = on_visitor_failed,
    .expired = on_visitor_finished,
};

// A free place, or that of who has been there for longest without saying who it is: strangers keep
// no member out. NULL: all are members'.
static struct visitor *make_place(struct peers *peers)
{
    struct visitor *oldest = NULL;
    for (uint32_t i = 0; i < VISITORS_MAX; i++) {
        struct visitor *visitor = &peers->visitors[i];
        if (!visitor->connection)
            return visitor;
        if (visitor->from == 0 && (!oldest || visitor->since_ns < oldest->since_ns))
            oldest = visitor;
    }
    if (oldest) {
        peers->counters.refused++;
        dismiss(oldest);
    }
    return oldest;
}

static void on_accepted(struct listener *listener, void *context, struct connection *connection,
                        const struct transport_address *peer)
{
    struct peers *peers = context;
    uint64_t now_ns = transport_now_ns(peers->transport), until_ns = now_ns + GREETING_NS;
    struct visitor *visitor = make_place(peers);
    struct connection *plain =
        visitor ? tls_accept(peers->transport, peers->accepting, connection, until_ns) : NULL;
    if (!plain) {
        peers->counters.refused++;
        connection_close(connection, true);
        return;
    }
    *visitor = (struct visitor){.peers = peers,
                                .connection = plain,
                                .since_ns = now_ns,
                                .inbox = {.size_max = QUESTION_SIZE_MAX}};
    connection_use(plain, &visitor_user, visitor);
    connection_expire(peers->transport, plain, until_ns);
}

static void on_refused(struct listener *listener, void *context)
{
    ((struct peers *)context)->counters.refused++;
}

static const struct listener_user listener_user = {.accepted = on_accepted, .refused = on_refused};

// ---- All of them.

static enum error create_tls_contexts(struct peers *peers, char *why)
{
    uint32_t first = 0;
    struct config_certificate own = {
        .name = "member", .chain = peers->paths.member, .key = peers->paths.member};
    struct config_listener listener = {
        .name = "members",
        .tls = {.certificates = &first,
                .certificate_count = 1,
                .least = CONFIG_TLS_1_3,
                .client = CONFIG_CLIENT_CERTIFICATE_OPTIONAL, // strangers have none
                .client_authorities = peers->paths.authority},
    };
    const struct config config = {.certificates = &own, .certificate_count = 1};
    enum error error = tls_context_create(&config, &listener, &peers->accepting, why);
    if (error)
        return error;
    tls_context_ignore_dates(peers->accepting);
    const struct tls_client_options client = {
        .ca_file = peers->paths.authority, .identity = peers->paths.member, .ignores_dates = true};
    return tls_context_create_client(&client, &peers->connecting, why);
}

enum error peers_create(const struct peers_options *options, const struct peers_user *user,
                        void *context, struct peers **peers, char *why)
{
    struct peers *made = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    made->transport = options->transport;
    made->user = user;
    made->context = context;
    made->id = options->id;
    made->address = options->address;
    made->paths = identity_paths(options->folder);
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        made->peers[i].peers = made;
        made->peers[i].end = &made->peers[i].first;
        made->express[i] =
            (struct peer){.peers = made, .is_express = true, .end = &made->express[i].first};
    }
    enum error error = create_tls_contexts(made, why);
    if (!error && transport_listen(made->transport, options->fd, &listener_user, made,
                                   &made->listener) != ERROR_NONE)
        error = error_explain(why, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    if (error)
        peers_destroy(made);
    else
        *peers = made;
    return error;
}

void peers_destroy(struct peers *peers)
{
    if (!peers)
        return;
    if (peers->listener)
        listener_close(peers->listener);
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        if (peers->peers[i].address.id != 0)
            part_both(&peers->peers[i]);
    for (uint32_t i = 0; i < VISITORS_MAX; i++)
        if (peers->visitors[i].connection)
            dismiss(&peers->visitors[i]);
    tls_context_release(peers->accepting);
    tls_context_release(peers->connecting);
    free(peers);
}

const struct peers_counters *peers_counters(const struct peers *peers)
{
    return &peers->counters;
}
