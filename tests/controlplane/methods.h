// The methods of a replicated state machine by name, for tests that call them without a cluster.
#pragma once

#include <string.h>

#include "controlplane/cluster/machine.h"

// Searches a machine's `methods` or `reads`, which may be NULL. Returns NULL if there is none.
static inline const struct machine_method *find_method(const struct machine_method *methods,
                                                       const char *name)
{
    while (methods && methods->name && strcmp(methods->name, name) != 0)
        methods++;
    return methods && methods->name ? methods : NULL;
}

static inline const struct machine_method *find_method_or_read(const struct machine *machine,
                                                               const char *name)
{
    const struct machine_method *method = find_method(machine->methods, name);
    return method ? method : find_method(machine->reads, name);
}
