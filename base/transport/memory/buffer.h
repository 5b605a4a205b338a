// A worker's memory for bytes in transit and for the state of requests.
//
// Memory comes from the heap and is counted against a limit. An allocation never waits and is never
// refused because of that limit, so admitted work can always finish. The limit holds because new
// work is admitted only below it, and because reads shrink as it comes closer.
//
// Bytes arrive in a buffer of a fixed size and are sent on from there. Bytes that have to wait
// move to a buffer of their own size: see piece_keep().
//
// One worker owns its buffers and their reference counts.
// docs/design/proxy.md#memory
#pragma once

#include "base/bytes/span.h"
#include "base/check.h"
#include "base/ring/ring.h"

#define BUFFER_SMALL_SIZE 4096u
#define BUFFER_LARGE_SIZE 69632u // 64 KiB of content and the head before it

// The bounds of a window, which is the number of bytes that a transfer may read at once.
#define WINDOW_MIN BUFFER_SMALL_SIZE
#define WINDOW_MAX (4 * BUFFER_LARGE_SIZE)

enum buffer_kind {
    BUFFER_SMALL,
    BUFFER_LARGE,
    BUFFER_WINDOW, // has WINDOW_MAX bytes
    BUFFER_KINDS,
    BUFFER_LENT = BUFFER_KINDS, // struct buffer_lent
    BUFFER_SIZED,               // from buffer_create()
};

struct buffer {
    uint8_t *data;
    struct buffer *next; // for the list that its owner keeps it in
    union {
        uint32_t capacity; // bytes
        uint32_t number;   // of a lent buffer: enum splice_state
    };
    uint32_t begins; // of what was received
    uint32_t filled; // its bytes
    uint16_t uses;   // references
    uint8_t kind;    // enum buffer_kind
};

// Some bytes of a buffer, and one use of it: whoever has a piece releases it.
struct piece {
    struct buffer *buffer;
    uint32_t at;
    uint32_t size;
};

// Memory of somebody else's, to be sent from where it is. `buffer` begins as {.data = memory,
// .uses = 1, .kind = BUFFER_LENT}; `released` is called when nobody needs it any more.
struct buffer_lent {
    struct buffer buffer; // first
    void (*released)(struct buffer_lent *lent);
    void *context; // the lender's
};

// The start of every `struct buffers`.
struct memory_usage {
    uint64_t limit_bytes;
    uint64_t used_bytes;            // allocated or reserved
    uint64_t reserved_bytes;        // promised to transfers; written by memory_reserve()
    uint32_t transfers;             // that share the free memory; written by admission control
    uint32_t buffers[BUFFER_KINDS]; // in use
};

struct buffers;

// ERROR_NO_MEMORY, ERROR_UNSUPPORTED (io_uring).
enum error buffers_create(struct ring *ring, uint64_t limit_bytes, struct buffers **buffers);
// Frees all memory, also that which is in use. Call it after ring_destroy(). NULL is allowed.
void buffers_destroy(struct buffers *buffers);
// Frees the buffers that are kept for reuse.
void buffers_trim(struct buffers *buffers);

static inline struct memory_usage *buffers_usage(struct buffers *buffers)
{
    return (struct memory_usage *)buffers;
}

// Returns true below a sixteenth of the limit and 16 MiB. Requests may then hold more, to save
// system calls. The fixed bound keeps a crowd of slow uploads from doing so on a large machine.
static inline bool memory_is_ample(const struct memory_usage *usage)
{
    return usage->used_bytes < 16U << 20 && usage->used_bytes < usage->limit_bytes / 16;
}

// Returns the size of a request's first read, all of which may have to wait for a server.
static inline uint32_t memory_first_read_max(const struct memory_usage *usage)
{
    return memory_is_ample(usage) && usage->used_bytes < 2U << 20 ? WINDOW_MAX : WINDOW_MIN;
}

// Returns the size of the largest read. What a stalled receiver does not take has to wait.
static inline uint32_t memory_read_max(const struct memory_usage *usage)
{
    return memory_is_ample(usage) ? WINDOW_MAX : BUFFER_LARGE_SIZE;
}

// Returns true from half of the limit on. Reads then shrink, and optional copies are not made.
static inline bool memory_is_short(const struct memory_usage *usage)
{
    return usage->used_bytes >= usage->limit_bytes / 2;
}

// Returns true from seven eighths of the limit on. Listeners then pause.
static inline bool memory_is_full(const struct memory_usage *usage)
{
    return usage->used_bytes >= usage->limit_bytes - usage->limit_bytes / 8;
}

// Returns what is left for work. A sixteenth of the limit is for buffers that wait to be reused.
static inline uint64_t memory_free_bytes(const struct memory_usage *usage)
{
    uint64_t usable = usage->limit_bytes - usage->limit_bytes / 16;
    return usable > usage->used_bytes ? usable - usage->used_bytes : 0;
}

// Returns the window that memory allows. When memory is short, that is an equal share of the rest.
static inline uint32_t memory_window(const struct memory_usage *usage)
{
    if (!memory_is_short(usage))
        return WINDOW_MAX;
    uint64_t share = memory_free_bytes(usage) / (usage->transfers + 1);
    return share < WINDOW_MIN ? WINDOW_MIN : share < WINDOW_MAX ? (uint32_t)share : WINDOW_MAX;
}

// Counts bytes that a peer may send at any time. A negative number ends the reservation.
static inline void memory_reserve(struct memory_usage *usage, int64_t bytes)
{
    usage->reserved_bytes += (uint64_t)bytes;
    usage->used_bytes += (uint64_t)bytes;
}

// These four return NULL only if the system has no memory left.

// Returns counted memory for an object. It is not zeroed.
void *buffers_allocate(struct buffers *buffers, size_t size);
// Returns a buffer of a fixed size, for bytes whose number is not known yet.
struct buffer *buffer_take(struct buffers *buffers, enum buffer_kind kind);
// Returns a buffer for a read of `*size` bytes. Lowers `*size` if only a small one can be had.
struct buffer *buffer_take_for_read(struct buffers *buffers, uint32_t *size);
// Returns a buffer of exactly this capacity.
struct buffer *buffer_create(struct buffers *buffers, uint32_t capacity);

// `size` is that of buffers_allocate().
void buffers_free(struct buffers *buffers, void *object, size_t size);

// Returns the smallest kind of buffer that holds `size` bytes, which are at most WINDOW_MAX.
static inline enum buffer_kind buffer_kind_for(uint32_t size)
{
    return size > BUFFER_LARGE_SIZE   ? BUFFER_WINDOW
           : size > BUFFER_SMALL_SIZE ? BUFFER_LARGE
                                      : BUFFER_SMALL;
}

// Returns true if the buffer is meant for reuse at once, and its bytes should not wait in it.
static inline bool buffer_is_large(const struct buffer *buffer)
{
    return buffer->kind == BUFFER_LARGE || buffer->kind == BUFFER_WINDOW;
}

// One more user.
static inline void buffer_hold(struct buffer *buffer)
{
    DCHECK(buffer->uses > 0 && buffer->uses < UINT16_MAX);
    buffer->uses++;
}

// One less. The last one's bytes are gone.
void buffer_release(struct buffers *buffers, struct buffer *buffer);

static inline struct span piece_span(const struct piece *piece)
{
    return span_of(piece->buffer->data + piece->at, piece->size);
}

// Splits a piece: it keeps the first `size` bytes, and what is behind them is returned, which may
// be empty and has a use of its own in any case.
static inline struct piece piece_split(struct piece *piece, uint32_t size)
{
    DCHECK(size <= piece->size);
    struct piece rest = {
        .buffer = piece->buffer, .at = piece->at + size, .size = piece->size - size};
    buffer_hold(piece->buffer);
    piece->size = size;
    return rest;
}

// Makes a piece with a buffer of its own, and returns its bytes for writing. NULL: no memory.
uint8_t *piece_create(struct buffers *buffers, uint32_t size, struct piece *piece);

// Prepares a piece for waiting: moves it to a buffer of its own size, unless it fills most of the
// one that it has. A lent piece stays where it is, and so does any piece if there is no memory.
void piece_keep(struct buffers *buffers, struct piece *piece);

// Moves a piece to a buffer of a fixed size with space for `more_bytes`, if there is one.
void piece_widen(struct buffers *buffers, struct piece *piece, uint32_t more_bytes);

// Appends a copy of `more` to a piece, which may move. False: no memory, and nothing has changed.
bool piece_append(struct buffers *buffers, struct piece *piece, struct span more);
// The same, but releases `more` if it succeeds.
bool piece_join(struct buffers *buffers, struct piece *piece, struct piece more);

// The kernel receives short messages into small buffers that are offered to it in advance.

struct ring_buffers *buffers_ring(struct buffers *buffers);
// Returns the buffer that the kernel has filled, with one reference, and offers another one.
struct buffer *buffers_received(struct buffers *buffers, uint32_t number);
// The kernel has found no buffer, so it gets more of them unless memory is short.
void buffers_ran_out(struct buffers *buffers);
