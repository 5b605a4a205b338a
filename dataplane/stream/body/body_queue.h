// A FIFO of body bytes between a fast peer and a slow one. It keeps about one read in memory, and
// the rest in a temporary file. All file operations use the worker's io_uring.
//
// A queue that cannot use its file loses nothing. It is full until its bytes are taken.
#pragma once

#include "dataplane/stream/exchange/exchange.h"

enum body_queue_storage {
    BODY_QUEUE_MEMORY,        // holds one slice
    BODY_QUEUE_REQUEST_FILE,  // may use all of `temp-files.max-size`
    BODY_QUEUE_RESPONSE_FILE, // leaves half of that to requests
};

struct body_queue;

// The queue calls exchange_flow() after each file operation. Returns NULL if out of memory.
struct body_queue *body_queue_create(struct exchange *exchange, enum body_queue_storage storage);
// May be called while a file operation is in flight.
void body_queue_destroy(struct body_queue *queue);
void body_queue_set_storage(struct body_queue *queue, enum body_queue_storage storage);

// Consumes `data`, which may be empty, even if the queue is full. Returns false if out of memory.
bool body_queue_push(struct body_queue *queue, struct piece data);
// Removes up to `max` of the oldest bytes. `data->buffer` is NULL if none are in memory yet.
// Returns the reason if the bytes cannot be read.
enum refusal body_queue_take(struct body_queue *queue, uint32_t max, struct piece *data);
// Starts to move a full block to the file. Call it after pushing, and after each file operation.
void body_queue_spill(struct body_queue *queue);
// Brings all bytes to one place, memory or the file, and sets `body->bytes` or `body->fd`. Returns
// false while that is in progress, and after an overflow. No bytes may have been taken.
bool body_queue_gather(struct body_queue *queue, struct filter_body *body);

bool body_queue_is_empty(const struct body_queue *queue);
// Returns how many bytes the caller should push at once. It is 0 while the queue is full.
uint32_t body_queue_window(const struct body_queue *queue);
// Returns true if the file has failed or reached its limit.
bool body_queue_has_overflowed(const struct body_queue *queue);
