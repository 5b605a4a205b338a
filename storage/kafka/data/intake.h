// A large request while it arrives. The record batches of a Produce request go straight to slots of
// the log. They leave holes in the request's bytes, which are the slots' spare memory.
#pragma once

#include "storage/kafka/protocol/codec.h"
#include "storage/log/store.h"

#define INTAKE_BATCH_MIN 8192U // bytes; copying a smaller batch costs less than a read of its own

struct intake {
    struct store *store;
    uint8_t *bytes; // of the request, after its size
    uint32_t size, received;
    uint32_t stop;      // the position at which the scan continues
    uint32_t lookahead; // bytes to read without knowing what they are
    struct kafka_scan scan;
    struct store_slot *filling; // takes the bytes up to `stop`, or NULL
    uint32_t slot_count;
    struct store_slot slots[]; // in the request's order
};

// `*spare` keeps the memory of one intake for the next. It begins as NULL, and its owner frees it.
// Returns NULL if there is no memory.
struct intake *intake_create(struct store *store, uint32_t size, struct intake **spare);
void intake_destroy(struct intake *intake, struct intake **spare);

// Returns where the next bytes go. It is valid until the next call into the log.
struct iovec intake_place(const struct intake *intake);

// Records that `size` bytes were written to that place.
void intake_advance(struct intake *intake, uint32_t size);
