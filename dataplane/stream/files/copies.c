#include "dataplane/stream/files/copies.h"

#include <stdlib.h>
#include <sys/sysmacros.h>

#include "base/containers/link.h"
#include "base/hash/random.h"
#include "base/os/clock.h"
#include "base/transport/socket/splice.h"

#define FILE_SIZE_MAX (4U << 20)
#define RECORDS_BYTES (128U << 20) // for all workers, in equal shares
#define POPULAR       4U           // requests before a load that takes a mapping or a shared lock
#define USES_MAX      4096U        // the counter has 16 bits, and each response adds several
#define LIFETIME_NS   (60 * NANOSECONDS_PER_SECOND)
#define SWEEP_NS      (10 * NANOSECONDS_PER_SECOND)
#define IN_USE_NS     (2 * NANOSECONDS_PER_SECOND) // after a request, no other name takes the slot

static void destroy(struct buffer_lent *lent)
{
    struct file_copy *copy = (struct file_copy *)lent;
    struct file_copies *copies = lent->context;
    copies->bytes -= copy->bytes;
    LINK_REMOVE(copy);
    file_content_release(copy->content);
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
    file_contents_add_workers(1);
    timer_init(&copies->timer, sweep);
}

void file_copies_fini(struct file_copies *copies)
{
    if (copies->transport)
        file_contents_add_workers(-1);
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

static bool has_version(const struct file_copy *copy, const struct statx *status)
{
    return file_stamp_equal(copy->version, file_stamp_of_statx(status));
}

// Without a block device, the file system may be remote, and the kernel's caches out of date.
static bool needs_opening(const struct file_copy *copy, uint64_t now_ns)
{
    return !copy->is_loaded ||
           (major(copy->version.device) == 0 && now_ns >= copy->opened_ns + NANOSECONDS_PER_SECOND);
}

struct shared_probe file_copies_probe(struct file_copies *copies, const struct file_name *name,
                                      bool shares, struct file_copy **copy)
{
    uint64_t now_ns = transport_now_ns(copies->transport), hash = hash_of(copies, name);
    struct shared_probe *probe = &copies->probes[hash % FILE_PROBE_SLOTS];
    struct file_copy *found = copies->slots[hash % FILE_COPY_SLOTS];
    if (!has_name(found, name) || needs_opening(found, now_ns))
        found = NULL;
    if (!shares || probe->hash != hash || probe->at_ns != now_ns) {
        struct statx status;
        int error = file_probe(name, &status);
        *probe = (struct shared_probe){hash, now_ns, error, error ? 0 : status.stx_mode,
                                       !error && file_is_local(&status)};
        if (found)
            found->checked_ns = !error && has_version(found, &status) ? now_ns : 0;
    }
    *copy = found && found->checked_ns == now_ns ? acquire(found) : NULL;
    return *probe;
}

static uint64_t worker_bytes(const struct file_copies *copies)
{
    return buffers_usage(transport_buffers(copies->transport))->limit_bytes / 8;
}

static bool has_space(const struct file_copies *copies, uint64_t bytes)
{
    bytes += copies->bytes;
    return bytes <= worker_bytes(copies) && bytes * file_contents_workers() <= RECORDS_BYTES;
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
        .version = file_stamp_of_statx(status),
        .created_ns = transport_now_ns(copies->transport),
        .bytes = (uint32_t)bytes,
        .name = {copy->texts, copy->texts + root_size, name->leaves_root},
    };
    memcpy(mempcpy(copy->texts, name->root, root_size), name->path, path_size);
    LINK_INSERT(copy, &copies->all);
    copies->bytes += bytes;
    if (!timer_is_running(&copies->timer))
        timer_start(transport_timers(copies->transport), &copies->timer,
                    copy->created_ns + SWEEP_NS);
    return copy;
}

static struct span key_of(const struct file_copy *copy)
{
    size_t at = offsetof(struct file_copy, version);
    _Static_assert(offsetof(struct file_copy, texts) == sizeof(*copy), "the key has no padding");
    return span_of((const uint8_t *)copy + at, copy->bytes - at);
}

// Takes the reference. No response is sending the previous content, which was never complete.
static void set_content(struct file_copy *copy, struct file_content *content)
{
    CHECK(!copy->is_loaded);
    file_content_release(copy->content);
    copy->content = content;
    copy->created_ns = content->created_ns;
    copy->lent.buffer.data = content->data;
    copy->lent.buffer.number = content->is_mapped ? SPLICE_ALLOWED : SPLICE_FORBIDDEN;
}

// Returns true if another worker has loaded the file, and its content is not about to expire.
static bool adopt(struct file_copy *copy)
{
    const struct file_copies *copies = copy->lent.context;
    struct file_content *content = file_content_find(key_of(copy));
    if (!content ||
        transport_now_ns(copies->transport) >= content->created_ns + LIFETIME_NS - SWEEP_NS) {
        file_content_release(content);
        return false;
    }
    set_content(copy, content);
    return copy->is_loaded = true;
}

bool file_copy_prepare(struct file_copy *copy)
{
    if (adopt(copy) || copy->content)
        return true;
    struct file_content *content =
        file_content_create(key_of(copy), (uint32_t)copy->version.size,
                            worker_bytes(copy->lent.context), copy->opened_ns);
    if (content)
        set_content(copy, content);
    else
        copy->retry_ns = copy->opened_ns + SWEEP_NS;
    return content;
}

void file_copy_publish(struct file_copy *copy)
{
    if (!adopt(copy))
        file_content_publish(copy->content);
    copy->is_loaded = true;
}

struct file_copy *file_copies_note(struct file_copies *copies, const struct file_name *name,
                                   const struct statx *status, int64_t now_s)
{
    // Timestamps are coarse, so a file that has just changed can change again without a sign.
    if (status->stx_size == 0 || status->stx_size > FILE_SIZE_MAX ||
        status->stx_ctime.tv_sec >= now_s - 1 || status->stx_mtime.tv_sec >= now_s)
        return NULL;
    struct file_copy **slot = &copies->slots[hash_of(copies, name) % FILE_COPY_SLOTS];
    const bool is_named = has_name(*slot, name);
    // A crawler's requests would otherwise replace the copies that are in use.
    if (*slot && !is_named && transport_now_ns(copies->transport) < (*slot)->checked_ns + IN_USE_NS)
        return NULL;
    if (!is_named || !has_version(*slot, status)) {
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
    bool is_costly = status->stx_size > SPLICE_RUN_MIN || file_contents_workers() > 1;
    if (is_loading || (is_costly && ++copy->requests < POPULAR) || copy->opened_ns < copy->retry_ns)
        return NULL;
    return acquire(copy);
}
