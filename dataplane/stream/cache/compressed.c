// Compressed copies of stored bodies. A copy is an object under the key of its source plus the
// coding. Requests reach it only through the source, which alone decides about freshness and
// headers. A copy names the body that it was made from, so it survives a revalidation and is never
// served for a newer body.
//
// The job that writes a copy belongs to no client. Clients read the copy while it grows.

#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/compress/compressor.h"
#include "dataplane/stream/filter/compress.h"

#define READ_SIZE_MAX (1U << 20)

struct copy_job {
    struct compress_job job; // first
    struct cache_worker *worker;
    struct cache_object *source; // one reference
    struct cache_reader reader;
    struct cache_fetch fetch;
    struct span input;    // read, and not yet compressed
    struct piece backlog; // compressed, and not yet taken by the store
    bool read_all, compressed_all;
    uint8_t key[];
};

// An object that was stored while its route did not compress has no ID. Its times serve as one.
static uint64_t body_id_of(const struct cache_object *object)
{
    const struct cache_meta *meta = stored_of(object).meta;
    if (cache_object_meta(object).size == sizeof(struct cache_meta_with_id))
        return ((const struct cache_meta_with_id *)meta)->body_id;
    return siphash24((struct siphash_key){.k0 = cache_object_size(object)}, meta, sizeof(*meta));
}

void compressed_identify(struct fetch *fetch, const struct cache_object *same_body)
{
    const struct cache_request *request = &fetch->request;
    struct cache_worker *worker = fetch->worker;
    if (request->route->compression.enabled == CONFIG_OFF &&
        request->listener->compression.enabled == CONFIG_OFF)
        return;
    worker->meta = (struct cache_meta_with_id){
        .meta = worker->entry.meta,
        .body_id = same_body ? body_id_of(same_body)
                             : random_next(fetch->subrequest.upstream.pool->random),
    };
    worker->entry.content.meta = span_of(&worker->meta, sizeof(worker->meta));
}

static void end_job(struct copy_job *job)
{
    struct cache_thread *thread = job->worker->thread;
    cache_fetch_end(thread, &job->fetch, 0);
    cache_reader_close(thread, &job->reader);
    cache_object_release(thread, job->source);
    piece_drop(transport_buffers(job->worker->transport), &job->backlog);
    compress_job_destroy(&job->job);
}

// Returns false if the job must wait for the readers of the copy, which is then not being kept.
static bool write_backlog(struct copy_job *job)
{
    struct piece *backlog = &job->backlog;
    if (!backlog->buffer)
        return true;
    size_t taken = cache_fill_append(job->worker->thread, &job->fetch, piece_span(backlog));
    backlog->at += (uint32_t)taken;
    backlog->size -= (uint32_t)taken;
    if (backlog->size == 0)
        piece_drop(transport_buffers(job->worker->transport), backlog);
    return !backlog->buffer;
}

// Compresses some of the source into the backlog.
static enum compress_result compress_some(struct copy_job *job)
{
    struct cache_thread *thread = job->worker->thread;
    enum cache_read read = CACHE_READ_DATA;
    if (job->input.size == 0 && !job->read_all) {
        struct span bytes = span_of("", 0);
        read = cache_reader_next(thread, &job->reader, READ_SIZE_MAX, &bytes);
        job->input = read == CACHE_READ_DATA ? bytes : span_of("", 0);
        job->read_all = job->reader.position == cache_object_size(job->source);
    }
    if (read != CACHE_READ_DATA && read != CACHE_READ_WAIT)
        return COMPRESS_FAILED;
    size_t size = job->input.size;
    enum compress_result result =
        compress_run(&job->job, &job->input, job->read_all, WINDOW_MAX, &job->backlog);
    if (size > job->input.size)
        cache_reader_release(thread, &job->reader, size - job->input.size);
    job->compressed_all = result == COMPRESS_END;
    if (read == CACHE_READ_WAIT && result == COMPRESS_MORE)
        cache_waiter_cancel(&job->reader.waiter);
    return result == COMPRESS_HUNGRY && read == CACHE_READ_DATA ? COMPRESS_MORE : result;
}

static void run_job(struct copy_job *job)
{
    enum compress_result result = COMPRESS_MORE;
    cache_waiter_cancel(&job->reader.waiter);
    cache_waiter_cancel(&job->fetch.waiter);
    while (write_backlog(job) && !job->compressed_all && result == COMPRESS_MORE)
        result = compress_some(job);
    bool complete = job->compressed_all && !job->backlog.buffer;
    if (complete)
        cache_fill_finish(job->worker->thread, &job->fetch);
    if (complete || result == COMPRESS_FAILED || cache_fill_use(&job->fetch) == CACHE_FILL_UNUSED)
        end_job(job);
}

static void resume(struct compress_job *job)
{
    run_job((struct copy_job *)job);
}

static void source_has_grown(struct cache_waiter *waiter)
{
    struct copy_job *job = CONTAINER_OF(waiter, struct copy_job, reader.waiter);
    job->worker->woken = true;
    run_job(job);
}

static void copy_has_space(struct cache_waiter *waiter)
{
    struct copy_job *job = CONTAINER_OF(waiter, struct copy_job, fetch.waiter);
    job->worker->woken = true;
    run_job(job);
}

// Publishes the copy with an empty body, and returns a reference to it, or NULL.
static struct cache_object *begin_copy(struct copy_job *job, const char *coding)
{
    const struct cache_object *source = job->source;
    struct cache_meta_with_id meta = {*stored_of(source).meta, body_id_of(source)};
    meta.meta.etag_at = meta.meta.modified_at = 0;
    char head[64];
    snprintf(head, sizeof(head), "HTTP/1.1 200 OK\r\nContent-Encoding: %s\r\n\r\n", coding);
    const struct cache_content content = {
        .meta = span_of(&meta, sizeof(meta)),
        .variant = cache_object_variant(source),
        .tags = cache_object_tags(source),
        .head = span_of_string(head),
    };
    const struct cache_fill fill = {.size = CACHE_SIZE_UNKNOWN,
                                    .total = CACHE_SIZE_UNKNOWN,
                                    .size_max = UINT64_MAX,
                                    .memory_only = true};
    struct cache_object *copy = NULL;
    return cache_fill_begin(job->worker->thread, &job->fetch, &content, &fill, &copy) ? NULL : copy;
}

// Starts a copy, and makes the client read it. `seen` is an obsolete copy, or NULL.
static bool start_copy(struct cache_client *client, enum config_coding coding,
                       struct cache_query query, const struct cache_object *seen)
{
    struct exchange *exchange = exchange_of(client);
    const struct http_stream *stream = &exchange->stream;
    struct cache_thread *thread = client->worker->thread;
    uint64_t size = cache_object_size(client->object);
    struct copy_job *job = (struct copy_job *)compress_job_create(
        exchange->env->compressor, sizeof(*job) + query.key.text.size, compress_config(stream),
        coding, size);
    if (!job)
        return false;
    job->job.resume = resume;
    job->reader.waiter.ready = source_has_grown;
    job->fetch.waiter.ready = copy_has_space;
    job->worker = client->worker;
    job->source = client->object;
    cache_object_acquire(job->source);
    query.key.text.data = memcpy(job->key, query.key.text.data, query.key.text.size);
    struct cache_object *copy = NULL;
    if (cache_reader_open(thread, &job->reader, job->source, 0, size) &&
        cache_fetch_claim(thread, &job->fetch, &query, seen, span_of("", 0), NULL) ==
            CACHE_CLAIM_WON)
        copy = begin_copy(job, config_coding_names[coding]);
    bool opened = copy && serve_substitute(client, copy);
    cache_object_release(thread, copy);
    if (opened)
        run_job(job);
    else
        end_job(job);
    return opened;
}

static bool is_same_variant(void *source, struct span variant)
{
    return span_equal(variant, cache_object_variant(source));
}

// No request has such a key, because no header name starts with a colon.
static bool build_query(struct cache_client *client, enum config_coding coding, uint8_t *text,
                        struct cache_query *query)
{
    struct cache_key key = cache_object_key(client->object);
    char part[32];
    size_t size =
        (size_t)snprintf(part, sizeof(part), CACHE_KEY_OF_COPY "%s", config_coding_names[coding]);
    if (key.text.size + size > CACHE_KEY_SIZE_MAX)
        return false;
    memcpy(mempcpy(text, key.text.data, key.text.size), part, size);
    key.text = span_of(text, key.text.size + size);
    cache_key_hash(client->worker->store, &key);
    *query = (struct cache_query){key, is_same_variant, client->object};
    return true;
}

// A body of unknown size may outgrow the store. Its readers then wait for each other.
static bool is_kept(const struct cache_client *client)
{
    return cache_object_size(client->object) <= cache_store_body_max(client->worker->store) &&
           !cache_object_slices_id(client->object) &&
           !(client->transfer && client->transfer->trailers.buffer);
}

bool compressed_use(struct exchange *exchange, enum config_coding coding)
{
    struct cache_client *client = client_of(exchange);
    struct cache_worker *worker = client->worker;
    struct cache_query query;
    if (client->phase != CACHE_PHASE_SERVING || exchange->stream.request.method != HTTP_GET ||
        !is_kept(client) || !build_query(client, coding, worker->key, &query))
        return false;
    bool other_variants;
    struct cache_object *copy = cache_lookup(worker->thread, &query, &other_variants);
    bool found =
        copy && body_id_of(copy) == body_id_of(client->object) && serve_substitute(client, copy);
    if (found)
        stats_add(&exchange->env->compressor->counts.totals->cache_hits, 1);
    bool used = found || start_copy(client, coding, query, copy);
    cache_object_release(worker->thread, copy);
    if (used)
        client->reply.end = cache_object_size(client->transfer->object);
    return used;
}
