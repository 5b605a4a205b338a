// Each side of a wake-up writes its own word, passes a full barrier, and reads the other side's
// word. So the stream worker never sleeps beside a published datagram.
#include "base/containers/datagram_link.h"

#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"

struct datagram_record {
    struct datagram_addresses addresses;
    uint32_t size;
    uint8_t payload[];
};

static size_t links_size(uint32_t count)
{
    return sizeof(struct datagram_links) + (count * sizeof(struct datagram_link));
}

struct datagram_links *datagram_links_create(uint32_t count)
{
    struct datagram_links *links =
        mmap(NULL, links_size(count), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (links == MAP_FAILED)
        return NULL;
    bool failed = false;
    for (links->count = 0; links->count < count; links->count++) {
        links->items[links->count].wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        failed |= links->items[links->count].wake_fd < 0;
    }
    if (!failed)
        return links;
    datagram_links_destroy(links);
    return NULL;
}

void datagram_links_destroy(struct datagram_links *links)
{
    if (!links)
        return;
    for (uint32_t i = 0; i < links->count; i++) {
        if (links->items[i].wake_fd >= 0)
            close(links->items[i].wake_fd);
    }
    munmap(links, links_size(links->count));
}

// Records do not share a cache line, so the producer never writes one that is being read.
static uint32_t record_size(size_t payload_size)
{
    return (uint32_t)(sizeof(struct datagram_record) + payload_size + 63) & ~63U;
}

static struct datagram_record *record_at(struct datagram_queue *queue, uint32_t offset)
{
    return (void *)(queue->bytes + (offset % DATAGRAM_QUEUE_BYTES));
}

bool datagram_queue_put(struct datagram_queue *queue, const struct datagram_addresses *addresses,
                        struct span payload)
{
    CHECK(payload.size <= UINT16_MAX);
    uint32_t end = queue->written + record_size(payload.size);
    if (end - queue->head_known > DATAGRAM_QUEUE_BYTES)
        queue->head_known = atomic_load_explicit(&queue->head, memory_order_acquire);
    if (end - queue->head_known > DATAGRAM_QUEUE_BYTES)
        return false;
    struct datagram_record *record = record_at(queue, queue->written);
    record->addresses = *addresses;
    record->size = (uint32_t)payload.size;
    memcpy(record->payload, payload.data, payload.size);
    queue->written = end;
    return true;
}

bool datagram_queue_publish(struct datagram_queue *queue)
{
    if (atomic_load_explicit(&queue->tail, memory_order_relaxed) == queue->written)
        return false;
    atomic_store(&queue->tail, queue->written);
    return true;
}

uint32_t datagram_queue_take(struct datagram_queue *queue, uint32_t max,
                             void (*receive)(void *context,
                                             const struct datagram_addresses *addresses,
                                             struct span payload),
                             void *context)
{
    const uint32_t tail = atomic_load_explicit(&queue->tail, memory_order_acquire);
    uint32_t head = atomic_load_explicit(&queue->head, memory_order_relaxed), count = 0;
    for (; head != tail && count < max; count++) {
        const struct datagram_record *record = record_at(queue, head);
        head += record_size(record->size);
        receive(context, &record->addresses, span_of(record->payload, record->size));
    }
    if (count > 0)
        atomic_store_explicit(&queue->head, head, memory_order_release);
    return count;
}

void datagram_link_notify(struct datagram_link *link)
{
    if (datagram_queue_publish(&link->inbound) && atomic_load(&link->sleeps) &&
        atomic_exchange(&link->sleeps, false))
        eventfd_write(link->wake_fd, 1);
}

bool datagram_link_sleep(struct datagram_link *link)
{
    atomic_store(&link->sleeps, true);
    return atomic_load(&link->inbound.tail) ==
           atomic_load_explicit(&link->inbound.head, memory_order_relaxed);
}
