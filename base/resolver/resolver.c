// The c-ares channel, and the schedule of all watched names.
#include <ares.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/resolver/resolver_priv.h"

#define RESOLV_CONF "/etc/resolv.conf"
#define HOSTS       "/etc/hosts"
#define TTL_MIN_S   1u
#define TTL_MAX_S   3600u
#define TIMEOUT_MS  2000 // that a name server always gets for a reply
#define EVENTS_MAX  64
#define FILES_NS    ((uint64_t)NANOSECONDS_PER_SECOND)
// How long a partial result waits for the remaining queries of the same refresh.
#define PARTIAL_NS (300ULL * NANOSECONDS_PER_MILLISECOND)

// ---- The channel.

static void watch_socket(void *context, ares_socket_t fd, int readable, int writable)
{
    const struct resolver *resolver = context;
    struct epoll_event event = {.events = (readable ? EPOLLIN : 0U) | (writable ? EPOLLOUT : 0U),
                                .data = {.fd = fd}};
    if (!event.events)
        epoll_ctl(resolver->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    else if (epoll_ctl(resolver->epoll_fd, EPOLL_CTL_MOD, fd, &event) != 0)
        epoll_ctl(resolver->epoll_fd, EPOLL_CTL_ADD, fd, &event);
}

// c-ares doubles the timeout with each attempt. Since 1.32 it starts as low as 250 ms for a server
// that has been fast, and takes up to half off at random. No option turns that off, so the attempts
// continue until the timeout has reached twice TIMEOUT_MS, wherever it has started.
static int count_attempts(void)
{
    int version = 0, attempts = 1;
    ares_version(&version);
    for (int ms = version >= 0x012000 ? 250 : TIMEOUT_MS; ms < 2 * TIMEOUT_MS; ms *= 2)
        attempts++;
    return attempts;
}

// Returns a c-ares status.
static int open_channel(struct resolver *resolver, ares_channel *channel)
{
    struct ares_options options = {.timeout = TIMEOUT_MS,
                                   .tries = count_attempts(),
                                   .lookups = (char[]){"b"}, // DNS only: see hosts_file.c
                                   .sock_state_cb = watch_socket,
                                   .sock_state_cb_data = resolver};
    int mask = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_SOCK_STATE_CB;
#ifdef ARES_OPT_QUERY_CACHE
    mask |= ARES_OPT_QUERY_CACHE; // with a maximum TTL of 0: the watches are the only cache
#endif
    return ares_init_options(channel, &options, mask);
}

// Updates the stamp of a file. Returns true if the file has changed.
static bool restamp(const char *path, struct resolver_stamp *stamp)
{
    struct stat status = {.st_size = -1};
    stat(path, &status);
    const struct resolver_stamp now = {.inode = status.st_ino,
                                       .size = status.st_size,
                                       .changed_s = status.st_ctim.tv_sec,
                                       .changed_ns = status.st_ctim.tv_nsec};
    bool changed = memcmp(&now, stamp, sizeof(now)) != 0;
    *stamp = now;
    return changed;
}

// Queries in flight are abandoned: they wait for name servers that may be gone.
static void reopen_channel(struct resolver *resolver)
{
    ares_channel channel = NULL;
    int status = open_channel(resolver, &channel);
    if (status != ARES_SUCCESS) {
        log_warning("cannot load " RESOLV_CONF ": keeping the previous name servers",
                    LOG_STRING("why", ares_strerror(status)));
        return;
    }
    ares_destroy(resolver->channel);
    resolver->channel = channel;
    log_info("reloaded " RESOLV_CONF);
}

// Returns true if the text has changed. After an error, the previous one stays until the next call.
static bool follow_hosts(struct resolver *resolver)
{
    struct resolver_stamp stamp = resolver->hosts;
    if (!restamp(HOSTS, &stamp))
        return false;
    char *text = file_read(HOSTS, &(size_t){0});
    if (!text && errno != ENOENT)
        return false;
    free(resolver->hosts_text);
    resolver->hosts_text = text;
    resolver->hosts = stamp;
    return true;
}

static void follow_files(struct resolver *resolver)
{
    resolver->files_ns = resolver->now_ns + FILES_NS;
    bool changed = restamp(RESOLV_CONF, &resolver->resolv_conf);
    if (changed)
        reopen_channel(resolver);
    changed |= follow_hosts(resolver);
    for (struct resolver_watch *watch = resolver->watches; changed && watch; watch = watch->next)
        watch->due_ns = 0;
    resolver->pending |= changed;
}

enum error resolver_create(struct resolver **resolver, char *errbuf, size_t errbuf_size)
{
    struct resolver *created = calloc(1, sizeof(*created));
    if (!created)
        return error_explain(errbuf, errbuf_size, ERROR_NO_MEMORY,
                             "cannot start the DNS resolver: out of memory");
    created->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    created->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    restamp(RESOLV_CONF, &created->resolv_conf);
    int status = ares_library_init(ARES_LIB_INIT_ALL);
    if (status == ARES_SUCCESS)
        status = open_channel(created, &created->channel);
    if (status != ARES_SUCCESS || created->epoll_fd < 0 || created->wake_fd < 0) {
        resolver_destroy(created);
        return error_explain(errbuf, errbuf_size, ERROR_SYSTEM,
                             "cannot start the DNS resolver: %s: check " RESOLV_CONF
                             " and the limit of open files",
                             status ? ares_strerror(status) : "no file descriptor");
    }
    watch_socket(created, created->wake_fd, true, false);
    *resolver = created;
    return ERROR_NONE;
}

static void free_watch(struct resolver_watch *watch)
{
    free(watch->families[0].addresses);
    free(watch->families[1].addresses);
    free(watch->targets);
    free(watch->records);
    free(watch);
}

void resolver_destroy(struct resolver *resolver)
{
    if (!resolver)
        return;
    if (resolver->channel)
        ares_destroy(resolver->channel); // calls back into the watches
    ares_library_cleanup();
    while (resolver->watches) {
        struct resolver_watch *watch = resolver->watches;
        resolver->watches = watch->next;
        free_watch(watch);
    }
    close(resolver->epoll_fd);
    close(resolver->wake_fd);
    free(resolver->hosts_text);
    free(resolver);
}

int resolver_fd(const struct resolver *resolver)
{
    return resolver->epoll_fd;
}

void resolver_wake(struct resolver *resolver)
{
    eventfd_write(resolver->wake_fd, 1);
}

// ---- Watches.

struct resolver_watch *resolver_watch(struct resolver *resolver, enum resolver_kind kind,
                                      const char *name)
{
    size_t size = strlen(name) + 1;
    struct resolver_watch *watch = calloc(1, sizeof(*watch) + size);
    if (!watch)
        return NULL;
    memcpy(watch->name, name, size);
    watch->resolver = resolver;
    watch->kind = kind;
    watch->families[0].watch = watch->families[1].watch = watch;
    watch->next = resolver->watches;
    resolver->watches = watch;
    resolver->files_ns = 0; // the name may just have been added to /etc/hosts
    if (!resolver->pending)
        resolver_wake(resolver);
    resolver->pending = true;
    return watch;
}

void resolver_unwatch(struct resolver_watch *watch)
{
    if (!watch)
        return;
    resolver_service_release_targets(watch);
    watch->released = true;
    watch->resolver->pending = true;
}

const struct resolver_result *resolver_result(const struct resolver_watch *watch)
{
    return &watch->result;
}

void resolver_refresh_within(struct resolver_watch *watch, uint32_t ttl_s)
{
    uint64_t seconds = ttl_s < TTL_MIN_S ? TTL_MIN_S : min_u64(ttl_s, TTL_MAX_S);
    watch->due_ns =
        min_u64(watch->due_ns, watch->resolver->now_ns + seconds * NANOSECONDS_PER_SECOND);
}

bool resolver_end_query(struct resolver_watch *watch, int status)
{
    bool wanted = !watch->released && status != ARES_EDESTRUCTION;
    watch->in_flight--;
    watch->dirty |= wanted;
    watch->resolver->pending = true;
    return wanted;
}

const char *resolver_status_text(int status)
{
    // c-ares 1.18 also reports SERVFAIL and REFUSED from all servers as a refused connection.
    return status == ARES_ECONNREFUSED ? "name servers are unreachable or returned an error"
                                       : ares_strerror(status);
}

bool resolver_reset_result(struct resolver_watch *watch, uint32_t count)
{
    struct resolver_record *records = calloc(count + 1U, sizeof(*records));
    if (!records)
        return false;
    free(watch->records);
    watch->records = records;
    watch->result =
        (struct resolver_result){.version = watch->result.version + 1, .records = records};
    watch->dirty = false;
    if (watch->service)
        watch->service->dirty = true;
    return true;
}

// ---- The turn.

static void process_sockets(struct resolver *resolver)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(resolver->epoll_fd, events, EVENTS_MAX, 0);
    for (int i = 0; i < count; i++) {
        int fd = events[i].data.fd;
        eventfd_t wakeups = 0;
        if (fd == resolver->wake_fd)
            eventfd_read(fd, &wakeups);
        else
            ares_process_fd(resolver->channel,
                            events[i].events & ~(uint32_t)EPOLLOUT ? fd : ARES_SOCKET_BAD,
                            events[i].events & EPOLLOUT ? fd : ARES_SOCKET_BAD);
    }
    ares_process_fd(resolver->channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD); // timeouts
}

static void free_released(struct resolver *resolver)
{
    for (struct resolver_watch **link = &resolver->watches; *link;) {
        struct resolver_watch *watch = *link;
        if (watch->released && watch->in_flight == 0) {
            *link = watch->next;
            free_watch(watch);
        } else {
            link = &watch->next;
        }
    }
}

static void refresh(struct resolver_watch *watch, uint64_t now_ns)
{
    watch->due_ns = UINT64_MAX; // each query schedules the next refresh when it ends
    watch->began_ns = now_ns;
    if (watch->kind == RESOLVER_HOST)
        resolver_host_refresh(watch);
    else
        resolver_service_refresh(watch);
}

// Publishes the replies received so far, unless more are about to arrive. Returns the time at which
// to try again.
static uint64_t publish(struct resolver_watch *watch, uint64_t now_ns)
{
    bool host = watch->kind == RESOLVER_HOST;
    if (host ? watch->in_flight > 0 : resolver_service_awaits_targets(watch)) {
        if ((host ? resolver_host_count(watch) : resolver_service_count(watch)) == 0)
            return UINT64_MAX;
        // A service waits longer, because its targets may themselves be waiting.
        uint64_t deadline_ns = watch->began_ns + (host ? PARTIAL_NS : 2 * PARTIAL_NS);
        if (now_ns < deadline_ns)
            return deadline_ns;
    }
    if (host)
        resolver_host_publish(watch);
    else
        resolver_service_publish(watch);
    return UINT64_MAX;
}

static void serve_watches(struct resolver *resolver, enum resolver_kind kind)
{
    for (struct resolver_watch *watch = resolver->watches; watch; watch = watch->next) {
        if (watch->kind != kind || watch->released)
            continue;
        if (resolver->now_ns >= watch->due_ns)
            refresh(watch, resolver->now_ns);
        if (watch->dirty)
            resolver->pass_ns = min_u64(resolver->pass_ns, publish(watch, resolver->now_ns));
        resolver->pass_ns = min_u64(resolver->pass_ns, watch->due_ns);
    }
}

uint64_t resolver_turn(struct resolver *resolver, uint64_t now_ns)
{
    resolver->now_ns = now_ns;
    process_sockets(resolver);
    if (resolver->watches && now_ns >= resolver->files_ns)
        follow_files(resolver);
    if (resolver->pending || now_ns >= resolver->pass_ns) {
        resolver->pending = false;
        resolver->pass_ns = UINT64_MAX;
        free_released(resolver);
        serve_watches(resolver, RESOLVER_HOST);
        serve_watches(resolver, RESOLVER_SERVICE); // built from the results of hosts
    }
    if (!resolver->watches)
        return UINT64_MAX;
    uint64_t due_ns = min_u64(resolver->pass_ns, resolver->files_ns);
    struct timeval left;
    if (resolver->pending)
        return now_ns;
    if (ares_timeout(resolver->channel, NULL, &left))
        due_ns = min_u64(due_ns, now_ns + (uint64_t)left.tv_sec * NANOSECONDS_PER_SECOND +
                                     (uint64_t)left.tv_usec * NANOSECONDS_PER_MICROSECOND);
    return due_ns;
}
