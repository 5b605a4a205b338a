#include "base/transport/buffer.h"

#include <stdlib.h>
#include <string.h>

#include "base/pages.h"

struct kind {
    struct ring_buffers *ring;
    uint8_t *memory;        // owned, from pages_map()
    struct buffer *buffers; // owned
    struct buffer *free;    // neither in use nor the kernel's
    uint32_t free_count;
    uint32_t reserve; // of the free ones the kernel does not get: who has no room left says so
    uint32_t size, count;
    uint32_t offered; // the kernel's, of which it may have filled some that we have not seen
    uint32_t offer;   // how many it is to have
    uint32_t used;
};

// How many the kernel has at first.
#define OFFER_FIRST 32u

#define RESERVE_PART 8u

struct buffers {
    struct kind kinds[BUFFER_KINDS];
};

static void offer(struct kind *kind, struct buffer *buffer)
{
    ring_buffers_give(kind->ring, buffer->number);
    kind->offered++;
}

static void set_free(struct kind *kind, struct buffer *buffer)
{
    if (kind->offered < kind->offer && kind->free_count >= kind->reserve) {
        offer(kind, buffer);
        return;
    }
    buffer->next = kind->free;
    kind->free = buffer;
    kind->free_count++;
}

static enum error create_kind(struct kind *kind, struct ring *ring, enum buffer_kind number,
                              uint32_t size, uint32_t count)
{
    kind->size = size;
    kind->count = count;
    kind->offer = count / 2 < OFFER_FIRST ? count / 2 : OFFER_FIRST;
    kind->reserve = count / RESERVE_PART;
    void *memory;
    enum error error = pages_map((size_t)size * count, &memory);
    if (error)
        return error;
    kind->memory = memory;
    kind->buffers = calloc(count, sizeof(*kind->buffers));
    if (!kind->buffers)
        return ERROR_NO_MEMORY;
    error = ring_buffers_create(ring, kind->memory, size, count, &kind->ring);
    if (error)
        return error;
    for (uint32_t i = count; i-- > 0;) {
        kind->buffers[i] = (struct buffer){
            .data = kind->memory + (size_t)i * size, .number = i, .kind = (uint8_t)number};
        set_free(kind, &kind->buffers[i]);
    }
    return ERROR_NONE;
}

enum error buffers_create(struct ring *ring, uint32_t small, uint32_t large,
                          struct buffers **buffers)
{
    struct buffers *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    enum error error =
        create_kind(&made->kinds[BUFFER_SMALL], ring, BUFFER_SMALL, BUFFER_SMALL_SIZE, small);
    if (!error)
        error =
            create_kind(&made->kinds[BUFFER_LARGE], ring, BUFFER_LARGE, BUFFER_LARGE_SIZE, large);
    if (error)
        buffers_destroy(made);
    else
        *buffers = made;
    return error;
}

void buffers_destroy(struct buffers *buffers)
{
    if (!buffers)
        return;
    for (uint32_t i = 0; i < BUFFER_KINDS; i++) {
        struct kind *kind = &buffers->kinds[i];
        if (kind->memory)
            pages_unmap(kind->memory, (size_t)kind->size * kind->count);
        free(kind->buffers);
    }
    free(buffers);
}

struct buffer *buffer_take(struct buffers *buffers, enum buffer_kind number)
{
    struct kind *kind = &buffers->kinds[number];
    struct buffer *buffer = kind->free;
    if (!buffer)
        return NULL;
    kind->free = buffer->next;
    kind->free_count--;
    kind->used++;
    buffer->uses = 1;
    return buffer;
}

void buffer_release(struct buffers *buffers, struct buffer *buffer)
{
    DCHECK(buffer->uses > 0);
    if (--buffer->uses > 0)
        return;
    if (buffer->kind == BUFFER_LENT) {
        struct buffer_lent *lent = (struct buffer_lent *)buffer;
        lent->released(lent);
        return;
    }
    struct kind *kind = &buffers->kinds[buffer->kind];
    kind->used--;
    set_free(kind, buffer);
}

bool piece_join(struct buffers *buffers, struct piece *piece, struct piece more)
{
    struct buffer *buffer = piece->buffer;
    if (buffer->uses > 1 || buffer->kind == BUFFER_LENT ||
        piece->at + piece->size + more.size > buffer_size(buffer)) {
        uint32_t size = piece->size + more.size;
        buffer = size <= BUFFER_SMALL_SIZE   ? buffer_take(buffers, BUFFER_SMALL)
                 : size <= BUFFER_LARGE_SIZE ? buffer_take(buffers, BUFFER_LARGE)
                                             : NULL;
        if (!buffer)
            return false;
        memcpy(buffer->data, piece->buffer->data + piece->at, piece->size);
        buffer_release(buffers, piece->buffer);
        *piece = (struct piece){.buffer = buffer, .size = piece->size};
    }
    memcpy(buffer->data + piece->at + piece->size, more.buffer->data + more.at, more.size);
    piece->size += more.size;
    buffer_release(buffers, more.buffer);
    return true;
}

struct ring_buffers *buffers_ring(struct buffers *buffers, enum buffer_kind kind)
{
    return buffers->kinds[kind].ring;
}

// As many as the kernel is to have, while there are others.
static void top_up(struct kind *kind)
{
    while (kind->free_count > kind->reserve && kind->offered < kind->offer) {
        struct buffer *next = kind->free;
        kind->free = next->next;
        kind->free_count--;
        offer(kind, next);
    }
}

struct buffer *buffers_received(struct buffers *buffers, enum buffer_kind number,
                                uint32_t buffer_number)
{
    struct kind *kind = &buffers->kinds[number];
    struct buffer *buffer = &kind->buffers[buffer_number];
    DCHECK(buffer_number < kind->count && buffer->uses == 0 && kind->offered > 0);
    kind->offered--;
    kind->used++;
    buffer->uses = 1;
    top_up(kind);
    return buffer;
}

void buffers_ran_out(struct buffers *buffers, enum buffer_kind number)
{
    struct kind *kind = &buffers->kinds[number];
    if (kind->offer < kind->count / 2)
        kind->offer *= 2;
    top_up(kind);
}

bool buffers_offered(const struct buffers *buffers, enum buffer_kind number)
{
    return buffers->kinds[number].offered > 0;
}

struct buffers_usage buffers_usage(const struct buffers *buffers, enum buffer_kind number)
{
    const struct kind *kind = &buffers->kinds[number];
    return (struct buffers_usage){.used = kind->used, .count = kind->count};
}
