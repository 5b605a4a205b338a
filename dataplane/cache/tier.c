// Opens the disk tier and runs its thread, which owns the device and does all writing.
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/mapped_file.h"
#include "base/os/shortage.h"
#include "base/os/stall.h"
#include "base/os/state_store.h"
#include "dataplane/cache/tier_priv.h"

#define MIB          (UINT64_C(1) << 20)
#define MEMORY_MIN   (2 * MIB)
#define TICK_NS      (250 * NANOSECONDS_PER_MILLISECOND)
#define SOON_NS      (50 * NANOSECONDS_PER_MILLISECOND)
#define SAVE_TIME_NS (5 * NANOSECONDS_PER_SECOND) // for writing objects at a stop

// Enough for a release that waits for a write until that times out.
#define RELEASE_NS (CACHE_DISK_WRITE_TIMEOUT_NS + 2 * NANOSECONDS_PER_SECOND)

// More queued slices would not make the disk faster.
#define SLICE_QUEUE_BYTES (64 * MIB)

// Hits read the threshold, so it follows the disk's in steps of this size.
#define REWRITE_STEP_BYTES (256U << 10)

static void wake(void *context)
{
    ring_wake(((struct cache_tier *)context)->ring);
}

// Takes enough for a disk full of 1 KiB objects, but at most a quarter of the cache's memory.
// Returns what is left of that for the disk's index and buffers, or 0 if memory is exhausted.
static uint64_t allocate(struct cache_tier *tier, uint64_t memory, uint64_t disk_bytes)
{
    tier->memory_bytes = max_u64(MEMORY_MIN, min_u64(memory / 4, disk_bytes / 40 + MEMORY_MIN));
    tier->seen_count = (uint32_t)min_u64(tier->memory_bytes / 12 / sizeof(*tier->seen), UINT32_MAX);
    tier->seen = calloc(tier->seen_count, sizeof(*tier->seen));
    if (!tier->seen)
        return 0;
    return tier->memory_bytes - sizeof(*tier) - tier->seen_count * sizeof(*tier->seen);
}

// The kernel releases the lock of a killed process only after its last I/O has ended.
static enum error open_device(struct cache_tier *tier, uint64_t size)
{
    const struct device_options options = {.path = tier->path, .size = size, .for_cache = true};
    uint64_t deadline_ns = clock_monotonic_ns() + CACHE_DISK_WRITE_TIMEOUT_NS;
    for (;;) {
        enum error error = device_open(tier->ring, &options, &tier->device, tier->failure);
        if (error != ERROR_EXISTS || clock_monotonic_ns() >= deadline_ns)
            return error;
        ring_turn(tier->ring, SOON_NS);
    }
}

// Returns NULL on failure. The file is allocated first, so that a store to it cannot raise SIGBUS.
static void *map_shadow(const char *path)
{
    int fd = state_store_descriptor(path);
    if (fd < 0 || lseek(fd, 0, SEEK_END) < (off_t)CACHE_DISK_SHADOW_BYTES) {
        fd_close(&fd);
        fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        int failed = fd < 0 ? errno : posix_fallocate(fd, 0, CACHE_DISK_SHADOW_BYTES);
        if (failed)
            fd_close(&fd);
        errno = failed;
    }
    return mapped_file_map(path, fd, CACHE_DISK_SHADOW_BYTES,
                           "cache: a crash may undo the last invalidations on disk");
}

void cache_tier_distrust(const char *removals_path)
{
    void *shadow = removals_path ? map_shadow(removals_path) : NULL;
    if (!shadow)
        return;
    cache_disk_distrust(shadow);
    munmap(shadow, CACHE_DISK_SHADOW_BYTES);
}

enum error cache_tier_format(const char *path, char *why)
{
    if (access(path, F_OK) < 0) // a mistyped device name must not become a file
        return error_explain(why, ERRBUF_SIZE, ERROR_NOT_FOUND, "%s: %s", path, strerror(errno));
    struct ring *ring = NULL;
    struct device *device = NULL;
    enum error error =
        ring_create(&(struct ring_options){.submissions = 32, .completions = 64}, &ring, why);
    if (!error)
        error = device_open(ring, &(struct device_options){.path = path, .for_cache = true},
                            &device, why);
    if (!error)
        error = cache_disk_claim(device, path, why);
    device_close(device);
    ring_destroy(ring);
    return error;
}

static enum error open_disk(struct cache_tier *tier, const struct cache_store_options *options)
{
    const struct ring_options ring = {.submissions = 32, .completions = 64};
    enum error error = ring_create(&ring, &tier->ring, tier->failure);
    if (!error)
        error = open_device(tier, options->disk_size);
    if (error)
        return error;
    const struct cache_disk_options disk = {
        .path = tier->path,
        .memory_bytes =
            allocate(tier, options->memory, max_u64(options->disk_size, tier->device->size)),
        .readers = options->threads,
        .payload_version = TIER_RECORD_VERSION << 24 ^ options->content_version,
        .entropy = options->seed,
        .shadow = tier->shadow,
        .wake = wake,
        .context = tier,
    };
    if (disk.memory_bytes == 0)
        return error_explain(tier->failure, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
    return cache_disk_open(tier->device, &disk, &tier->disk, tier->failure);
}

static void release_syncs(struct cache_tier *tier)
{
    struct cache_shard *shard = &tier->store->shards[0];
    struct cache_link done;
    list_init(&done);
    shard_lock(shard);
    uint32_t durable = (uint32_t)purge_disk_durable(tier->store);
    while (!list_is_empty(&tier->syncs)) {
        struct cache_waiter *waiter = (struct cache_waiter *)tier->syncs.next;
        if ((int32_t)(durable - waiter->outcome) < 0)
            break;
        list_remove(&waiter->link);
        list_append(&done, &waiter->link);
    }
    waiters_wake(tier->thread, &done, CACHE_SYNC_DONE);
    if (!cache_disk_is_in_service(tier->disk))
        waiters_wake(tier->thread, &tier->syncs, CACHE_SYNC_FAILED);
    tier->has_syncs = !list_is_empty(&tier->syncs);
    shard_unlock(shard);
}

enum cache_sync cache_sync(struct cache_thread *thread, struct cache_waiter *waiter)
{
    struct cache_store *store = thread->store;
    struct cache_tier *tier = store->tier;
    if (!store->has_disk || tier->is_released)
        return tier ? CACHE_SYNC_FAILED : CACHE_SYNC_DONE;
    uint64_t changes = cache_disk_changes(tier->disk);
    if (purge_disk_durable(store) >= changes)
        return CACHE_SYNC_DONE;
    if (!cache_disk_is_in_service(tier->disk))
        return CACHE_SYNC_FAILED;
    CHECK(!waiter->thread);
    shard_lock(&store->shards[0]);
    waiter->outcome = (uint32_t)changes;
    waiter_arm(&store->shards[0], thread, waiter, &tier->syncs);
    tier->has_syncs = true;
    shard_unlock(&store->shards[0]);
    wake(tier);
    return CACHE_SYNC_WAIT;
}

static void update_threshold(struct cache_tier *tier)
{
    uint64_t old = tier->store->rewrite_below;
    uint64_t wanted = cache_disk_rewrite_below(tier->disk);
    if (!cache_disk_is_in_service(tier->disk))
        wanted = 0;
    if (wanted < old || wanted >= old + REWRITE_STEP_BYTES || old < cache_disk_floor(tier->disk))
        tier->store->rewrite_below = wanted;
}

// Lets the workers check the age of their reads.
static void tick(struct cache_tier *tier, uint64_t now_ns)
{
    if (now_ns - tier->ticked_ns < TICK_NS)
        return;
    tier->ticked_ns = now_ns;
    shard_lock(&tier->store->shards[0]);
    waiters_wake(tier->thread, &tier->ticks, 0);
    shard_unlock(&tier->store->shards[0]);
}

// Returns for how long the disk needs no poll.
static uint64_t poll_disk(struct cache_tier *tier, uint64_t now_ns)
{
    return tier->is_released ? TICK_NS : cache_disk_poll(tier->disk, now_ns) - now_ns;
}

// Does all work that is due. Returns for how long the thread may sleep.
static uint64_t work(struct cache_tier *tier)
{
    uint64_t now_ns = clock_monotonic_ns();
    cache_thread_poll(tier->thread);
    poll_disk(tier, now_ns);
    bool more = tier_write_step(tier);
    purge_disk_step(tier->store);
    uint64_t wait_ns = poll_disk(tier, now_ns);
    tier_write_retire(tier);
    if (tier->has_syncs)
        release_syncs(tier);
    tick(tier, now_ns);
    thread_wake_others(tier->thread);

    CHECK(pthread_mutex_lock(&tier->lock) == 0);
    more |= tier->queue_next != tier->queue_end && !tier->job.queued;
    tier->idle = wait_ns > SOON_NS && !tier->job.queued;
    bool has_space = tier->queue_end - tier->queue_first <= TIER_QUEUE_SLOTS / 4 &&
                     tier->queue_bytes <= tier->queue_bytes_max / 4 * 3;
    CHECK(pthread_mutex_unlock(&tier->lock) == 0);
    if (has_space)
        update_threshold(tier);
    return more || tier->thread->has_ready ? 0 : wait_ns;
}

static bool drain_queue(struct cache_tier *tier, uint64_t deadline_ns)
{
    for (;;) {
        uint64_t wait_ns = work(tier);
        if (clock_monotonic_ns() >= deadline_ns || !cache_disk_is_in_service(tier->disk))
            return false;
        if (tier_write_is_done(tier))
            return true;
        ring_turn(tier->ring, wait_ns);
    }
}

static void offer_any(void *context, const struct cache_object *object)
{
    tier_offer(context, (struct cache_object *)object);
}

static void offer_hot(void *context, const struct cache_object *object)
{
    if (cache_object_hits(object) > 0)
        offer_any(context, object);
}

// Writes the objects that are only in memory: first those that had a hit, and then the others for
// as long as they push nothing out.
static void save_memory(struct cache_tier *tier)
{
    uint64_t deadline_ns = clock_monotonic_ns() + SAVE_TIME_NS, cursor = 0;
    bool more = true;
    while (more && drain_queue(tier, deadline_ns))
        more = cache_store_scan(tier->store, &cursor, offer_hot, tier->store);
    for (more = true, cursor = 0;
         drain_queue(tier, deadline_ns) && more &&
         cache_disk_rewrite_below(tier->disk) == cache_disk_floor(tier->disk);)
        more = cache_store_scan(tier->store, &cursor, offer_any, tier->store);
    tier_write_abandon(tier);
}

// The next start must not find objects whose removal could not be written. A write in flight would
// land in a truncated file, which the next start would then refuse, so such a file is deleted.
static void discard_file(const struct cache_tier *tier, bool is_stopped)
{
    struct stat found;
    if (!device_is_intact(tier->device))
        return;
    if ((!is_stopped && lstat(tier->path, &found) == 0 && S_ISREG(found.st_mode) &&
         unlink(tier->path) == 0) ||
        (stat(tier->path, &found) == 0 && S_ISREG(found.st_mode) && truncate(tier->path, 0) == 0))
        log_warning("cache: the last purges could not be written, so the disk tier was emptied",
                    LOG_STRING("path", tier->path));
    else
        log_error("cache: the last purges could not be written, and purged objects may return",
                  LOG_STRING("path", tier->path),
                  LOG_STRING("remedy", "run `weirctl cache purge all` after the next start"));
}

// Returns false if the device still has operations in flight.
static bool stop_disk(struct cache_tier *tier)
{
    uint64_t deadline_ns = clock_monotonic_ns() + CACHE_DISK_WRITE_TIMEOUT_NS;
    cache_disk_stop(tier->disk);
    while (!cache_disk_is_stopped(tier->disk) && clock_monotonic_ns() < deadline_ns) {
        ring_turn(tier->ring, TICK_NS);
        cache_disk_poll(tier->disk, clock_monotonic_ns());
    }
    bool stopped = cache_disk_is_stopped(tier->disk);
    if (cache_disk_durable(tier->disk) < cache_disk_changes(tier->disk))
        discard_file(tier, stopped);
    return stopped;
}

static void release_disk(struct cache_tier *tier)
{
    cache_disk_begin_release(tier->disk);
    if (tier->is_released ? cache_disk_is_stopped(tier->disk) : stop_disk(tier))
        tier->release_error = device_release(tier->device, tier->failure);
    else
        tier->release_error = error_explain(tier->failure, ERRBUF_SIZE, ERROR_TIMEOUT,
                                            "%s: a write took more than 5 s", tier->path);
    cache_disk_end_release(tier->disk);
    tier->is_released = true;
    tier->must_release = false;
}

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) < 0)
        CHECK(errno == EINTR);
}

static void *run(void *argument)
{
    struct cache_tier *tier = argument;
    bool opened = open_disk(tier, &tier->options) == ERROR_NONE;
    if (!opened && tier->shadow)
        cache_disk_distrust(tier->shadow);
    sem_post(&tier->opened);
    if (opened)
        wait_for(&tier->started);
    if (opened && tier->store) {
        while (!tier->stopping) {
            if (tier->must_release)
                release_disk(tier);
            ring_turn(tier->ring, work(tier));
        }
        save_memory(tier);
        cache_thread_detach(tier->thread);
        // A disk that hangs may still use the buffers, so they are never freed. They stay
        // reachable, or LeakSanitizer would report them.
        if (tier->is_released ? !cache_disk_is_stopped(tier->disk) : !stop_disk(tier)) {
            static struct cache_disk *_Atomic abandoned __attribute__((used));
            atomic_store(&abandoned, tier->disk);
            return NULL;
        }
    }
    cache_disk_close(tier->disk);
    device_close(tier->device);
    ring_destroy(tier->ring);
    return NULL;
}

static void report(const struct cache_tier *tier, uint64_t memory, uint64_t began_ns)
{
    struct cache_disk_stats stats;
    cache_disk_stats(tier->disk, &stats);
    log_info("cache: the disk tier is ready", LOG_STRING("path", tier->path),
             LOG_UINT("size_bytes", stats.size_bytes), LOG_UINT("objects", stats.objects),
             LOG_UINT("ms", (clock_monotonic_ns() - began_ns) / NANOSECONDS_PER_MILLISECOND));
    if (memory < MEMORY_MIN + CACHE_MEMORY_MIN)
        log_warning("cache: cache.memory is too small for a disk tier, and is exceeded",
                    LOG_UINT("configured_bytes", memory),
                    LOG_UINT("actual_bytes", MEMORY_MIN + CACHE_MEMORY_MIN));
}

static void free_tier(struct cache_tier *tier)
{
    if (tier->shadow)
        munmap(tier->shadow, CACHE_DISK_SHADOW_BYTES);
    free(tier->seen);
    free(tier->path);
    free(tier);
}

// Returns a tier without a disk in place of one whose thread hangs. That thread may still adopt the
// shadow, so it gets other memory at the same address.
static struct cache_tier *abandon(struct cache_tier *stalled)
{
    struct cache_tier *tier = aligned_alloc(CACHE_LINE, sizeof(*tier));
    if (stalled->shadow)
        (void)mmap(stalled->shadow, CACHE_DISK_SHADOW_BYTES, PROT_READ | PROT_WRITE,
                   MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cache_tier_distrust(stalled->options.removals_path);
    sem_post(&stalled->started); // without a store, it closes the disk
    if (tier)
        *tier = (struct cache_tier){.failure = "the disk does not respond", .stalled = stalled};
    return tier;
}

enum error tier_open(struct cache_store_options *options, struct cache_tier **tier)
{
    uint64_t began_ns = clock_monotonic_ns();
    struct cache_tier *made = aligned_alloc(CACHE_LINE, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    *made = (struct cache_tier){
        .path = strdup(options->disk_path), .options = *options, .lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&made->syncs);
    list_init(&made->ticks);
    list_init(&made->slice_writers);
    sem_init(&made->opened, 0, 0);
    sem_init(&made->started, 0, 0);
    if (options->removals_path)
        made->shadow = map_shadow(options->removals_path);
    if (!made->path || !thread_start(&made->pthread, run, made)) {
        free_tier(made);
        return ERROR_NO_MEMORY;
    }
    pthread_setname_np(made->pthread, "weir-cache-disk");
    if (!stall_await(&made->opened, made->pthread, NULL))
        made = abandon(made);
    if (!made)
        return ERROR_NO_MEMORY;
    *tier = made;
    if (!made->disk) {
        log_error("cache: the disk tier is out of service, using memory only",
                  LOG_STRING("path", options->disk_path), LOG_STRING("reason", made->failure));
        return ERROR_NONE;
    }
    report(made, options->memory, began_ns);
    options->seed = cache_disk_seed(made->disk);
    options->memory =
        max_u64(options->memory, made->memory_bytes + CACHE_MEMORY_MIN) - made->memory_bytes;
    options->threads++;
    return ERROR_NONE;
}

void tier_start(struct cache_tier *tier, struct cache_store *store)
{
    store->tier = tier;
    if (!tier->disk)
        return;
    store->has_disk = true;
    store->tier_bytes = tier->memory_bytes;
    tier->store = store;
    tier->body_max = tier->device->size / 4;
    tier->queue_bytes_max = store->memory / 4;
    tier->slices_max = max_u64(1, min_u64(store->memory / 8, SLICE_QUEUE_BYTES) / CACHE_SLICE_SIZE);
    tier->thread = cache_thread_attach(store, wake, tier);
    purge_adopt_disk(store, tier->disk);
    update_threshold(tier);
    sem_post(&tier->started);
}

void tier_close(struct cache_tier *tier)
{
    if (!tier)
        return;
    if (tier->stalled) {
        if (pthread_tryjoin_np(tier->stalled->pthread, NULL) == 0)
            free_tier(tier->stalled);
        free(tier);
        return;
    }
    // The lock keeps the thread from destroying its ring before it has been woken.
    CHECK(pthread_mutex_lock(&tier->lock) == 0);
    tier->stopping = true;
    if (tier->store)
        wake(tier);
    CHECK(pthread_mutex_unlock(&tier->lock) == 0);
    sem_post(&tier->started);
    pthread_join(tier->pthread, NULL);
    free_tier(tier);
}

void cache_tier_release(struct cache_store *store)
{
    if (!store->has_disk)
        return;
    store->tier->must_release = true;
    wake(store->tier);
}

enum error cache_tier_poll_release(const struct cache_store *store, uint64_t waited_ns, char *why)
{
    const struct cache_tier *tier = store->tier;
    if (!store->has_disk)
        return ERROR_NONE;
    if (tier->must_release && waited_ns < RELEASE_NS)
        return ERROR_EMPTY;
    if (tier->must_release)
        return error_explain(why, ERRBUF_SIZE, ERROR_TIMEOUT,
                             "cannot hand over the cache's disk: %s does not respond", tier->path);
    if (tier->release_error)
        return error_explain(why, ERRBUF_SIZE, tier->release_error,
                             "cannot hand over the cache's disk: %s", tier->failure);
    return ERROR_NONE;
}

bool cache_tier_write_off(struct cache_store *store)
{
    struct cache_tier *tier = store->tier;
    if (!store->has_disk || !(tier->must_release || tier->is_released))
        return false;
    cache_disk_end_release(tier->disk); // a thread that is late must not undo the next step
    if (tier->shadow)
        cache_disk_distrust(tier->shadow);
    return true;
}

bool cache_tier_has(struct cache_store *store, const struct cache_key *key)
{
    struct cache_disk_extent extent;
    return store->has_disk &&
           tier_find(store, key, &(struct cache_disk_id){.key = key->hash}, UINT64_MAX, &extent) &&
           (cache_key_is_slice(*key) ||
            purge_check_disk(store, key, (struct span){0}, extent) != CACHE_OBJECT_PURGED);
}

bool cache_tier_stats(const struct cache_store *store, struct cache_disk_stats *stats)
{
    const struct cache_tier *tier = store->tier;
    if (!tier)
        return false;
    if (tier->disk)
        cache_disk_stats(tier->disk, stats);
    else
        *stats =
            (struct cache_disk_stats){.alarm = true, .state = "failed", .reason = tier->failure};
    for (uint32_t i = 0; i < store->shard_count; i++)
        stats->hits += store->shards[i].disk_hits;
    stats->dropped = tier->dropped;
    return true;
}
