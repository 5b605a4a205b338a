// Clients of bench/macro/log, on loopback: producers and consumers of Kafka's protocol, and
// publishers of JetStream's. Each connection asks, waits for its answer, and asks again. Prints
// answers, the bytes of records in them or before them, the seconds that took, and within how many
// microseconds half of the answers came, and 99 in 100. A whole transaction counts as one answer.
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes/byteorder.h"
#include "base/check.h"
#include "base/hash/crc32c.h"
#include "base/os/clock.h"
#include "base/stats/histogram.h"
#include "bench/macro/log_batch.h"
#include "storage/record/batch.h"

#define CLIENTS_MAX  1024u
#define REQUEST_ROOM 1024u // bytes, besides the records
#define FETCH_BYTES  (8u << 20)
#define HOT_BYTES    (64u << 20) // that consumers read, again and again
#define TOPIC        "load"
#define RECORDS      100u // in a batch of an idempotent or transactional producer

// Positions in a batch's header.
#define CRC_AT           17u
#define ATTRIBUTES_AT    21u
#define PRODUCER_ID_AT   43u
#define BASE_SEQUENCE_AT 53u

// The requests of such a producer, by their API keys.
enum step {
    PRODUCE = 0,
    INIT_PRODUCER_ID = 22,
    ADD_PARTITIONS = 24,
    END_TXN = 26
};

struct client {
    int fd;
    const uint8_t *request;
    uint32_t request_size;
    enum step step;
    uint8_t producer[10]; // its id and epoch, as on the wire
    uint32_t sequence;
    uint64_t asked_ns;
    uint64_t offset;   // of a consumer, from where they begin
    uint32_t sent;     // bytes of the request
    uint8_t head[128]; // of the answer
    uint32_t got;      // bytes of the answer
    uint32_t size;     // of the answer; 0: not known yet
};

struct load {
    const struct load_kind *kind;
    uint32_t batch_bytes;
    struct span batch; // of producers with an id
    bool has_transactions;
    uint8_t *request;
    uint32_t request_size;
    uint64_t from; // the offset at which consumers begin
    uint64_t answers, bytes;
    uint32_t ending; // producers whose last transaction is open; 0 during the measurement
    struct histogram latencies;
    struct client clients[CLIENTS_MAX];
};

#define UNFINISHED UINT32_MAX

// How a protocol asks, and reads what it was answered.
struct load_kind {
    const char *name;
    void (*make)(struct load *load);
    void (*ask)(struct load *load, struct client *client);      // NULL: the same each time
    uint32_t (*measure)(struct client *client);                 // 0: more has to come
    uint32_t (*read)(struct load *load, struct client *client); // bytes of records, or UNFINISHED
};

static struct load load;

static void fail(const char *why)
{
    fprintf(stderr, "log-clients: %s\n", why);
    exit(1);
}

// Its batch has a few bytes less than was asked for, which is known from then on.
static struct span make_batch(uint32_t records)
{
    struct span batch = log_batch_make(load.batch_bytes, records);
    load.batch_bytes = (uint32_t)batch.size;
    return batch;
}

static void put(const void *bytes, size_t size)
{
    memcpy(load.request + load.request_size, bytes, size);
    load.request_size += (uint32_t)size;
}

static void put16(uint16_t number)
{
    put(&(uint16_t){htobe16(number)}, 2);
}

static void put32(uint32_t number)
{
    put(&(uint32_t){htobe32(number)}, 4);
}

static void begin_request(uint16_t api, uint16_t version)
{
    load.request_size = 4;
    put16(api);
    put16(version);
    put32(1);      // correlation
    put16(0xffff); // no client id
}

static void put_topic(void)
{
    put32(1);
    put16(strlen(TOPIC));
    put(TOPIC, strlen(TOPIC));
    put32(1); // partitions:
    put32(0);
}

static void end_request(void)
{
    store_be32(load.request, load.request_size - 4);
}

// Produce, version 3.
static void make_produce(struct load *unused)
{
    struct span batch = make_batch(1);
    load.request = malloc(batch.size + REQUEST_ROOM);
    CHECK(load.request);
    begin_request(0, 3);
    put16(0xffff); // no transaction
    put16(0xffff); // acks: all
    put32(30000);
    put_topic();
    put32((uint32_t)batch.size);
    put(batch.data, batch.size);
    end_request();
}

// Fetch, version 4.
static void make_fetch(struct load *unused)
{
    make_batch(1); // as the producers' were
    load.request = malloc(REQUEST_ROOM);
    CHECK(load.request);
    begin_request(1, 4);
    put32(UINT32_MAX);
    put32(500); // ms to wait
    put32(1);
    put32(FETCH_BYTES);
    put("", 1);
    put_topic();
    put32(0);
    put32(0); // the offset: see ask_fetch()
    put32(FETCH_BYTES);
    end_request();
}

static void ask_fetch(struct load *unused, struct client *client)
{
    if (client->offset >= HOT_BYTES / load.batch_bytes)
        client->offset = 0;
    store_be32(load.request + load.request_size - 8, (uint32_t)(load.from + client->offset));
}

static uint32_t measure_kafka(struct client *client)
{
    return client->got < 4 ? 0 : load_be32(client->head) + 4;
}

// Size, correlation, topics, the name, partitions, the partition's number.
#define ERROR_AT (4 + 4 + 4 + 2 + strlen(TOPIC) + 4 + 4)

static uint32_t read_produced(struct load *unused, struct client *client)
{
    if (load_be16(client->head + ERROR_AT) != 0)
        fail("a Produce request was refused");
    return load.batch_bytes;
}

static uint32_t read_fetched(struct load *unused, struct client *client)
{
    // How long it was held up is before the rest; two offsets and no aborted transactions behind.
    const uint8_t *error = client->head + ERROR_AT + 4;
    uint32_t size = load_be32(error + 2 + 8 + 8 + 4);
    if (load_be16(error) != 0)
        fail("a Fetch request was refused");
    client->offset += size / load.batch_bytes;
    return size;
}

static void make_idempotent(struct load *unused)
{
    load.batch = make_batch(RECORDS);
    for (uint32_t i = 0; i < CLIENTS_MAX; i++)
        load.clients[i].step = INIT_PRODUCER_ID;
}

static void make_transactional(struct load *unused)
{
    make_idempotent(&load);
    load.has_transactions = true;
}

static void put_sequenced_batch(struct client *client)
{
    put32((uint32_t)load.batch.size);
    uint8_t *batch = load.request + load.request_size;
    put(load.batch.data, load.batch.size);
    store_be16(batch + ATTRIBUTES_AT, load.has_transactions ? BATCH_TRANSACTIONAL : 0);
    memcpy(batch + PRODUCER_ID_AT, client->producer, sizeof(client->producer));
    store_be32(batch + BASE_SEQUENCE_AT, client->sequence);
    store_be32(batch + CRC_AT,
               crc32c(0, span_of(batch + ATTRIBUTES_AT, load.batch.size - ATTRIBUTES_AT)));
    client->sequence += RECORDS;
}

// Each producer has its own memory for requests. The transactional id is its number.
static void ask_step(struct load *unused, struct client *client)
{
    load.request = client->request ? (uint8_t *)(uintptr_t)client->request
                                   : malloc(load.batch.size + REQUEST_ROOM);
    CHECK(load.request);
    char id[8];
    snprintf(id, sizeof(id), "%04u", (unsigned)(client - load.clients) % 10000);
    begin_request((uint16_t)client->step, client->step == PRODUCE ? 3 : 0);
    put16(load.has_transactions ? 4 : 0xffff);
    put(id, load.has_transactions ? 4 : 0);
    if (client->step == ADD_PARTITIONS || client->step == END_TXN)
        put(client->producer, sizeof(client->producer));
    if (client->step == PRODUCE)
        put16(0xffff); // acks: all
    if (client->step == PRODUCE || client->step == INIT_PRODUCER_ID)
        put32(30000); // timeout in ms
    if (client->step == PRODUCE || client->step == ADD_PARTITIONS)
        put_topic();
    if (client->step == PRODUCE)
        put_sequenced_batch(client);
    if (client->step == END_TXN)
        put("\1", 1); // commit
    end_request();
}

static uint32_t read_step(struct load *unused, struct client *client)
{
    const uint16_t concurrent_transactions = 51; // that of the previous run is being aborted
    enum step step = client->step, first = load.has_transactions ? ADD_PARTITIONS : PRODUCE;
    const uint8_t *error = client->head + (step == PRODUCE          ? ERROR_AT
                                           : step == ADD_PARTITIONS ? ERROR_AT + 4
                                                                    : 12);
    if (step == INIT_PRODUCER_ID && load_be16(error) == concurrent_transactions)
        return UNFINISHED;
    if (load_be16(error) != 0)
        fail("a request of a producer was refused");
    if (step == INIT_PRODUCER_ID)
        memcpy(client->producer, error + 2, sizeof(client->producer));
    client->step = step == ADD_PARTITIONS                     ? PRODUCE
                   : step == PRODUCE && load.has_transactions ? END_TXN
                                                              : first;
    return step != INIT_PRODUCER_ID && client->step == first ? load.batch_bytes : UNFINISHED;
}

#define PUBLISH "PUB " TOPIC " answers.%04u %u\r\n"

// A message to a subject of a stream, with the inbox to which its acknowledgement goes.
static void make_publish(struct load *unused)
{
    load.request = malloc(load.batch_bytes + REQUEST_ROOM);
    CHECK(load.request);
    load.request_size = (uint32_t)sprintf((char *)load.request, PUBLISH, 0, load.batch_bytes);
    memset(load.request + load.request_size, 'x', load.batch_bytes);
    load.request_size += load.batch_bytes;
    put("\r\n", 2);
}

static void ask_publish(struct load *unused, struct client *client)
{
    char inbox[5];
    snprintf(inbox, sizeof(inbox), "%04u", (unsigned)(client - load.clients) % 10000);
    memcpy(load.request + strlen("PUB " TOPIC " answers."), inbox, 4);
}

// MSG INBOX 1 SIZE, and an object of that size, each with an end of its line.
static uint32_t measure_line(struct client *client)
{
    static const char ping[] = "PING\r\n"; // once, soon; its answer has minutes
    const char *head = (const char *)client->head;
    if (client->got >= strlen(ping) && memcmp(head, ping, strlen(ping)) == 0) {
        client->got -= (uint32_t)strlen(ping);
        memmove(client->head, client->head + strlen(ping), client->got);
    }
    const char *end = memchr(head, '\n', client->got);
    unsigned size;
    if (!end)
        return 0;
    if (sscanf(head, "MSG answers.%*u 1 %u", &size) != 1)
        fail("JetStream sent something other than an acknowledgement");
    return (uint32_t)(end + 1 - head) + size + 2;
}

static uint32_t read_published(struct load *unused, struct client *client)
{
    if (!memmem(client->head, client->got, "\"stream\"", 8) ||
        memmem(client->head, client->got, "\"error\"", 7))
        fail("JetStream rejected a message");
    return load.batch_bytes;
}

static const struct load_kind kinds[] = {
    {"produce", make_produce, NULL, measure_kafka, read_produced},
    {"idempotent", make_idempotent, ask_step, measure_kafka, read_step},
    {"transactional", make_transactional, ask_step, measure_kafka, read_step},
    {"consume", make_fetch, ask_fetch, measure_kafka, read_fetched},
    {"publish", make_publish, ask_publish, measure_line, read_published},
};

static void go_on_asking(struct client *client)
{
    while (client->sent < client->request_size) {
        ssize_t sent = send(client->fd, client->request + client->sent,
                            client->request_size - client->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0)
            return;
        client->sent += (uint32_t)sent;
    }
}

static void ask(struct client *client)
{
    client->sent = client->got = client->size = 0;
    if (load.kind->ask)
        load.kind->ask(&load, client);
    client->request = load.request;
    client->request_size = load.request_size;
    go_on_asking(client);
}

// What is behind the answer's head is thrown away by the kernel: no copy of it is measured.
static bool hear(struct client *client)
{
    bool heads = client->got < sizeof(client->head);
    uint32_t left = heads          ? (uint32_t)sizeof(client->head) - client->got
                    : client->size ? client->size - client->got
                                   : 0;
    ssize_t got = recv(client->fd, heads ? client->head + client->got : NULL, left,
                       MSG_DONTWAIT | (heads ? 0 : MSG_TRUNC));
    if (got == 0 || (got < 0 && errno == ECONNRESET)) {
        // The exercise `durability` reads this number.
        fprintf(stderr, "log-clients: the server closed a connection after %lu responses\n",
                load.answers);
        exit(1);
    }
    if (got < 0)
        return false;
    client->got += (uint32_t)got;
    if (!client->size)
        client->size = load.kind->measure(client);
    if (!client->size || client->got < client->size)
        return true;
    uint32_t bytes = load.kind->read(&load, client);
    if (bytes != UNFINISHED && load.ending > 0) {
        load.ending--;
        return false;
    }
    if (bytes != UNFINISHED) {
        uint64_t took_ns = clock_monotonic_ns() - client->asked_ns;
        load.latencies.sum_ns += took_ns;
        load.latencies.buckets[histogram_bucket(took_ns)]++;
        load.bytes += bytes;
        load.answers++;
        client->asked_ns += took_ns;
    }
    ask(client);
    return false;
}

static void poll_clients(int epoll)
{
    struct epoll_event events[64];
    int ready = epoll_wait(epoll, events, 64, 100);
    for (int i = 0; i < ready; i++) {
        go_on_asking(events[i].data.ptr);
        while (hear(events[i].data.ptr))
            ;
    }
}

static int connect_to(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
        fail("cannot connect to the server");
    return fd;
}

// JetStream greets, and sends acknowledgements to who asked for them.
static void greet_nats(const struct client *client)
{
    char hello[128], said[8192];
    int fd = client->fd;
    snprintf(hello, sizeof(hello), "CONNECT {\"verbose\":false}\r\nSUB answers.%04u 1\r\nPING\r\n",
             (unsigned)(client - load.clients));
    size_t got = 0;
    CHECK(send(fd, hello, strlen(hello), 0) == (ssize_t)strlen(hello));
    do {
        ssize_t more = recv(fd, said + got, sizeof(said) - got, 0);
        if (more <= 0)
            fail("no greeting from JetStream");
        got += (size_t)more;
    } while (!memmem(said, got, "PONG\r\n", 6));
}

int main(int argc, char **argv)
{
    if (argc != 6 && argc != 7)
        fail("usage: log-clients PORT produce|idempotent|transactional|consume|publish BYTES "
             "CONNECTIONS SECONDS [OFFSET]");
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcmp(kinds[i].name, argv[2]) == 0)
            load.kind = &kinds[i];
    }
    uint32_t count = (uint32_t)strtoul(argv[4], NULL, 10);
    load.batch_bytes = (uint32_t)strtoul(argv[3], NULL, 10);
    if (!load.kind || count == 0 || count > CLIENTS_MAX || load.batch_bytes < 200)
        fail("unknown load");
    load.from = argc == 7 ? strtoull(argv[6], NULL, 10) : 0;
    load.kind->make(&load);
    int epoll = epoll_create1(0);
    for (uint32_t i = 0; i < count; i++) {
        struct client *client = &load.clients[i];
        client->fd = connect_to((uint16_t)strtoul(argv[1], NULL, 10));
        if (load.kind->make == make_publish)
            greet_nats(client);
        struct epoll_event wanted = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = client};
        CHECK(epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &wanted) == 0);
    }
    uint64_t begun = clock_monotonic_ns(), now,
             until = begun + strtoull(argv[5], NULL, 10) * NANOSECONDS_PER_SECOND;
    for (uint32_t i = 0; i < count; i++) {
        load.clients[i].asked_ns = clock_monotonic_ns();
        ask(&load.clients[i]);
    }
    while ((now = clock_monotonic_ns()) < until)
        poll_clients(epoll);
    // An open transaction would hold back retention, and the next load would fill the log.
    for (load.ending = load.has_transactions ? count : 0; load.ending > 0;)
        poll_clients(epoll);
    printf("%lu %lu %.3f %lu %lu\n", load.answers, load.bytes,
           (double)(now - begun) / NANOSECONDS_PER_SECOND,
           histogram_quantile_ns(&load.latencies, 0.5) / 1000,
           histogram_quantile_ns(&load.latencies, 0.99) / 1000);
    return 0;
}
