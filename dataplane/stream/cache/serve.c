// Sends a stored response. A small body is copied after its headers. A larger one is lent to the
// codec in slices, also while a fetch is still writing it.

#include "base/bytes/span_text.h"
#include "base/hash/crc32c.h"
#include "base/transport/socket/splice.h"
#include "dataplane/cache/splice.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http1/trailers.h"

#define LOAN_SIZE_MAX (1U << 20)

// Returns true if the request has conditions or ranges, and they are not about the stored body.
static bool ignores_conditions(struct cache_client *client, struct span head)
{
    const struct exchange *exchange = exchange_of(client);
    struct http_message response;
    return client->request.message->known & HTTP_CONDITIONS &&
           body_chain_filters(exchange) & BODY_SET_REQUIRED &&
           cache_head_parse(head, client->worker->fields, &response) &&
           client->request.message->known & body_chain_rewrites(exchange, &response, NULL);
}

bool serve_plan(struct cache_client *client, const struct cache_object *object,
                struct cache_stored stored)
{
    struct cache_reply *reply = &client->reply;
    if (ignores_conditions(client, stored.head))
        *reply =
            (struct cache_reply){.status = stored.meta->status, .end = cache_object_size(object)};
    else
        cache_reply_plan(client->request.message, stored, cache_object_size(object), reply);
    return !cache_object_is(object, CACHE_OBJECT_PARTIAL) || !serve_has_body(client) ||
           cache_object_has_range(object, reply->first, reply->end);
}

static void free_transfer(struct cache_transfer *transfer)
{
    struct cache_worker *worker = transfer->worker;
    cache_reader_close(worker->thread, &transfer->reader);
    cache_object_release(worker->thread, transfer->object);
    pool_release(&worker->transfers, pool_index(&worker->transfers, transfer));
}

// A codec may return a short slice early, after copying it. The reader releases bytes in order.
static void loan_returned(struct buffer_lent *lent)
{
    struct cache_transfer *transfer = lent->context;
    ((struct cache_loan *)lent)->returned = true;
    if (lent->buffer.number == SPLICE_DONE)
        cache_splice_note(transfer->object);
    uint64_t size = 0;
    for (; transfer->count > 0 && transfer->loans[transfer->oldest].returned; transfer->count--) {
        size += transfer->loans[transfer->oldest].size;
        transfer->oldest = (transfer->oldest + 1) % CONNECTION_PIECES;
    }
    if (transfer->count == 0 && !transfer->client)
        free_transfer(transfer);
    else if (size > 0)
        cache_reader_release(transfer->worker->thread, &transfer->reader, size);
}

static struct piece lend(struct cache_transfer *transfer, struct span bytes)
{
    CHECK(transfer->count < CONNECTION_PIECES);
    struct cache_loan *loan =
        &transfer->loans[(transfer->oldest + transfer->count++) % CONNECTION_PIECES];
    *loan = (struct cache_loan){
        .lent.buffer = {.data = (uint8_t *)(uintptr_t)bytes.data, .uses = 1, .kind = BUFFER_LENT},
        .lent.released = loan_returned,
        .lent.context = transfer,
        .size = (uint32_t)bytes.size,
    };
    loan->lent.buffer.number = transfer->splices ? SPLICE_ALLOWED : SPLICE_FORBIDDEN;
    return (struct piece){.buffer = &loan->lent.buffer, .size = loan->size};
}

static void more_to_read(struct cache_waiter *waiter)
{
    struct cache_transfer *transfer = (struct cache_transfer *)waiter;
    transfer->worker->woken = true;
    exchange_flow(exchange_of(transfer->client));
}

// Returns true if the reply's bytes are in one place, and few enough to be copied.
static bool find_small_body(const struct cache_client *client, struct span *body)
{
    const struct cache_reply *reply = &client->reply;
    if (!cache_object_inline_body(client->object, body) ||
        reply->end - reply->first > SERIALIZED_BODY_MAX)
        return false;
    *body = span_of(body->data + reply->first, reply->end - reply->first);
    return true;
}

static struct cache_transfer *create_transfer(struct cache_worker *worker)
{
    uint32_t index = pool_acquire(&worker->transfers);
    if (index == POOL_NONE)
        return NULL;
    struct cache_transfer *transfer = pool_at(&worker->transfers, index);
    memset(transfer, 0, offsetof(struct cache_transfer, loans));
    transfer->worker = worker;
    transfer->reader.waiter.ready = more_to_read;
    return transfer;
}

static void close_transfer(struct cache_client *client)
{
    struct cache_transfer *transfer = client->transfer;
    if (!transfer)
        return;
    client->transfer = NULL;
    transfer->client = NULL;
    piece_drop(transport_buffers(client->worker->transport), &transfer->trailers);
    cache_waiter_cancel(&transfer->reader.waiter);
    if (transfer->count == 0)
        free_transfer(transfer);
}

static void join_slices(struct cache_client *client)
{
    if (client->reads_slices)
        return;
    client->reads_slices = true;
    client->waiter = (struct cache_waiter){0};
    client->load = client->prefetch = (struct cache_load){0};
    cache_slices_join(client->object);
}

// Gives the client the transfer in place of any other. Frees it and returns false if the bytes are
// gone.
static bool open_transfer(struct cache_client *client, struct cache_transfer *transfer,
                          struct cache_object *object, uint64_t first, uint64_t end)
{
    if (!cache_reader_open(client->worker->thread, &transfer->reader, object, first, end)) {
        free_transfer(transfer);
        return false;
    }
    close_transfer(client);
    cache_object_acquire_local(client->worker->thread, object);
    transfer->object = object;
    transfer->splices = end - first > SPLICE_RUN_MIN && cache_splice_admit(object);
    transfer->client = client;
    client->transfer = transfer;
    return true;
}

enum error serve_open(struct cache_client *client)
{
    struct cache_object *object = client->object;
    struct span body;
    CHECK(!client->transfer);
    if (!serve_has_body(client) || find_small_body(client, &body))
        return ERROR_NONE;
    struct cache_transfer *transfer = create_transfer(client->worker);
    if (!transfer)
        return ERROR_NO_MEMORY;
    bool is_filling = cache_object_is_filling(object); // it may get slices until it finishes
    if (cache_object_slices_id(object))
        join_slices(client);
    if (is_filling || client->reads_slices) {
        bool has_validator = cache_has_strong_validator(stored_of(object));
        transfer->checksums = !has_validator && cache_object_size(object) > CACHE_FILL_GUARANTEED;
        client->checksum_from = client->reply.first;
        transfer->reader.resumable = has_validator || transfer->checksums;
    }
    return open_transfer(client, transfer, object, client->reply.first, client->reply.end)
               ? ERROR_NONE
               : ERROR_NOT_FOUND;
}

bool serve_substitute(struct cache_client *client, struct cache_object *copy)
{
    struct cache_transfer *transfer = create_transfer(client->worker);
    return transfer && open_transfer(client, transfer, copy, 0, cache_object_size(copy));
}

bool serve_open_slice(struct cache_client *client, struct cache_object *slice)
{
    struct cache_transfer *transfer = create_transfer(client->worker);
    if (!transfer)
        return false;
    uint64_t first = client->reply.first % CACHE_SLICE_SIZE;
    transfer->base = client->reply.first - first;
    transfer->checksums = !cache_has_strong_validator(stored_of(client->object));
    transfer->reader.resumable = true;
    return open_transfer(client, transfer, slice, first, client->reply.end - transfer->base);
}

void serve_close(struct cache_client *client)
{
    close_transfer(client);
    if (!client->reads_slices)
        return;
    client->reads_slices = false;
    if (client->pauses)
        timer_cancel(transport_timers(client->worker->transport), &client->timer);
    cache_waiter_cancel(&client->waiter);
    cache_load_cancel(&client->load);
    cache_load_cancel(&client->prefetch);
    cache_slices_leave(client->worker->thread, client->object);
}

void serve_keep_trailers(struct cache_client *client, const struct http_message *trailers)
{
    if (client->transfer)
        trailers_keep(exchange_scratch(exchange_of(client)), trailers, &client->transfer->trailers);
}

// Sends the last slice, and ends the exchange.
static enum serve_result send_last(struct exchange *exchange, struct piece data,
                                   const struct http_message *trailers)
{
    const struct body_slice slice = {.data = data, .end = true, .trailers = trailers};
    if (exchange_send_body(exchange, &slice))
        exchange_finish(exchange, true);
    else
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    return SERVE_ENDED;
}

enum serve_result serve_end(struct cache_client *client)
{
    struct http_message trailers;
    http_message_init(&trailers, client->worker->fields, CACHE_HEAD_FIELDS_MAX);
    return send_last(exchange_of(client), (struct piece){0},
                     client->transfer ? trailers_restore(&client->transfer->trailers, &trailers)
                                      : NULL);
}

static enum serve_result leave_for_slice(struct cache_client *client)
{
    uint64_t position = client->transfer->base + client->transfer->reader.position;
    bool has_failed = position == client->reply.first && client->transfer->object != client->object;
    client->slice_tries = has_failed ? client->slice_tries + 1 : 0;
    client->reply.first = position;
    client->wait_until_ns = 0;
    join_slices(client);
    close_transfer(client);
    return SERVE_SLICE;
}

// `after_headers`: the codec must get a slice, even if it is empty.
static enum serve_result send_loans(struct cache_client *client, bool after_headers)
{
    struct exchange *exchange = exchange_of(client);
    struct cache_transfer *transfer = client->transfer;
    struct cache_reader *reader = &transfer->reader;
    enum cache_read result = CACHE_READ_DATA;
    bool is_slice = client->reads_slices && transfer->object != client->object;
    cache_waiter_cancel(&reader->waiter);
    for (; result == CACHE_READ_DATA; after_headers = false) {
        if (!after_headers &&
            (transfer->count == CONNECTION_PIECES || !exchange_can_send(exchange)))
            return SERVE_MORE;
        struct span bytes;
        result = cache_reader_next(client->worker->thread, reader, LOAN_SIZE_MAX, &bytes);
        if (result == CACHE_READ_END && !is_slice)
            return serve_end(client);
        struct body_slice slice = {.end = false};
        if (result == CACHE_READ_DATA && transfer->checksums)
            client->checksum = crc32c(client->checksum, bytes);
        if (result == CACHE_READ_DATA)
            slice.data = lend(transfer, bytes);
        if (transfer->base + reader->position == client->reply.end)
            return send_last(exchange, slice.data, NULL);
        if ((slice.data.buffer || after_headers) && !exchange_send_body(exchange, &slice)) {
            exchange_refuse(exchange, REFUSAL_NO_MEMORY);
            return SERVE_ENDED;
        }
    }
    if (result == CACHE_READ_WAIT)
        return SERVE_MORE;
    if (is_slice || result == CACHE_READ_SLICED)
        return leave_for_slice(client);
    if (result == CACHE_READ_OVERRUN) {
        client->reply.first = reader->position;
        return SERVE_OVERRUN;
    }
    exchange_refuse(exchange, REFUSAL_SERVER_GONE);
    return SERVE_ENDED;
}

enum serve_result serve_body(struct cache_client *client)
{
    return client->transfer ? send_loans(client, false) : SERVE_SLICE;
}

// RFC 9111 section 5.1: an Age header means that the server did not generate or validate the
// response for this request. Returns the end of the value, which may be empty.
static char *put_age(const struct cache_client *client, const struct cache_meta *meta, char *out)
{
    uint32_t age_s = cache_age_s(meta, client->worker->now_ms);
    if (age_s == 0 && client->fetches > 0 && client->status.stored)
        return out;
    uint8_t digits[10];
    struct span age = span_format_decimal(digits + sizeof(digits), age_s);
    return mempcpy(out, age.data, age.size);
}

// The fast path: no filter reads or edits the headers, so they are not parsed.
static bool send_serialized(struct cache_client *client, const struct cache_meta *meta,
                            struct span head, struct span body)
{
    char lines[CACHE_STATUS_SIZE_MAX + 64], *age = mempcpy(lines, "Age: ", 5);
    char *end = put_age(client, meta, age);
    end = end == age ? lines : mempcpy(end, "\r\n", 2);
    end = mempcpy(end, "Cache-Status: ", 14);
    end += cache_status_write(&client->status, end);
    end = mempcpy(end, "\r\n", 2);
    const struct serialized_response response = {
        .status = client->reply.status,
        .head = span_of(head.data, head.size - 2),
        .more_lines = span_of(lines, (size_t)(end - lines)),
        .body_size = client->reply.end - client->reply.first,
        .body = body,
    };
    return exchange_send_serialized(exchange_of(client), &response);
}

static void set_framing(const struct cache_client *client, struct http_message *response)
{
    const struct cache_reply *reply = &client->reply;
    bool is_head = client->request.message->method == HTTP_HEAD;
    response->body_size = 0;
    if (reply->status == 204 || reply->status == 304) {
        response->body = HTTP_BODY_NONE;
    } else if (reply->end == CACHE_SIZE_UNKNOWN) {
        response->body = is_head ? HTTP_BODY_NONE : HTTP_BODY_CHUNKED;
    } else {
        response->body = is_head ? HTTP_BODY_OMITTED : HTTP_BODY_LENGTH;
        response->body_size = reply->end - reply->first;
    }
}

static __attribute__((noinline)) enum error send_parsed(struct cache_client *client,
                                                        const struct cache_meta *meta,
                                                        struct span head, struct span personal)
{
    struct cache_worker *worker = client->worker;
    if (personal.size > 0) {
        if (head.size + personal.size > sizeof(worker->head))
            return ERROR_FULL;
        uint8_t *end = (uint8_t *)memmove(worker->head, head.data, head.size) + head.size - 2;
        mempcpy(mempcpy(end, personal.data, personal.size), "\r\n", 2);
        head = span_of(worker->head, head.size + personal.size);
    }
    struct http_message response;
    if (!cache_head_parse(head, worker->fields, &response))
        return ERROR_INVALID;
    set_framing(client, &response);
    struct header_edits edits;
    header_edits_init(&edits);
    char age[10];
    size_t age_size = (size_t)(put_age(client, meta, age) - age);
    if (age_size > 0)
        header_edits_add(&edits, HTTP_ADD, "Age", span_of(age, age_size));
    return exchange_send_headers(exchange_of(client), &response, &edits);
}

// Sends the headers. `*body` is a small body, and becomes empty if it is sent with them.
static enum error send_headers(struct cache_client *client, struct cache_stored stored,
                               struct span personal, struct span *body)
{
    const struct cache_reply *reply = &client->reply;
    struct span head = stored.head;
    if (reply->is_multipart)
        body_chain_require(exchange_of(client), &body_filter_multipart);
    if (reply->status != stored.meta->status) {
        uint8_t *out = client->worker->head;
        head = span_of(out, cache_reply_write_head(reply, head, cache_object_size(client->object),
                                                   out, HTTP_HEAD_SIZE_MAX));
        if (head.size == 0)
            return ERROR_FULL;
    }
    if (serve_has_body(client) && reply->end != CACHE_SIZE_UNKNOWN && personal.size == 0 &&
        send_serialized(client, stored.meta, head, *body)) {
        body->size = 0;
        return ERROR_NONE;
    }
    return send_parsed(client, stored.meta, head, personal);
}

// A fill of unknown size may have finished since the reply was planned. Trailers need chunks.
static void learn_size(struct cache_client *client)
{
    if (client->reply.end == CACHE_SIZE_UNKNOWN &&
        !(client->transfer && client->transfer->trailers.buffer))
        client->reply.end = cache_object_size(client->object);
}

enum serve_result serve_start(struct cache_client *client, struct cache_stored stored,
                              struct span personal)
{
    struct exchange *exchange = exchange_of(client);
    struct scratch *scratch = exchange_scratch(exchange);
    client->phase = CACHE_PHASE_SERVING;
    client->status.has_ttl = true;
    client->status.ttl_s = cache_ttl_s(cache_expires_ms(&client->request.route->cache, stored.meta),
                                       cache_now_ms(client->worker));
    learn_size(client);
    struct span body = span_of("", 0);
    if (!client->transfer && serve_has_body(client))
        CHECK(find_small_body(client, &body));
    enum error error = send_headers(client, stored, personal, &body);
    if (error) {
        exchange_refuse(exchange,
                        error == ERROR_NO_MEMORY ? REFUSAL_NO_MEMORY : REFUSAL_BAD_ANSWER);
        return SERVE_ENDED;
    }
    if (client->transfer)
        return send_loans(client, true);
    struct piece data = {0};
    uint32_t capacity;
    uint8_t *out = body.size > 0 ? scratch_reserve(scratch, (uint32_t)body.size, &capacity) : NULL;
    if (out) {
        memcpy(out, body.data, body.size);
        data = scratch_take(scratch, (uint32_t)body.size);
    } else if (body.size > 0) {
        exchange_send_body(exchange, &(struct body_slice){.end = false});
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return SERVE_ENDED;
    }
    return send_last(exchange, data, NULL);
}
