#include "dataplane/stream/forward/mirror.h"

#include "base/containers/container.h"
#include "dataplane/stream/forward/subrequest.h"

#define CHUNK_SIZE 16384U

// Copies may use this part of a worker's connections, and their bodies this part of its memory.
#define COPIES_PART 16U
#define BODIES_PART 4U

struct mirror {
    struct mirror_pool *pool;
    const struct config_mirror *config; // lives as long as the subrequest
    uint64_t *results;                  // counters, by enum mirror_result
    struct buffer *first, *last;        // the body that the subrequest does not have yet
    uint64_t body_size;
    struct timer start_timer;
    struct subrequest subrequest; // not zeroed
};

enum error mirror_pool_init(struct mirror_pool *pool, uint32_t connections, struct buffers *buffers)
{
    uint32_t copies = connections / COPIES_PART;
    pool->buffers = buffers;
    return pool_init(&pool->copies, copies ? copies : 1, sizeof(struct mirror));
}

void mirror_pool_fini(struct mirror_pool *pool)
{
    if (pool->copies.objects)
        pool_fini(&pool->copies);
}

static struct mirror *mirror_of(struct upstream *upstream)
{
    return CONTAINER_OF(upstream, struct mirror, subrequest.upstream);
}

static struct buffer *take_chunk(struct mirror *mirror)
{
    struct buffer *chunk = mirror->first;
    mirror->first = chunk->next;
    mirror->pool->body_bytes -= CHUNK_SIZE;
    return chunk;
}

static void end_mirror(struct mirror *mirror, enum mirror_result result)
{
    stats_add(&mirror->results[result], 1);
    while (mirror->first)
        buffer_release(mirror->pool->buffers, take_chunk(mirror));
    subrequest_fini(&mirror->subrequest);
    pool_release(&mirror->pool->copies, pool_index(&mirror->pool->copies, mirror));
}

static bool send_chunk(struct mirror *mirror)
{
    struct buffer *chunk = take_chunk(mirror);
    const struct body_slice slice = {
        .data = {.buffer = chunk, .size = chunk->filled},
        .end = !chunk->next,
    };
    return upstream_send_body(&mirror->subrequest.upstream, &slice);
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
        if (!send_chunk(mirror)) {
            end_mirror(mirror, MIRROR_OVERLOADED);
            return;
        }
        upstream_flow(upstream, true);
    }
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
    .interim = forward_ignore_interim,
    .headers = ignore_headers,
    .body = discard_body,
    .done = finish,
};

static void start(struct timer *timer, uint64_t now_ns, void *context)
{
    struct mirror *mirror = CONTAINER_OF(timer, struct mirror, start_timer);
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
    upstream->dispatch.skips_restart = true;
    upstream_start(upstream);
}

// The copy starts from a timer, so that the original request is sent first and is not re-entered.
static void schedule(struct mirror *mirror)
{
    struct transport *transport = mirror->subrequest.upstream.pool->transport;
    timer_init(&mirror->start_timer, start);
    timer_start(transport_timers(transport), &mirror->start_timer, transport_now_ns(transport));
}

// Returns true if the original requests need the connections or the memory that a copy would take.
static bool is_overloaded(const struct exchange *exchange)
{
    return transport_is_full(exchange->stream.env->transport) ||
           memory_is_short(buffers_usage(exchange_memory(exchange)));
}

static void mirror_begin(struct exchange *exchange)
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
    uint32_t number = is_overloaded(exchange) ? POOL_NONE : pool_acquire(&pool->copies);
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
    if (!subrequest_init_detached(subrequest, &mirror_ops, exchange, config->backend, NULL))
        end_mirror(mirror, MIRROR_OVERLOADED);
    else if (http_has_body(&stream->request))
        exchange->mirror = mirror;
    else
        schedule(mirror);
}

// Returns the last chunk if it has space, or else a new one. Returns NULL if memory is short.
static struct buffer *writable_chunk(struct mirror *mirror)
{
    if (mirror->last && mirror->last->filled < CHUNK_SIZE)
        return mirror->last;
    struct mirror_pool *pool = mirror->pool;
    const struct memory_usage *usage = buffers_usage(pool->buffers);
    if (memory_is_short(usage) || pool->body_bytes >= usage->limit_bytes / BODIES_PART)
        return NULL;
    struct buffer *chunk = buffer_create(pool->buffers, CHUNK_SIZE);
    if (!chunk)
        return NULL;
    pool->body_bytes += CHUNK_SIZE;
    *(mirror->last ? &mirror->last->next : &mirror->first) = chunk;
    return mirror->last = chunk;
}

static bool append(struct mirror *mirror, struct span data)
{
    while (data.size > 0) {
        struct buffer *chunk = writable_chunk(mirror);
        if (!chunk)
            return false;
        uint32_t *filled = &chunk->filled;
        uint32_t size =
            data.size < CHUNK_SIZE - *filled ? (uint32_t)data.size : CHUNK_SIZE - *filled;
        memcpy(chunk->data + *filled, data.data, size);
        *filled += size;
        data = span_of(data.data + size, data.size - size);
    }
    return true;
}

static void mirror_add_body(struct exchange *exchange, const struct body_slice *slice)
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

static void mirror_abandon(struct exchange *exchange)
{
    struct mirror *mirror = exchange->mirror;
    exchange->mirror = NULL;
    end_mirror(mirror, MIRROR_INCOMPLETE);
}

const struct mirror_hooks mirror_hooks = {
    .begin = mirror_begin, .add_body = mirror_add_body, .abandon = mirror_abandon};
