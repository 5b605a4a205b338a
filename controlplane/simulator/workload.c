// Collects the requests of a trace, and numbers their objects.
#include <stdlib.h>

#include "base/containers/array.h"
#include "controlplane/simulator/simulator.h"

#define FIRST_ROOM 1024U

// Returns the slot that has the key, or the free one where it belongs.
static uint32_t *find_slot(const struct workload *workload, uint64_t key)
{
    uint64_t mask = 2 * (uint64_t)workload->object_room - 1, at = key & mask;
    while (workload->index[at] && workload->objects[workload->index[at] - 1].key != key)
        at = (at + 1) & mask;
    return &workload->index[at];
}

static bool grow_objects(struct workload *workload)
{
    uint32_t room = workload->object_room ? 2 * workload->object_room : FIRST_ROOM;
    struct workload_object *objects = reallocarray(workload->objects, room, sizeof(*objects));
    if (!objects)
        return false;
    workload->objects = objects;
    uint32_t *index = calloc(2 * (size_t)room, sizeof(*index));
    if (!index)
        return false;
    free(workload->index);
    workload->index = index;
    workload->object_room = room;
    for (uint32_t i = 0; i < workload->object_count; i++)
        *find_slot(workload, objects[i].key) = i + 1;
    return true;
}

enum error workload_add(struct workload *workload, struct workload_request request)
{
    if (workload->request_count == WORKLOAD_REQUESTS_MAX)
        return ERROR_FULL;
    if (!array_grow(&workload->requests, workload->request_count, &workload->request_room,
                    sizeof(uint32_t)))
        return ERROR_NO_MEMORY;
    if (workload->object_count == workload->object_room && !grow_objects(workload))
        return ERROR_NO_MEMORY;
    uint32_t *slot = find_slot(workload, request.key);
    if (*slot == 0) {
        workload->objects[workload->object_count++] = (struct workload_object){.key = request.key};
        *slot = workload->object_count;
    }
    // The log of a 304, a 206 or a HEAD request shows less than the object's size.
    struct workload_object *object = &workload->objects[*slot - 1];
    object->size = MAX(request.size, object->size);
    workload->requests[workload->request_count++] = *slot - 1;
    return ERROR_NONE;
}

void workload_fini(struct workload *workload)
{
    free(workload->requests);
    free(workload->objects);
    free(workload->index);
}

uint64_t workload_working_set(const struct workload *workload)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < workload->object_count; i++)
        bytes += workload_size(workload, i);
    return bytes;
}
