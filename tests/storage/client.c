#include "tests/storage/client.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "storage/kafka/data/intake.h"
#include "storage/kafka/protocol/layout.h"

#define ARENA_SIZE  32768u
#define ANSWER_SIZE (8u << 20)
#define PIECES      64u
#define CORRELATION 77

struct ask {
    struct broker_exchange exchange; // first
    struct switchboard *switchboard;
    struct client *client; // NULL: it does not listen any more
    struct ask *next;      // of the same client, asked later
    struct ask *newer, **link;
    uint64_t about;
    uint8_t *bytes; // of the request; owned. NULL: they are in
    struct intake *intake;
    bool answered;
    uint32_t sum; // of the answer
    uint64_t arena[ARENA_SIZE / 8];
};

static struct intake *spare_intake;

static void free_ask(struct ask *ask)
{
    broker_end(&ask->exchange);
    *ask->link = ask->newer;
    if (ask->newer)
        ask->newer->link = ask->link;
    if (ask->intake)
        intake_destroy(ask->intake, &spare_intake);
    free(ask->bytes);
    free(ask);
}

// Puts what a writer made into one piece. Returns the bytes behind it.
static uint8_t *join_pieces(const struct kafka_writer *writer, uint8_t *to)
{
    const struct kafka_output *output = writer->output;
    for (size_t i = 0; i < output->piece_count; i++) {
        memcpy(to, output->pieces[i].iov_base, output->pieces[i].iov_len);
        to += output->pieces[i].iov_len;
    }
    size_t left = output->used - writer->piece_from;
    memcpy(to, output->bytes + writer->piece_from, left);
    return to + left;
}

static struct span write_request(const struct client *client, enum kafka_api key, int16_t version,
                                 const void *request)
{
    static uint8_t memory[ARENA_SIZE];
    struct iovec pieces[PIECES];
    const struct kafka_api_entry *api = kafka_api_find((int16_t)key);
    struct kafka_output output = {
        .bytes = memory, .room = sizeof(memory), .pieces = pieces, .piece_room = PIECES};
    struct kafka_writer writer = {
        .output = &output, .version = version, .flexible = version >= api->flexible};
    kafka_message_write(&writer, api->request(), request);
    CHECK(!output.failed);
    size_t name_size = strlen(client->name), size = 11 + name_size + output.used + writer.borrowed;
    uint8_t *bytes = malloc(size), *at = bytes;
    store_be16(at, (uint16_t)key);
    store_be16(at + 2, (uint16_t)version);
    store_be32(at + 4, CORRELATION);
    store_be16(at + 8, (uint16_t)name_size);
    at = (uint8_t *)memcpy(at + 10, client->name, name_size) + name_size;
    if (writer.flexible)
        *at++ = 0;
    return span_of(bytes, (size_t)(join_pieces(&writer, at) - bytes));
}

// Versions before these have records of an old format, or cannot say what is asked for here.
static int16_t choose_version(struct random *random, enum kafka_api key)
{
    const struct kafka_api_entry *api = kafka_api_find((int16_t)key);
    int16_t from = api->from, to = api->to;
    if (key == KAFKA_PRODUCE)
        from = 3;
    if (key == KAFKA_METADATA || key == KAFKA_LIST_OFFSETS || key == KAFKA_OFFSET_COMMIT)
        from = 1;
    if (key == KAFKA_OFFSET_FETCH)
        to = 7; // of one group
    if (key == KAFKA_FETCH)
        to = 12; // of topics by their names
    return (int16_t)(from + (int16_t)random_below(random, (uint64_t)(to - from + 1)));
}

static uint32_t sum_of(const struct kafka_output *output)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < output->piece_count; i++)
        sum = crc32c(sum, span_of(output->pieces[i].iov_base, output->pieces[i].iov_len));
    return sum;
}

static void hear(struct client *client, const struct ask *ask)
{
    static uint8_t bytes[ANSWER_SIZE], memory[ANSWER_SIZE] __attribute__((aligned(8)));
    const struct kafka_output *output = &ask->exchange.output;
    const struct kafka_header *header = &ask->exchange.request.header;
    const struct kafka_api_entry *api = kafka_api_find((int16_t)header->api);
    struct kafka_arena arena = {memory, sizeof(memory)};
    CHECK(!output->failed);
    size_t size = 0;
    for (size_t i = 0; i < output->piece_count; size += output->pieces[i++].iov_len) {
        CHECK(output->pieces[i].iov_len <= ANSWER_SIZE - size);
        memcpy(bytes + size, output->pieces[i].iov_base, output->pieces[i].iov_len);
    }
    if (size == 0)
        return client->hear(client, header->api, ask->about,
                            (const struct kafka_produce_response *)NULL);
    struct kafka_reader reader = {
        .cursor = cursor_of(span_of(bytes, size)),
        .arena = &arena,
        .version = header->version,
        .flexible = header->version >= api->flexible,
    };
    CHECK(cursor_be32(&reader.cursor) == size - 4);
    CHECK(cursor_be32(&reader.cursor) == CORRELATION);
    if (reader.flexible && header->api != KAFKA_API_VERSIONS)
        kafka_tags_skip(&reader.cursor);
    union kafka_response answer = {.produce = kafka_message_read(&reader, api->response())};
    CHECK(answer.produce && cursor_left(&reader.cursor) == 0);
    client->hear(client, header->api, ask->about, answer);
}

static void answered(struct broker_exchange *exchange)
{
    struct ask *ask = (struct ask *)exchange;
    struct client *client = ask->client;
    ask->answered = true;
    ask->sum = sum_of(&exchange->output);
    while (client && client->first && client->first->answered) {
        ask = client->first;
        client->first = ask->next;
        client->under_way--;
        client->switchboard->answers++;
        hear(client, ask);
        ask->client = NULL;
    }
}

static void taken(struct broker_exchange *exchange)
{
    struct client *client = ((struct ask *)exchange)->client;
    if (client)
        client->waits = false;
}

static const struct broker_user user = {.taken = taken, .answered = answered};

// A large request is received in place, in reads of any size.
static struct span receive(struct ask *ask, struct span bytes)
{
    ask->bytes = (uint8_t *)(uintptr_t)bytes.data;
    if (bytes.size < INTAKE_BATCH_MIN)
        return bytes;
    ask->intake = intake_create(ask->switchboard->store, (uint32_t)bytes.size, &spare_intake);
    for (size_t at = 0, size; at < bytes.size; at += size) {
        struct iovec place = intake_place(ask->intake);
        size = 1 + (bytes.size * 31 + at) % place.iov_len;
        memcpy(place.iov_base, bytes.data + at, size);
        intake_advance(ask->intake, (uint32_t)size);
    }
    free(ask->bytes);
    ask->bytes = NULL;
    return span_of(ask->intake->bytes, bytes.size);
}

void client_ask(struct client *client, enum kafka_api api, const void *request, uint64_t about)
{
    struct switchboard *switchboard = client->switchboard;
    struct ask *ask = calloc(1, sizeof(*ask));
    CHECK(!client->waits);
    *ask = (struct ask){.exchange = {.user = &user, .client_host = span_of("here", 4)},
                        .switchboard = switchboard,
                        .client = client,
                        .newer = switchboard->asks,
                        .link = &switchboard->asks,
                        .about = about};
    if (ask->newer)
        ask->newer->link = &ask->newer;
    switchboard->asks = ask;
    if (client->first)
        client->last->next = ask;
    else
        client->first = ask;
    client->last = ask;
    client->under_way++;
    client->waits = true;
    struct span bytes =
        write_request(client, api, choose_version(switchboard->random, api), request);
    const struct span source = receive(ask, bytes);
    ask->exchange.intake = ask->intake;
    ask->exchange.arena = (struct kafka_arena){(uint8_t *)ask->arena, ARENA_SIZE};
    CHECK(!kafka_request_read(source, &ask->exchange.arena, &ask->exchange.request));
    broker_ask(switchboard->broker, &ask->exchange, *switchboard->now_ns);
}

void client_vanish(struct client *client)
{
    struct ask *ask = client->first;
    client->first = NULL;
    client->under_way = 0;
    client->waits = false;
    for (struct ask *next; ask; ask = next) {
        next = ask->next;
        ask->client = NULL;
        if (!ask->answered)
            broker_cancel(&ask->exchange);
    }
}

bool switchboard_send(struct switchboard *switchboard)
{
    struct ask *ask = switchboard->asks;
    while (ask && !(ask->answered && !ask->client))
        ask = ask->newer;
    if (!ask)
        return false;
    switchboard->changed += ask->sum != sum_of(&ask->exchange.output);
    free_ask(ask);
    return true;
}
