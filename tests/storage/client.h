// Clients of a broker in the same process. What they ask and what they are told goes through bytes,
// in one of the versions that the broker speaks, so the codec is part of what is tested. A client
// that lost its connection hears no more of what it asked; the broker ends that without it.
#pragma once

#include "base/hash/random.h"
#include "storage/kafka/broker.h"

struct client;
struct ask;

// All that goes on between a broker and its clients.
struct switchboard {
    struct broker *broker;
    struct store *store;   // borrowed, as all below
    struct random *random; //
    const uint64_t *now_ns;
    struct ask *asks; // that are not done with
    uint64_t answers; // that were heard
    uint64_t changed; // whose memory changed before they were sent
};

struct client {
    struct switchboard *switchboard;
    // An answer, borrowed for the call, to what was asked as `about`. It comes in the order in
    // which was asked. NULL: it was not to be answered. Must ask nothing.
    void (*hear)(struct client *client, enum kafka_api api, uint64_t about,
                 union kafka_response answer);
    const char *name;
    struct ask *first, *last; // that were not heard of
    uint32_t under_way;
    bool waits; // before it may ask the next thing
};

// `request` is the API's struct kafka_*_request, `about` what the client wants to hear again.
void client_ask(struct client *client, enum kafka_api api, const void *request, uint64_t about);

// The connection is lost.
void client_vanish(struct client *client);

// Sends one of the answers that wait for that, if any do: until then, the broker keeps its records.
bool switchboard_send(struct switchboard *switchboard);
