#include "tests/controlplane/network.h"

#include <stdlib.h>

struct packet {
    struct packet *next;
    uint64_t due_ms;
    struct span message;
};

void network_init(struct network *network, struct random *random)
{
    *network = (struct network){.random = random, .delay_ms_max = 10};
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++)
        for (uint32_t j = 0; j < NETWORK_MEMBERS; j++)
            network->ways[i][j].end = &network->ways[i][j].begin;
}

void network_fini(struct network *network)
{
    for (uint32_t i = 1; i <= NETWORK_MEMBERS; i++)
        for (uint32_t j = 1; j <= NETWORK_MEMBERS; j++)
            network_break(network, i, j);
}

// Returns NULL if the message is lost.
static struct packet *make_packet(struct network *network, uint64_t from, uint64_t to,
                                  struct span message, uint64_t now_ms)
{
    if (network->ways[from - 1][to - 1].is_cut ||
        (network->loss && random_below(network->random, network->loss) == 0))
        return NULL;
    struct packet *packet = malloc(sizeof(*packet));
    uint8_t *copy = malloc(message.size);
    memcpy(copy, message.data, message.size);
    uint64_t due_ms = now_ms + random_below(network->random, network->delay_ms_max + 1u);
    *packet = (struct packet){.due_ms = due_ms, .message = span_of(copy, message.size)};
    return packet;
}

void network_send_express(struct network *network, uint64_t from, uint64_t to, struct span message,
                          uint64_t now_ms)
{
    struct packet *packet = make_packet(network, from, to, message, now_ms);
    if (!packet)
        return;
    packet->next = network->express[from - 1][to - 1];
    network->express[from - 1][to - 1] = packet;
}

void network_send(struct network *network, uint64_t from, uint64_t to, struct span message,
                  uint64_t now_ms)
{
    struct packet *packet = make_packet(network, from, to, message, now_ms);
    if (!packet)
        return;
    if (packet->due_ms < network->ways[from - 1][to - 1].last_ms)
        packet->due_ms = network->ways[from - 1][to - 1].last_ms;
    if (network->bytes_per_ms)
        packet->due_ms += message.size / network->bytes_per_ms;
    network->ways[from - 1][to - 1].last_ms = packet->due_ms;
    *network->ways[from - 1][to - 1].end = packet;
    network->ways[from - 1][to - 1].end = &packet->next;
}

struct span network_take(struct network *network, uint64_t from, uint64_t to, uint64_t now_ms)
{
    struct packet **link = &network->express[from - 1][to - 1];
    while (*link && (*link)->due_ms > now_ms)
        link = &(*link)->next;
    if (!*link)
        link = &network->ways[from - 1][to - 1].begin;
    struct packet *packet = *link;
    if (!packet || packet->due_ms > now_ms)
        return (struct span){0};
    struct span message = packet->message;
    *link = packet->next;
    if (!network->ways[from - 1][to - 1].begin)
        network->ways[from - 1][to - 1].end = &network->ways[from - 1][to - 1].begin;
    free(packet);
    return message;
}

void network_break(struct network *network, uint64_t from, uint64_t to)
{
    for (;;) {
        struct span message = network_take(network, from, to, UINT64_MAX);
        if (!message.data)
            break;
        free((void *)(uintptr_t)message.data);
    }
    network->ways[from - 1][to - 1].last_ms = 0;
}

static void cut(struct network *network, uint64_t from, uint64_t to)
{
    network->ways[from - 1][to - 1].is_cut = true;
    if (random_below(network->random, 2))
        network_break(network, from, to);
}

void network_split(struct network *network, uint64_t side)
{
    if (random_below(network->random, 3) == 0) {
        cut(network, 1 + random_below(network->random, NETWORK_MEMBERS),
            1 + random_below(network->random, NETWORK_MEMBERS));
        return;
    }
    for (uint32_t i = 1; i <= NETWORK_MEMBERS; i++)
        for (uint32_t j = 1; j <= NETWORK_MEMBERS; j++)
            if ((side >> i & 1) != (side >> j & 1))
                cut(network, i, j);
}

void network_heal(struct network *network)
{
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++)
        for (uint32_t j = 0; j < NETWORK_MEMBERS; j++)
            network->ways[i][j].is_cut = false;
}
