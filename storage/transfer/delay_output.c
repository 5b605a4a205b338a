// Collects records into one batch for each destination, and appends those batches.
#include <stdlib.h>

#include "base/check.h"
#include "storage/record/batch_builder.h"
#include "storage/transfer/delay_priv.h"

#define OUTPUT_SIZE_MIN 1024u
#define OUTPUT_SIZE_MAX (512u << 10) // unless one record is larger

struct output {
    struct store_append append; // first
    struct move *move;
    struct destination destination;
    struct batch_builder builder; // owns its memory, until it is appended
    struct output *next, *previous;
};

static void appended(struct store_append *append, enum error error)
{
    struct move *move = ((struct output *)append)->move;
    move->in_flight--;
    if (error)
        move->error = error;
}

static struct output *add_output(struct move *move, const struct destination *destination,
                                 size_t size, uint64_t now_ms)
{
    const struct batch header = batch_new((int64_t)now_ms);
    struct output *output = malloc(sizeof(*output));
    uint8_t *memory = malloc(size);
    if (!output || !memory) {
        free(output);
        free(memory);
        return NULL;
    }
    *output = (struct output){
        .append.done = appended, .move = move, .destination = *destination, .previous = move->last};
    batch_builder_init(&output->builder, &header, memory, size);
    if (move->last)
        move->last->next = output;
    else
        move->outputs = move->unsent = output;
    move->last = output;
    return output;
}

// Returns false if the batch cannot grow by `size` bytes.
static bool reserve(struct output *output, size_t size)
{
    struct batch_builder *builder = &output->builder;
    size += builder->size - BATCH_HEADER_SIZE;
    if (size > OUTPUT_SIZE_MAX || size > output->destination.batch_size_max)
        return false;
    if (size <= builder->memory_size)
        return true;
    uint8_t *memory = realloc(builder->memory, 2 * size);
    if (!memory)
        return false;
    builder->memory = memory;
    builder->memory_size = 2 * size;
    return true;
}

enum error move_add(struct move *move, const struct destination *destination,
                    const struct record *record, uint64_t now_ms)
{
    size_t size = record_payload_size(record) + OUTPUT_OVERHEAD;
    struct output *output = move->last;
    while (output && output->destination.partition != destination->partition)
        output = output->previous;
    if (!output || !reserve(output, size))
        output = add_output(move, destination, size + OUTPUT_SIZE_MIN, now_ms);
    if (!output)
        return ERROR_NO_MEMORY;
    struct record copy = *record;
    copy.offset = output->builder.batch.record_count;
    copy.timestamp_ms = (int64_t)now_ms;
    CHECK(!batch_builder_append(&output->builder, &copy));
    move->size += size;
    return ERROR_NONE;
}

static enum error append(struct output *output, struct store *store)
{
    struct span bytes;
    struct batch batch;
    if (!partitions_find_topic_id(store->partitions, output->destination.topic_id))
        return ERROR_NOT_FOUND;
    CHECK(!batch_builder_finish(&output->builder, COMPRESSION_NONE, NULL, NULL, &bytes));
    struct cursor cursor = cursor_of(bytes);
    CHECK(batch_read(&cursor, &batch) == BATCH_OK);
    return store_append(store, output->destination.partition, &batch, &output->append);
}

enum error move_append(struct move *move, struct store *store)
{
    struct output *output;
    while ((output = move->unsent) && !move->error) {
        enum error error = append(output, store);
        if (error == ERROR_FULL || error == ERROR_NO_SPACE)
            return error;
        move->error = error;
        move->in_flight += !error;
        move->unsent = output->next;
        free(output->builder.memory);
        output->builder.memory = NULL;
    }
    return ERROR_NONE;
}

void move_reset(struct move *move)
{
    struct output *output;
    while ((output = move->outputs)) {
        move->outputs = output->next;
        free(output->builder.memory);
        free(output);
    }
    *move = (struct move){.lane = NULL};
}
