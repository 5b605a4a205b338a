// Issues connection IDs, and finds the session of one.
#include <gnutls/crypto.h>
#include <stdlib.h>

#include "base/bytes/byteorder.h"
#include "base/containers/link.h"
#include "base/hash/random.h"
#include "dataplane/stream/http3/http3_priv.h"

#define BUCKETS_MAX (1U << 22)

struct cid_entry {
    struct cid_entry *next;    // in its bucket
    struct cid_entry *sibling; // of the same session
    struct http3_session *session;
    uint8_t size;
    uint8_t bytes[NGTCP2_MAX_CIDLEN];
};

// Unlike random_os_bytes(), this makes no system call.
void random_secure_bytes(void *out, size_t size)
{
    CHECK(gnutls_rnd(GNUTLS_RND_NONCE, out, size) == 0);
}

bool cid_table_init(struct cid_table *table, uint32_t connections)
{
    uint32_t count = 64;
    while (count < 2 * connections && count < BUCKETS_MAX)
        count *= 2;
    table->buckets = (struct cid_entry **)calloc(count, sizeof(struct cid_entry *));
    table->mask = count - 1;
    random_os_bytes(&table->key, sizeof(table->key));
    return table->buckets;
}

static struct cid_entry **bucket_of(const struct cid_table *table, struct span cid)
{
    return &table->buckets[siphash13(table->key, cid.data, cid.size) & table->mask];
}

static struct span span_of_entry(const struct cid_entry *entry)
{
    return span_of(entry->bytes, entry->size);
}

struct http3_session *cid_find(const struct cid_table *table, struct span cid)
{
    for (const struct cid_entry *entry = *bucket_of(table, cid); entry; entry = entry->next) {
        if (span_equal(span_of_entry(entry), cid))
            return entry->session;
    }
    return NULL;
}

bool cid_add(struct http3_session *session, const ngtcp2_cid *cid)
{
    struct cid_entry *entry = buffers_allocate(session->worker->buffers, sizeof(*entry));
    if (!entry)
        return false;
    struct cid_entry **bucket = bucket_of(&session->worker->cids, span_of(cid->data, cid->datalen));
    *entry = (struct cid_entry){.next = *bucket,
                                .sibling = session->cids,
                                .session = session,
                                .size = (uint8_t)cid->datalen};
    memcpy(entry->bytes, cid->data, cid->datalen);
    *bucket = session->cids = entry;
    return true;
}

void cid_remove(struct http3_session *session, const ngtcp2_cid *cid)
{
    for (struct cid_entry **at = &session->cids; *at;) {
        struct cid_entry *entry = *at;
        if (cid && !span_equal(span_of_entry(entry), span_of(cid->data, cid->datalen))) {
            at = &entry->sibling;
            continue;
        }
        *at = entry->sibling;
        LINK_FIND_AND_REMOVE(entry, bucket_of(&session->worker->cids, span_of_entry(entry)));
        buffers_free(session->worker->buffers, entry, sizeof(*entry));
    }
}

void cid_generate(const struct http3_endpoint *endpoint, ngtcp2_cid *cid)
{
    const struct http3_worker *worker = endpoint->worker;
    const struct http3_options *options = &endpoint->options;
    cid->datalen = CID_SIZE;
    do { // a short nonce can repeat
        uint8_t random[2][CID_SIZE];
        random_secure_bytes(random, sizeof(random));
        memcpy(cid->data, random[0], CID_SIZE);
        if (options->has_lb)
            quic_lb_encode(&options->lb, &options->server_id, random[1], cid->data, CID_SIZE);
        else // QUIC-LB section 3.2: such a first byte makes a balancer use its fallback
            cid->data[0] = (QUIC_LB_CONFIGS << 5) | (CID_SIZE - 1);
        cid->data[CID_GENERATION_AT] = worker->options.node->generation;
        cid->data[CID_WORKER_AT] = (uint8_t)worker->options.index;
    } while (cid_find(&worker->cids, span_of(cid->data, CID_SIZE)));
}

// RFC 9000 section 10.3.2. SipHash is a keyed function of the ID, with 128 bits of output. Retry
// tokens have a key that HKDF derives from the same secret.
void cid_reset_token(const struct http3_node *node, const uint8_t *cid, uint8_t *token)
{
    const struct siphash_key key = {load_be64(node->secret), load_be64(node->secret + 8)};
    uint64_t hash[2];
    _Static_assert(sizeof(hash) == NGTCP2_STATELESS_RESET_TOKENLEN, "the hash is the token");
    siphash24_wide(key, cid, CID_SIZE, hash);
    memcpy(token, hash, sizeof(hash));
}
