// Decides when the operation of a reader starts, so that a hung mount holds up only its own files.
//
// An operation that waits for a file system keeps a kernel thread, and cannot be cancelled. So each
// root, and each directory directly below a root, has a limit of operations in flight. The others
// wait here, where they cost no thread and go away with their clients.

#include "base/containers/container.h"
#include "dataplane/stream/files/reader_priv.h"

#define DIRECTORY_OPERATIONS 32U
#define ROOT_OPERATIONS      128U
// Many roots may be on the same mount. Beyond this many on the worker, each root has only a few.
#define WORKER_OPERATIONS   512U
#define ROOT_OPERATIONS_MIN 4U

// With many workers, each has a part of these limits, so that the node has the threads of only
// this many. The part is at least an eighth.
#define FULL_WORKERS 8U

// A request that has not begun fails if its queue has not moved for this long.
#define STALL_NS (10ULL * NANOSECONDS_PER_SECOND)
// The same while waiting requests take a quarter of the readers, and so of the worker's requests.
#define CROWDED_STALL_NS NANOSECONDS_PER_SECOND
#define CHECK_NS         (250ULL * NANOSECONDS_PER_MILLISECOND)

#define READER_OF(ticket, field) CONTAINER_OF(ticket, struct file_reader, field)

static uint64_t now_of(const struct file_readers *readers)
{
    return transport_now_ns(readers->transport);
}

static uint32_t share_of(uint32_t limit)
{
    uint32_t parts = (file_contents_workers() + FULL_WORKERS - 1) / FULL_WORKERS;
    return limit / MIN(parts, 8);
}

void schedule_set_keys(struct file_reader *reader)
{
    const char *slash = strchr(reader->path, '/');
    struct siphash_key key = reader->readers->key;
    key.k1 = reader->root_key = siphash13(key, reader->root, strlen(reader->root));
    reader->directory_key =
        siphash13(key, reader->path, slash ? (size_t)(slash - reader->path) : 0);
}

static void start(struct file_reader *reader)
{
    struct file_readers *readers = reader->readers;
    readers->waiting--;
    readers->in_flight++;
    reader->start(reader);
}

// The reader has a slot of its directory.
static void enter_root(struct file_reader *reader)
{
    struct file_readers *readers = reader->readers;
    uint32_t limit = readers->in_flight < share_of(WORKER_OPERATIONS) ? share_of(ROOT_OPERATIONS)
                                                                      : ROOT_OPERATIONS_MIN;
    if (gate_enter(&readers->gates, reader->root_key, limit, &reader->root_ticket, now_of(readers)))
        start(reader);
}

void schedule_begin(struct file_reader *reader, void (*start_operation)(struct file_reader *reader))
{
    struct file_readers *readers = reader->readers;
    CHECK(!reader->busy);
    reader->busy = true;
    reader->start = start_operation;
    readers->waiting++;
    if (gate_enter(&readers->gates, reader->directory_key, share_of(DIRECTORY_OPERATIONS),
                   &reader->directory_ticket, now_of(readers)))
        enter_root(reader);
    if (schedule_is_waiting(reader) && !timer_is_running(&readers->timer))
        timer_start(transport_timers(readers->transport), &readers->timer,
                    now_of(readers) + CHECK_NS);
}

void schedule_end(struct file_reader *reader)
{
    struct file_readers *readers = reader->readers;
    CHECK(reader->busy);
    reader->busy = false;
    if (schedule_is_waiting(reader))
        readers->waiting--;
    else
        readers->in_flight--;
    struct gate_ticket *next = gate_leave(&readers->gates, &reader->root_ticket, now_of(readers));
    if (next)
        start(READER_OF(next, root_ticket));
    next = gate_leave(&readers->gates, &reader->directory_ticket, now_of(readers));
    if (next)
        enter_root(READER_OF(next, directory_ticket));
}

// A response that has begun waits for as long as its client does.
static bool has_stalled(const struct file_reader *reader, uint64_t stall_ns, uint64_t now_ns)
{
    if (!schedule_is_waiting(reader) || reader->fd >= 0)
        return false;
    const struct gate_ticket *ticket =
        reader->root_ticket.waits ? &reader->root_ticket : &reader->directory_ticket;
    return now_ns >= ticket->gate->moved_ns + stall_ns;
}

static void fail_stalled(struct timer *timer, uint64_t now_ns, void *context)
{
    struct file_readers *readers = CONTAINER_OF(timer, struct file_readers, timer);
    uint64_t stall_ns = readers->waiting > readers->requests_max / 4 ? CROWDED_STALL_NS : STALL_NS;
    for (uint32_t number = 1; readers->waiting > 0 && number <= readers->pool.touched; number++) {
        struct file_reader *reader = pool_at(&readers->pool, number);
        if (!has_stalled(reader, stall_ns, now_ns)) // a free one does not wait
            continue;
        schedule_end(reader);
        reader->done(reader->owner, -FILE_STALLED);
    }
    if (readers->waiting > 0)
        timer_start(transport_timers(readers->transport), timer, now_ns + CHECK_NS);
}

enum error schedule_init(struct file_readers *readers)
{
    random_os_bytes(&readers->key, sizeof(readers->key));
    timer_init(&readers->timer, fail_stalled);
    ring_allow_threads(transport_ring(readers->transport),
                       readers->pool.capacity + WORKER_OPERATIONS);
    return gates_init(&readers->gates, 2 * readers->pool.capacity);
}
