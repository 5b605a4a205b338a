#include "storage/log/partitions/aborted.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

struct aborted_node {
    struct aborted_range range; // first
    struct aborted_node *next, **link;
};

// Ranges that overlap are equal, so a range of one offset finds the range that contains it.
static int compare_ranges(const void *one, const void *other)
{
    const struct aborted_range *a = one, *b = other;
    if (a->producer_id != b->producer_id)
        return a->producer_id < b->producer_id ? -1 : 1;
    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    int order = memcmp(a->topic_id, b->topic_id, sizeof(a->topic_id));
    if (order)
        return order;
    return (a->first_offset >= b->end_offset) - (b->first_offset >= a->end_offset);
}

enum error aborted_add(struct aborted *aborted, const struct aborted_range *range)
{
    CHECK(range->first_offset < range->end_offset);
    struct aborted_node *node = malloc(sizeof(*node));
    if (!node)
        return ERROR_NO_MEMORY;
    *node = (struct aborted_node){.range = *range, .next = aborted->first, .link = &aborted->first};
    struct aborted_node **found = tsearch(node, &aborted->tree, compare_ranges);
    if (!found || *found != node) {
        free(node);
        return found ? ERROR_NONE : ERROR_NO_MEMORY;
    }
    if (node->next)
        node->next->link = &node->next;
    aborted->first = node;
    aborted->count++;
    return ERROR_NONE;
}

void aborted_remove(struct aborted *aborted, const struct aborted_range *range)
{
    struct aborted_node **found = tfind(range, &aborted->tree, compare_ranges);
    if (!found)
        return;
    struct aborted_node *node = *found;
    tdelete(node, &aborted->tree, compare_ranges);
    *node->link = node->next;
    if (node->next)
        node->next->link = node->link;
    if (aborted->next_visited == node)
        aborted->next_visited = node->next;
    aborted->count--;
    free(node);
}

void aborted_fini(struct aborted *aborted)
{
    tdestroy(aborted->tree, free);
}

bool aborted_has(const struct aborted *aborted, const struct aborted_range *range)
{
    return tfind(range, &aborted->tree, compare_ranges);
}

const struct aborted_range *aborted_visit(struct aborted *aborted)
{
    const struct aborted_node *node = aborted->next_visited;
    aborted->next_visited = node ? node->next : aborted->first;
    return node ? &node->range : NULL;
}
