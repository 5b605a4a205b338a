// Stateless session tickets (RFC 5077, RFC 8446 section 4.6.1). The keys belong to the process, so
// a ticket resumes on any worker and after any reload or upgrade. Each period's secret is a hash of
// the previous one: old keys cannot be recovered from memory.
#include <openssl/core_names.h>
#include <openssl/evp.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "base/transport/accept/handover.h"
#include "base/transport/tls/tls_priv.h"

#define KEYS_ACCEPTED 2U
#define KEY_NAME_SIZE 16U
#define KEY_WORDS     (KEYS_ACCEPTED * sizeof(struct ticket_key) / sizeof(uint64_t))

// Return values of OpenSSL's ticket key callback.
enum {
    TICKET_ERROR = -1,
    TICKET_UNKNOWN = 0,
    TICKET_GOOD = 1,
    TICKET_RENEW = 2,
};

struct ticket_key {
    uint8_t name[SHA256_DIGEST_LENGTH]; // a ticket carries the first KEY_NAME_SIZE bytes
    uint8_t cipher[SHA256_DIGEST_LENGTH];
    uint8_t mac[SHA256_DIGEST_LENGTH];
};

static struct {
    pthread_mutex_t lock;
    uint64_t period; // since 1970; 0: there is no secret yet
    uint8_t secret[SHA256_DIGEST_LENGTH];
    struct ticket_key keys[KEYS_ACCEPTED]; // the newest first
} tickets = {.lock = PTHREAD_MUTEX_INITIALIZER};

// A copy of `tickets.keys` that handshakes read without writing, as under a sequence lock. Its
// writer holds `tickets.lock`. Copies in each thread would keep old keys in an idle worker.
static struct {
    _Atomic uint64_t period; // 0 while the words are not valid
    _Atomic uint64_t words[KEY_WORDS];
} published;

static void derive(uint8_t label, uint8_t out[static SHA256_DIGEST_LENGTH])
{
    uint8_t input[sizeof(tickets.secret) + 1] = {label};
    memcpy(input + 1, tickets.secret, sizeof(tickets.secret));
    SHA256(input, sizeof(input), out);
    OPENSSL_cleanse(input, sizeof(input));
}

static void rotate(void)
{
    tickets.keys[1] = tickets.keys[0];
    derive('n', tickets.keys[0].name);
    derive('c', tickets.keys[0].cipher);
    derive('m', tickets.keys[0].mac);
    derive('s', tickets.secret);
}

// Rotates the keys until `period`, and publishes them.
static void advance_keys(uint64_t period)
{
    pthread_mutex_lock(&tickets.lock);
    if (tickets.period == 0)
        random_os_bytes(tickets.secret, sizeof(tickets.secret));
    for (uint32_t i = 0; i < KEYS_ACCEPTED && tickets.period + i < period; i++)
        rotate();
    if (tickets.period < period)
        tickets.period = period;
    if (atomic_load(&published.period) != tickets.period) {
        atomic_store(&published.period, 0);
        for (size_t i = 0; i < KEY_WORDS; i++) {
            uint64_t word;
            memcpy(&word, (uint8_t *)tickets.keys + (i * sizeof(word)), sizeof(word));
            atomic_store(&published.words[i], word);
        }
        atomic_store(&published.period, tickets.period);
    }
    pthread_mutex_unlock(&tickets.lock);
}

// Copies the keys that are valid now. A clock that goes back changes nothing.
static void current_keys(struct ticket_key keys[static KEYS_ACCEPTED])
{
    uint64_t period = clock_realtime_ns() / NANOSECONDS_PER_SECOND / TLS_TICKETS_PERIOD_S;
    period += KEYS_ACCEPTED; // so that the first call replaces every key, whatever the clock says
    for (;;) {
        uint64_t seen = atomic_load(&published.period);
        for (size_t i = 0; i < KEY_WORDS; i++) {
            uint64_t word = atomic_load(&published.words[i]);
            memcpy((uint8_t *)keys + (i * sizeof(word)), &word, sizeof(word));
        }
        if (seen >= period && seen == atomic_load(&published.period))
            return;
        advance_keys(period);
    }
}

void tls_tickets_derive(uint8_t key[static TLS_EXTERNAL_TICKETS_SIZE])
{
    _Static_assert(SHA512_DIGEST_LENGTH == TLS_EXTERNAL_TICKETS_SIZE, "the hash is the key");
    struct ticket_key keys[KEYS_ACCEPTED];
    current_keys(keys);
    SHA512((const uint8_t *)&keys[0], sizeof(keys[0]), key);
    OPENSSL_cleanse(keys, sizeof(keys));
}

void tls_tickets_export(struct tls_ticket_state *state)
{
    _Static_assert(sizeof(state->keys) == sizeof(tickets.keys), "a change needs a new layout");
    struct ticket_key keys[KEYS_ACCEPTED];
    current_keys(keys); // creates the secret, which both processes then share
    OPENSSL_cleanse(keys, sizeof(keys));
    pthread_mutex_lock(&tickets.lock);
    state->period = tickets.period;
    memcpy(state->secret, tickets.secret, sizeof(state->secret));
    memcpy(state->keys, tickets.keys, sizeof(state->keys));
    pthread_mutex_unlock(&tickets.lock);
}

void tls_tickets_import(const struct tls_ticket_state *state)
{
    pthread_mutex_lock(&tickets.lock);
    atomic_store(&published.period, 0);
    tickets.period = state->period;
    memcpy(tickets.secret, state->secret, sizeof(tickets.secret));
    memcpy(tickets.keys, state->keys, sizeof(tickets.keys));
    pthread_mutex_unlock(&tickets.lock);
}

static bool use_key(struct ticket_key *key, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac,
                    const unsigned char *iv, int encrypts)
{
    char digest[] = "SHA256";
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY, key->mac, sizeof(key->mac)),
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_end(),
    };
    return EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key->cipher, iv, encrypts) == 1 &&
           EVP_MAC_CTX_set_params(mac, parameters) == 1;
}

static int on_ticket_key(SSL *ssl, unsigned char *name, unsigned char *iv, EVP_CIPHER_CTX *cipher,
                         EVP_MAC_CTX *mac, int encrypts)
{
    struct ticket_key keys[KEYS_ACCEPTED];
    current_keys(keys);
    if (encrypts) {
        random_os_bytes(iv, EVP_MAX_IV_LENGTH);
        memcpy(name, keys[0].name, KEY_NAME_SIZE);
    }
    uint32_t age = 0;
    while (age < KEYS_ACCEPTED && memcmp(name, keys[age].name, KEY_NAME_SIZE) != 0)
        age++;
    int result = TICKET_GOOD;
    if (age == KEYS_ACCEPTED)
        result = TICKET_UNKNOWN;
    else if (!use_key(&keys[age], cipher, mac, iv, encrypts))
        result = TICKET_ERROR;
    else if (!encrypts && (age > 0 || SSL_version(ssl) == TLS1_3_VERSION))
        result = TICKET_RENEW; // RFC 8446 appendix C.4: a client uses each ticket once
    OPENSSL_cleanse(keys, sizeof(keys));
    return result;
}

// Resumption does not verify the client's certificate again, and renewed tickets could carry it
// past its expiry. Such a session gets a full handshake.
static SSL_TICKET_RETURN on_ticket_decrypted(SSL *ssl, SSL_SESSION *session,
                                             const unsigned char *name, size_t name_size,
                                             SSL_TICKET_STATUS status, void *argument)
{
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    const X509 *client = SSL_SESSION_get0_peer(session);
    if (client && X509_cmp_current_time(X509_get0_notAfter(client)) <= 0)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

void tls_tickets_enable(SSL_CTX *ctx)
{
    SSL_CTX_set_num_tickets(ctx, 1);
    SSL_CTX_set_timeout(ctx, (long)KEYS_ACCEPTED * (long)TLS_TICKETS_PERIOD_S);
    SSL_CTX_set_tlsext_ticket_key_evp_cb(ctx, on_ticket_key);
    SSL_CTX_set_session_ticket_cb(ctx, NULL, on_ticket_decrypted, NULL);
}
