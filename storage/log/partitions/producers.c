#include "storage/log/partitions/producers.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "storage/record/batch.h"

// A client that sends this many later batches without retrying a refused one has given it up. It
// must then learn of the gap, so that it starts a new epoch.
#define DEFERRALS_MAX 16u

// The consecutive batches, from the expected one on, that a producer was told to retry.
struct retries {
    uint32_t end; // the sequence after them
    int16_t epoch;
    uint16_t deferrals_left;
};

struct slot {
    struct producer producer; // first
    struct retries retries;
    uint32_t older, newer;   // by when they were heard of
    uint32_t next;           // of the same bucket, or free
    uint32_t before, behind; // of the same partition
};

struct producers {
    uint32_t room, free;
    uint32_t oldest, newest;
    uint32_t *buckets;    // owned, as many as slots
    uint32_t *partitions; // the first of each; owned
    struct slot slots[];
};

enum error producers_create(uint32_t room, uint32_t partitions, struct producers **producers)
{
    struct producers *made = calloc(1, sizeof(*made) + room * sizeof(struct slot));
    if (!made)
        return ERROR_NO_MEMORY;
    *made = (struct producers){
        .room = room,
        .oldest = PRODUCER_NONE,
        .newest = PRODUCER_NONE,
        .buckets = malloc(room * sizeof(uint32_t)),
        .partitions = malloc(partitions * sizeof(uint32_t)),
    };
    if (!made->buckets || !made->partitions) {
        producers_destroy(made);
        return ERROR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < partitions; i++)
        made->partitions[i] = PRODUCER_NONE;
    for (uint32_t i = 0; i < room; i++) {
        made->buckets[i] = PRODUCER_NONE;
        made->slots[i].next = i + 1 < room ? i + 1 : PRODUCER_NONE;
    }
    *producers = made;
    return ERROR_NONE;
}

void producers_destroy(struct producers *producers)
{
    if (producers) {
        free(producers->buckets);
        free(producers->partitions);
    }
    free(producers);
}

// Ids are ours, one after another: no client can make them fall together.
static uint32_t *bucket_of(const struct producers *producers, uint32_t partition, int64_t id)
{
    uint64_t mixed = ((uint64_t)id * UINT64_C(0x9e3779b97f4a7c15)) ^ partition * 0x85ebca6bu;
    return &producers->buckets[(mixed >> 20) % producers->room];
}

static uint32_t find(const struct producers *producers, uint32_t partition, int64_t id)
{
    uint32_t at = *bucket_of(producers, partition, id);
    while (at != PRODUCER_NONE && (producers->slots[at].producer.id != id ||
                                   producers->slots[at].producer.partition != partition))
        at = producers->slots[at].next;
    return at;
}

static void leave_order(struct producers *producers, uint32_t at)
{
    const struct slot *slot = &producers->slots[at];
    if (slot->older == PRODUCER_NONE)
        producers->oldest = slot->newer;
    else
        producers->slots[slot->older].newer = slot->newer;
    if (slot->newer == PRODUCER_NONE)
        producers->newest = slot->older;
    else
        producers->slots[slot->newer].older = slot->older;
}

static void become_newest(struct producers *producers, uint32_t at)
{
    struct slot *slot = &producers->slots[at];
    slot->older = producers->newest;
    slot->newer = PRODUCER_NONE;
    if (producers->newest == PRODUCER_NONE)
        producers->oldest = at;
    else
        producers->slots[producers->newest].newer = at;
    producers->newest = at;
}

static void leave_partition(struct producers *producers, uint32_t at)
{
    const struct slot *slot = &producers->slots[at];
    if (slot->before == PRODUCER_NONE)
        producers->partitions[slot->producer.partition] = slot->behind;
    else
        producers->slots[slot->before].behind = slot->behind;
    if (slot->behind != PRODUCER_NONE)
        producers->slots[slot->behind].before = slot->before;
}

static void join_partition(struct producers *producers, uint32_t at)
{
    struct slot *slot = &producers->slots[at];
    uint32_t *first = &producers->partitions[slot->producer.partition];
    slot->before = PRODUCER_NONE;
    slot->behind = *first;
    if (*first != PRODUCER_NONE)
        producers->slots[*first].before = at;
    *first = at;
}

static void forget(struct producers *producers, uint32_t at)
{
    struct slot *slot = &producers->slots[at];
    uint32_t *link = bucket_of(producers, slot->producer.partition, slot->producer.id);
    while (*link != at)
        link = &producers->slots[*link].next;
    *link = slot->next;
    leave_order(producers, at);
    leave_partition(producers, at);
    slot->next = producers->free;
    producers->free = at;
}

static struct producer *make(struct producers *producers, uint32_t partition, int64_t id)
{
    if (producers->free == PRODUCER_NONE)
        forget(producers, producers->oldest);
    uint32_t at = producers->free, *bucket = bucket_of(producers, partition, id);
    struct slot *slot = &producers->slots[at];
    producers->free = slot->next;
    slot->producer = (struct producer){.id = id, .partition = partition};
    slot->retries = (struct retries){0};
    slot->next = *bucket;
    *bucket = at;
    become_newest(producers, at);
    join_partition(producers, at);
    return &slot->producer;
}

// Sequences go round within the positive numbers.
static int32_t sequence_after(int32_t sequence, int32_t records)
{
    return (int32_t)(((int64_t)sequence + records) % ((int64_t)INT32_MAX + 1));
}

static int32_t next_sequence(const struct producer *producer)
{
    uint32_t last = producer->count - 1u;
    return sequence_after(producer->batches[last].sequence, producer->batches[last].records);
}

// Returns the producer if what is known of it decides about this batch, or NULL. A refused batch
// holds back only the later batches of its epoch.
static const struct producer *find_decisive(const struct producers *producers, uint32_t partition,
                                            int64_t id, int16_t epoch, int32_t sequence)
{
    uint32_t at = find(producers, partition, id);
    if (at == PRODUCER_NONE)
        return NULL;
    const struct producer *known = &producers->slots[at].producer;
    bool was_only_refused = known->count == 1 && known->batches[0].records == 0;
    return was_only_refused && (epoch != known->epoch || sequence < next_sequence(known)) ? NULL
                                                                                          : known;
}

// Returns how far a sequence is ahead of the one that is expected in this epoch.
static uint32_t distance_ahead(const struct producer *known, int16_t epoch, uint32_t sequence)
{
    return (sequence - (epoch == known->epoch ? (uint32_t)next_sequence(known) : 0)) & INT32_MAX;
}

// Returns true if the producer was told to retry all that is missing before the sequence.
static bool follows_retries(const struct producer *known, int16_t epoch, uint32_t sequence)
{
    const struct retries *retries = &((const struct slot *)known)->retries;
    uint32_t missing = distance_ahead(known, epoch, retries->end);
    return retries->deferrals_left > 0 && retries->epoch == epoch && missing <= INT32_MAX / 2 &&
           distance_ahead(known, epoch, sequence) <= missing;
}

enum producer_verdict producers_judge(const struct producers *producers, uint32_t partition,
                                      int64_t id, int16_t epoch, int32_t sequence, int32_t records,
                                      uint64_t *offset)
{
    const struct producer *known = find_decisive(producers, partition, id, epoch, sequence);
    if (!known)
        return PRODUCER_GOES_ON;
    if (epoch < known->epoch)
        return PRODUCER_FENCED;
    for (uint32_t i = 0; epoch == known->epoch && i < known->count; i++)
        if (known->batches[i].sequence == sequence && known->batches[i].records == records) {
            *offset = known->batches[i].first_offset;
            return PRODUCER_REPEATS;
        }
    if (distance_ahead(known, epoch, (uint32_t)sequence) == 0)
        return PRODUCER_GOES_ON;
    return follows_retries(known, epoch, (uint32_t)sequence) ? PRODUCER_DEFERRED : PRODUCER_GAP;
}

void producers_note(struct producers *producers, uint32_t partition, int64_t id, int16_t epoch,
                    int32_t sequence, int32_t records, uint64_t offset)
{
    uint32_t at = find(producers, partition, id);
    struct producer *producer;
    if (at == PRODUCER_NONE)
        producer = make(producers, partition, id);
    else {
        producer = &producers->slots[at].producer;
        leave_order(producers, at);
        become_newest(producers, at);
    }
    if (producer->epoch != epoch)
        producer->count = 0;
    producer->epoch = epoch;
    if (producer->count == PRODUCER_BATCHES)
        memmove(producer->batches, producer->batches + 1,
                --producer->count * sizeof(producer->batches[0]));
    uint32_t last = producer->count++;
    producer->batches[last].first_offset = offset;
    producer->batches[last].sequence = sequence;
    producer->batches[last].records = records;
}

bool producers_describe_refusal(const struct producers *producers, uint32_t partition, int64_t id,
                                int16_t epoch, int32_t sequence, struct producer *producer)
{
    *producer = (struct producer){.id = id, .partition = partition, .epoch = epoch, .count = 1};
    producer->batches[0].sequence = sequence;
    return !find_decisive(producers, partition, id, epoch, sequence);
}

void producers_note_refusal(struct producers *producers, uint32_t partition,
                            const struct batch *batch, bool is_retriable)
{
    int16_t epoch = batch->producer_epoch;
    uint32_t at = find(producers, partition, batch->producer_id);
    if (at == PRODUCER_NONE || epoch < producers->slots[at].producer.epoch)
        return;
    struct slot *slot = &producers->slots[at];
    uint32_t sequence = (uint32_t)batch->base_sequence;
    uint32_t end = sequence + (uint32_t)batch->last_offset_delta + 1;
    bool is_expected = distance_ahead(&slot->producer, epoch, sequence) == 0;
    if (!is_expected && !follows_retries(&slot->producer, epoch, sequence))
        return;
    if (!is_retriable)
        slot->retries.end = sequence;
    else if (!follows_retries(&slot->producer, epoch, end))
        slot->retries.end = end;
    slot->retries.epoch = epoch;
    slot->retries.deferrals_left =
        (uint16_t)(is_expected ? DEFERRALS_MAX : slot->retries.deferrals_left - 1u);
    // If the producer were forgotten now, its next batch would overtake this one.
    leave_order(producers, at);
    become_newest(producers, at);
}

void producers_note_marker(struct producers *producers, uint32_t partition, int64_t id,
                           uint64_t offset)
{
    uint32_t at = find(producers, partition, id);
    if (at == PRODUCER_NONE)
        return;
    const struct producer *known = &producers->slots[at].producer;
    producers_note(producers, partition, id, known->epoch, next_sequence(known), 0, offset);
}

bool producers_has_marker(const struct producers *producers, uint32_t partition, int64_t id,
                          uint64_t offset)
{
    uint32_t at = find(producers, partition, id);
    if (at == PRODUCER_NONE)
        return false;
    const struct producer *known = &producers->slots[at].producer;
    uint32_t last = known->count - 1u;
    return known->batches[last].records == 0 && known->batches[last].first_offset > offset;
}

void producers_forget(struct producers *producers, uint32_t partition)
{
    while (producers->partitions[partition] != PRODUCER_NONE)
        forget(producers, producers->partitions[partition]);
}

const struct producer *producers_next(const struct producers *producers, uint32_t *place)
{
    *place = *place == PRODUCER_NONE ? producers->oldest : producers->slots[*place].newer;
    return *place == PRODUCER_NONE ? NULL : &producers->slots[*place].producer;
}

const struct producer *producers_next_in(const struct producers *producers, uint32_t partition,
                                         uint32_t *place)
{
    *place = *place == PRODUCER_NONE ? producers->partitions[partition]
                                     : producers->slots[*place].behind;
    return *place == PRODUCER_NONE ? NULL : &producers->slots[*place].producer;
}

int32_t producer_last_sequence(const struct producer *producer)
{
    uint32_t last = producer->count - 1u;
    return sequence_after(producer->batches[last].sequence, producer->batches[last].records - 1);
}

void producers_restore(struct producers *producers, const struct producer *producer)
{
    uint32_t at = find(producers, producer->partition, producer->id);
    if (at != PRODUCER_NONE)
        forget(producers, at);
    *make(producers, producer->partition, producer->id) = *producer;
}
