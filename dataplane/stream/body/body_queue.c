#include "dataplane/stream/body/body_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/log.h"
#include "dataplane/stream/exchange/body/chain.h"

#define BLOCK_BYTES        65536U // written to the file at once
#define AMPLE_BLOCK_BYTES  (4 * BLOCK_BYTES)
#define RESPONSE_BYTES_MAX (1ULL << 30) // of one file, because a response may be endless

// The bytes are in this order: `head`, the file from `read_offset` to `write_offset`, `unwritten`,
// `tail`.
struct body_queue {
    struct ring_operation operation; // first; one at a time
    struct exchange *exchange;       // NULL once destroyed
    struct transport *transport;
    struct piece head, unwritten, tail;
    uint64_t read_offset, write_offset;
    uint64_t file_bytes; // its part of `all_file_bytes`
    struct open_how how;
    char *directory; // owned, because a reload may free the original; NULL until the file is opened
    int fd;          // -1: not open
    enum body_queue_storage storage;
    bool busy; // `operation` is in flight
    bool overflowed;
    bool unreadable;
};

// Workers add to this once per block, so that the limit does not depend on their number.
static _Atomic uint64_t all_file_bytes;

static const char *directory_of(const struct body_queue *queue)
{
    const char *directory = queue->exchange->stream.env->config->stream.temp_files.directory;
    return directory ? directory : CONFIG_TEMP_DIRECTORY;
}

static struct buffers *buffers_of(const struct body_queue *queue)
{
    return transport_buffers(queue->transport);
}

static struct buffering_counts *counts_of(const struct body_queue *queue)
{
    return queue->exchange->stream.env->counters->buffering;
}

// Blocks shrink when the worker's memory is short. While it is ample, most bodies need no file.
static uint32_t block_bytes(const struct body_queue *queue)
{
    if (memory_is_ample(buffers_usage(buffers_of(queue))))
        return AMPLE_BLOCK_BYTES;
    return transport_limit_window(queue->transport, 2 * BLOCK_BYTES) / 2;
}

struct body_queue *body_queue_create(struct exchange *exchange, enum body_queue_storage storage)
{
    struct transport *transport = exchange->stream.env->transport;
    struct body_queue *queue = buffers_allocate(transport_buffers(transport), sizeof(*queue));
    if (queue)
        *queue = (struct body_queue){
            .exchange = exchange, .transport = transport, .fd = -1, .storage = storage};
    return queue;
}

static void free_queue(struct body_queue *queue)
{
    struct buffers *buffers = buffers_of(queue);
    piece_drop(buffers, &queue->head);
    piece_drop(buffers, &queue->unwritten);
    piece_drop(buffers, &queue->tail);
    if (queue->fd >= 0)
        ring_close_in_background(transport_ring(queue->transport), queue->fd);
    if (queue->directory) {
        transport_count_files(queue->transport, -1);
        buffers_free(buffers, queue->directory, strlen(queue->directory) + 1);
    }
    buffers_free(buffers, queue, sizeof(*queue));
}

void body_queue_destroy(struct body_queue *queue)
{
    if (queue->file_bytes > 0) {
        atomic_fetch_sub_explicit(&all_file_bytes, queue->file_bytes, memory_order_relaxed);
        stats_add(&counts_of(queue)->file_bytes, -queue->file_bytes);
    }
    queue->exchange = NULL;
    if (!queue->busy)
        free_queue(queue);
}

static void report(const struct body_queue *queue, const char *cause)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "cannot buffer a body in a temporary file",
                LOG_STRING("directory", directory_of(queue)), LOG_STRING("cause", cause),
                LOG_STRING("remedy", "check stream.temp-files"));
}

static void overflow(struct body_queue *queue, const char *cause)
{
    queue->overflowed = true;
    stats_add(&counts_of(queue)->overflows, 1);
    if (cause)
        report(queue, cause);
}

// Accounts for a file of `size` bytes. Returns false if that exceeds a limit.
static bool reserve_space(struct body_queue *queue, uint64_t size)
{
    if (size <= queue->file_bytes)
        return true;
    bool is_response = queue->storage == BODY_QUEUE_RESPONSE_FILE;
    if (is_response && size > RESPONSE_BYTES_MAX) {
        overflow(queue, NULL);
        return false;
    }
    uint64_t configured = queue->exchange->stream.env->config->stream.temp_files.max_bytes;
    uint64_t limit = (configured ? configured : CONFIG_TEMP_BYTES) / (is_response ? 2 : 1);
    uint64_t growth = size - queue->file_bytes;
    if (atomic_fetch_add_explicit(&all_file_bytes, growth, memory_order_relaxed) + growth > limit) {
        atomic_fetch_sub_explicit(&all_file_bytes, growth, memory_order_relaxed);
        overflow(queue, "max-size is reached");
        return false;
    }
    queue->file_bytes = size;
    stats_add(&counts_of(queue)->file_bytes, growth);
    return true;
}

static void file_opened(struct ring_operation *operation, int32_t result, uint32_t flags);
static void block_written(struct ring_operation *operation, int32_t result, uint32_t flags);

static void open_file(struct body_queue *queue)
{
    const bool has_room =
        transport_descriptor_room(queue->transport, queue->storage == BODY_QUEUE_RESPONSE_FILE
                                                        ? DESCRIPTORS_ACCEPTED
                                                        : DESCRIPTORS_ALL) > 0;
    const size_t size = strlen(directory_of(queue)) + 1;
    queue->directory = has_room ? buffers_allocate(buffers_of(queue), size) : NULL;
    if (!queue->directory) {
        queue->busy = false;
        overflow(queue, strerror(has_room ? ENOMEM : EMFILE));
        return;
    }
    memcpy(queue->directory, directory_of(queue), size);
    transport_count_files(queue->transport, 1);
    queue->how = (struct open_how){.flags = O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, .mode = 0600};
    queue->operation.done = file_opened;
    ring_open(transport_ring(queue->transport), AT_FDCWD, queue->directory, &queue->how,
              &queue->operation);
}

// Lent bytes are in the cache already, so a copy of them would release no server.
static bool may_write(const struct body_queue *queue)
{
    return queue->storage != BODY_QUEUE_MEMORY && !queue->overflowed &&
           !(queue->tail.buffer && queue->tail.buffer->kind == BUFFER_LENT);
}

static void write_block(struct body_queue *queue, uint32_t min_bytes)
{
    struct piece *block = &queue->unwritten;
    if (queue->busy || !may_write(queue))
        return;
    if (!block->buffer && queue->tail.size >= min_bytes) {
        *block = queue->tail;
        queue->tail = (struct piece){0};
    }
    if (queue->read_offset == queue->write_offset)
        queue->read_offset = queue->write_offset = 0;
    if (!block->buffer || !reserve_space(queue, queue->write_offset + block->size))
        return;
    queue->busy = true;
    if (queue->fd < 0) {
        open_file(queue);
        return;
    }
    queue->operation.done = block_written;
    ring_write(transport_ring(queue->transport), queue->fd, queue->write_offset,
               piece_span(block).data, block->size, false, &queue->operation);
}

void body_queue_spill(struct body_queue *queue)
{
    write_block(queue, block_bytes(queue));
}

bool body_queue_gather(struct body_queue *queue, struct filter_body *body)
{
    CHECK(queue->read_offset == 0 && !queue->head.buffer);
    if (queue->write_offset == 0 && !queue->unwritten.buffer) {
        if (queue->tail.buffer)
            body->bytes = piece_span(&queue->tail);
        return true;
    }
    write_block(queue, 1);
    if (queue->unwritten.buffer)
        return false;
    body->fd = queue->fd;
    return true;
}

// Returns NULL if the queue was destroyed during the operation.
static struct body_queue *end_operation(struct ring_operation *operation)
{
    struct body_queue *queue = (struct body_queue *)operation;
    CHECK(queue->busy);
    queue->busy = false;
    if (queue->exchange)
        return queue;
    free_queue(queue);
    return NULL;
}

static void file_opened(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    ((struct body_queue *)operation)->fd = result < 0 ? -1 : result;
    struct body_queue *queue = end_operation(operation);
    if (!queue)
        return;
    if (result < 0)
        overflow(queue, strerror(-result));
    exchange_flow(queue->exchange);
}

static void block_written(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct body_queue *queue = end_operation(operation);
    if (!queue)
        return;
    if (result == (int32_t)queue->unwritten.size) {
        queue->write_offset += queue->unwritten.size;
        piece_drop(buffers_of(queue), &queue->unwritten);
    } else {
        overflow(queue, strerror(result < 0 ? -result : ENOSPC));
    }
    exchange_flow(queue->exchange);
}

static void block_read(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct body_queue *queue = end_operation(operation);
    if (!queue)
        return;
    if (result > 0) {
        queue->head.size = (uint32_t)result;
        queue->read_offset += queue->head.size;
    } else {
        queue->unreadable = true;
        report(queue, strerror(result < 0 ? -result : EIO));
    }
    exchange_flow(queue->exchange);
}

// `head` has a buffer and no size until the read completes.
static bool read_block(struct body_queue *queue, uint32_t max)
{
    uint64_t stored = queue->write_offset - queue->read_offset;
    uint32_t size = stored < max ? (uint32_t)stored : max;
    uint8_t *memory = piece_create(buffers_of(queue), size, &queue->head);
    if (!memory)
        return false;
    queue->head.size = 0;
    queue->busy = true;
    queue->operation.done = block_read;
    ring_read(transport_ring(queue->transport), queue->fd, queue->read_offset, memory, size,
              &queue->operation);
    return true;
}

void body_queue_set_storage(struct body_queue *queue, enum body_queue_storage storage)
{
    queue->storage = storage;
}

bool body_queue_push(struct body_queue *queue, struct piece data)
{
    bool was_empty = !queue->tail.buffer;
    bool kept = body_piece_move(buffers_of(queue), &queue->tail, &data);
    // A request's block may grow to this buffer's size anyway, and its next bytes then fit there.
    const bool stays = queue->storage == BODY_QUEUE_REQUEST_FILE &&
                       memory_is_ample(buffers_usage(buffers_of(queue)));
    if (was_empty && queue->tail.buffer && !stays)
        piece_keep(buffers_of(queue), &queue->tail);
    return kept;
}

static struct piece take_from(struct piece *source, uint32_t max)
{
    struct piece data = *source;
    *source = data.size > max ? piece_split(&data, max) : (struct piece){0};
    return data;
}

enum refusal body_queue_take(struct body_queue *queue, uint32_t max, struct piece *data)
{
    CHECK(max > 0);
    *data = (struct piece){0};
    if (queue->unreadable)
        return REFUSAL_TEMP_FILE;
    if (queue->head.size > 0)
        *data = take_from(&queue->head, max);
    else if (queue->busy)
        return REFUSAL_NONE;
    else if (queue->read_offset < queue->write_offset)
        return read_block(queue, max) ? REFUSAL_NONE : REFUSAL_NO_MEMORY;
    else
        *data = take_from(queue->unwritten.buffer ? &queue->unwritten : &queue->tail, max);
    return REFUSAL_NONE;
}

bool body_queue_is_empty(const struct body_queue *queue)
{
    return !queue->head.buffer && queue->read_offset == queue->write_offset &&
           !queue->unwritten.buffer && !queue->tail.buffer;
}

uint32_t body_queue_window(const struct body_queue *queue)
{
    bool is_full = may_write(queue) ? queue->busy && queue->tail.size >= block_bytes(queue)
                                    : !body_queue_is_empty(queue);
    return is_full ? 0 : block_bytes(queue);
}

bool body_queue_has_overflowed(const struct body_queue *queue)
{
    return queue->overflowed;
}
