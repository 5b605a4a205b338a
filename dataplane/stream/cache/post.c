// Stores the response to a POST that names its own URL in Content-Location (RFC 9110 section
// 9.3.3). The request is forwarded like any other, and the body is copied as it passes.

#include "dataplane/stream/cache/cache_priv.h"

// The POST's client sets the pace of the copy, and other clients may already be reading it.
#define POST_BODY_MAX 65536U

struct cache_post {
    struct cache_fetch store;
    struct cache_object *object; // one reference, or NULL
    uint8_t key[FETCH_INLINE_SIZE];
};

_Static_assert(sizeof(struct cache_post) <= sizeof(struct fetch), "it takes the place of a fetch");

void post_end(struct cache_client *client)
{
    struct cache_worker *worker = client->worker;
    struct cache_post *post = client->post;
    cache_waiter_cancel(&post->store.waiter);
    cache_fetch_end(worker->thread, &post->store, FETCH_OUTCOME_RETRY);
    cache_object_release(worker->thread, post->object);
    pool_release(&worker->fetches, pool_index(&worker->fetches, post));
    client->post = NULL;
}

static bool is_storable(struct cache_client *client, const struct http_message *response)
{
    struct exchange *exchange = exchange_of(client);
    if (response->body != HTTP_BODY_LENGTH || response->body_size > POST_BODY_MAX ||
        exchange->origin->pinned ||
        !http_find_name(response, span_of_string("Content-Location"), NULL))
        return false;
    int64_t now_ms = cache_now_ms(client->worker);
    const struct cache_exchange facts = {
        .request = &client->request,
        .response = response,
        .request_ms = client->post_ms,
        .response_ms = now_ms,
        .random = random_next(exchange->stream.env->random),
    };
    return cache_entry_build(&client->worker->entry, &facts) == CACHE_REASON_NONE;
}

// The store arms the waiter when it runs out of memory. post_copy() then ends the copy at once.
static void never_ready(struct cache_waiter *waiter)
{
    CHECK(false);
}

void post_begin(struct cache_client *client)
{
    client->post_ms = cache_now_ms(client->worker);
    client->post_purges = cache_purge_sequence(client->worker->store);
}

bool post_store(struct cache_client *client, const struct http_message *response)
{
    struct cache_worker *worker = client->worker;
    struct cache_query query;
    if (key_needs_edits(&client->request) || !is_storable(client, response) ||
        !query_build(client, &query) || query.key.text.size > FETCH_INLINE_SIZE)
        return false;
    uint32_t index = pool_acquire(&worker->fetches);
    if (index == POOL_NONE)
        return false;
    struct cache_post *post = client->post = pool_at(&worker->fetches, index);
    memset(post, 0, offsetof(struct cache_post, key));
    post->store.waiter.ready = never_ready;
    query.key.text.data = memcpy(post->key, query.key.text.data, query.key.text.size);
    cache_fetch_start(worker->thread, &post->store, &query.key);
    // The store knows only of purges from now on. An earlier one may cover the request in flight.
    const struct cache_entry *entry = &worker->entry;
    if (cache_purge_sequence(worker->store) == client->post_purges &&
        !cache_fill_begin(worker->thread, &post->store, &entry->content, &entry->fill,
                          &post->object))
        return true;
    post_end(client);
    return false;
}

void post_copy(struct cache_client *client, const struct body_slice *slice)
{
    struct cache_thread *thread = client->worker->thread;
    struct cache_fetch *store = &client->post->store;
    bool taken = !slice->data.buffer ||
                 cache_fill_append(thread, store, piece_span(&slice->data)) == slice->data.size;
    if (taken && slice->end)
        cache_fill_finish(thread, store);
    if (!taken || slice->end)
        post_end(client);
}
