#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/containers/link.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/stats/histogram.h"
#include "dataplane/log/clients_priv.h"

#define ARENA_MAX     (16u << 20)
#define UNDER_WAY_MAX 16u                               // requests of one client
#define IDLE_NS       (600ull * NANOSECONDS_PER_SECOND) // as Kafka's connections.max.idle.ms
#define STALL_NS      (30ull * NANOSECONDS_PER_SECOND)
#define PACE_MIN      (1u << 20) // bytes within STALL_NS, of a request that has the log's memory
#define TLS_HANDSHAKE 0x1603u    // the first two bytes of a ClientHello
#define SMALL_MAX     (ARENA_SIZE / 2) // bytes of a request that is copied: see begin_request()
#define UNTAKEN_MAX   65536u           // bytes of answers; who has more to take is not heard
#define PINNED_SHARE  16u              // zero-copy sends hold up to 1/16 of the log's memory
#define SLOW_NS       (1ull * NANOSECONDS_PER_SECOND) // with an answer, when others want memory

// Kafka's clients give up on a request after 30 s.
#define FIRST_PRODUCE_DELAY_MAX_NS (15ull * NANOSECONDS_PER_SECOND)

static void go_on(struct client *client);

static struct ask *take_ask(struct client *client)
{
    struct clients *clients = client->clients;
    struct ask *ask = clients->free;
    if (ask)
        clients->free = ask->next;
    else if (!(ask = malloc(sizeof(*ask))))
        return NULL;
    memset(ask, 0, offsetof(struct ask, arena));
    ask->client = client;
    ask->clients = clients;
    ask->began_ns = transport_now_ns(clients->options.transport);
    ask->newer = clients->used;
    ask->link = &clients->used;
    if (ask->newer)
        ask->newer->link = &ask->newer;
    clients->used = ask;
    return ask;
}

static void free_ask(struct ask *ask)
{
    struct clients *clients = ask->clients;
    request_memory_release(ask);
    free(ask->many_lent);
    account_release(ask->account);
    *ask->link = ask->newer;
    if (ask->newer)
        ask->newer->link = ask->link;
    ask->next = clients->free;
    clients->free = ask;
}

static void finish_ask(struct ask *ask)
{
    broker_end(&ask->exchange);
    free_ask(ask);
}

static void may_free(struct client *client)
{
    if (!client->gone || client->busy || client->waits_for_room)
        return;
    LINK_REMOVE(client);
    free(client);
}

// Counts the connection as a consumer of this account, or with NULL of none.
static void count_consumer(struct client *client, struct account *account)
{
    if (client->consumer)
        client->consumer->principal.consumers--;
    if (account)
        account_acquire(account)->principal.consumers++;
    account_release(client->consumer);
    client->consumer = account;
}

// The client goes; what it asked for comes to an end without it.
static void close_client(struct client *client, bool at_once)
{
    struct clients *clients = client->clients;
    login_fini(&client->login);
    count_consumer(client, NULL);
    timer_cancel(transport_timers(clients->options.transport), &client->throttle);
    connection_close(client->connection, at_once);
    client->connection = NULL;
    for (struct ask *ask = client->first, *next; ask; ask = next) {
        next = ask->next;
        ask->client = NULL;
        if (!ask->answered && !ask->is_login)
            broker_cancel(&ask->exchange);
        else if (ask->lent_out == 0)
            finish_ask(ask);
    }
    if (client->incoming)
        free_ask(client->incoming);
    if (client->rest.buffer)
        buffer_release(buffers_of(clients), client->rest.buffer);
    LINK_REMOVE(client);
    LINK_INSERT(client, &clients->gone);
    clients->figures.open--;
    client->gone = true;
    may_free(client);
}

static bool may_read(const struct client *client)
{
    return !client->gone && !client->clients->stopped && !client->login.failed &&
           !client->waits_for_room && !client->waits_for_taken &&
           !timer_is_running(&client->throttle) && client->under_way < UNDER_WAY_MAX &&
           connection_queued(client->connection) < UNTAKEN_MAX;
}

// Returns true if a request may have changed something, and its response is not sent yet. A client
// repeats the three requests that wait for other clients without harm.
static bool is_owed_response(const struct client *client)
{
    for (const struct ask *ask = client->first; ask; ask = ask->next) {
        enum kafka_api api = ask->exchange.request.header.api;
        if (api != KAFKA_FETCH && api != KAFKA_JOIN_GROUP && api != KAFKA_SYNC_GROUP)
            return true;
    }
    return false;
}

static bool is_drained(const struct client *client)
{
    return client->clients->stopped && !is_owed_response(client);
}

// Others wait for memory that a request has: a few bytes now and then do not keep it.
static void expect_something(struct client *client)
{
    struct transport *transport = client->clients->options.transport;
    struct ask *ask = client->incoming;
    if (client->is_revoked || is_drained(client))
        return connection_expire(transport, client->connection, transport_now_ns(transport));
    if (login_is_pending(&client->login))
        return connection_expire(transport, client->connection, client->login.deadline_ns);
    bool soon = ask || connection_queued(client->connection) > 0;
    if (ask && (ask->intake || ask->buffer || ask->probe)) {
        bool hears = may_read(client);
        if (hears && ask->got < ask->due)
            return;
        ask->due = hears ? ask->got + PACE_MIN : 0;
    }
    connection_expire(transport, client->connection,
                      transport_now_ns(transport) + (soon ? STALL_NS : IDLE_NS));
}

// Those whose answers were sent.
static void finish_asks(struct client *client)
{
    struct ask *ask;
    while ((ask = client->first) != client->unsent && ask->lent_out == 0) {
        client->first = ask->next;
        client->under_way--;
        finish_ask(ask);
    }
}

static void piece_sent(struct buffer_lent *lent)
{
    struct ask *ask = lent->context;
    ask->lent_out--;
    if (ask->client)
        finish_asks(ask->client);
    else if (ask->lent_out == 0)
        finish_ask(ask);
}

// Adds as many pieces of the answer as the connection takes. True: that was all.
static bool gather_answer(struct ask *ask, struct piece *pieces, uint32_t *count)
{
    const struct kafka_output *output = &ask->exchange.output;
    while (ask->given < output->piece_count) {
        if (*count == connection_room(ask->client->connection))
            return false;
        const struct iovec *from = &output->pieces[ask->given];
        struct buffer_lent *lent = (ask->many_lent ? ask->many_lent : ask->lent) + ask->given;
        *lent = (struct buffer_lent){
            .buffer = {.data = from->iov_base, .uses = 1, .kind = BUFFER_LENT},
            .released = piece_sent,
            .context = ask,
        };
        ask->given++;
        ask->lent_out++;
        pieces[(*count)++] =
            (struct piece){.buffer = &lent->buffer, .size = (uint32_t)from->iov_len};
    }
    return true;
}

// Gives the connection the answers that are ready, for one write. Returns false if it got none.
static bool send_ready(struct client *client)
{
    struct piece pieces[CONNECTION_PIECES];
    uint32_t count = 0;
    struct ask *ask;
    while ((ask = client->unsent) && ask->answered && !ask->exchange.unreported &&
           !ask->exchange.output.failed && gather_answer(ask, pieces, &count))
        client->unsent = ask->next;
    if (count > 0)
        connection_send(client->connection, pieces, count);
    return count > 0;
}

// A producer with acks=0 gets no response. As in Kafka, a closed connection tells it to refresh its
// metadata.
static void close_unacknowledged(struct client *client, const struct broker_exchange *exchange)
{
    static struct log_limit limit = LOG_LIMIT(1, NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "Kafka connection closed: Produce with acks=0 failed",
                LOG_STRING("client", client->host),
                LOG_STRING("error", kafka_error_name((enum kafka_error)exchange->unreported)));
    close_client(client, false);
}

static void send_answers(struct client *client)
{
    static struct log_limit limit = LOG_LIMIT(1, NANOSECONDS_PER_SECOND);
    while (send_ready(client))
        ;
    const struct ask *ask = client->unsent;
    if (ask && ask->answered) {
        if (ask->exchange.unreported)
            return close_unacknowledged(client, &ask->exchange);
        if (ask->exchange.output.failed) {
            log_limited(&limit, LOG_WARNING,
                        "Kafka connection closed: response exceeds the memory limit",
                        LOG_STRING("client", client->host),
                        LOG_STRING("api", kafka_api_name(ask->exchange.request.header.api)));
            client->clients->figures.broken++;
            close_client(client, true);
            return;
        }
    }
    if (client->login.failed && !client->unsent)
        return close_client(client, false);
    finish_asks(client);
    expect_something(client);
}

// acks=0 has no answer.
static void count_answer(const struct ask *ask)
{
    const struct clients_options *options = &ask->clients->options;
    const struct broker_exchange *exchange = &ask->exchange;
    if (exchange->request.header.api == KAFKA_PRODUCE && exchange->output.piece_count > 0)
        histogram_add(options->produce_times, transport_now_ns(options->transport) - ask->asked_ns);
}

static void answered(struct broker_exchange *exchange)
{
    struct ask *ask = (struct ask *)exchange;
    struct client *client = ask->client;
    count_answer(ask);
    ask->answered = true;
    ask->answered_ns = transport_now_ns(ask->clients->options.transport);
    if (!client) {
        finish_ask(ask);
        return;
    }
    if (exchange->request.header.api == KAFKA_FETCH)
        client->fetch_cursor = exchange->fetch_cursor;
    if (exchange->output.piece_count > CONNECTION_PIECES) {
        ask->many_lent = malloc(exchange->output.piece_count * sizeof(*ask->many_lent));
        exchange->output.failed |= !ask->many_lent;
    }
    if (exchange->request.header.api == KAFKA_PRODUCE && ask->next && !client->waits_for_room) {
        client->waits_for_room = client->is_deferred = true;
        journal_defer(ask->clients->options.store->journal, &client->room);
    }
    if (!client->is_deferred)
        go_on(client);
}

static void taken(struct broker_exchange *exchange)
{
    struct ask *ask = (struct ask *)exchange;
    struct client *client = ask->client;
    if (!client)
        return;
    if (ask->account && exchange->request.header.api == KAFKA_PRODUCE)
        client->muted_until_ns = ask->account->principal.paid_until_ns[QUOTA_PRODUCE];
    client->waits_for_taken = false;
    go_on(client);
}

static const struct broker_user broker_user = {.taken = taken, .answered = answered};

// Who waits for records keeps no memory that producers need: all but their requests leave it, for
// some that answers share. False: there is none.
static bool set_apart(struct ask *ask)
{
    bool produces = ask->size >= sizeof(uint16_t) && load_be16(ask->bytes) == KAFKA_PRODUCE;
    if (produces || (!ask->intake && !ask->buffer))
        return true;
    uint8_t *copy = broker_lend(ask->clients->options.broker, &ask->exchange, ask->size);
    if (!copy)
        return false;
    ask->bytes = memcpy(copy, ask->bytes, ask->size);
    request_memory_release(ask);
    return true;
}

// Reads the request into the usual arena, or into as large a one as it takes.
static enum kafka_fault read_ask(struct ask *ask)
{
    struct broker_exchange *exchange = &ask->exchange;
    if (!set_apart(ask))
        return KAFKA_FAULT_TOO_LARGE;
    const struct span source = span_of(ask->bytes, ask->size);
    enum kafka_fault fault = kafka_request_read(source, &exchange->arena, &exchange->request);
    for (size_t room = 8 * ARENA_SIZE; fault == KAFKA_FAULT_TOO_LARGE && room <= ARENA_MAX;
         room *= 8) {
        uint8_t *larger = broker_lend(ask->clients->options.broker, exchange, room);
        if (!larger)
            break;
        exchange->arena = (struct kafka_arena){larger, room};
        fault = kafka_request_read(source, &exchange->arena, &exchange->request);
    }
    return fault;
}

// Returns false after closing the connection.
static bool parse_ask(struct client *client, struct ask *ask)
{
    static struct log_limit limit = LOG_LIMIT(1, NANOSECONDS_PER_SECOND);
    enum kafka_fault fault = read_ask(ask);
    bool asks_versions = ask->exchange.request.header.api == KAFKA_API_VERSIONS;
    if (fault && !(fault == KAFKA_FAULT_VERSION && asks_versions)) {
        log_limited(&limit, LOG_WARNING, "Kafka connection closed: invalid or unsupported request",
                    LOG_STRING("client", client->host),
                    LOG_STRING("api", kafka_api_name(ask->exchange.request.header.api)),
                    LOG_UINT("api_key", (uint16_t)ask->exchange.request.header.api),
                    LOG_UINT("api_version", (uint16_t)ask->exchange.request.header.version),
                    LOG_STRING("field", ask->exchange.request.fault_field),
                    LOG_STRING("why", kafka_fault_text(fault)));
        client->clients->figures.broken++;
        finish_ask(ask);
        close_client(client, false);
        return false;
    }
    return true;
}

static void ask_broker(struct client *client, struct ask *ask)
{
    struct clients *clients = client->clients;
    const struct span bytes = span_of(ask->bytes, ask->size);
    client->incoming = NULL;
    ask->exchange.arena =
        (struct kafka_arena){(uint8_t *)ask->arena + ask->arena_used, ARENA_SIZE - ask->arena_used};
    ask->is_login = login_claims(&client->login, bytes, ask->is_cut);
    if (!ask->is_login && !parse_ask(client, ask))
        return;
    if (client->first)
        client->last->next = ask;
    else
        client->first = ask;
    client->last = ask;
    if (!client->unsent)
        client->unsent = ask;
    client->under_way++;
    client->waits_for_taken = true;
    ask->asked_ns = transport_now_ns(clients->options.transport);
    ask->exchange.user = &broker_user;
    if (ask->is_login) {
        login_handle(&client->login, &ask->exchange, bytes, ask->is_cut);
        return stats_add(&clients->options.requests[ask->exchange.request.header.api], 1);
    }
    stats_add(&clients->options.requests[ask->exchange.request.header.api], 1);
    // No principal means all rights. Without an identity, only ApiVersions gets this far.
    ask->account = account_acquire(client->login.account);
    ask->exchange.principal = ask->account ? &ask->account->principal : NULL;
    if (ask->exchange.request.header.api == KAFKA_FETCH)
        count_consumer(client, ask->account);
    ask->exchange.intake = ask->intake;
    ask->exchange.fetch_cursor = client->fetch_cursor;
    memcpy(ask->host, client->host, sizeof(ask->host));
    memcpy(ask->local_host, client->local_host, sizeof(ask->local_host));
    ask->exchange.client_host = span_of_string(ask->host);
    ask->exchange.local_host = span_of_string(ask->local_host);
    ask->exchange.is_local = client->login.method == LOGIN_LOCAL;
    broker_ask(clients->options.broker, &ask->exchange, ask->asked_ns);
}

static void room_made(struct store_waiter *waiter, enum error error)
{
    struct client *client = (struct client *)((uint8_t *)waiter - offsetof(struct client, room));
    client->waits_for_room = client->is_deferred = false;
    if (client->gone)
        may_free(client);
    else
        go_on(client);
}

static bool reserve(struct client *client, struct ask *ask)
{
    if (request_memory_reserve(ask))
        return true;
    client->waits_for_room = true;
    journal_wait_for_room(client->clients->options.store->journal, &client->room);
    return false;
}

static void consume(struct client *client, uint32_t size)
{
    client->rest.at += size;
    client->rest.size -= size;
}

// Another protocol's first bytes read as a huge size.
static void log_too_large(const struct client *client, uint32_t size)
{
    static struct log_limit limit = LOG_LIMIT(1, NANOSECONDS_PER_SECOND);
    const char *remedy = "lower the client's request size or raise log.memory";
    if (size >> 16 == TLS_HANDSHAKE)
        remedy = "the client uses TLS: configure log.tls, or set security.protocol=plaintext";
    else if (client->size[0] >= 'A' && client->size[0] <= 'Z')
        remedy = "the client does not speak the Kafka protocol: check its port";
    log_limited(&limit, LOG_WARNING, "Kafka connection closed: request too large",
                LOG_STRING("client", client->host), LOG_UINT("bytes", size),
                LOG_UINT("limit", client->clients->options.request_size_max),
                LOG_STRING("remedy", remedy));
}

static void throttle_ended(struct timer *timer, uint64_t now_ns, void *context)
{
    go_on((struct client *)((uint8_t *)timer - offsetof(struct client, throttle)));
}

// Returns when the connection's next request of this kind may be read.
//
// As in Kafka, a producer waits for the pause that its last response announced, and not for what
// the user's other connections have sent since. A new connection was told nothing, so it waits for
// the user's debt, but within the clients' timeout. A Fetch needs only a short wait, because the
// broker can respond without records.
static uint64_t throttled_until_ns(const struct client *client, enum quota quota, uint64_t now_ns)
{
    uint64_t paid_ns = client->login.account->principal.paid_until_ns[quota];
    uint64_t latest_ns = now_ns + FETCH_DEBT_MAX_NS;
    if (quota == QUOTA_PRODUCE)
        latest_ns =
            client->muted_until_ns ? client->muted_until_ns : now_ns + FIRST_PRODUCE_DELAY_MAX_NS;
    return paid_ns < latest_ns ? paid_ns : latest_ns;
}

// Leaves a Produce or Fetch in the socket while its user is over the quota, whatever the client
// made of throttle_time_ms. A request waits only once, or a busy connection could starve the user's
// others.
static bool throttle(struct client *client)
{
    const struct clients_options *options = &client->clients->options;
    if (!client->login.account || client->was_throttled)
        return false;
    uint64_t now_ns = transport_now_ns(options->transport);
    const uint64_t until_ns[QUOTAS] = {
        [QUOTA_PRODUCE] = throttled_until_ns(client, QUOTA_PRODUCE, now_ns),
        [QUOTA_FETCH] = throttled_until_ns(client, QUOTA_FETCH, now_ns)};
    enum quota quota =
        until_ns[QUOTA_FETCH] > until_ns[QUOTA_PRODUCE] ? QUOTA_FETCH : QUOTA_PRODUCE;
    if (client->rest.size >= sizeof(uint16_t)) { // otherwise the API is unknown: the longer wait
        uint16_t api = load_be16(piece_span(&client->rest).data);
        if (api != KAFKA_PRODUCE && api != KAFKA_FETCH)
            return false;
        quota = api == KAFKA_PRODUCE ? QUOTA_PRODUCE : QUOTA_FETCH;
    }
    if (until_ns[quota] <= now_ns)
        return false;
    stats_add(&options->throttled[quota], 1);
    timer_start(transport_timers(options->transport), &client->throttle, until_ns[quota]);
    return client->was_throttled = true;
}

// The size of the next request, and where its bytes go. False: more has to come, or to be free.
// Small ones are copied: a consumer that waits for records would keep a buffer from all others.
static bool begin_request(struct client *client)
{
    struct clients *clients = client->clients;
    while (client->size_got < SIZE_BYTES && client->rest.size > 0) {
        client->size[client->size_got++] = *piece_span(&client->rest).data;
        consume(client, 1);
    }
    if (client->size_got < SIZE_BYTES || client->rest.size == 0 || throttle(client))
        return false;
    uint32_t size = load_be32(client->size);
    bool fits = size <= clients->options.request_size_max || client->login.sasl;
    if (fits && !client->incoming)
        client->incoming = take_ask(client);
    struct ask *ask = client->incoming;
    if (!ask) {
        if (!fits)
            log_too_large(client, size);
        clients->figures.too_large++;
        close_client(client, false);
        return false;
    }
    ask->is_cut = size > SMALL_MAX && login_is_pending(&client->login);
    ask->size = size = ask->is_cut ? LOGIN_HEADER_BYTES : size;
    if (size <= SMALL_MAX) {
        ask->bytes = (uint8_t *)ask->arena;
        ask->arena_used = (size + 7) / 8 * 8;
    } else if (client->rest.size >= size) {
        buffer_hold(client->rest.buffer);
        ask->buffer = client->rest.buffer;
        ask->bytes = client->rest.buffer->data + client->rest.at;
        ask->got = size;
        consume(client, size);
    } else if (!reserve(client, ask))
        return false;
    client->connection->places = size >= INTAKE_BATCH_MIN; // the next request is probably alike
    client->size_got = 0;
    client->was_throttled = false;
    return true;
}

static struct iovec next_place(struct connection *connection)
{
    const struct ask *ask = ((struct client *)connection->context)->incoming;
    return ask && ask->bytes ? request_memory_place(ask) : (struct iovec){.iov_len = 0};
}

static void advance_request(struct client *client, uint32_t size)
{
    struct ask *ask = client->incoming;
    request_memory_advance(ask, size);
    if (ask->got == ask->size)
        ask_broker(client, ask);
}

static void read_requests(struct client *client)
{
    while (client->rest.size > 0 && may_read(client)) {
        struct ask *ask = client->incoming;
        if ((!ask || !ask->bytes) &&
            !(ask && ask->probe ? reserve(client, ask) : begin_request(client)))
            continue;
        struct iovec place = next_place(client->connection);
        uint32_t size =
            client->rest.size < place.iov_len ? client->rest.size : (uint32_t)place.iov_len;
        if (size > 0)
            memcpy(place.iov_base, piece_span(&client->rest).data, size);
        consume(client, size);
        advance_request(client, size);
    }
}

// Reads requests and sends answers as far as that goes. What happens meanwhile counts here, too.
static void go_on(struct client *client)
{
    if (client->busy)
        return;
    client->busy = true;
    do {
        read_requests(client);
        if (!client->gone)
            send_answers(client);
    } while (client->rest.size > 0 && may_read(client));
    client->busy = false;
    if (client->gone) {
        may_free(client);
        return;
    }
    if (client->rest.buffer && client->rest.size == 0) {
        buffer_release(buffers_of(client->clients), client->rest.buffer);
        client->rest.buffer = NULL;
    }
    connection_receive(client->connection, !client->rest.buffer && may_read(client));
}

// Closing a client can free others, so expired() does that. Returns true if it will.
static bool revoke_if_outdated(struct client *client)
{
    const struct clients_options *options = &client->clients->options;
    if (client->login.failed ||
        (login_is_current(&client->login) && options->admits(options->context, client->connection)))
        return false;
    login_refuse(&client->login, AUTH_REVOKED);
    client->is_revoked = true;
    return true;
}

// The TLS handshake is complete. A reload may have come during it.
static void connected(struct connection *connection)
{
    struct client *client = connection->context;
    login_identify(&client->login);
    revoke_if_outdated(client);
    expect_something(client);
}

static void received(struct connection *connection, struct piece piece)
{
    struct client *client = connection->context;
    client->rest = piece;
    go_on(client);
}

static void placed(struct connection *connection, uint32_t size)
{
    struct client *client = connection->context;
    client->busy = true; // stays, whatever comes of the request
    advance_request(client, size);
    client->busy = false;
    go_on(client);
}

static void sent(struct connection *connection)
{
    go_on(connection->context);
}

static void finished(struct connection *connection)
{
    close_client(connection->context, false);
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    close_client(connection->context, true);
}

// Silent for long, or it takes no answer, or does not go on with its request. Who waits for an
// answer of ours may be silent.
static void expired(struct connection *connection)
{
    struct client *client = connection->context;
    if (is_drained(client) && !client->is_revoked) // records being sent borrow the log's memory
        return close_client(client, client->first && client->first->lent_out > 0);
    if (login_is_pending(&client->login) || client->is_revoked) {
        if (!client->login.failed)
            login_refuse(&client->login, AUTH_TIMEOUT);
        return close_client(client, true);
    }
    bool sends =
        connection_queued(connection) > 0 || (client->first && client->first->lent_out > 0);
    bool stalls =
        (sends && !connection_progresses(connection)) || (client->incoming && may_read(client));
    if (!stalls && (client->under_way > 0 || sends || client->waits_for_room ||
                    timer_is_running(&client->throttle))) {
        expect_something(client);
        return;
    }
    client->clients->figures.stalled += stalls;
    close_client(client, stalls);
}

static const struct connection_user connection_user = {
    .connected = connected,
    .received = received,
    .place = next_place,
    .placed = placed,
    .sent = sent,
    .finished = finished,
    .failed = failed,
    .expired = expired,
};

enum error clients_create(const struct clients_options *options, struct clients **clients)
{
    struct clients *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->options = *options;
    logins_init(&made->logins, options->transport, options->logins, options->refusals);
    *clients = made;
    return ERROR_NONE;
}

void clients_configure(struct clients *clients, const struct config *config)
{
    struct transport *transport = clients->options.transport;
    accounts_configure(&clients->logins.accounts, config, transport_now_ns(transport));
    for (struct client *client = clients->all; client; client = client->next) {
        if (revoke_if_outdated(client)) {
            expect_something(client);
        } else if (timer_is_running(&client->throttle)) { // the quota may be higher now
            client->was_throttled = false;
            timer_start(transport_timers(transport), &client->throttle, 0);
        }
    }
}

void clients_poll(struct clients *clients)
{
    logins_poll(&clients->logins);
}

bool clients_wind_down(struct clients *clients)
{
    clients->stopped = true;
    // Closing a client can free others in this list, so expired() does that.
    for (struct client *client = clients->all; client; client = client->next)
        expect_something(client);
    return clients->all;
}

void clients_stop(struct clients *clients)
{
    clients->stopped = true;
    while (clients->all) // the analyzer does not see that LINK_REMOVE() advances the head
        close_client(clients->all, true); // NOLINT(clang-analyzer-unix.Malloc)
}

// The first answer with records that the client has not taken, or NULL. It may be kept by another
// one, that is waited for.
static const struct ask *find_untaken(const struct client *client)
{
    const struct ask *ask = client->first;
    while (ask && !(ask->answered && ask->exchange.request.header.api == KAFKA_FETCH))
        ask = ask->next;
    return ask;
}

void clients_make_way(struct clients *clients)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    uint64_t withheld = broker_figures(clients->options.broker).withheld;
    struct client *slowest = NULL;
    uint64_t since_ns = transport_now_ns(clients->options.transport) - SLOW_NS;
    if (withheld == clients->withheld)
        return;
    clients->withheld = withheld;
    for (struct client *client = clients->all; client; client = client->next) {
        const struct ask *ask = find_untaken(client);
        if (!ask || ask->answered_ns > since_ns)
            continue;
        slowest = client;
        since_ns = ask->answered_ns;
    }
    if (!slowest)
        return;
    log_limited(&limit, LOG_WARNING,
                "Kafka connection closed: slow consumer holds memory that others need",
                LOG_STRING("client", slowest->host),
                LOG_STRING("remedy", "raise log.memory, or lower the consumers' fetch.max.bytes"));
    clients->figures.slow++;
    close_client(slowest, true);
}

void clients_destroy(struct clients *clients)
{
    if (!clients)
        return;
    while (clients->used)
        finish_ask(clients->used);
    while (clients->gone) {
        struct client *next = clients->gone->next;
        free(clients->gone);
        clients->gone = next;
    }
    while (clients->free) {
        struct ask *next = clients->free->next;
        free(clients->free);
        clients->free = next;
    }
    logins_fini(&clients->logins);
    free(clients->spare_intake);
    free(clients);
}

void clients_add(struct clients *clients, struct connection *connection,
                 const struct ip_address *address, const struct ip_address *local)
{
    struct client *client = clients->stopped ? NULL : calloc(1, sizeof(*client));
    if (!client) {
        connection_close(connection, true);
        return;
    }
    client->clients = clients;
    client->connection = connection;
    const struct ip_address nowhere = {.bytes = {0}};
    ip_format(address ? address : &nowhere, client->host);
    ip_format(local ? local : &nowhere, client->local_host);
    client->room.done = room_made;
    timer_init(&client->throttle, throttle_ended);
    login_init(&client->login, &clients->logins, connection, client->host, !address);
    LINK_INSERT(client, &clients->all);
    clients->figures.connections++;
    clients->figures.open++;
    size_t pinned_max = partitions_memory(clients->options.store->partitions).size / PINNED_SHARE;
    connection->zero_copy_limit = address ? (uint32_t)MIN(pinned_max, UINT32_MAX) : 0;
    connection_use(connection, &connection_user, client);
    connection_receive(connection, true);
    expect_something(client);
}

const struct clients_figures *clients_figures(const struct clients *clients)
{
    return &clients->figures;
}
