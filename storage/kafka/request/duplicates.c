// Finds items that a request names more than once. Kafka refuses or merges such items.
#include <stdlib.h>

#include "storage/kafka/request/response.h"

static int by_position(const void *one, const void *other)
{
    const struct request_key *a = one, *b = other;
    return (a->position > b->position) - (a->position < b->position);
}

static int compare_items(const struct request_key *a, const struct request_key *b)
{
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return broker_compare_names(a->name, b->name);
}

static int by_item(const void *one, const void *other)
{
    int order = compare_items(one, other);
    return order ? order : by_position(one, other);
}

void request_keys_mark(struct request_key *keys, uint32_t count)
{
    if (count < 2)
        return;
    for (uint32_t i = 0; i < count; i++)
        keys[i].position = i;
    qsort(keys, count, sizeof(*keys), by_item);
    for (uint32_t i = 1; i < count; i++)
        if (compare_items(&keys[i - 1], &keys[i]) == 0)
            keys[i - 1].duplicated = keys[i].duplicated = keys[i].repeats = true;
    qsort(keys, count, sizeof(*keys), by_position);
}
