// A worker copies an SSL_CTX or a key into its library context when a handshake needs it, and frees
// the copy when it is idle. A copy holds no reference to its original, so reloads ignore it.
//
// A worker must not sign with a shared key. OpenSSL would keep a copy for each library context
// inside the key, and memory would grow with workers times certificates.
#include "base/transport/tls/tls_worker.h"

#include <openssl/conf.h>
#include <openssl/err.h>
#include <openssl/provider.h>
#include <sys/queue.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/transport/tls/tls_priv.h"

// A library context takes up to three of a process's 1024 pthread keys. A provider such as FIPS has
// another context inside, so the limit is divided by the number of providers.
#define LIBRARIES_MAX  256U
#define NODE_PAIRS_MAX 8192U
#define IDLE_NS        (30 * NANOSECONDS_PER_SECOND)

struct copy {
    LIST_ENTRY(copy) in_bucket;
    TAILQ_ENTRY(copy) in_queue;
    uint8_t digest[SHA256_DIGEST_LENGTH]; // of the original
    uint64_t used_ns;
    SSL_CTX *ctx;         // one reference, or NULL
    struct tls_pair pair; // likewise
};

struct copies {
    LIST_HEAD(, copy) buckets[UINT8_MAX + 1]; // by the digest's first byte
    TAILQ_HEAD(, copy) queue;                 // the least recently used first
    uint32_t count;
};

// Never freed, because shared CA keys refer to every library context that has used them.
static OSSL_LIB_CTX *libraries[LIBRARIES_MAX];
static uint32_t library_count, worker_pairs_max;

static _Thread_local struct {
    struct transport *transport; // NULL: this thread uses the originals
    struct timer sweep;
    struct copies contexts, pairs;
} worker;

static int count_provider(OSSL_PROVIDER *provider, void *count)
{
    ++*(uint32_t *)count;
    return 1;
}

void tls_workers_prepare(uint32_t worker_count)
{
    CHECK(library_count == 0);
    uint32_t providers = 0;
    if (worker_count < 2 || !OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, NULL) ||
        !OSSL_PROVIDER_do_all(NULL, count_provider, &providers) || providers == 0)
        return;
    worker_pairs_max = (NODE_PAIRS_MAX + worker_count - 1) / worker_count;
    for (; library_count < worker_count && library_count < LIBRARIES_MAX / providers;
         library_count++) {
        OSSL_LIB_CTX *library = libraries[library_count] = OSSL_LIB_CTX_new();
        if (!library ||
            CONF_modules_load_file_ex(library, NULL, NULL, CONF_MFLAGS_IGNORE_MISSING_FILE) <= 0) {
            const char *reason = tls_error_reason();
            log_warning("cannot load openssl.cnf for each worker", LOG_STRING("why", reason),
                        LOG_STRING("effect", "the TLS handshakes of the workers share locks"),
                        LOG_STRING("remedy", "correct the file, or remove its engines and OIDs"));
            return;
        }
    }
}

static void evict_oldest(struct copies *copies)
{
    struct copy *copy = TAILQ_FIRST(&copies->queue);
    LIST_REMOVE(copy, in_bucket);
    TAILQ_REMOVE(&copies->queue, copy, in_queue);
    copies->count--;
    SSL_CTX_free(copy->ctx);
    X509_free(copy->pair.leaf);
    EVP_PKEY_free(copy->pair.key);
    free(copy);
}

static void evict_idle(struct copies *copies, uint64_t now_ns)
{
    while (copies->count > 0 && TAILQ_FIRST(&copies->queue)->used_ns + IDLE_NS <= now_ns)
        evict_oldest(copies);
}

static void sweep(struct timer *timer, uint64_t now_ns, void *unused)
{
    evict_idle(&worker.contexts, now_ns);
    evict_idle(&worker.pairs, now_ns);
    timer_start(transport_timers(worker.transport), timer, now_ns + IDLE_NS);
}

void tls_worker_start(struct transport *transport, uint32_t index)
{
    if (library_count == 0 || !OSSL_LIB_CTX_set0_default(libraries[index % library_count]))
        return;
    worker.transport = transport;
    TAILQ_INIT(&worker.contexts.queue);
    TAILQ_INIT(&worker.pairs.queue);
    timer_init(&worker.sweep, sweep);
    sweep(&worker.sweep, transport_now_ns(transport), NULL);
}

void tls_worker_stop(void)
{
    if (!worker.transport)
        return;
    evict_idle(&worker.contexts, UINT64_MAX);
    evict_idle(&worker.pairs, UINT64_MAX);
    timer_cancel(transport_timers(worker.transport), &worker.sweep);
    worker.transport = NULL;
}

// Returns the entry for `digest`, which is empty if it is new. NULL: use the original.
static struct copy *find_or_add(struct copies *copies, const uint8_t *digest)
{
    if (!worker.transport)
        return NULL;
    struct copy *copy = LIST_FIRST(&copies->buckets[digest[0]]);
    while (copy && memcmp(copy->digest, digest, sizeof(copy->digest)) != 0)
        copy = LIST_NEXT(copy, in_bucket);
    if (copy) {
        TAILQ_REMOVE(&copies->queue, copy, in_queue);
    } else {
        copy = calloc(1, sizeof(*copy));
        if (!copy)
            return NULL;
        memcpy(copy->digest, digest, sizeof(copy->digest));
        LIST_INSERT_HEAD(&copies->buckets[digest[0]], copy, in_bucket);
        copies->count++;
    }
    TAILQ_INSERT_TAIL(&copies->queue, copy, in_queue);
    copy->used_ns = transport_now_ns(worker.transport);
    return copy;
}

SSL_CTX *tls_worker_ctx(struct tls_context *context)
{
    struct copy *copy = find_or_add(&worker.contexts, context->digest);
    if (copy && !copy->ctx) {
        copy->ctx = tls_context_build(context);
        ERR_clear_error();
    }
    return copy && copy->ctx ? copy->ctx : context->ctx;
}

// EVP_PKEY_dup() would stay in the original's library context. Returns NULL also for a key that
// cannot leave its provider.
static EVP_PKEY *copy_key(const EVP_PKEY *key)
{
    EVP_PKEY_CTX *importer = EVP_PKEY_CTX_new_from_name(NULL, EVP_PKEY_get0_type_name(key), NULL);
    OSSL_PARAM *parts = NULL;
    EVP_PKEY *copy = NULL;
    if (importer && EVP_PKEY_fromdata_init(importer) == 1 &&
        EVP_PKEY_todata(key, EVP_PKEY_KEYPAIR, &parts) == 1)
        EVP_PKEY_fromdata(importer, &copy, EVP_PKEY_KEYPAIR, parts);
    for (OSSL_PARAM *part = parts; part && part->key; part++)
        OPENSSL_cleanse(part->data, part->data_size);
    OSSL_PARAM_free(parts);
    EVP_PKEY_CTX_free(importer);
    return copy;
}

struct tls_pair tls_worker_pair(const struct tls_certificate *certificate)
{
    struct copy *copy = find_or_add(&worker.pairs, certificate->digest);
    if (worker.pairs.count > worker_pairs_max)
        evict_oldest(&worker.pairs);
    if (copy && !copy->pair.key) {
        copy->pair.key = copy_key(certificate->key);
        // Comparing that key with the shared leaf would leave a copy inside the leaf.
        copy->pair.leaf = copy->pair.key ? X509_dup(certificate->leaf) : NULL;
        ERR_clear_error();
    }
    return copy && copy->pair.leaf ? copy->pair
                                   : (struct tls_pair){certificate->leaf, certificate->key};
}
