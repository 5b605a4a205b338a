// The thread that fetches key sets. Its transfers run side by side, so a slow issuer delays no
// other.
#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/monitor_client.h"
#include "base/os/scheduling.h"
#include "base/os/shortage.h"
#include "dataplane/stream/filter/auth/credentials/jwks_source_priv.h"

#define TIMEOUT_MS         10000L
#define CONNECT_TIMEOUT_MS 6000L                         // outlasts one lost DNS query
#define BACKOFF_MAX_NS     (32 * NANOSECONDS_PER_SECOND) // between failed fetches
#define LOG_INTERVAL_NS    (60 * NANOSECONDS_PER_SECOND)
#define RESTORE_NS         NANOSECONDS_PER_SECOND // below the time that a request waits for keys
#define IDLE_NS            (3600 * NANOSECONDS_PER_SECOND)

struct jwks_transfer {
    CURL *curl;
    char errbuf[CURL_ERROR_SIZE];
    size_t size;
    uint8_t body[JWK_SET_BYTES_MAX];
};

struct subscription {
    struct jwks_source *source; // one reference
    uint64_t refresh_ns;
    const struct jwks_fetcher *fetcher;
    char name[CONFIG_NAME_SIZE]; // of an entry; the log omits the URL, whose query may be secret
};

struct subscriptions {
    uint32_t count;
    struct subscription items[CONFIG_AUTHENTICATIONS_MAX]; // each has another source
};

struct jwks_fetcher {
    pthread_t thread;
    CURLM *multi;
    const char *socket_path; // borrowed, or NULL
    _Atomic bool stops;
    pthread_mutex_t lock; // for the next two fields
    bool has_next;
    struct subscriptions next;
    // Only the thread uses these.
    struct subscriptions current;
    struct curl_waitfd requests[CONFIG_AUTHENTICATIONS_MAX];
};

static struct subscription *find(struct subscriptions *list, const struct jwks_source *source)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].source == source)
            return &list->items[i];
    }
    return NULL;
}

static void clear(struct subscriptions *list)
{
    while (list->count > 0)
        jwks_source_release(list->items[--list->count].source);
}

static size_t receive_body(char *data, size_t one, size_t size, void *context)
{
    struct jwks_transfer *transfer = context;
    if (size > sizeof(transfer->body) - transfer->size)
        return 0;
    memcpy(transfer->body + transfer->size, data, size);
    transfer->size += size;
    return size;
}

static void set_options(struct jwks_transfer *transfer, struct jwks_source *source)
{
    CURL *curl = transfer->curl;
    curl_easy_setopt(curl, CURLOPT_PRIVATE, source);
    curl_easy_setopt(curl, CURLOPT_URL, source->url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir/" WEIR_VERSION);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, transfer->errbuf);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, transfer);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); // a timeout does not wait for getaddrinfo()
    // Each fetch verifies the server against the CA file as it is at that time.
    curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
    curl_easy_setopt(curl, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    if (source->ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, privileged_path(source->ca_file));
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
}

static void drop_transfer(struct jwks_fetcher *fetcher, struct jwks_source *source)
{
    if (source->transfer && source->transfer->curl) {
        curl_multi_remove_handle(fetcher->multi, source->transfer->curl);
        curl_easy_cleanup(source->transfer->curl);
    }
    free(source->transfer);
    source->transfer = NULL;
}

// The issuer may have withdrawn a stored key, so the file is read only if the first fetch fails or
// is slow.
static void restore_keys(const struct subscription *subscription)
{
    struct jwks_source *source = subscription->source;
    source->restore_ns = UINT64_MAX;
    struct jwk_set *keys = jwks_file_load(source, subscription->fetcher->socket_path);
    if (keys) {
        log_info("using the stored keys of jwks-url",
                 LOG_STRING("authentication", subscription->name),
                 LOG_UINT("keys", jwk_set_count(keys)));
        jwks_source_publish(source, keys);
    } else if (errno != ENOENT) {
        log_warning("cannot read the stored keys of jwks-url",
                    LOG_STRING("authentication", subscription->name),
                    LOG_STRING("cause", strerror(errno)));
    }
}

static void note_failure(const struct subscription *subscription, const char *cause)
{
    struct jwks_source *source = subscription->source;
    if (source->restore_ns != UINT64_MAX)
        restore_keys(subscription);
    uint64_t now_ns = clock_monotonic_ns();
    source->failures++;
    if (source->logged_ns != 0 && now_ns - source->logged_ns < LOG_INTERVAL_NS)
        return;
    source->logged_ns = now_ns;
    bool has_keys = source->keys && jwk_set_count(source->keys) > 0;
    log_fields(NULL, has_keys ? LOG_WARNING : LOG_ERROR, "cannot get keys from jwks-url",
               LOG_STRING("authentication", subscription->name), LOG_STRING("cause", cause),
               LOG_STRING("effect", has_keys ? "the previous keys stay in use"
                                             : "requests with a token get 503"));
}

static void take_keys(const struct subscription *subscription, struct span body)
{
    struct jwks_source *source = subscription->source;
    struct jwk_fault fault;
    struct jwk_set *keys =
        jwk_set_parse(body, JWK_FORMAT_PUBLISHED_JWKS, source->algorithm, &fault);
    bool is_new = keys && jwk_set_digest(keys) != jwks_source_digest(source);
    uint32_t count = keys ? jwk_set_count(keys) : 0;
    if (keys) { // also an empty set, because the issuer has withdrawn its keys
        const struct jwks_fetcher *fetcher = subscription->fetcher;
        if (fetcher->socket_path)
            jwks_file_store(source, fetcher->socket_path, body);
        source->restore_ns = UINT64_MAX;
        jwks_source_publish(source, keys);
    }
    if (count == 0) {
        note_failure(subscription, fault.message);
        return;
    }
    if (is_new && fault.message[0])
        log_warning("ignoring a key from jwks-url",
                    LOG_STRING("authentication", subscription->name),
                    LOG_STRING("cause", fault.message));
    if (is_new || source->failures > 0)
        log_info("got keys from jwks-url", LOG_STRING("authentication", subscription->name),
                 LOG_UINT("keys", count));
    source->failures = 0;
    source->logged_ns = 0;
}

static void end_fetch(struct jwks_fetcher *fetcher, struct jwks_source *source)
{
    drop_transfer(fetcher, source);
    source->fetched_ns = clock_monotonic_ns();
    atomic_store(&source->is_fetching, false);
}

static void read_response(const struct subscription *subscription, CURLcode code)
{
    struct jwks_transfer *transfer = subscription->source->transfer;
    long status = 0;
    curl_easy_getinfo(transfer->curl, CURLINFO_RESPONSE_CODE, &status);
    if (code == CURLE_WRITE_ERROR) {
        note_failure(subscription, "the response is larger than 1 MiB");
    } else if (code != CURLE_OK) {
        note_failure(subscription,
                     transfer->errbuf[0] ? transfer->errbuf : curl_easy_strerror(code));
    } else if (status != 200) {
        snprintf(transfer->errbuf, CURL_ERROR_SIZE, "the server responded with status %ld%s",
                 status,
                 status / 100 == 3 ? "; Weir follows no redirect, so use the final URL" : "");
        note_failure(subscription, transfer->errbuf);
    } else {
        take_keys(subscription, span_of(transfer->body, transfer->size));
    }
}

static void begin_fetch(struct jwks_fetcher *fetcher, const struct subscription *subscription)
{
    struct jwks_source *source = subscription->source;
    atomic_store(&source->is_fetching, true);
    if (source->restore_ns == 0)
        source->restore_ns = fetcher->socket_path ? clock_monotonic_ns() + RESTORE_NS : UINT64_MAX;
    source->transfer = calloc(1, sizeof(struct jwks_transfer));
    if (source->transfer)
        source->transfer->curl = curl_easy_init();
    if (source->transfer && source->transfer->curl) {
        set_options(source->transfer, source);
        if (curl_multi_add_handle(fetcher->multi, source->transfer->curl) == CURLM_OK)
            return;
    }
    note_failure(subscription, "out of memory");
    end_fetch(fetcher, source);
}

static uint64_t due_ns(const struct subscription *subscription)
{
    const struct jwks_source *source = subscription->source;
    if (jwks_source_is_fetching(source))
        return 0;
    uint64_t delay_ns = subscription->refresh_ns;
    if (source->failures > 0)
        delay_ns = min_u64(delay_ns,
                           backoff_limit(NANOSECONDS_PER_SECOND, BACKOFF_MAX_NS, source->failures));
    return source->fetched_ns + delay_ns;
}

static void begin_due_fetches(struct jwks_fetcher *fetcher)
{
    uint64_t now_ns = clock_monotonic_ns();
    for (uint32_t i = 0; i < fetcher->current.count; i++) {
        const struct subscription *subscription = &fetcher->current.items[i];
        if (!subscription->source->transfer && due_ns(subscription) <= now_ns)
            begin_fetch(fetcher, subscription);
        if (subscription->source->restore_ns <= now_ns)
            restore_keys(subscription);
    }
}

static void run_transfers(struct jwks_fetcher *fetcher)
{
    int count;
    curl_multi_perform(fetcher->multi, &count);
    for (CURLMsg *message; (message = curl_multi_info_read(fetcher->multi, &count));) {
        char *private = NULL;
        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &private);
        const struct subscription *subscription = find(&fetcher->current, (void *)private);
        CHECK(subscription && message->msg == CURLMSG_DONE);
        read_response(subscription, message->data.result);
        end_fetch(fetcher, subscription->source);
    }
}

// libcurl shortens the wait for its own timers.
static void await_work(struct jwks_fetcher *fetcher)
{
    const struct subscriptions *current = &fetcher->current;
    uint64_t now_ns = clock_monotonic_ns(), until_ns = now_ns + IDLE_NS;
    for (uint32_t i = 0; i < current->count; i++) {
        const struct jwks_source *source = current->items[i].source;
        uint64_t next_ns = source->transfer ? source->restore_ns : due_ns(&current->items[i]);
        until_ns = MIN(next_ns, until_ns);
        fetcher->requests[i] =
            (struct curl_waitfd){.fd = source->request_fd, .events = CURL_WAIT_POLLIN};
    }
    uint64_t wait_ms = until_ns > now_ns ? (until_ns - now_ns) / NANOSECONDS_PER_MILLISECOND : 0;
    curl_multi_poll(fetcher->multi, fetcher->requests, current->count, (int)wait_ms + 1, NULL);
    for (uint32_t i = 0; i < current->count; i++) {
        eventfd_t requests;
        if (fetcher->requests[i].revents)
            eventfd_read(fetcher->requests[i].fd, &requests);
    }
}

static void take_next(struct jwks_fetcher *fetcher)
{
    pthread_mutex_lock(&fetcher->lock);
    if (fetcher->has_next) {
        for (uint32_t i = 0; i < fetcher->current.count; i++) {
            struct jwks_source *source = fetcher->current.items[i].source;
            if (find(&fetcher->next, source))
                continue;
            drop_transfer(fetcher, source);
            if (fetcher->socket_path)
                jwks_file_remove(source, fetcher->socket_path);
        }
        clear(&fetcher->current);
        fetcher->current = fetcher->next;
        fetcher->next.count = 0;
        fetcher->has_next = false;
    }
    pthread_mutex_unlock(&fetcher->lock);
}

static void *run(void *argument)
{
    scheduling_become_background("weir-jwks");
    struct jwks_fetcher *fetcher = argument;
    while (!atomic_load(&fetcher->stops)) {
        take_next(fetcher);
        begin_due_fetches(fetcher);
        run_transfers(fetcher);
        await_work(fetcher);
    }
    for (uint32_t i = 0; i < fetcher->current.count; i++)
        drop_transfer(fetcher, fetcher->current.items[i].source);
    return NULL;
}

enum error jwks_fetcher_prepare(struct jwks_fetcher **fetcher, const struct config *config,
                                const char *socket_path)
{
    bool is_needed = false;
    for (uint32_t i = 0; i < config->authentication_count; i++)
        is_needed |= config->authentications[i].jwt.jwks_url != NULL;
    if (*fetcher || !is_needed)
        return ERROR_NONE;
    struct jwks_fetcher *created = calloc(1, sizeof(*created));
    if (!created)
        return ERROR_NO_MEMORY;
    created->socket_path = socket_path;
    pthread_mutex_init(&created->lock, NULL);
    created->multi = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_multi_init() : NULL;
    if (!created->multi || !thread_start(&created->thread, run, created)) {
        curl_multi_cleanup(created->multi);
        free(created);
        return ERROR_SYSTEM;
    }
    *fetcher = created;
    return ERROR_NONE;
}

static void subscribe(struct jwks_fetcher *fetcher, const struct config_authentication *entry)
{
    struct subscriptions *list = &fetcher->next;
    struct jwks_source *source = jwks_source_acquire(&entry->jwt);
    CHECK(source);
    struct subscription *subscription = find(list, source);
    if (subscription) {
        jwks_source_release(source);
    } else {
        subscription = &list->items[list->count++];
        *subscription =
            (struct subscription){.source = source, .refresh_ns = UINT64_MAX, .fetcher = fetcher};
        memcpy(subscription->name, entry->name, CONFIG_NAME_SIZE);
    }
    if (entry->jwt.refresh_ns < subscription->refresh_ns)
        subscription->refresh_ns = entry->jwt.refresh_ns;
}

void jwks_fetcher_commit(struct jwks_fetcher *fetcher, const struct config *config)
{
    if (!fetcher)
        return;
    pthread_mutex_lock(&fetcher->lock);
    clear(&fetcher->next);
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        if (config->authentications[i].jwt.jwks_url)
            subscribe(fetcher, &config->authentications[i]);
    }
    fetcher->has_next = true;
    pthread_mutex_unlock(&fetcher->lock);
    curl_multi_wakeup(fetcher->multi);
}

void jwks_fetcher_destroy(struct jwks_fetcher *fetcher)
{
    if (!fetcher)
        return;
    atomic_store(&fetcher->stops, true);
    curl_multi_wakeup(fetcher->multi);
    pthread_join(fetcher->thread, NULL);
    clear(&fetcher->current);
    clear(&fetcher->next);
    curl_multi_cleanup(fetcher->multi);
    pthread_mutex_destroy(&fetcher->lock);
    free(fetcher);
}
