// The cache simulator. It replays a trace of requests through the cache's own eviction policies and
// through Belady's algorithm. Every object is cacheable and never expires.
#pragma once

#include <stdbool.h>

#include "base/bytes/span.h"
#include "base/error.h"
#include "base/eviction/policy.h"

#define WORKLOAD_DEFAULT_SIZE 4096u // bytes of an object whose size the trace does not give
#define WORKLOAD_REQUESTS_MAX (1u << 30)

enum workload_line {
    LINE_REQUEST,
    LINE_BLANK,       // empty, or a comment
    LINE_UNCACHEABLE, // another method than GET or HEAD, or a failure
    LINE_UNREADABLE,
};

struct workload_request {
    uint64_t key;  // a hash
    uint32_t size; // bytes; 0: not given
};

// Parses a line of a JSON or combined access log, or `KEY`, `KEY SIZE` or `TIME KEY SIZE ...`.
enum workload_line workload_parse_line(struct span line, struct workload_request *request);

struct workload_object {
    uint64_t key;
    uint32_t size; // the largest that the trace gives; 0: none
};

// A trace in memory. It starts zeroed, and owns its arrays.
struct workload {
    uint32_t *requests; // indexes of objects
    struct workload_object *objects;
    uint32_t *index; // a hash table of 2 * object_room slots: an object's index + 1, or 0
    uint32_t request_count, request_room;
    uint32_t object_count, object_room;
};

// ERROR_FULL after WORKLOAD_REQUESTS_MAX requests; ERROR_NO_MEMORY.
enum error workload_add(struct workload *workload, struct workload_request request);
void workload_fini(struct workload *workload);

static inline uint32_t workload_size(const struct workload *workload, uint32_t object)
{
    return workload->objects[object].size ? workload->objects[object].size : WORKLOAD_DEFAULT_SIZE;
}

// Returns the size of all objects together.
uint64_t workload_working_set(const struct workload *workload);

struct simulation {
    uint64_t hits, hit_bytes;
    uint64_t requests, bytes;
};

static inline void simulation_count(struct simulation *simulation, uint32_t size, bool hit)
{
    simulation->requests++;
    simulation->bytes += size;
    simulation->hits += hit;
    simulation->hit_bytes += hit ? size : 0;
}

// Both replay the workload through an empty cache of `capacity` bytes. ERROR_NO_MEMORY.
enum error simulate_policy(const struct workload *workload, enum cache_policy_kind kind,
                           uint64_t capacity, struct simulation *result);
enum error simulate_belady(const struct workload *workload, uint64_t capacity,
                           struct simulation *result);
