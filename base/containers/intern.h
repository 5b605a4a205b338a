// Shares immutable objects that are expensive to build, such as parsed certificates and compiled
// regular expressions. An object is found by the bytes it was built from for as long as anything
// holds a reference to it. The table holds none itself, so it needs no eviction.
//
// Any thread may call these functions. Taking and dropping a reference takes no lock, except for
// dropping the last one.
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/bytes/span.h"

#define INTERN_BUCKETS 256u

// Embedded in the shared object.
struct intern_entry {
    struct intern_entry *next;
    struct intern_table *table; // NULL: the object is counted, but cannot be found
    struct span key;            // borrowed from the object
    _Atomic uint32_t refs;
};

// A table has static storage and starts as {.lock = PTHREAD_MUTEX_INITIALIZER}.
struct intern_table {
    pthread_mutex_t lock;
    struct intern_entry *buckets[INTERN_BUCKETS];
};

// Returns a new reference to the entry with this key, or NULL.
struct intern_entry *intern_find(struct intern_table *table, struct span key);

// Gives the caller the first reference to a finished object, and lists it in `table` unless that is
// NULL. Two threads may add the same key; either object can then be found.
void intern_add(struct intern_table *table, struct intern_entry *entry, struct span key);

static inline void intern_acquire(struct intern_entry *entry)
{
    atomic_fetch_add_explicit(&entry->refs, 1, memory_order_relaxed);
}

// Drops a reference. Returns true if it was the last: the caller then frees the object.
bool intern_release(struct intern_entry *entry);
