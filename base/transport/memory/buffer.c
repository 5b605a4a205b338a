#include "base/transport/memory/buffer.h"

#include <stdlib.h>
#include <string.h>

#include "base/containers/link.h"
#include "base/memory_poison.h"

// The kernel has few buffers at first, so that the same memory stays in the CPU's caches.
#define OFFERED_FIRST 32u
#define OFFERED_MAX   1024u

// The share of the limit for offered buffers, and for the spare ones of each kind. Spare objects
// get an eighth of such a share.
#define SPARE_PART 64u
#define SPARE_MAX  (4u << 20) // bytes

// Small objects are kept for reuse, in classes that are multiples of this size with their block.
#define CLASS_STEP 64U
#define CLASSES    64U

// Precedes each allocation, so that buffers_destroy() finds it.
struct block {
    struct block *next, **at;
};

// The data of a small or large buffer starts on a cache line, to which the kernel copies faster.
#define DATA_OFFSET (64 - sizeof(struct block))
_Static_assert(DATA_OFFSET >= sizeof(struct buffer), "the buffer's header precedes its data");

struct buffers {
    struct memory_usage usage; // first
    struct block *blocks;
    struct buffer *spare[BUFFER_KINDS];
    uint32_t spare_count[BUFFER_KINDS], spare_max[BUFFER_KINDS];
    void *spare_objects[CLASSES]; // each starts with a pointer to the next
    uint32_t spare_object_bytes, spare_object_bytes_max;
    struct ring_buffers *ring;
    uint32_t offered_target, offered_max;
    uint32_t vacant_count;
    uint16_t vacant[OFFERED_MAX];        // numbers that the kernel has no buffer for
    struct buffer *offered[OFFERED_MAX]; // by number
};

static const uint32_t kind_sizes[BUFFER_KINDS] = {BUFFER_SMALL_SIZE, BUFFER_LARGE_SIZE, WINDOW_MAX};

static void *allocate_block(struct buffers *buffers, size_t size)
{
    struct block *block = malloc(sizeof(*block) + size);
    if (!block)
        return NULL;
    LINK_INSERT(block, &buffers->blocks);
    return block + 1;
}

static void free_block(void *object)
{
    struct block *block = (struct block *)object - 1;
    LINK_REMOVE(block);
    free(block);
}

static size_t class_of(size_t size)
{
    return (sizeof(struct block) + size - 1) / CLASS_STEP;
}

static uint32_t class_size(size_t size_class)
{
    return (uint32_t)((size_class + 1) * CLASS_STEP - sizeof(struct block));
}

static void *take_object(struct buffers *buffers, size_t size_class, size_t size)
{
    void **object = buffers->spare_objects[size_class];
    if (object) {
        ASAN_UNPOISON_MEMORY_REGION(object, class_size(size_class));
        buffers->spare_objects[size_class] = *object;
        buffers->spare_object_bytes -= class_size(size_class);
    } else if (!(object = allocate_block(buffers, class_size(size_class)))) {
        return NULL;
    }
    ASAN_POISON_MEMORY_REGION((uint8_t *)object + size, class_size(size_class) - size);
    return object;
}

void *buffers_allocate(struct buffers *buffers, size_t size)
{
    size_t size_class = class_of(size);
    void *object = size_class < CLASSES ? take_object(buffers, size_class, size)
                                        : allocate_block(buffers, size);
    if (object)
        buffers->usage.used_bytes += size;
    return object;
}

void buffers_free(struct buffers *buffers, void *object, size_t size)
{
    DCHECK(buffers->usage.used_bytes >= size);
    buffers->usage.used_bytes -= size;
    size_t size_class = class_of(size);
    if (size_class >= CLASSES || buffers->spare_object_bytes >= buffers->spare_object_bytes_max) {
        free_block(object);
        return;
    }
    ASAN_UNPOISON_MEMORY_REGION(object, sizeof(void *));
    *(void **)object = buffers->spare_objects[size_class];
    buffers->spare_objects[size_class] = object;
    buffers->spare_object_bytes += class_size(size_class);
    ASAN_POISON_MEMORY_REGION(object, class_size(size_class));
}

static struct buffer *init_buffer(struct buffer *buffer, enum buffer_kind kind, size_t data_offset,
                                  uint32_t capacity)
{
    if (buffer)
        *buffer = (struct buffer){.data = (uint8_t *)buffer + data_offset,
                                  .capacity = capacity,
                                  .uses = 1,
                                  .kind = (uint8_t)kind};
    return buffer;
}

struct buffer *buffer_create(struct buffers *buffers, uint32_t capacity)
{
    return init_buffer(buffers_allocate(buffers, sizeof(struct buffer) + capacity), BUFFER_SIZED,
                       sizeof(struct buffer), capacity);
}

// Returns the memory of a buffer, which does not count as used yet.
static struct buffer *take_spare(struct buffers *buffers, enum buffer_kind kind)
{
    struct buffer *buffer = buffers->spare[kind];
    if (!buffer)
        return allocate_block(buffers, DATA_OFFSET + kind_sizes[kind]);
    buffers->spare[kind] = buffer->next;
    buffers->spare_count[kind]--;
    return buffer;
}

// Only writes the header, which has left the CPU's cache if the buffer was offered long ago.
static struct buffer *start_using(struct buffers *buffers, struct buffer *buffer,
                                  enum buffer_kind kind)
{
    buffers->usage.used_bytes += kind_sizes[kind];
    buffers->usage.buffers[kind]++;
    return init_buffer(buffer, kind, DATA_OFFSET, kind_sizes[kind]);
}

struct buffer *buffer_take(struct buffers *buffers, enum buffer_kind kind)
{
    struct buffer *buffer = take_spare(buffers, kind);
    return buffer ? start_using(buffers, buffer, kind) : NULL;
}

struct buffer *buffer_take_for_read(struct buffers *buffers, uint32_t *size)
{
    struct buffer *buffer = buffer_take(buffers, buffer_kind_for(*size));
    if (buffer || *size <= BUFFER_SMALL_SIZE)
        return buffer;
    *size = BUFFER_SMALL_SIZE;
    return buffer_take(buffers, BUFFER_SMALL);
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
    if (buffer->kind == BUFFER_SIZED) {
        buffers_free(buffers, buffer, sizeof(*buffer) + buffer->capacity);
        return;
    }
    buffers->usage.used_bytes -= buffer->capacity;
    buffers->usage.buffers[buffer->kind]--;
    if (buffers->spare_count[buffer->kind] >= buffers->spare_max[buffer->kind]) {
        free_block(buffer);
        return;
    }
    buffer->next = buffers->spare[buffer->kind];
    buffers->spare[buffer->kind] = buffer;
    buffers->spare_count[buffer->kind]++;
}

// A multishot receive takes all that a socket has, whatever its window. So while memory is short,
// the kernel gets no buffers, and each such receive ends when it next needs one.
static void offer(struct buffers *buffers)
{
    while (OFFERED_MAX - buffers->vacant_count < buffers->offered_target &&
           !memory_is_short(&buffers->usage)) {
        struct buffer *buffer = take_spare(buffers, BUFFER_SMALL);
        if (!buffer)
            return;
        uint16_t number = buffers->vacant[--buffers->vacant_count];
        buffers->offered[number] = buffer;
        ring_buffers_give(buffers->ring, number, (uint8_t *)buffer + DATA_OFFSET);
    }
}

struct buffer *buffers_received(struct buffers *buffers, uint32_t number)
{
    DCHECK(number < OFFERED_MAX && buffers->vacant_count < OFFERED_MAX);
    struct buffer *buffer = start_using(buffers, buffers->offered[number], BUFFER_SMALL);
    buffers->vacant[buffers->vacant_count++] = (uint16_t)number;
    offer(buffers);
    return buffer;
}

void buffers_ran_out(struct buffers *buffers)
{
    if (2 * buffers->offered_target <= buffers->offered_max)
        buffers->offered_target *= 2;
    offer(buffers);
}

struct ring_buffers *buffers_ring(struct buffers *buffers)
{
    return buffers->ring;
}

enum error buffers_create(struct ring *ring, uint64_t limit_bytes, struct buffers **buffers)
{
    struct buffers *self = calloc(1, sizeof(*self));
    if (!self)
        return ERROR_NO_MEMORY;
    enum error error = ring_buffers_create(ring, BUFFER_SMALL_SIZE, OFFERED_MAX, &self->ring);
    if (error) {
        free(self);
        return error;
    }
    uint64_t part = limit_bytes / SPARE_PART;
    uint32_t spare_bytes = part < SPARE_MAX ? (uint32_t)part : SPARE_MAX;
    _Static_assert(SPARE_MAX / BUFFER_SMALL_SIZE <= OFFERED_MAX, "the ring has enough entries");
    self->usage.limit_bytes = limit_bytes;
    for (uint32_t kind = 0; kind < BUFFER_KINDS; kind++)
        self->spare_max[kind] = spare_bytes / kind_sizes[kind] + 1;
    self->spare_object_bytes_max = spare_bytes / 8;
    self->offered_max = spare_bytes / BUFFER_SMALL_SIZE;
    self->offered_target = OFFERED_FIRST;
    for (; self->vacant_count < OFFERED_MAX; self->vacant_count++)
        self->vacant[self->vacant_count] = (uint16_t)self->vacant_count;
    offer(self);
    *buffers = self;
    return ERROR_NONE;
}

void buffers_trim(struct buffers *buffers)
{
    buffers->offered_target = OFFERED_FIRST;
    for (uint32_t kind = 0; kind < BUFFER_KINDS; kind++) {
        while (buffers->spare[kind])
            free_block(take_spare(buffers, (enum buffer_kind)kind));
    }
    for (size_t size_class = 0; size_class < CLASSES; size_class++) {
        while (buffers->spare_objects[size_class])
            free_block(take_object(buffers, size_class, 0));
    }
}

void buffers_destroy(struct buffers *buffers)
{
    if (!buffers)
        return;
    for (struct block *block = buffers->blocks, *next; block; block = next) {
        next = block->next;
        free(block);
    }
    free(buffers);
}

uint8_t *piece_create(struct buffers *buffers, uint32_t size, struct piece *piece)
{
    *piece = (struct piece){.buffer = buffer_create(buffers, size), .size = size};
    return piece->buffer ? piece->buffer->data : NULL;
}

static bool move_piece(struct buffers *buffers, struct piece *piece, struct buffer *buffer)
{
    if (!buffer)
        return false;
    memcpy(buffer->data, piece->buffer->data + piece->at, piece->size);
    buffer_release(buffers, piece->buffer);
    *piece = (struct piece){.buffer = buffer, .size = piece->size};
    return true;
}

// A piece that is consumed bit by bit is thus copied only a few times.
void piece_keep(struct buffers *buffers, struct piece *piece)
{
    const struct buffer *buffer = piece->buffer;
    if (buffer->kind != BUFFER_LENT && buffer->capacity > piece->size + piece->size / 2)
        move_piece(buffers, piece, buffer_create(buffers, piece->size));
}

void piece_widen(struct buffers *buffers, struct piece *piece, uint32_t more_bytes)
{
    const uint32_t size = piece->size + more_bytes;
    if (size <= WINDOW_MAX)
        move_piece(buffers, piece, buffer_take(buffers, buffer_kind_for(size)));
}

bool piece_append(struct buffers *buffers, struct piece *piece, struct span more)
{
    const struct buffer *buffer = piece->buffer;
    uint32_t size = piece->size + (uint32_t)more.size;
    bool fits =
        buffer->uses == 1 && buffer->kind != BUFFER_LENT && piece->at + size <= buffer->capacity;
    if (!fits && !move_piece(buffers, piece, buffer_create(buffers, size + size / 2)))
        return false;
    memcpy(piece->buffer->data + piece->at + piece->size, more.data, more.size);
    piece->size = size;
    return true;
}

bool piece_join(struct buffers *buffers, struct piece *piece, struct piece more)
{
    if (!piece_append(buffers, piece, piece_span(&more)))
        return false;
    buffer_release(buffers, more.buffer);
    return true;
}
