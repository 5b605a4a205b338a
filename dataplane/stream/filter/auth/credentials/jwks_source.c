#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/auth/credentials/jwks_source_priv.h"

// Any client can send a token with an unknown key.
#define REQUEST_INTERVAL_NS (10 * NANOSECONDS_PER_SECOND)
#define IDENTITY_SIZE       4096U // the schema allows three texts of about 1000 bytes

static struct intern_table sources = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct jwks_source *create(struct span identity)
{
    struct jwks_source *source = calloc(1, sizeof(*source) + identity.size);
    if (!source)
        return NULL;
    source->request_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (source->request_fd < 0) {
        free(source);
        return NULL;
    }
    memcpy(source->identity, identity.data, identity.size);
    source->url = source->identity;
    const char *ca_file = strchr(source->url, '\0') + 1, *algorithm = strchr(ca_file, '\0') + 1;
    source->ca_file = ca_file[0] ? ca_file : NULL;
    source->algorithm = algorithm[0] ? algorithm : NULL;
    atomic_init(&source->is_fetching, true);
    pthread_mutex_init(&source->lock, NULL);
    intern_add(&sources, &source->entry, span_of(source->identity, identity.size));
    return source;
}

struct jwks_source *jwks_source_acquire(const struct config_auth_jwt *config)
{
    // With two sources for one URL, the fetcher could miss the one that the workers use.
    static pthread_mutex_t creation = PTHREAD_MUTEX_INITIALIZER;
    char text[IDENTITY_SIZE];
    int length = snprintf(text, sizeof(text), "%s%c%s%c%s", config->jwks_url, '\0',
                          config->ca_file ? config->ca_file : "", '\0',
                          config->algorithm ? config->algorithm : "");
    CHECK(length > 0 && (size_t)length < sizeof(text));
    struct span identity = span_of(text, (size_t)length + 1);
    pthread_mutex_lock(&creation);
    struct jwks_source *source = (struct jwks_source *)intern_find(&sources, identity);
    source = source ? source : create(identity);
    pthread_mutex_unlock(&creation);
    return source;
}

void jwks_source_release(struct jwks_source *source)
{
    if (!source || !intern_release(&source->entry))
        return;
    CHECK(!source->transfer);
    jwk_set_release(source->keys);
    pthread_mutex_destroy(&source->lock);
    close(source->request_fd);
    free(source);
}

uint64_t jwks_source_digest(const struct jwks_source *source)
{
    return atomic_load_explicit(&source->digest, memory_order_acquire);
}

struct jwk_set *jwks_source_keys(struct jwks_source *source)
{
    pthread_mutex_lock(&source->lock);
    struct jwk_set *keys = source->keys ? jwk_set_acquire(source->keys) : NULL;
    pthread_mutex_unlock(&source->lock);
    return keys;
}

void jwks_source_publish(struct jwks_source *source, struct jwk_set *keys)
{
    pthread_mutex_lock(&source->lock);
    struct jwk_set *old = source->keys;
    source->keys = keys;
    atomic_store(&source->digest, jwk_set_digest(keys));
    pthread_mutex_unlock(&source->lock);
    jwk_set_release(old);
}

void jwks_source_request_fetch(struct jwks_source *source, uint64_t now_ns)
{
    if (jwks_source_is_fetching(source) || now_ns < atomic_load(&source->next_request_ns))
        return;
    // In this order, a worker that is too late to request the fetch still waits for it.
    atomic_store(&source->is_fetching, true);
    atomic_store(&source->next_request_ns, now_ns + REQUEST_INTERVAL_NS);
    eventfd_write(source->request_fd, 1);
}

bool jwks_source_is_fetching(const struct jwks_source *source)
{
    return atomic_load(&source->is_fetching);
}

bool jwks_source_is_current(const struct jwks_source *source)
{
    return !jwks_source_is_fetching(source) && !jwks_source_is_failing(source);
}

bool jwks_source_is_failing(const struct jwks_source *source)
{
    return atomic_load(&source->failures) > 0;
}
