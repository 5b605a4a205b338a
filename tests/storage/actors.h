// Who uses a broker: producers, consumers, members of a consumer group, and an administrator. Each
// does what real ones do, one thing at a time and by chance, and has a witness check what it is
// told.
#pragma once

#include <string.h>

#include "tests/storage/client.h"
#include "tests/storage/witness.h"

// Topics, by number.
enum {
    TOPIC_SAFE,  // survives all, and is there for ever
    TOPIC_QUICK, // survives the end of the broker
    TOPIC_LOOSE, // need not survive anything
    TOPIC_SHORT, // forgets what is old
    TOPIC_BRIEF, // is deleted and made again
};

struct actor {
    struct client client; // first
    struct witness *witness;
    struct random *random;
    void (*act)(struct actor *actor);
};

static inline struct span text(const char *string)
{
    return span_of(string, strlen(string));
}

static inline bool one_in(struct actor *actor, uint64_t bound)
{
    return random_below(actor->random, bound) == 0;
}

static inline struct topic_known *topic_of(const struct actor *actor, uint32_t topic)
{
    return &actor->witness->topics[topic];
}

// An answer has an error: accuses, unless the disk or what was done with the topic explains it.
void actor_check(struct actor *actor, enum kafka_api api, uint32_t topic, int16_t error);

#define WINDOW 5u // batches under way

struct outgoing {
    uint8_t *bytes; // owned
    uint32_t size, number, partition;
    bool is_retry;
};

struct producer {
    struct actor actor; // first
    uint32_t topic, partition;
    uint32_t more_partitions; // after `partition`
    int16_t acks;
    enum {
        NOT_IDEMPOTENT,
        LIBRDKAFKA,
        JAVA
    } kind;
    int64_t id; // -1: it has none yet
    struct numbering {
        int32_t sequence;
        int16_t epoch;
        bool needs_bump;
    } numberings[WITNESS_PARTITIONS];
    struct outgoing window[WINDOW]; // the oldest first
    uint32_t count, asked;
    bool drains; // it waits for all responses, and then retries
};

struct consumer {
    struct actor actor; // first
    uint32_t topic;
    bool is_lost; // it does not know where it is
    bool found;   // the last answer had what was asked for
    int64_t begins[WITNESS_PARTITIONS], offsets[WITNESS_PARTITIONS], ends[WITNESS_PARTITIONS];
};

struct member {
    struct actor actor; // first
    enum {
        MEMBER_AWAY,
        MEMBER_JOINED,
        MEMBER_WORKS
    } state;
    int32_t generation;
    char id[WITNESS_NAME];
    char members[8][WITNESS_NAME]; // whom it leads
    uint32_t member_count;
    uint8_t partitions[WITNESS_PARTITIONS];
    uint32_t partition_count;
    bool found;
};

struct administrator {
    struct actor actor; // first
    bool found;
};

// Keeps how far topic "brief" was read, without being in a group.
struct clerk {
    struct actor actor; // first
    bool found;
};

#define PRODUCERS 9u
#define CONSUMERS 5u
#define MEMBERS   3u
#define ACTORS    (PRODUCERS + CONSUMERS + MEMBERS + 2)

struct cast {
    struct producer producers[PRODUCERS];
    struct consumer consumers[CONSUMERS]; // one a topic
    struct member members[MEMBERS];
    struct administrator administrator;
    struct clerk clerk;
    struct actor *all[ACTORS];
};

// producer.c, consumer.c, member.c, administrator.c, clerk.c
void producer_act(struct actor *actor);
void consumer_act(struct actor *actor);
void member_act(struct actor *actor);
void administrator_act(struct actor *actor);
void clerk_act(struct actor *actor);
void producer_hear(struct client *client, enum kafka_api api, uint64_t about,
                   union kafka_response answer);
void consumer_hear(struct client *client, enum kafka_api api, uint64_t about,
                   union kafka_response answer);
void member_hear(struct client *client, enum kafka_api api, uint64_t about,
                 union kafka_response answer);
void administrator_hear(struct client *client, enum kafka_api api, uint64_t about,
                        union kafka_response answer);
void clerk_hear(struct client *client, enum kafka_api api, uint64_t about,
                union kafka_response answer);
void producer_vanish(struct producer *producer);

void cast_init(struct cast *cast, struct switchboard *switchboard, struct witness *witness);
void cast_fini(struct cast *cast);

// All connections are lost.
void cast_vanish(struct cast *cast);

// Single questions, for who waits for their answers; `found` says that they were good ones.
void consumer_seek(struct consumer *consumer);
void consumer_fetch(struct consumer *consumer, int32_t patience_ms);
void member_ask_offsets(struct member *member);
void clerk_ask_offset(struct clerk *clerk);
void administrator_ask_topics(struct administrator *administrator);
void administrator_ask_setting(struct administrator *administrator);
void administrator_create(struct administrator *administrator, uint32_t topic);
