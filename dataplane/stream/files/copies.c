#include "dataplane/stream/files/copies.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/clock.h"
#include "base/random.h"
#include "base/transport/splice.h"

#define FILE_SIZE_MAX  (4U << 20)
#define BUDGET_MAX     (64U << 20)
#define HUGE_PAGE_SIZE (2U << 20)
#define POPULAR        4U    // requests before a file that takes a mapping is loaded
#define USES_MAX       4096U // the counter has 16 bits, and each response adds several
#define LIFETIME_NS    (60 * NANOSECONDS_PER_SECOND)
#define SWEEP_NS       (10 * NANOSECONDS_PER_SECOND)

// Sockets may still refer to spliced pages, so these are unmapped and never reused.
static bool is_mapped(const struct file_copy *copy)
{
    return copy->status.stx_size > SPLICE_RUN_MIN;
}

static uint32_t capacity_of(const struct file_copy *copy)
{
    uint32_t size = (uint32_t)copy->status.stx_size;
    return size < HUGE_PAGE_SIZE / 2 ? size : (size + HUGE_PAGE_SIZE - 1) & ~(HUGE_PAGE_SIZE - 1);
}

static void destroy(struct buffer_lent *lent)
{
    struct file_copy *copy = (struct file_copy *)lent;
    struct file_copies *copies = lent->context;
    copies->bytes -= copy->bytes;
    *copy->at = copy->next;
    if (copy->next)
        copy->next->at = copy->at;
    if (lent->buffer.data && is_mapped(copy))
        munmap(lent->buffer.data, capacity_of(copy));
    else
        free(lent->buffer.data);
    free(copy);
}

void file_copy_release(struct file_copy **copy)
{
    if (*copy && --(*copy)->lent.buffer.uses == 0)
        destroy(&(*copy)->lent);
    *copy = NULL;
}

static struct file_copy *acquire(struct file_copy *copy)
{
    if (copy->lent.buffer.uses >= USES_MAX)
        return NULL;
    buffer_hold(&copy->lent.buffer);
    return copy;
}

// The lifetime also bounds how long a write through a mapping stays unseen.
static void sweep(struct timer *timer, uint64_t now_ns, void *context)
{
    struct file_copies *copies = (struct file_copies *)timer;
    for (struct file_copy **slot = copies->slots; slot < copies->slots + FILE_COPY_SLOTS; slot++) {
        if (*slot && (now_ns >= (*slot)->created_ns + LIFETIME_NS - SWEEP_NS ||
                      now_ns >= (*slot)->checked_ns + SWEEP_NS))
            file_copy_release(slot);
    }
    if (copies->all)
        timer_start(transport_timers(copies->transport), timer, now_ns + SWEEP_NS);
}

void file_copies_init(struct file_copies *copies, struct transport *transport)
{
    copies->transport = transport;
    random_os_bytes(&copies->key, sizeof(copies->key));
    timer_init(&copies->timer, sweep);
}

void file_copies_fini(struct file_copies *copies)
{
    for (struct file_copy *copy = copies->all, *next; copy; copy = next) {
        next = copy->next;
        destroy(&copy->lent);
    }
}

static uint64_t hash_of(const struct file_copies *copies, const struct file_name *name)
{
    struct siphash_key key = copies->key;
    key.k1 = siphash13(key, name->root, strlen(name->root)) + name->leaves_root;
    return siphash13(key, name->path, strlen(name->path));
}

static bool has_name(const struct file_copy *copy, const struct file_name *name)
{
    return copy && copy->name.leaves_root == name->leaves_root &&
           strcmp(copy->name.path, name->path) == 0 && strcmp(copy->name.root, name->root) == 0;
}

static bool is_same_time(struct statx_timestamp a, struct statx_timestamp b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool is_same_version(const struct statx *a, const struct statx *b)
{
    return a->stx_ino == b->stx_ino && a->stx_dev_major == b->stx_dev_major &&
           a->stx_dev_minor == b->stx_dev_minor && a->stx_size == b->stx_size &&
           is_same_time(a->stx_mtime, b->stx_mtime) && is_same_time(a->stx_ctime, b->stx_ctime);
}

// Without a block device, the file system may be remote, and the kernel's caches out of date.
static bool needs_opening(const struct file_copy *copy, uint64_t now_ns)
{
    return !copy->is_loaded ||
           (copy->status.stx_dev_major == 0 && now_ns >= copy->opened_ns + NANOSECONDS_PER_SECOND);
}

int file_copies_probe(struct file_copies *copies, const struct file_name *name, bool shares,
                      uint16_t *mode, struct file_copy **copy)
{
    uint64_t now_ns = transport_now_ns(copies->transport), hash = hash_of(copies, name);
    struct shared_probe *probe = &copies->probes[hash % FILE_PROBE_SLOTS];
    struct file_copy *found = copies->slots[hash % FILE_COPY_SLOTS];
    if (!has_name(found, name) || needs_opening(found, now_ns))
        found = NULL;
    if (!shares || probe->hash != hash || probe->at_ns != now_ns) {
        struct statx status;
        int error = file_probe(name, &status);
        *probe = (struct shared_probe){hash, now_ns, error, error ? 0 : status.stx_mode};
        if (found)
            found->checked_ns = !error && is_same_version(&found->status, &status) ? now_ns : 0;
    }
    *mode = probe->mode;
    *copy = found && found->checked_ns == now_ns ? acquire(found) : NULL;
    return probe->error;
}

static bool has_space(const struct file_copies *copies, uint64_t bytes)
{
    uint64_t budget = buffers_usage(transport_buffers(copies->transport))->limit_bytes / 8;
    return copies->bytes + bytes <= (budget < BUDGET_MAX ? budget : BUDGET_MAX);
}

static struct file_copy *create(struct file_copies *copies, const struct file_name *name,
                                const struct statx *status)
{
    size_t root_size = strlen(name->root) + 1, path_size = strlen(name->path) + 1;
    size_t bytes = sizeof(struct file_copy) + root_size + path_size;
    struct file_copy *copy = has_space(copies, bytes) ? malloc(bytes) : NULL;
    if (!copy)
        return NULL;
    *copy = (struct file_copy){
        .lent = {.buffer = {.uses = 1, .kind = BUFFER_LENT},
                 .released = destroy,
                 .context = copies},
        .next = copies->all,
        .at = &copies->all,
        .status = *status,
        .created_ns = transport_now_ns(copies->transport),
        .bytes = (uint32_t)bytes,
        .name = {copy->texts, copy->texts + root_size, name->leaves_root},
    };
    memcpy(mempcpy(copy->texts, name->root, root_size), name->path, path_size);
    if (copy->next)
        copy->next->at = &copy->next;
    copies->bytes += bytes;
    if (!timer_is_running(&copies->timer))
        timer_start(transport_timers(copies->transport), &copies->timer,
                    copy->created_ns + SWEEP_NS);
    return copies->all = copy;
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

static bool allocate_data(struct file_copies *copies, struct file_copy *copy)
{
    struct buffer *buffer = &copy->lent.buffer;
    uint32_t capacity = capacity_of(copy);
    if (has_space(copies, capacity))
        buffer->data = is_mapped(copy) ? map_pages(capacity) : malloc(capacity);
    if (!buffer->data)
        return false;
    buffer->number = is_mapped(copy) ? SPLICE_ALLOWED : SPLICE_FORBIDDEN;
    copy->bytes += capacity;
    copies->bytes += capacity;
    return true;
}

struct file_copy *file_copies_note(struct file_copies *copies, const struct file_name *name,
                                   const struct statx *status, int64_t now_s)
{
    // Timestamps are coarse, so a file that has just changed can change again without a sign.
    if (status->stx_size == 0 || status->stx_size > FILE_SIZE_MAX ||
        status->stx_ctime.tv_sec >= now_s - 1 || status->stx_mtime.tv_sec >= now_s)
        return NULL;
    struct file_copy **slot = &copies->slots[hash_of(copies, name) % FILE_COPY_SLOTS];
    if (!has_name(*slot, name) || !is_same_version(&(*slot)->status, status)) {
        file_copy_release(slot);
        *slot = create(copies, name, status);
    }
    struct file_copy *copy = *slot;
    if (!copy)
        return NULL;
    copy->opened_ns = transport_now_ns(copies->transport);
    copy->checked_ns = copy->opened_ns - 1; // `status` is older than this iteration
    if (copy->is_loaded)
        return acquire(copy);
    bool is_loading = copy->lent.buffer.uses > 1;
    if (is_loading || (is_mapped(copy) && ++copy->requests < POPULAR))
        return NULL;
    return copy->lent.buffer.data || allocate_data(copies, copy) ? acquire(copy) : NULL;
}
