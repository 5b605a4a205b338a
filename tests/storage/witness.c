#include "tests/storage/witness.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash/crc32c.h"
#include "storage/record/batch.h"

void witness_fini(struct witness *witness)
{
    free(witness->sent);
}

void witness_accuse(struct witness *witness, const char *format, ...)
{
    va_list arguments;
    if (witness->why[0])
        return;
    va_start(arguments, format);
    vsnprintf(witness->why, sizeof(witness->why), format, arguments);
    va_end(arguments);
}

int64_t witness_next_ms(const struct witness *witness)
{
    return WITNESS_BEGIN_MS + witness->sent_count;
}

// Covers all that the broker does not write, except for the producer's id, epoch and sequence.
static uint32_t sum_of(struct span batch)
{
    return crc32c(crc32c(0, span_of(batch.data + 21, 22)),
                  span_of(batch.data + 57, batch.size - 57));
}

uint32_t witness_send(struct witness *witness, uint32_t topic, uint32_t partition,
                      struct span batch)
{
    if (witness->sent_count == witness->sent_room) {
        witness->sent_room = witness->sent_room ? 2 * witness->sent_room : 256;
        witness->sent = realloc(witness->sent, witness->sent_room * sizeof(*witness->sent));
    }
    witness->sent[witness->sent_count] =
        (struct sent){.offset = -1,
                      .size = (uint32_t)batch.size,
                      .sum = sum_of(batch),
                      .records = (int32_t)load_be32(batch.data + 57),
                      .topic = (uint8_t)topic,
                      .partition = (uint8_t)partition};
    return witness->sent_count++;
}

void witness_send_again(struct witness *witness, uint32_t number)
{
    witness->sent[number].gone = false;
}

static const char *name_of(const struct witness *witness, const struct sent *sent)
{
    return witness->topics[sent->topic].name;
}

// Somebody knows now that the batch is there.
static void tell(struct witness *witness, struct sent *sent, int64_t offset)
{
    if (sent->offset >= 0 && sent->offset != offset)
        witness_accuse(witness, "%s/%u: batch %ld was at %ld, and is at %ld, too",
                       name_of(witness, sent), sent->partition, (long)(sent - witness->sent),
                       (long)sent->offset, (long)offset);
    sent->offset = offset;
    sent->told = true;
}

void witness_acknowledge(struct witness *witness, uint32_t number, int64_t offset)
{
    struct sent *sent = &witness->sent[number];
    witness->acknowledged++;
    if (!sent->gone) // else its topic was deleted since
        tell(witness, sent, offset);
}

static void read_batch(struct witness *witness, uint32_t topic, uint32_t partition,
                       const struct batch *batch)
{
    int64_t number = batch->base_timestamp_ms - WITNESS_BEGIN_MS;
    bool is_known = number >= 0 && number < witness->sent_count;
    struct sent *sent = is_known ? &witness->sent[number] : NULL;
    const char *name = witness->topics[topic].name;
    if (!sent || sent->size != batch->bytes.size || sent->sum != sum_of(batch->bytes) ||
        sent->topic != topic || sent->partition != partition) {
        witness_accuse(witness, "%s/%u: at %ld is what nobody sent there", name, partition,
                       (long)batch->base_offset);
        return;
    }
    if (sent->gone)
        witness_accuse(witness, "%s/%u: batch %ld was gone, and is at %ld", name, partition,
                       (long)number, (long)batch->base_offset);
    tell(witness, sent, batch->base_offset);
    sent->found = true;
}

int64_t witness_read(struct witness *witness, uint32_t topic, uint32_t partition, int64_t offset,
                     struct span records)
{
    struct cursor cursor = cursor_of(records);
    const char *name = witness->topics[topic].name;
    enum batch_verdict verdict;
    struct batch batch;
    bool first = true;
    while ((verdict = batch_read(&cursor, &batch)) == BATCH_OK) {
        bool follows = first ? batch.base_offset <= offset : batch.base_offset == offset;
        if (!(follows && batch_next_offset(&batch) > offset) && !witness->rots)
            witness_accuse(witness, "%s/%u: after %ld comes %ld", name, partition, (long)offset,
                           (long)batch.base_offset);
        read_batch(witness, topic, partition, &batch);
        offset = batch_next_offset(&batch);
        first = false;
    }
    if (verdict != BATCH_END)
        witness_accuse(witness, "%s/%u: at %ld: %s", name, partition, (long)offset,
                       batch_verdict_text(verdict));
    return offset;
}

void witness_begins(struct witness *witness, uint32_t topic, uint32_t partition, int64_t offset)
{
    const struct topic_known *known = &witness->topics[topic];
    const struct log_known *log = &known->logs[partition];
    if (offset < log->begins_least || (offset > log->begins_most && !known->expires))
        if (!witness->rots)
            witness_accuse(witness, "%s/%u begins at %ld, not between %ld and %ld", known->name,
                           partition, (long)offset, (long)log->begins_least,
                           (long)log->begins_most);
}

void witness_deleted(struct witness *witness, uint32_t topic)
{
    struct topic_known *known = &witness->topics[topic];
    known->presence = ABSENT;
    known->read_least = 0;
    known->read_before = witness->committed_most;
    memset(known->logs, 0, sizeof(known->logs));
    for (uint32_t i = 0; i < witness->sent_count; i++)
        if (witness->sent[i].topic == topic) {
            witness->sent[i].gone = true;
            witness->sent[i].told = false;
            witness->sent[i].offset = -1;
        }
}

void witness_found_topic(struct witness *witness, uint32_t topic, bool is_there)
{
    struct topic_known *known = &witness->topics[topic];
    bool must = known->presence == PRESENT;
    for (uint32_t i = 0; i < witness->sent_count; i++) // what is in it, it was made for
        must |=
            known->presence == COMING && witness->sent[i].topic == topic && witness->sent[i].told;
    if ((is_there ? known->presence == ABSENT : must) && !witness->rots)
        witness_accuse(witness, "topic %s is %s", known->name, is_there ? "there again" : "lost");
    if (is_there)
        known->presence = PRESENT;
    else
        witness_deleted(witness, topic);
}

void witness_crash(struct witness *witness, bool power_cut)
{
    for (uint32_t i = 0; i < witness->sent_count; i++) {
        struct sent *sent = &witness->sent[i];
        enum store_durability durability = witness->topics[sent->topic].durability;
        sent->found = false;
        if (durability == STORE_NOTHING || (durability == STORE_PROCESS_CRASH && power_cut)) {
            sent->told = false;
            sent->offset = -1;
        }
    }
    witness->current = witness->stored;
}

void witness_looked(struct witness *witness, uint32_t topic, uint32_t partition, int64_t begins)
{
    for (uint32_t i = 0; i < witness->sent_count; i++) {
        struct sent *sent = &witness->sent[i];
        if (sent->topic != topic || sent->partition != partition || sent->found || sent->gone)
            continue;
        if (sent->told && sent->offset + sent->records <= begins)
            continue; // deleted
        witness->lost += sent->told;
        if (sent->told && !witness->rots)
            witness_accuse(witness, "%s/%u: batch %u is lost, which was at %ld",
                           name_of(witness, sent), partition, i, (long)sent->offset);
        sent->told = false;
        sent->offset = -1;
        sent->gone = !witness->rots; // else it may be behind what is lost
    }
}

static bool same(const char *name, struct span other)
{
    return strlen(name) == other.size && memcmp(name, other.data, other.size) == 0;
}

static void keep(char *name, struct span other)
{
    size_t size = other.size < WITNESS_NAME ? other.size : WITNESS_NAME - 1;
    memcpy(name, other.data, size);
    name[size] = '\0';
}

void witness_joined(struct witness *witness, int32_t generation, struct span leader)
{
    struct generation *current = &witness->current;
    if (generation < current->number)
        witness_accuse(witness, "the group's generation %d comes after %d", generation,
                       current->number);
    else if (generation == current->number && !same(current->leader, leader))
        witness_accuse(witness, "the group's generation %d has two leaders", generation);
    if (generation <= current->number)
        return;
    *current = (struct generation){.number = generation};
    keep(current->leader, leader);
}

void witness_assigned(struct witness *witness, int32_t generation, struct span member,
                      struct span partitions)
{
    struct generation *current = &witness->current;
    if (generation != current->number)
        witness_accuse(witness, "the group's generation %d is assigned after %d", generation,
                       current->number);
    for (size_t i = 0; i < partitions.size; i++) {
        char *owner = current->owners[partitions.data[i] % WITNESS_PARTITIONS];
        if (owner[0] && !same(owner, member))
            witness_accuse(witness, "two members have partition %u in the group's generation %d",
                           partitions.data[i], generation);
        keep(owner, member);
    }
    witness->stored = *current;
}

void witness_committed(struct witness *witness, uint32_t partition, int64_t offset)
{
    if (witness->committed_least[partition] < offset)
        witness->committed_least[partition] = offset;
}

void witness_fetched_offset(struct witness *witness, uint32_t partition, int64_t offset)
{
    int64_t least = witness->committed_least[partition];
    if ((offset < least && !(least == 0 && offset == -1)) || offset > witness->committed_most)
        if (!witness->rots)
            witness_accuse(witness, "the group has read partition %u up to %ld, not %ld", partition,
                           (long)least, (long)offset);
    witness_committed(witness, partition, offset);
}
