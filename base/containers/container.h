// Finds the owner of an embedded list link, timer or operation.
#pragma once

#include <stddef.h>

// Returns the struct of type `type` whose `field` is at `pointer`.
#define CONTAINER_OF(pointer, type, field) \
    ((type *)(void *)((char *)(pointer) - offsetof(type, field)))
