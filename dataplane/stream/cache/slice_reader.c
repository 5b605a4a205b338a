// Leads a client through the slices of a body. Each slice comes from memory, from the disk, from
// another request's fetch, or from a fetch that this client starts. If all of that fails, the
// handler resumes the response directly from the server.
#include "dataplane/stream/cache/cache_priv.h"

// Loads and fetches for one position in the body. The pause between them outlasts a burst of
// other clients' fetches, which can take all memory for a moment.
#define TRIES_MAX 4U
#define PAUSE_NS  (200 * NANOSECONDS_PER_MILLISECOND)
// How many slices are checked before the headers are sent. A player asks for the rest of a file
// after each seek, and reads little of it.
#define SURVEY_MAX       16384U
#define RANGE_SURVEY_MAX CACHE_SLICE_RUN_MAX
// A fetch asks for half as many slices as its client has read, so a client that leaves wastes
// little. It shrinks if the previous one lasted this long, because slices that a slow client got
// far in advance would be evicted before it reads them.
#define RUN_FIRST     4U
#define RUN_SHRINK_MS 4000

static uint32_t min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static uint32_t end_of_reply(const struct cache_client *client)
{
    return min_u32(cache_slice_after(client->reply.end),
                   cache_slice_after(cache_object_size(client->object)));
}

bool slices_can_be_fetched(const struct cache_object *head)
{
    return cache_object_size(head) != CACHE_SIZE_UNKNOWN && stored_of(head).meta->status == 200 &&
           cache_has_strong_validator(stored_of(head));
}

bool slices_find_gap(const struct cache_client *client, uint32_t *index)
{
    if (!serve_has_body(client))
        return false;
    bool is_range = client->reply.status == 206 && slices_can_be_fetched(client->object);
    *index = cache_slice_at(client->reply.first);
    uint32_t end =
        min_u32(end_of_reply(client), *index + (is_range ? RANGE_SURVEY_MAX : SURVEY_MAX));
    for (; *index < end; ++*index) {
        enum cache_slice_state state =
            cache_slice_locate(client->worker->thread, client->object, *index, NULL);
        if (state >= CACHE_SLICE_COMING)
            return state != CACHE_SLICE_COMING && *index < end_of_reply(client);
    }
    return false;
}

static uint32_t next_run(const struct cache_client *client, int64_t now_ms)
{
    uint32_t run = client->slice_run;
    if (run == 0 || !client->reads_slices)
        return RUN_FIRST;
    if (now_ms - client->slice_fetch_ms > RUN_SHRINK_MS)
        return (run + 3) / 4;
    uint32_t half = cache_slice_at(client->reply.first - client->checksum_from) / 2;
    return min_u32(min_u32(2 * run, CACHE_SLICE_RUN_MAX), half > RUN_FIRST ? half : RUN_FIRST);
}

static void query_slice(const struct cache_client *client, uint32_t index,
                        struct cache_slice_query *slice)
{
    cache_slice_query_init(slice, client->worker->store, cache_object_slices_id(client->object),
                           index);
}

enum fetch_start slices_fetch(struct cache_client *client, uint32_t index, fetch_reporter *report)
{
    struct cache_worker *worker = client->worker;
    struct cache_query query = {.key = cache_object_key(client->object)};
    struct cache_slice_query slice;
    int64_t now_ms = cache_now_ms(worker);
    cache_key_hash(worker->store, &query.key);
    query_slice(client, index, &slice);
    // A request with credentials may be unable to store what it is allowed to read.
    if (has_credentials(&client->request) &&
        cache_memo_has(&worker->cache->unshared, unshared_hash(&query.key, &client->request),
                       now_ms))
        client->slice_refusal = client->request.flags & CACHE_REQUEST_COOKIE
                                    ? CACHE_REASON_COOKIE
                                    : CACHE_REASON_AUTHORIZATION;
    if (client->slice_refusal || !slices_can_be_fetched(client->object) ||
        !cache_slices_have_space(worker->store, &slice.query.key) ||
        (!report && worker->detached >= worker->detached_max))
        return FETCH_FAILED;
    client->slice_run = (uint8_t)next_run(client, now_ms);
    client->slice_fetch_ms = now_ms;
    const struct fetch_plan plan = {
        .kind = report ? FETCH_FIRST_SLICES : FETCH_LATER_SLICES,
        .query = &query,
        .old = client->object,
        .forward.stored = stored_of(client->object),
        .forward.range = CACHE_RANGE_GAP,
        .forward.first = index * CACHE_SLICE_SIZE,
        .forward.end = min_u32(index + client->slice_run, end_of_reply(client)) * CACHE_SLICE_SIZE,
        .report = report,
    };
    exchange_of(client)->stream.cache = CACHE_RESULT_MISS;
    return fetch_start(client, &plan);
}

static void wake(struct cache_client *client)
{
    client->worker->woken = true;
    exchange_flow(exchange_of(client));
}

static void writer_has_advanced(struct cache_waiter *waiter)
{
    struct cache_client *client = CONTAINER_OF(waiter, struct cache_client, waiter);
    if (waiter->outcome != FETCH_OUTCOME_RETRY)
        client->slice_tries++;
    wake(client);
}

static void pause_ended(struct timer *timer, uint64_t now_ns, void *context)
{
    struct cache_client *client = CONTAINER_OF(timer, struct cache_client, timer);
    client->pauses = false;
    wake(client);
}

static void prefetch_loaded(struct cache_load *load, struct cache_object *slice)
{
    cache_object_release(CONTAINER_OF(load, struct cache_client, prefetch)->worker->thread, slice);
}

// A body that cannot be fetched again may exceed the memory's share for bodies in use.
static bool load_slice(struct cache_client *client, uint32_t index, struct cache_load *load)
{
    struct cache_slice_query slice;
    query_slice(client, index, &slice);
    return (cache_slices_have_space(client->worker->store, &slice.query.key) ||
            !slices_can_be_fetched(client->object)) &&
           cache_tier_load(client->worker->thread, load, &slice.query, NULL);
}

static void prefetch(struct cache_client *client, uint32_t index)
{
    uint32_t distance =
        client->slice_run > 1 ? min_u32(client->slice_run / 2, CACHE_SLICE_REACH) : 1;
    uint32_t end = min_u32(index + 1 + distance, end_of_reply(client));
    client->prefetch.done = prefetch_loaded;
    for (uint32_t at = index + 1; at < end; at++) {
        enum cache_slice_state state =
            cache_slice_locate(client->worker->thread, client->object, at, NULL);
        if (state == CACHE_SLICE_ON_DISK && at == index + 1 && !client->prefetch.loader)
            (void)load_slice(client, at, &client->prefetch);
        if (state == CACHE_SLICE_MISSING) {
            (void)slices_fetch(client, at, NULL);
            return;
        }
    }
}

// Makes the client read the slice, and releases the reference. NULL is allowed.
static void open_slice(struct cache_client *client, struct cache_object *slice)
{
    uint32_t index = cache_slice_at(client->reply.first);
    if (!slice)
        return;
    if (serve_open_slice(client, slice)) {
        cache_slices_advance(client->worker->thread, client->object, index);
        prefetch(client, index);
    } else {
        client->slice_tries++;
    }
    cache_object_release(client->worker->thread, slice);
}

static void slice_loaded(struct cache_load *load, struct cache_object *slice)
{
    struct cache_client *client = CONTAINER_OF(load, struct cache_client, load);
    open_slice(client, slice);
    wake(client);
}

// Opens the slice at the client's position, or takes one step towards getting it.
static void seek_slice(struct cache_client *client)
{
    struct cache_thread *thread = client->worker->thread;
    uint32_t index = cache_slice_at(client->reply.first);
    struct cache_slice_query slice;
    query_slice(client, index, &slice);
    open_slice(client, cache_slice_lookup(thread, &slice));
    if (client->transfer)
        return;
    client->waiter.ready = writer_has_advanced;
    client->load.done = slice_loaded;
    enum cache_slice_state state =
        cache_slice_locate(thread, client->object, index, &client->waiter);
    if (state != CACHE_SLICE_ON_DISK && state != CACHE_SLICE_MISSING)
        return;
    if (state == CACHE_SLICE_MISSING &&
        (client->slice_refusal || !slices_can_be_fetched(client->object)))
        client->slice_tries = TRIES_MAX;
    struct transport *transport = client->worker->transport;
    if (client->slice_tries >= TRIES_MAX) {
        client->slice_tries++;
    } else if (client->slice_tries > 0 && transport_now_ns(transport) < client->wait_until_ns) {
        timer_init(&client->timer, pause_ended);
        timer_start(transport_timers(transport), &client->timer, client->wait_until_ns);
        client->pauses = true;
    } else {
        client->wait_until_ns = transport_now_ns(transport) + PAUSE_NS;
        client->slice_tries++;
        if (state == CACHE_SLICE_ON_DISK)
            (void)load_slice(client, index, &client->load);
        else
            (void)slices_fetch(client, index, NULL);
    }
}

enum serve_result slices_serve(struct cache_client *client)
{
    enum serve_result result = SERVE_SLICE;
    CHECK(client->reads_slices);
    while (result == SERVE_SLICE) {
        if (client->pauses || client->waiter.thread || client->load.loader ||
            !exchange_can_send(exchange_of(client)))
            return SERVE_MORE;
        if (client->reply.first == cache_object_size(client->object))
            return serve_end(client);
        if (client->slice_tries > TRIES_MAX)
            return SERVE_OVERRUN;
        seek_slice(client);
        result = serve_body(client);
    }
    return result;
}
