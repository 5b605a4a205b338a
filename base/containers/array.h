// Arrays on the heap that grow by one item at a time.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

// Makes space for the item at index `count`. `items` is the address of the pointer to the array,
// which the caller frees. Returns false, and changes nothing, if there is no memory.
static inline bool array_grow(void *items, size_t count, uint32_t *capacity, size_t item_size)
{
    if (count < *capacity)
        return true;
    size_t wanted = count < 8 ? 16 : 2 * count;
    void *grown = wanted <= UINT32_MAX ? reallocarray(*(void **)items, wanted, item_size) : NULL;
    if (!grown)
        return false;
    *(void **)items = grown;
    *capacity = (uint32_t)wanted;
    return true;
}
