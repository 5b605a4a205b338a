// Lists whose items have the fields `next` and `at`, the address of the pointer to the item. An
// item can therefore leave without knowing its list. Arguments are evaluated more than once.
#pragma once

// Inserts `item` before the one that `*place` points to, if any.
#define LINK_INSERT(item, place)              \
    do {                                      \
        (item)->next = *(place);              \
        (item)->at = (place);                 \
        if ((item)->next)                     \
            (item)->next->at = &(item)->next; \
        *(place) = (item);                    \
    } while (0)

// The item's own fields stay as they are.
#define LINK_REMOVE(item)                  \
    do {                                   \
        *(item)->at = (item)->next;        \
        if ((item)->next)                  \
            (item)->next->at = (item)->at; \
    } while (0)

// For items without `at`: walks the list that starts at `*first`, which must contain `item`.
#define LINK_FIND_AND_REMOVE(item, first) \
    do {                                  \
        __auto_type place_ = (first);     \
        while (*place_ != (item))         \
            place_ = &(*place_)->next;    \
        *place_ = (item)->next;           \
    } while (0)
