#include "dataplane/stream/exchange/mirror.h"

#include <string.h>

#include "dataplane/stream/exchange/subrequest.h"

#define CHUNK_SIZE 16384U

// Copies may use this fraction of a worker's connections. There are also no more copies than this
// fraction of its small buffers, of which each copy holds up to three.
#define COPIES_SHARE 16U
// A copy whose headers need large buffers starts only while less than this fraction is in use.
#define LARGE_BUFFERS_SHARE 8U

struct chunk {
    struct buffer_lent lent; // first; `buffer.filled` bytes are used, and `context` is the pool
    struct chunk *next;
    uint8_t data[CHUNK_SIZE];
};

struct mirror {
    struct mirror_pool *pool;
    const struct config_mirror *config; // lives as long as the subrequest
    uint64_t *results;                  // counters, by enum mirror_result
    struct chunk *first, *last;         // the body that the subrequest does not have yet
    uint64_t body_size;
    struct timer start_timer;
    struct subrequest subrequest; // not zeroed
};

enum error mirror_pool_init(struct mirror_pool *pool, uint32_t connections,
                            const struct buffers *buffers)
{
    uint32_t small = buffers_usage(buffers, BUFFER_SMALL).count;
    uint32_t copies = (connections < small ? connections : small) / COPIES_SHARE;
    // Bodies get as much memory as the small buffers have.
    uint32_t chunks = small / (CHUNK_SIZE / BUFFER_SMALL_SIZE);
    enum error error = pool_init(&pool->copies, copies ? copies : 1, sizeof(struct mirror));
    return error ? error : pool_init(&pool->chunks, chunks ? chunks : 1, sizeof(struct chunk));
}

void mirror_pool_fini(struct mirror_pool *pool)
{
    if (pool->copies.objects)
        pool_fini(&pool->copies);
    if (pool->chunks.objects)
        pool_fini(&pool->chunks);
}

static struct mirror *mirror_of(struct upstream *upstream)
{
    return (struct mirror *)((uint8_t *)upstream - offsetof(struct mirror, subrequest.upstream));
}

static void free_chunk(struct buffer_lent *lent)
{
    struct pool *chunks = lent->context;
    pool_release(chunks, pool_index(chunks, lent));
}

static void end_mirror(struct mirror *mirror, enum mirror_result result)
{
    stats_add(&mirror->results[result], 1);
    while (mirror->first) {
        struct chunk *chunk = mirror->first;
        mirror->first = chunk->next;
        free_chunk(&chunk->lent);
    }
    subrequest_fini(&mirror->subrequest);
    pool_release(&mirror->pool->copies, pool_index(&mirror->pool->copies, mirror));
}

static void send_chunk(struct mirror *mirror)
{
    struct chunk *chunk = mirror->first;
    mirror->first = chunk->next;
    const struct body_slice slice = {
        .data = {.buffer = &chunk->lent.buffer, .size = chunk->lent.buffer.filled},
        .end = !chunk->next,
    };
    bool sent = upstream_send_body(&mirror->subrequest.upstream, &slice);
    CHECK(sent); // a body with a length needs no memory for framing
}

static void send_headers(struct upstream *upstream)
{
    struct header_edits edits;
    header_edits_init(&edits);
    header_edits_add(&edits, HTTP_REMOVE, "Expect", span_of(NULL, 0));
    subrequest_send(&mirror_of(upstream)->subrequest, &edits);
}

static void send_body(struct upstream *upstream)
{
    struct mirror *mirror = mirror_of(upstream);
    upstream_flow(upstream, true);
    while (mirror->first && upstream->accepts_body) {
        send_chunk(mirror);
        upstream_flow(upstream, true);
    }
}

static void ignore_interim(struct upstream *upstream, const struct http_message *response)
{
}

static enum error ignore_headers(struct upstream *upstream, const struct http_message *response)
{
    return ERROR_NONE;
}

static bool discard_body(struct upstream *upstream, const struct body_slice *slice)
{
    struct piece data = slice->data;
    piece_drop(upstream->pool->scratch->buffers, &data);
    return true;
}

static void finish(struct upstream *upstream, enum refusal reason)
{
    end_mirror(mirror_of(upstream), reason == REFUSAL_NONE ? MIRROR_COMPLETED : MIRROR_FAILED);
}

// There is no `upgraded`, because upgrades and CONNECT are not copied.
static const struct upstream_ops mirror_ops = {
    .select = subrequest_select,
    .attempt = send_headers,
    .flow = send_body,
    .interim = ignore_interim,
    .headers = ignore_headers,
    .body = discard_body,
    .done = finish,
};

static void start(struct timer *timer, uint64_t now_ns, void *context)
{
    struct mirror *mirror =
        (struct mirror *)((uint8_t *)timer - offsetof(struct mirror, start_timer));
    struct upstream *upstream = &mirror->subrequest.upstream;
    struct http_message *request = &mirror->subrequest.request;
    if (request->body == HTTP_BODY_CHUNKED) {
        request->body = HTTP_BODY_LENGTH;
        request->body_size = mirror->body_size;
    }
    upstream->awaits_continue = false;
    upstream->body_ended = !mirror->first;
    upstream->dispatch.deadline_ns = now_ns + mirror->config->timeout_ns;
    upstream->dispatch.priority = WAITING_LOW;
    upstream_start(upstream);
}

// The copy starts from a timer, so that the original request is sent first and is not re-entered.
static void schedule(struct mirror *mirror)
{
    struct transport *transport = mirror->subrequest.upstream.pool->transport;
    timer_init(&mirror->start_timer, start);
    timer_start(transport_timers(transport), &mirror->start_timer, transport_now_ns(transport));
}

static bool is_scarce(const struct buffers *buffers, enum buffer_kind kind, uint32_t share)
{
    struct buffers_usage usage = buffers_usage(buffers, kind);
    return usage.used >= usage.count / share;
}

// Returns true if the original requests need the connections or buffers that a copy would take.
static bool is_overloaded(const struct exchange *exchange, size_t header_size)
{
    const struct buffers *buffers = exchange_scratch(exchange)->buffers;
    return transport_is_full(exchange->stream.env->transport) ||
           is_scarce(buffers, BUFFER_SMALL, 2) ||
           (header_size > BUFFER_SMALL_SIZE / 2 &&
            is_scarce(buffers, BUFFER_LARGE, LARGE_BUFFERS_SHARE));
}

void mirror_begin(struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    const struct config_mirror *config = &stream->route->mirror;
    if (!stream->proxied || stream->request.upgrade || stream->request.method == HTTP_CONNECT ||
        random_below(stream->env->random, 100) >= config->percent)
        return;
    uint32_t slot = exchange->env->placement->slots[LEDGER_BACKEND][config->backend];
    uint64_t *results = stream->env->counters->backend_mirrored[slot];
    if (stream->request.body_size > config->body_bytes) {
        stats_add(&results[MIRROR_TOO_LARGE], 1);
        return;
    }
    struct mirror_pool *pool = exchange->env->mirrors;
    uint32_t number = pool_acquire(&pool->copies);
    if (number == POOL_NONE) {
        stats_add(&results[MIRROR_OVERLOADED], 1);
        return;
    }
    struct mirror *mirror = pool_at(&pool->copies, number);
    memset(mirror, 0, offsetof(struct mirror, subrequest));
    mirror->pool = pool;
    mirror->config = config;
    mirror->results = results;
    struct subrequest *subrequest = &mirror->subrequest;
    if (!subrequest_init_detached(subrequest, &mirror_ops, exchange, config->backend, NULL) ||
        is_overloaded(exchange, subrequest->head_copy.size + subrequest->edits_copy.size))
        end_mirror(mirror, MIRROR_OVERLOADED);
    else if (http_has_body(&stream->request))
        exchange->mirror = mirror;
    else
        schedule(mirror);
}

// Returns the last chunk if it has space, or else a new one. Returns NULL if none is free.
static struct chunk *writable_chunk(struct mirror *mirror)
{
    if (mirror->last && mirror->last->lent.buffer.filled < CHUNK_SIZE)
        return mirror->last;
    struct pool *chunks = &mirror->pool->chunks;
    uint32_t number = pool_acquire(chunks);
    if (number == POOL_NONE)
        return NULL;
    struct chunk *chunk = pool_at(chunks, number);
    chunk->lent = (struct buffer_lent){
        .buffer = {.data = chunk->data, .uses = 1, .kind = BUFFER_LENT},
        .released = free_chunk,
        .context = chunks,
    };
    chunk->next = NULL;
    *(mirror->last ? &mirror->last->next : &mirror->first) = chunk;
    return mirror->last = chunk;
}

static bool append(struct mirror *mirror, struct span data)
{
    while (data.size > 0) {
        struct chunk *chunk = writable_chunk(mirror);
        if (!chunk)
            return false;
        uint32_t *filled = &chunk->lent.buffer.filled;
        uint32_t size =
            data.size < CHUNK_SIZE - *filled ? (uint32_t)data.size : CHUNK_SIZE - *filled;
        memcpy(chunk->data + *filled, data.data, size);
        *filled += size;
        data = span_of(data.data + size, data.size - size);
    }
    return true;
}

void mirror_add_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct mirror *mirror = exchange->mirror;
    struct span data = slice->data.buffer ? piece_span(&slice->data) : span_of(NULL, 0);
    exchange->mirror = NULL;
    mirror->body_size += data.size;
    if (mirror->body_size > mirror->config->body_bytes)
        end_mirror(mirror, MIRROR_TOO_LARGE);
    else if (!append(mirror, data))
        end_mirror(mirror, MIRROR_OVERLOADED);
    else if (slice->end)
        schedule(mirror);
    else
        exchange->mirror = mirror;
}

void mirror_abandon(struct exchange *exchange)
{
    struct mirror *mirror = exchange->mirror;
    exchange->mirror = NULL;
    end_mirror(mirror, MIRROR_INCOMPLETE);
}
