// A ring with one producer and one consumer (Lamport, 1977). Each side owns one index and keeps a
// copy of the other's, which it refreshes only when the ring looks full or empty, so that a busy
// mailbox moves the indexes' cache lines once a lap and not once a message (Lee, Bu and
// Chandranmenon, "A lock-free, cache-efficient shared ring buffer", 2009).
#include "base/containers/mailbox.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define CACHE_LINE 64

// Indexes run freely and wrap; the slot is the index modulo the number of slots.
struct mailbox {
    // Neither side writes these.
    _Alignas(CACHE_LINE) uint32_t slots;
    size_t message_size;

    _Alignas(CACHE_LINE) uint32_t next; // the sender's own: the next slot to fill
    uint32_t head_known;                // the sender's copy of `head`

    _Alignas(CACHE_LINE) _Atomic uint32_t tail; // writer: sender; the end of what is published

    _Alignas(CACHE_LINE) _Atomic uint32_t head; // writer: receiver; the next slot to empty
    uint32_t tail_known;                        // the receiver's copy of `tail`

    _Alignas(CACHE_LINE) uint8_t messages[]; // a slot's writer: sender until `tail` passes it
};

enum error mailbox_create(uint32_t slots, size_t message_size, struct mailbox **mailbox)
{
    CHECK(slots > 0 && (slots & (slots - 1)) == 0);
    CHECK(message_size > 0);
    size_t size;
    if (__builtin_mul_overflow(message_size, slots, &size) ||
        __builtin_add_overflow(size, sizeof(struct mailbox) + CACHE_LINE, &size))
        return ERROR_TOO_LARGE;
    struct mailbox *created = aligned_alloc(CACHE_LINE, size & ~(size_t)(CACHE_LINE - 1));
    if (!created)
        return ERROR_NO_MEMORY;
    created->slots = slots;
    created->message_size = message_size;
    atomic_init(&created->tail, 0);
    created->next = 0;
    created->head_known = 0;
    atomic_init(&created->head, 0);
    created->tail_known = 0;
    *mailbox = created;
    return ERROR_NONE;
}

void mailbox_destroy(struct mailbox *mailbox)
{
    free(mailbox);
}

static uint8_t *mailbox_slot(struct mailbox *mailbox, uint32_t index)
{
    return mailbox->messages + (size_t)(index & (mailbox->slots - 1)) * mailbox->message_size;
}

static bool mailbox_has_room(struct mailbox *mailbox, uint32_t tail, uint32_t count)
{
    if (mailbox->slots - (tail - mailbox->head_known) >= count)
        return true;
    // Acquire: the receiver has copied the message out before its slot is filled again.
    mailbox->head_known = atomic_load_explicit(&mailbox->head, memory_order_acquire);
    return mailbox->slots - (tail - mailbox->head_known) >= count;
}

bool mailbox_put(struct mailbox *mailbox, const void *message)
{
    if (!mailbox_has_room(mailbox, mailbox->next, 1))
        return false;
    memcpy(mailbox_slot(mailbox, mailbox->next++), message, mailbox->message_size);
    return true;
}

void mailbox_publish(struct mailbox *mailbox)
{
    atomic_store_explicit(&mailbox->tail, mailbox->next, memory_order_release);
}

bool mailbox_send(struct mailbox *mailbox, const void *message)
{
    if (!mailbox_put(mailbox, message))
        return false;
    mailbox_publish(mailbox);
    return true;
}

bool mailbox_send_many(struct mailbox *mailbox, const void *messages, uint32_t count)
{
    if (!mailbox_has_room(mailbox, mailbox->next, count))
        return false;
    for (uint32_t i = 0; i < count; i++)
        memcpy(mailbox_slot(mailbox, mailbox->next++),
               (const uint8_t *)messages + i * mailbox->message_size, mailbox->message_size);
    mailbox_publish(mailbox);
    return true;
}

bool mailbox_is_filling(struct mailbox *mailbox)
{
    return !mailbox_has_room(mailbox, mailbox->next, mailbox->slots / 2);
}

uint32_t mailbox_receive_many(struct mailbox *mailbox, void *messages, uint32_t capacity)
{
    uint32_t head = atomic_load_explicit(&mailbox->head, memory_order_relaxed);
    if (mailbox->tail_known - head < capacity)
        mailbox->tail_known = atomic_load_explicit(&mailbox->tail, memory_order_acquire);
    uint32_t count = mailbox->tail_known - head < capacity ? mailbox->tail_known - head : capacity;
    if (count == 0)
        return 0;
    uint32_t to_end = mailbox->slots - (head & (mailbox->slots - 1));
    size_t first_bytes = (count < to_end ? count : to_end) * mailbox->message_size;
    memcpy(messages, mailbox_slot(mailbox, head), first_bytes);
    if (count > to_end)
        memcpy((uint8_t *)messages + first_bytes, mailbox->messages,
               (count - to_end) * mailbox->message_size);
    atomic_store_explicit(&mailbox->head, head + count, memory_order_release);
    return count;
}

bool mailbox_receive(struct mailbox *mailbox, void *message)
{
    uint32_t head = atomic_load_explicit(&mailbox->head, memory_order_relaxed);
    if (head == mailbox->tail_known) {
        mailbox->tail_known = atomic_load_explicit(&mailbox->tail, memory_order_acquire);
        if (head == mailbox->tail_known)
            return false;
    }
    memcpy(message, mailbox_slot(mailbox, head), mailbox->message_size);
    atomic_store_explicit(&mailbox->head, head + 1, memory_order_release);
    return true;
}
