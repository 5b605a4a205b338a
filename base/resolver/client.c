#include "base/resolver/client.h"

#include <ares.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "base/os/clock.h"
#include "base/os/shortage.h"

#define TIMEOUT_MS 2000 // that a name server always gets for a reply
#define EDNS_SIZE  4096 // the most that c-ares 1.18 receives
// The head start of a transport over the next one. Its reply still counts after that.
#define HEAD_START_NS         (1000ULL * NANOSECONDS_PER_MILLISECOND)
#define BLOCKED_HEAD_START_NS (100ULL * NANOSECONDS_PER_MILLISECOND)
// At most this many recent queries await their replies, so that socket buffers do not overflow.
#define BURST_MAX 128u
#define BURST_NS  (100ULL * NANOSECONDS_PER_MILLISECOND)

enum attempt_state {
    ATTEMPT_UNSENT,
    ATTEMPT_IN_FLIGHT,
    ATTEMPT_ENDED,
};

struct attempt {
    struct dns_query *query;
    enum attempt_state state;
    uint64_t sent_ns;
};

enum query_state {
    QUERY_QUEUED,
    QUERY_RUNNING,
    QUERY_ENDED,
    QUERY_RELEASED, // freed as soon as no attempt is in flight
};

struct dns_query {
    struct dns_client *client;
    struct dns_query *next;
    enum query_state state;
    enum dns_type type;
    enum dns_transport first;
    struct attempt attempts[DNS_TRANSPORTS];
    struct dns_reply reply; // the best one so far
    bool complete;          // no better reply can arrive
    int status;             // of the last attempt that failed
    char name[];
};

struct dns_client {
    ares_channel channels[DNS_TRANSPORTS];
    bool blocked[DNS_TRANSPORTS]; // another transport has overtaken this one since its last reply
    int epoll_fd;
    struct dns_query *queries; // owned; oldest first
    struct dns_query **tail;
};

static void watch_socket(void *context, ares_socket_t fd, int readable, int writable)
{
    const struct dns_client *client = context;
    struct epoll_event event = {.events = (readable ? EPOLLIN : 0U) | (writable ? EPOLLOUT : 0U),
                                .data = {.fd = fd}};
    if (!event.events)
        epoll_ctl(client->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    else if (epoll_ctl(client->epoll_fd, EPOLL_CTL_MOD, fd, &event) != 0)
        shortage_check("add to an epoll", epoll_ctl(client->epoll_fd, EPOLL_CTL_ADD, fd, &event));
}

// c-ares doubles the timeout with each attempt. Since 1.32 it starts as low as 250 ms for a server
// that has been fast, and takes up to half off at random. No option turns that off, so the attempts
// continue until the timeout has reached twice TIMEOUT_MS, wherever it has started.
static int count_attempts(void)
{
    int version = 0, attempts = 1;
    ares_version(&version);
    for (int ms = version >= 0x012000 ? 250 : TIMEOUT_MS; ms < 2 * TIMEOUT_MS; ms *= 2)
        attempts++;
    return attempts;
}

static int open_channel(struct dns_client *client, enum dns_transport transport)
{
    static const int flags[] = {[DNS_TCP] = ARES_FLAG_USEVC,
                                [DNS_UDP_EDNS] = ARES_FLAG_IGNTC | ARES_FLAG_EDNS,
                                [DNS_UDP_PLAIN] = ARES_FLAG_IGNTC};
    struct ares_options options = {.flags = flags[transport],
                                   .ednspsz = EDNS_SIZE,
                                   .timeout = TIMEOUT_MS,
                                   .tries = count_attempts(),
                                   .sock_state_cb = watch_socket,
                                   .sock_state_cb_data = client};
    int mask = ARES_OPT_FLAGS | ARES_OPT_EDNSPSZ | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES |
               ARES_OPT_SOCK_STATE_CB;
    // The watches are the only cache.
#ifdef ARES_OPT_QUERY_CACHE
    mask |= ARES_OPT_QUERY_CACHE; // with a maximum TTL of 0
#endif
    return ares_init_options(&client->channels[transport], &options, mask);
}

int dns_client_create(int epoll_fd, struct dns_client **client)
{
    struct dns_client *created = calloc(1, sizeof(*created));
    if (!created)
        return ARES_ENOMEM;
    created->epoll_fd = epoll_fd;
    created->tail = &created->queries;
    int status = ares_library_init(ARES_LIB_INIT_ALL);
    for (enum dns_transport i = 0; i < DNS_TRANSPORTS && status == ARES_SUCCESS; i++)
        status = open_channel(created, i);
    if (status == ARES_SUCCESS)
        *client = created;
    else
        dns_client_destroy(created);
    return status;
}

static void unlink_and_free(struct dns_query **link)
{
    struct dns_query *query = *link;
    *link = query->next;
    dns_reply_fini(&query->reply);
    free(query);
}

void dns_client_destroy(struct dns_client *client)
{
    if (!client)
        return;
    for (int i = 0; i < DNS_TRANSPORTS && client->channels[i]; i++)
        ares_destroy(client->channels[i]); // calls handle_reply()
    ares_library_cleanup();
    while (client->queries)
        unlink_and_free(&client->queries);
    free(client);
}

// A channel ignores the sockets of the others.
void dns_client_process(struct dns_client *client, int fd, uint32_t events)
{
    for (int i = 0; i < DNS_TRANSPORTS; i++)
        ares_process_fd(client->channels[i], events & ~(uint32_t)EPOLLOUT ? fd : ARES_SOCKET_BAD,
                        events & EPOLLOUT ? fd : ARES_SOCKET_BAD);
}

static void handle_reply(void *context, int status, int timeouts, unsigned char *message, int size)
{
    struct attempt *attempt = context;
    struct dns_query *query = attempt->query;
    ptrdiff_t transport = attempt - query->attempts;
    attempt->state = ATTEMPT_ENDED;
    if (message)
        query->client->blocked[transport] = false;
    if (query->state != QUERY_RUNNING || query->complete)
        return;
    struct dns_reply reply = {.records = NULL};
    if (message && (status == ARES_SUCCESS || status == ARES_ENODATA || status == ARES_ENOTFOUND))
        status = dns_reply_parse(span_of(message, (size_t)size), query->type, &reply);
    if (status != ARES_SUCCESS)
        query->status = status;
    if (status != ARES_SUCCESS || (reply.truncated && reply.count < query->reply.count)) {
        dns_reply_fini(&reply);
        return;
    }
    dns_reply_fini(&query->reply);
    query->reply = reply;
    query->complete = !reply.truncated;
    for (ptrdiff_t i = 0; i < transport; i++)
        query->client->blocked[i] |= query->attempts[i].state == ATTEMPT_IN_FLIGHT;
}

// Sends the query over a transport, once. Returns the end of its head start, or 0 after its end.
static uint64_t try_transport(struct dns_query *query, enum dns_transport transport,
                              uint64_t now_ns)
{
    struct attempt *attempt = &query->attempts[transport];
    if (attempt->state == ATTEMPT_UNSENT) {
        *attempt = (struct attempt){.query = query, .state = ATTEMPT_IN_FLIGHT, .sent_ns = now_ns};
        ares_query(query->client->channels[transport], query->name, DNS_CLASS_IN, (int)query->type,
                   handle_reply, attempt);
    }
    if (attempt->state == ATTEMPT_ENDED)
        return 0;
    if (query->reply.truncated)
        return attempt->sent_ns + ((uint64_t)TIMEOUT_MS * NANOSECONDS_PER_MILLISECOND);
    return attempt->sent_ns +
           (query->client->blocked[transport] ? BLOCKED_HEAD_START_NS : HEAD_START_NS);
}

static bool is_in_flight(const struct dns_query *query)
{
    bool any = false;
    for (int i = 0; i < DNS_TRANSPORTS; i++)
        any |= query->attempts[i].state == ATTEMPT_IN_FLIGHT;
    return any;
}

static bool has_usable_reply(const struct dns_query *query)
{
    return query->complete || query->reply.count > 0;
}

// Returns the time of the query's next step.
static uint64_t advance(struct dns_query *query, uint64_t now_ns)
{
    enum dns_transport first = query->reply.truncated ? DNS_TCP : query->first;
    enum dns_transport last = query->reply.truncated ? DNS_TCP : DNS_UDP_PLAIN;
    for (enum dns_transport i = first; i <= last && !query->complete; i++) {
        uint64_t due_ns = try_transport(query, i, now_ns);
        if (now_ns < due_ns)
            return due_ns;
    }
    if (has_usable_reply(query) || !is_in_flight(query))
        query->state = QUERY_ENDED;
    return UINT64_MAX;
}

static uint64_t advance_queries(struct dns_client *client, uint64_t now_ns, bool *ended)
{
    uint64_t due_ns = UINT64_MAX;
    uint32_t burst = 0;
    for (client->tail = &client->queries; *client->tail;) {
        struct dns_query *query = *client->tail;
        if (query->state == QUERY_RELEASED && !is_in_flight(query)) {
            unlink_and_free(client->tail);
            continue;
        }
        client->tail = &query->next;
        if (query->state == QUERY_QUEUED && (burst < BURST_MAX || query->first == DNS_TCP))
            query->state = QUERY_RUNNING;
        if (query->state != QUERY_RUNNING)
            continue;
        due_ns = min_u64(due_ns, advance(query, now_ns));
        if (query->state == QUERY_ENDED)
            *ended = true;
        else
            burst += now_ns < query->attempts[query->first].sent_ns + BURST_NS;
    }
    return burst < BURST_MAX ? due_ns : min_u64(due_ns, now_ns + BURST_NS);
}

uint64_t dns_client_turn(struct dns_client *client, uint64_t now_ns, bool *ended)
{
    dns_client_process(client, ARES_SOCKET_BAD, 0); // timeouts
    uint64_t due_ns = advance_queries(client, now_ns, ended);
    for (int i = 0; i < DNS_TRANSPORTS; i++) {
        struct timeval left;
        if (ares_timeout(client->channels[i], NULL, &left))
            due_ns = min_u64(due_ns, now_ns + ((uint64_t)left.tv_sec * NANOSECONDS_PER_SECOND) +
                                         ((uint64_t)left.tv_usec * NANOSECONDS_PER_MICROSECOND));
    }
    return due_ns;
}

struct dns_query *dns_query_start(struct dns_client *client, const char *name, enum dns_type type,
                                  enum dns_transport first)
{
    size_t size = strlen(name) + 1;
    struct dns_query *query = calloc(1, sizeof(*query) + size);
    if (!query)
        return NULL;
    query->client = client;
    query->type = type;
    query->first = first;
    memcpy(query->name, name, size);
    *client->tail = query;
    client->tail = &query->next;
    return query;
}

void dns_query_release(struct dns_query **query)
{
    if (*query)
        (*query)->state = QUERY_RELEASED;
    *query = NULL;
}

bool dns_query_has_ended(const struct dns_query *query)
{
    return query->state == QUERY_ENDED;
}

const struct dns_reply *dns_query_reply(const struct dns_query *query, const char **error)
{
    if (has_usable_reply(query))
        return &query->reply;
    if (query->reply.truncated)
        *error = "the reply is too large for UDP; allow TCP to port 53";
    else if (query->status == ARES_ECONNREFUSED) // in c-ares 1.18 also for SERVFAIL and REFUSED
        *error = "name servers are unreachable or returned an error";
    else
        *error = ares_strerror(query->status);
    return NULL;
}
