// copy-loop PORT ORIGIN: what comes on a connection to PORT of 127.0.0.1 goes out on one of its own
// to ORIGIN, another port there, and back. It understands nothing of what it carries: the least
// that a proxy in user space can take, and so what bench/macro/http measures the others by.
#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/ring/ring.h"

#define BUFFERS 256u
// Not a power of two: their beginnings would share a few lines of the caches.
#define BUFFER_BYTES (64u * 1024 + 320)
#define NONE         BUFFERS

#define GATHER_MAX 16u
#define GATHER_NS  50000u

// One of the two sockets of a connection. The numbers are of buffers.
struct side {
    struct ring_operation receiving, sending;
    struct side *other;
    int fd;
    uint32_t first, last; // to be sent, the first of them under way; NONE: nothing
    bool receives;        // `receiving` is the kernel's
    bool ended;           // nothing more comes
    struct side *next_starved;
};

struct pair {
    struct side client, origin;
    struct ring_operation connecting;
};

static struct ring *ring;
static struct ring_buffers *buffers;
static uint8_t *memory;
static uint32_t sizes[BUFFERS], next[BUFFERS];
static struct side *starved; // for which there was no buffer
static struct sockaddr_in origin;
static volatile sig_atomic_t stopped;

static void give_buffer(uint32_t number)
{
    ring_buffers_give(buffers, number, memory + (size_t)number * BUFFER_BYTES);
}

static void receive(struct side *side)
{
    side->receives = true;
    ring_receive(ring, side->fd, buffers, RING_RECEIVE_MULTISHOT, &side->receiving);
}

static void send_first(struct side *side)
{
    ring_send(ring, side->fd, memory + (size_t)side->first * BUFFER_BYTES, sizes[side->first],
              &side->sending);
}

// A side passes its peer's end on behind all that came before. With both ends the pair is done.
static void finish(struct side *side)
{
    if (!side->other->ended || side->first != NONE)
        return;
    shutdown(side->fd, SHUT_WR);
    struct side *other = side->other;
    if (!side->ended || other->first != NONE)
        return;
    close(side->fd);
    close(other->fd);
    free(side < other ? side : other); // the pair begins with the client's
}

static void sent(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct side *side = (struct side *)((uint8_t *)operation - offsetof(struct side, sending));
    uint32_t done = side->first;
    side->first = next[done];
    give_buffer(done);
    while (starved) {
        struct side *waits = starved;
        starved = waits->next_starved;
        receive(waits);
    }
    if (side->first != NONE)
        send_first(side);
    else
        finish(side);
}

static void received(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct side *side = (struct side *)((uint8_t *)operation - offsetof(struct side, receiving));
    struct side *to = side->other;
    uint32_t number = ring_flags_buffer(flags);
    side->receives = flags & RING_MORE;
    if (result > 0) {
        sizes[number] = (uint32_t)result;
        next[number] = NONE;
        if (to->first == NONE) {
            to->first = to->last = number;
            send_first(to);
        } else {
            next[to->last] = number;
            to->last = number;
        }
        if (!side->receives)
            receive(side);
    } else if (result == -ENOBUFS) {
        side->next_starved = starved;
        starved = side;
    } else {
        if (flags & RING_HAS_BUFFER)
            give_buffer(number);
        side->ended = true;
        finish(to);
    }
}

static void connected(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct pair *pair = (struct pair *)((uint8_t *)operation - offsetof(struct pair, connecting));
    receive(&pair->client);
    receive(&pair->origin);
}

static void init_side(struct side *side, struct side *other, int fd)
{
    *side = (struct side){
        .receiving = {received}, .sending = {sent}, .other = other, .fd = fd, .first = NONE};
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
}

static void accepted(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    CHECK(result >= 0 && (flags & RING_MORE));
    struct pair *pair = calloc(1, sizeof(*pair));
    CHECK(pair);
    init_side(&pair->client, &pair->origin, result);
    init_side(&pair->origin, &pair->client, socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
    pair->connecting.done = connected;
    ring_connect(ring, pair->origin.fd, (struct sockaddr *)&origin, sizeof(origin),
                 &pair->connecting);
}

static void stop(int number)
{
    stopped = 1;
    ring_wake(ring);
}

static int listen_at(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, 4096) == 0)
        return fd;
    perror("copy-loop: cannot listen");
    exit(1);
}

int main(int count, char **arguments)
{
    if (count != 3) {
        fprintf(stderr, "copy-loop PORT ORIGIN: two ports of 127.0.0.1\n");
        return 2;
    }
    char why[RING_WHY_SIZE];
    if (ring_create(&(struct ring_options){.submissions = 4096, .completions = 65536}, &ring,
                    why)) {
        fprintf(stderr, "copy-loop: %s\n", why);
        return 1;
    }
    memory = aligned_alloc(64, (size_t)BUFFERS * BUFFER_BYTES);
    CHECK(memory && !ring_buffers_create(ring, BUFFER_BYTES, BUFFERS, &buffers));
    for (uint32_t i = 0; i < BUFFERS; i++)
        give_buffer(i);
    origin = (struct sockaddr_in){.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)atoi(arguments[2])),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    signal(SIGTERM, stop);
    signal(SIGINT, stop);
    struct ring_operation accepting = {accepted};
    ring_accept(ring, listen_at((uint16_t)atoi(arguments[1])), true, &accepting);
    while (!stopped) {
        // As the stream plane does under load.
        if (ring_gather(ring, GATHER_MAX, GATHER_NS) == 0)
            ring_turn(ring, UINT64_MAX);
    }
    ring_destroy(ring);
    free(memory);
    return 0;
}
