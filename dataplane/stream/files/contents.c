#include "dataplane/stream/files/contents.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "base/hash/crc32c.h"
#include "base/transport/socket/splice.h"

#define BUDGET_MAX     (64U << 20)
#define HUGE_PAGE_SIZE (2U << 20)
#define TABLES         16U // each has a lock

static struct intern_table tables[TABLES] = {[0 ... TABLES - 1].lock = PTHREAD_MUTEX_INITIALIZER};
static _Alignas(64) _Atomic uint64_t used_bytes;
static _Alignas(64) _Atomic int32_t workers;

void file_contents_add_workers(int32_t change)
{
    workers += change;
}

uint32_t file_contents_workers(void)
{
    return (uint32_t)workers;
}

struct file_content *file_content_find(struct span key)
{
    return (struct file_content *)intern_find(&tables[crc32c(0, key) % TABLES], key);
}

void file_content_publish(struct file_content *content)
{
    struct span key = content->entry.key;
    intern_add(&tables[crc32c(0, key) % TABLES], &content->entry, key);
}

static void *map_pages(size_t size)
{
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (pages == MAP_FAILED)
        return NULL;
    if (size >= HUGE_PAGE_SIZE) // they are cheaper to splice
        madvise(pages, size, MADV_HUGEPAGE);
    return pages;
}

struct file_content *file_content_create(struct span key, uint32_t size, uint64_t worker_bytes,
                                         uint64_t now_ns)
{
    if (size >= HUGE_PAGE_SIZE / 2)
        size = (size + HUGE_PAGE_SIZE - 1) & ~(HUGE_PAGE_SIZE - 1);
    struct file_content *content = malloc(sizeof(*content) + key.size);
    if (!content)
        return NULL;
    *content = (struct file_content){
        .created_ns = now_ns, .capacity = size, .is_mapped = size > SPLICE_RUN_MIN};
    intern_add(NULL, &content->entry, span_of(memcpy(content->key, key.data, key.size), key.size));
    uint64_t bytes = sizeof(*content) + key.size + size;
    uint64_t total = atomic_fetch_add(&used_bytes, bytes) + bytes;
    if (total <= BUDGET_MAX && total <= worker_bytes * file_contents_workers())
        content->data = content->is_mapped ? map_pages(size) : malloc(size);
    if (content->data)
        return content;
    file_content_release(content);
    return NULL;
}

void file_content_release(struct file_content *content)
{
    if (!content || !intern_release(&content->entry))
        return;
    used_bytes -= sizeof(*content) + content->entry.key.size + content->capacity;
    if (content->data && content->is_mapped)
        munmap(content->data, content->capacity);
    else
        free(content->data);
    free(content);
}
