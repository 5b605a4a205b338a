#include "dataplane/stream/proxy/shares.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/transport/accept/descriptor_queue.h"
#include "base/transport/accept/parked.h"
#include "base/transport/accept/room.h"
#include "base/transport/socket/liveness.h"
#include "dataplane/stream/proxy/client_priv.h"
#include "dataplane/stream/proxy/protocol.h"
#include "dataplane/stream/proxy/spread.h"

#define INTERVAL_NS     (100 * NANOSECONDS_PER_MILLISECOND)
#define INTERVAL_MAX_NS (5 * INTERVAL_NS)
#define CENSUS_PART     32U // of a worker's time, as far as that interval allows
// A resource is short when less than this part is left for clients.
#define SHORT_PART 8
// A client that has just had a response is likely to send a request that would cross the close.
#define IDLE_MS 1000U
// A client is only a load, and waits its turn, while this part of what it holds is younger.
#define YOUNG_MS   2000U
#define YOUNG_PART 4U
// A load stops at its share too once another client has waited this long in the listen queue.
#define WAIT_MAX_MS 1000U
// That rule applies until no client has been above its share for this long.
#define STRICT_NS (10 * NANOSECONDS_PER_SECOND)
// One round closes this part of the connections, and at least one.
#define BATCH_PART 64U
#define BATCH_MAX  64U

// Descriptors belong to the process, so each census adds its figures to these sums.
static struct {
    _Alignas(64) _Atomic uint32_t appeals; // by workers that have no idle connection to close
    _Alignas(64) _Atomic uint64_t appealed_ns;
    _Atomic uint64_t strict_until_ns; // a load stops at its share too
    _Atomic uint32_t idle;
    struct {
        _Atomic uint32_t held, young;
    } cells[HOLDER_CELLS];
} process;

static uint32_t publish(_Atomic uint32_t *sum, uint32_t *published, uint32_t count)
{
    if (count != *published)
        *sum += count - *published;
    *published = count;
    return *sum;
}

void shares_fini(struct shares *shares)
{
    for (uint32_t cell = 0; cell < HOLDER_CELLS; cell++) {
        publish(&process.cells[cell].held, &shares->published[cell].held, 0);
        publish(&process.cells[cell].young, &shares->published[cell].young, 0);
    }
    publish(&process.idle, &shares->published_idle, 0);
    free(shares->candidates);
    shares->candidates = NULL;
    shares->candidate_count = 0;
}

// ---- The census

// The majority vote of Boyer and Moore names a cell after its largest client.
static struct tally *vote(struct proxy *proxy, const struct ip_address *address)
{
    struct tally *tally = &proxy->shares.tallies[holder_cell(proxy->claims.secret, address)];
    if (tally->votes > 0 && !ip_equal(&tally->address, address))
        tally->votes--;
    if (tally->votes == 0)
        tally->address = *address;
    tally->votes += ip_equal(&tally->address, address);
    return tally;
}

static void count_request(struct client *client, struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    vote(client->listener->proxy, &stream->client_address)->young +=
        now_of(client) < stream->times.began_ns + (YOUNG_MS * NANOSECONDS_PER_MILLISECOND);
}

// The kernel is asked only about the connections that it has once shown to have data.
static bool is_idle(struct client *client, bool asks_kernel)
{
    if (!client_is_open(client) || client_now_ms(client) - client->rested_ms < IDLE_MS ||
        !codec_of(client)->is_idle(client))
        return false;
    if (!client->connection)
        return true;
    if (!connection_is_quiet(client->connection))
        return false;
    const bool was_undrained = client->is_undrained;
    if (asks_kernel || was_undrained)
        client->is_undrained = !connection_is_drained(client->connection);
    if (was_undrained && !client->is_undrained) // its response has only just arrived
        client->rested_ms = client_now_ms(client);
    return !was_undrained && !client->is_undrained;
}

static void count_client(struct proxy *proxy, uint32_t number)
{
    struct shares *shares = &proxy->shares;
    struct client *client = pool_at(&proxy->clients, number);
    if (!client_is_open(client))
        return;
    const struct client_codec *codec = codec_of(client);
    const struct holding *holding =
        codec->holding ? codec->holding(client) : connection_holding(client->connection);
    if (!holding)
        return;
    struct tally *tally = &shares->tallies[holding->cell];
    const uint32_t rest_ms = client_now_ms(client) - client->rested_ms;
    if (holding->cell != HOLDER_NONE)
        vote(proxy, &client->origin.address);
    if (!is_idle(client, false)) {
        tally->young += rest_ms < YOUNG_MS;
        codec->visit(client, count_request);
        return;
    }
    tally->idle++;
    tally->idle_bytes += holding->cost_bytes;
    shares->idle++;
    shares->idle_sockets += client->connection != NULL;
    shares->idle_bytes += holding->cost_bytes;
    if (shares->candidates)
        shares->candidates[shares->candidate_count++] =
            (struct candidate){.idle_ms = rest_ms, .number = number, .cell = holding->cell};
}

static void take_census(struct proxy *proxy)
{
    struct shares *shares = &proxy->shares;
    free(shares->candidates);
    shares->candidates = malloc((proxy->clients.used + 1UL) * sizeof(*shares->candidates));
    shares->candidate_count = shares->idle = shares->idle_sockets = 0;
    shares->idle_bytes = 0;
    shares->is_sorted = shares->has_busy = false;
    memset(shares->tallies, 0, sizeof(shares->tallies));
    for (uint32_t number = 1; number <= proxy->clients.touched; number++)
        count_client(proxy, number);
    for (uint32_t number = 1; number <= proxy->tunnels.touched; number++) {
        if (tunnel_client(proxy, number))
            vote(proxy, tunnel_client(proxy, number));
    }
    for (uint32_t number = 1; number <= proxy->prereads.touched; number++) {
        const struct preread *preread = pool_at(&proxy->prereads, number);
        uint16_t port;
        if (!preread->connection)
            continue;
        const struct ip_address address = transport_address_ip(&preread->peer, &port);
        vote(proxy, &address);
    }
}

// Returns 0 for a cell without a name.
static uint64_t memory_of(const struct proxy *proxy, uint32_t cell)
{
    const struct holder *holder = &proxy->claims.holdings->cells[cell];
    return proxy->shares.tallies[cell].votes == 0
               ? 0
               : holder->cost_bytes + holder->queued_bytes +
                     (1024ULL * proxy->claims.kibibytes[CLAIM_CLIENT][cell]);
}

// Returns the cell with the most memory, or HOLDER_NONE.
static uint32_t find_heaviest(const struct proxy *proxy)
{
    uint32_t heaviest = HOLDER_NONE;
    for (uint32_t cell = 0; cell < HOLDER_CELLS; cell++)
        heaviest = memory_of(proxy, cell) > memory_of(proxy, heaviest) ? cell : heaviest;
    return heaviest;
}

void shares_show(struct proxy *proxy, struct proxy_page *page)
{
    take_census(proxy);
    page->count = 0;
    for (uint32_t cell; page->count < PROXY_PAGE_HOLDERS && (cell = find_heaviest(proxy));) {
        const struct holder *holder = &proxy->claims.holdings->cells[cell];
        page->holders[page->count++] =
            (struct proxy_holder){.client = proxy->shares.tallies[cell].address,
                                  .connections = holder->connections,
                                  .requests = holder->claims,
                                  .memory_bytes = memory_of(proxy, cell)};
        proxy->shares.tallies[cell].votes = 0;
    }
    if (!proxy->shares.is_short)
        shares_fini(&proxy->shares);
}

// ---- Shares

static const char *const remedies[RESOURCES] = {
    [RESOURCE_SLOTS] = "raise stream.connections",
    [RESOURCE_DESCRIPTORS] = DESCRIPTORS_REMEDY,
    [RESOURCE_MEMORY] = "raise the memory limit",
};

static void warn_of_share(const struct proxy *proxy, uint32_t cell, const char *remedy)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    const struct tally *tally = &proxy->shares.tallies[cell];
    char client[IP_TEXT_SIZE];
    if (tally->votes > 0)
        log_limited(&limit, LOG_WARNING,
                    "a client has its share; its new connections and requests are refused",
                    LOG_STRING("client", ip_format(&tally->address, client)),
                    LOG_STRING("remedy", remedy));
}

// Idle connections count as free. A request or a tunnel counts as one more slot and descriptor, as
// far as the worker uses that many.
static void judge_clients(struct proxy *proxy)
{
    struct shares *shares = &proxy->shares;
    struct room rooms[RESOURCES];
    const uint64_t idle[RESOURCES] = {shares->idle, shares->idle_sockets, shares->idle_bytes};
    uint64_t greedy[RESOURCES] = {0};
    const uint64_t now_ns = transport_now_ns(proxy->transport);
    const bool is_strict = now_ns < process.strict_until_ns;
    for (enum resource resource = 0; resource < RESOURCES; resource++) {
        rooms[resource] = transport_room(proxy->transport, resource);
        rooms[resource].used -= idle[resource];
        rooms[resource].for_clients +=
            resource == RESOURCE_DESCRIPTORS
                ? publish(&process.idle, &shares->published_idle, shares->idle_sockets)
                : (int64_t)idle[resource];
    }
    for (uint32_t cell = HOLDER_NONE + 1; cell < HOLDER_CELLS; cell++) {
        struct holder *holder = &proxy->claims.holdings->cells[cell];
        struct tally *tally = &shares->tallies[cell];
        const uint32_t count = holder->connections - tally->idle + holder->claims;
        const uint64_t held[RESOURCES] = {
            min_u64(count, rooms[RESOURCE_SLOTS].used),
            publish(&process.cells[cell].held, &shares->published[cell].held,
                    (uint32_t)min_u64(count, rooms[RESOURCE_DESCRIPTORS].used)),
            holder->cost_bytes - tally->idle_bytes};
        const uint32_t all_young =
            publish(&process.cells[cell].young, &shares->published[cell].young, tally->young);
        holder->is_greedy = false;
        for (enum resource resource = 0; resource < RESOURCES; resource++) {
            const bool is_load = resource == RESOURCE_DESCRIPTORS
                                     ? (uint64_t)all_young * YOUNG_PART >= held[resource]
                                     : tally->young * YOUNG_PART >= count;
            if (!holder_exceeds_share(held[resource], rooms[resource].for_clients,
                                      rooms[resource].total))
                continue;
            if (is_load && !is_strict) {
                shares->has_busy = tally->is_busy = true;
                continue;
            }
            if (is_strict)
                process.strict_until_ns = now_ns + STRICT_NS;
            holder->is_greedy = true;
            greedy[resource] += held[resource];
            warn_of_share(proxy, cell, remedies[resource]);
        }
        if (!holder->is_greedy && holder_is_refused(proxy->claims.holdings, (uint16_t)cell))
            warn_of_share(proxy, cell, "raise stream.memory, or the memory limit");
    }
    for (enum resource resource = 0; resource < RESOURCES; resource++)
        transport_set_greedy(proxy->transport, resource, greedy[resource]);
    const uint32_t heaviest = find_heaviest(proxy);
    proxy->claims.heaviest[0] = '\0';
    if (heaviest != HOLDER_NONE)
        ip_format(&shares->tallies[heaviest].address, proxy->claims.heaviest);
}

static void end_sleep(struct timer *timer, uint64_t now_ns, void *context)
{
}

static void end_shortage(struct proxy *proxy)
{
    for (uint32_t cell = 0; cell < HOLDER_CELLS; cell++)
        proxy->claims.holdings->cells[cell].is_greedy = false;
    for (enum resource resource = 0; resource < RESOURCES; resource++)
        transport_set_greedy(proxy->transport, resource, 0);
    proxy->claims.heaviest[0] = '\0';
    proxy->shares.has_busy = false;
    shares_fini(&proxy->shares);
}

// A shortage of `stream.memory` needs the census only to name its cause.
static void review_room(struct proxy *proxy)
{
    struct shares *shares = &proxy->shares;
    const uint64_t now_ns = transport_now_ns(proxy->transport);
    const bool was_short = shares->is_short;
    shares->is_short = memory_is_short(proxy->claims.usage);
    for (enum resource resource = 0; resource < RESOURCES; resource++) {
        const struct room room = transport_room(proxy->transport, resource);
        shares->is_short |= room.for_clients <= (int64_t)room.total / SHORT_PART;
    }
    shares->next_ns = now_ns + INTERVAL_NS;
    if (was_short && !shares->is_short)
        end_shortage(proxy);
    if (!shares->is_short)
        return;
    const uint64_t began_ns = clock_monotonic_ns();
    take_census(proxy);
    judge_clients(proxy);
    // An HTTP/3 client cannot wait, so its room is made before it comes. An evicted one needs a
    // moment to go.
    if (now_ns >= shares->evicted_ns + INTERVAL_NS && transport_owes_socketless(proxy->transport))
        proxy->claims.holdings->clients_wait = true;
    const uint64_t rest_ns = CENSUS_PART * (clock_monotonic_ns() - began_ns);
    shares->next_ns = now_ns + min_u64(max_u64(rest_ns, INTERVAL_NS), INTERVAL_MAX_NS);
    timer_cancel(transport_timers(proxy->transport), &shares->timer);
    timer_init(&shares->timer, end_sleep);
    timer_start(transport_timers(proxy->transport), &shares->timer, shares->next_ns);
}

uint16_t shares_cell(const struct proxy_listener *listener, const struct ip_address *address)
{
    return trust_is_proxy(listener->config, address) ||
                   proxy_listener_expects_header(listener->config, address)
               ? HOLDER_NONE
               : holder_cell(listener->proxy->claims.secret, address);
}

bool shares_refuse(struct proxy_listener *listener, uint16_t cell)
{
    const bool refuses = holder_is_refused(listener->proxy->claims.holdings, cell);
    stats_add(&listener->counts->refused, refuses);
    return refuses;
}

void shares_note_wait(struct proxy *proxy, struct connection *connection, uint16_t cell)
{
    const struct shares *shares = &proxy->shares;
    if (shares->has_busy && !shares->tallies[cell].is_busy &&
        connection_age_ms(connection) >= WAIT_MAX_MS)
        process.strict_until_ns = transport_now_ns(proxy->transport) + STRICT_NS;
}

// A burst of requests takes the slots faster than a census could follow.
bool shares_admit_request(struct proxy *proxy, const struct ip_address *address)
{
    const struct room room = transport_room(proxy->transport, RESOURCE_SLOTS);
    const int64_t free_requests = (int64_t)proxy->requests_max - proxy->requests;
    const int64_t free_slots = (int64_t)room.total - (int64_t)room.used;
    const uint32_t held =
        proxy->claims.holdings->cells[holder_cell(proxy->claims.secret, address)].claims;
    return free_requests >= 0 && !holder_exceeds_share(MIN(held, proxy->requests),
                                                       MIN(free_requests, free_slots), room.total);
}

// ---- Idle connections

static int by_turn(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->weight != b->weight)
        return a->weight < b->weight ? -1 : 1;
    return (a->idle_ms > b->idle_ms) - (a->idle_ms < b->idle_ms);
}

static void sort_candidates(struct proxy *proxy, bool by_memory)
{
    struct shares *shares = &proxy->shares;
    for (uint32_t i = 0; i < shares->candidate_count; i++) {
        struct candidate *candidate = &shares->candidates[i];
        const struct holder *holder = &proxy->claims.holdings->cells[candidate->cell];
        candidate->weight = candidate->cell == HOLDER_NONE ? 0
                            : by_memory                    ? holder->cost_bytes
                                                           : holder->connections;
    }
    qsort(shares->candidates, shares->candidate_count, sizeof(*shares->candidates), by_turn);
    shares->is_sorted = true;
}

static void evict(struct client *client)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    char address[IP_TEXT_SIZE];
    log_limited(&limit, LOG_WARNING, "idle connections are closed to make room for new clients",
                LOG_STRING("listener", client->listener->config->name),
                LOG_STRING("client", ip_format(&client->origin.address, address)));
    const struct generation *generation = client->listener->generation;
    const uint32_t slot =
        generation->placement->slots[LEDGER_LISTENER][proxy_listener_index(client->listener)];
    stats_add(&generation->counters->listener_evicted[slot], 1);
    if (client->connection)
        connection_skip_linger(client->connection);
    codec_of(client)->evict(client);
}

// Returns true if it has closed a connection.
static bool evict_batch(struct proxy *proxy, bool lacks_memory, bool needs_sockets)
{
    struct shares *shares = &proxy->shares;
    const uint32_t batch = 1 + MIN(proxy->clients.used / BATCH_PART, BATCH_MAX - 1);
    uint32_t count = 0;
    if (!shares->is_sorted && shares->candidate_count > 0)
        sort_candidates(proxy, lacks_memory);
    while (count < batch && shares->candidate_count > 0) {
        const uint32_t number = shares->candidates[--shares->candidate_count].number;
        struct client *client =
            number <= proxy->clients.touched ? pool_at(&proxy->clients, number) : NULL;
        if (!client || (needs_sockets && !client->connection) || !is_idle(client, true))
            continue;
        evict(client);
        shares->evicted_ns = transport_now_ns(proxy->transport);
        count++;
    }
    return count > 0;
}

// Another worker may have idle connections, or a part of what a greedy client holds.
static void appeal(struct proxy *proxy)
{
    const uint64_t now_ns = transport_now_ns(proxy->transport);
    if (!proxy->spread || now_ns < process.appealed_ns + DESCRIPTORS_RETRY_NS)
        return;
    process.appealed_ns = now_ns;
    proxy->shares.appeals = ++process.appeals;
    spread_wake_others(proxy->spread);
}

// Connections grow after their admission, so memory can also run out without a new client.
static bool make_room(struct proxy *proxy)
{
    struct holdings *holdings = proxy->claims.holdings;
    const bool waits = holdings->clients_wait;
    const bool lacks_memory = holdings->cost_bytes > holdings->limit_bytes ||
                              (waits && transport_lacks(proxy->transport, RESOURCE_MEMORY));
    const bool lacks_own =
        lacks_memory || (waits && transport_lacks(proxy->transport, RESOURCE_SLOTS));
    const bool lacks_descriptors = (waits || proxy->shares.appeals != process.appeals) &&
                                   transport_lacks(proxy->transport, RESOURCE_DESCRIPTORS);
    holdings->clients_wait = false;
    proxy->shares.appeals = process.appeals;
    if ((lacks_own || lacks_descriptors) && evict_batch(proxy, lacks_memory, !lacks_own))
        return true;
    if (waits && lacks_descriptors)
        appeal(proxy);
    return false;
}

bool shares_poll(struct proxy *proxy)
{
    const struct holdings *holdings = proxy->claims.holdings;
    if (transport_now_ns(proxy->transport) >= proxy->shares.next_ns)
        review_room(proxy);
    return proxy->shares.is_short &&
           (holdings->clients_wait || holdings->cost_bytes > holdings->limit_bytes ||
            proxy->shares.appeals != process.appeals) &&
           make_room(proxy);
}
