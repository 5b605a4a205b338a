// TLS between two connections of one transport, and what is shared between contexts.
#include "base/transport/tls/tls.h"

#include <openssl/provider.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/tls/tls_priv.h"
#include "base/transport/tls/tls_worker.h"
#include "tests/test.h"

static char folder[] = "/tmp/weir-tls-XXXXXX";

// The second certificate's names make its handshake larger than a small buffer.
static int make_certificates(void **state)
{
    if (!mkdtemp(folder) || chdir(folder) != 0 || mkfifo("pipe", 0600) != 0)
        return -1;
    return system("make() { openssl req -x509 -nodes -days 30 -subj /CN=h -keyout $1.key -out "
                  "$1.pem -addext subjectAltName=DNS:h$2 -newkey $3 2>/dev/null; }; "
                  "make short '' rsa:512 && make rsa '' rsa:2048 && "
                  "make other '' ed25519 && "
                  "make big $(seq -s '' -f ,DNS:name%g.example.test 400) ed25519 && "
                  "cat rsa.pem other.pem > chain.pem && "
                  "cp big.pem copy.pem && head -c 600 big.pem | cat big.pem - > torn.pem");
}

static int remove_certificates(void **state)
{
    return system("rm -f pipe *.cnf *.pem *.key") != 0 || chdir("/") != 0 || rmdir(folder) != 0;
}

static void an_unusable_pair_names_the_file_at_fault(void **state)
{
    static const struct {
        const char *chain, *key;
        bool in_key;
        const char *reason;
    } rows[] = {
        {"big.pem", "short.key", true, "the key does not match the certificate"},
        {"big.pem", "other.key", true, "the key does not match the certificate"},
        {"chain.pem", "other.key", false, "the key's certificate is not the first in the file"},
        {"big.pem", "big.pem", true, "the file contains no PEM private key"},
        {"big.key", "big.pem", false, "the file contains no PEM certificate"},
        {"torn.pem", "big.key", false, "bad end line"},
        {"short.pem", "short.key", false, "ee key too small"},
        {"pipe", "big.key", false, "not a regular file"},
        {"big.pem", "/dev/zero", true, "not a regular file"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct tls_fault fault;
        assert_null(tls_certificate_load(rows[i].chain, rows[i].key, &fault));
        assert_string_equal(fault.reason, rows[i].reason);
        assert_int_equal(fault.in_key, rows[i].in_key);
    }
}

static void equal_contents_are_parsed_once(void **state)
{
    struct tls_fault fault;
    struct tls_certificate *first = tls_certificate_load("big.pem", "big.key", &fault);
    struct tls_certificate *copy = tls_certificate_load("copy.pem", "big.key", &fault);
    struct tls_certificate *other = tls_certificate_load("other.pem", "other.key", &fault);
    assert_non_null(first);
    assert_ptr_equal(first, copy);
    assert_ptr_not_equal(first, other);
    tls_certificate_release(first);
    tls_certificate_release(copy);
    tls_certificate_release(other);
    const struct tls_client_options options[] = {
        {.ca_file = "big.pem"},
        {.ca_file = "copy.pem"},
        {.ca_file = "other.pem"},
        {.ca_file = "big.pem", .ciphers = "AES128-SHA"},
    };
    struct tls_context *contexts[4];
    char why[ERRBUF_SIZE];
    for (int i = 0; i < 4; i++) {
        assert_int_equal(tls_context_create_client(&options[i], &contexts[i], why), ERROR_NONE);
        assert_int_equal(contexts[i] == contexts[0], i < 2);
    }
    for (int i = 0; i < 4; i++)
        tls_context_release(contexts[i]);
}

static void a_misspelled_cipher_is_named(void **state)
{
    char why[ERRBUF_SIZE];
    assert_true(tls_ciphers_check("ECDHE+AESGCM:!aNULL:@STRENGTH", false, why));
    assert_true(tls_ciphers_check("TLS_AES_128_GCM_SHA256", true, why));
    assert_false(tls_ciphers_check("ECDHE+AESGCM:AES129-SHA", false, why));
    assert_string_equal(why, "`AES129-SHA` is not a TLS 1.2 cipher that OpenSSL supports");
    assert_false(tls_ciphers_check("TLS_AES_128_GCM_SHA256:HIGH", true, why));
    assert_false(tls_ciphers_check("TLS_AES_128_GCM_SHA256", false, why));
    assert_false(tls_ciphers_check("HIGH:!ALL", false, why));
}

static void connected(struct connection *connection)
{
    ++*(int *)connection->context;
}

static void sent(struct connection *connection)
{
}

// Contexts for both ends, with the certificate `name`.pem.
static void create_contexts(const char *name, struct tls_context **server,
                            struct tls_context **client)
{
    uint32_t first = 0;
    char chain[32], key[32], why[ERRBUF_SIZE];
    snprintf(chain, sizeof(chain), "%s.pem", name);
    snprintf(key, sizeof(key), "%s.key", name);
    struct config_certificate files = {.name = "test", .chain = chain, .key = key};
    const struct config config = {.certificates = &files, .certificate_count = 1};
    const struct config_listener listener = {
        .tls = {.certificates = &first, .certificate_count = 1}};
    const struct tls_client_options trust = {.ca_file = chain};
    assert_int_equal(tls_context_create(&config, &listener, server, why), ERROR_NONE);
    assert_int_equal(tls_context_create_client(&trust, client, why), ERROR_NONE);
}

static void a_handshake_finishes_although_memory_is_exhausted(void **state)
{
    static const struct connection_user user = {.connected = connected, .sent = sent};
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    struct transport *transport;
    struct tls_context *server;
    struct tls_context *client;
    char why[RING_WHY_SIZE];
    int fds[2];
    int established = 0;
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    create_contexts("big", &server, &client);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    while (memory_free_bytes(buffers_usage(transport_buffers(transport))) > 0)
        assert_non_null(buffer_take(transport_buffers(transport), BUFFER_LARGE));
    connection_use(tls_accept(transport, server, transport_adopt(transport, fds[0]), 0), &user,
                   &established);
    struct connection *ours =
        tls_connect(transport, client, transport_adopt(transport, fds[1]), "h.");
    connection_use(ours, &user, &established);
    connection_receive(ours, true); // starts the handshake on a socket that is already connected
    for (int i = 0; i < 1000 && established < 2; i++)
        transport_turn(transport, clock_monotonic_ns() + 10 * NANOSECONDS_PER_MILLISECOND);
    assert_int_equal(established, 2);
    transport_destroy(transport);
    tls_context_release(server);
    tls_context_release(client);
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    *(int *)connection->context = -100;
}

static void count_received(struct connection *connection, struct piece piece)
{
    ++*(int *)connection->context; // the transport frees the buffer
}

enum handshake {
    HANDSHAKE_FAILED,
    HANDSHAKE_FULL,
    HANDSHAKE_RESUMED
};

// The server sends a byte, which arrives after its tickets. The connection is then broken off.
static enum handshake shake(struct tls_context *server, struct tls_context *client,
                            const char *host, struct tls_session_cache **cache)
{
    static const struct connection_user user = {
        .connected = connected, .received = count_received, .sent = sent, .failed = failed};
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    struct transport *transport;
    char why[RING_WHY_SIZE];
    int fds[2], events = 0;
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    struct connection *theirs =
        tls_accept(transport, server, transport_adopt(transport, fds[0]), 0);
    struct connection *ours =
        tls_connect(transport, client, transport_adopt(transport, fds[1]), host);
    tls_resume(ours, client, host, cache);
    connection_use(theirs, &user, &events);
    connection_use(ours, &user, &events);
    connection_receive(ours, true);
    struct piece byte = {.buffer = buffer_take(transport_buffers(transport), BUFFER_SMALL),
                         .size = 1};
    byte.buffer->data[0] = 'x';
    connection_send(theirs, &byte, 1);
    for (int i = 0; i < 1000 && events >= 0 && events < 3; i++)
        transport_turn(transport, clock_monotonic_ns() + 10 * NANOSECONDS_PER_MILLISECOND);
    enum handshake result = events != 3                            ? HANDSHAKE_FAILED
                            : SSL_session_reused(tls_ssl_of(ours)) ? HANDSHAKE_RESUMED
                                                                   : HANDSHAKE_FULL;
    transport_destroy(transport);
    return result;
}

static void a_session_resumes_only_with_the_same_verification(void **state)
{
    static const int versions[] = {TLS1_2_VERSION, TLS1_3_VERSION};
    struct tls_context *server, *client, *other_server, *other_client;
    create_contexts("rsa", &server, &client);
    create_contexts("other", &other_server, &other_client);
    for (size_t i = 0; i < 2; i++) {
        struct tls_session_cache *cache = NULL;
        SSL_CTX_set_max_proto_version(server->ctx, versions[i]);
        assert_int_equal(shake(server, client, "h", &cache), HANDSHAKE_FULL);
        assert_int_equal(shake(server, client, "h", &cache), HANDSHAKE_RESUMED);
        assert_int_equal(shake(server, client, "h", &cache), HANDSHAKE_RESUMED);
        assert_int_equal(shake(server, client, "wrong", &cache), HANDSHAKE_FAILED);
        assert_int_equal(shake(server, client, "h", &cache), HANDSHAKE_FULL);
        tls_session_cache_clear(cache);
        assert_int_equal(shake(server, client, "h", &cache), HANDSHAKE_FULL);
        assert_int_equal(shake(server, other_client, "h", &cache), HANDSHAKE_FAILED);
        tls_session_cache_release(cache);
    }
    struct tls_context *contexts[] = {server, client, other_server, other_client};
    for (size_t i = 0; i < 4; i++)
        tls_context_release(contexts[i]);
}

#define BURST 200

static void echo(struct connection *connection, struct piece piece)
{
    connection_send(connection, &piece, 1);
}

static int count_answered(SSL *const *clients)
{
    int count = 0;
    char byte;
    for (int i = 0; i < BURST; i++)
        count += recv(SSL_get_fd(clients[i]), &byte, 1, MSG_PEEK) == 1;
    return count;
}

// Counts iterations, so the machine's load does not matter.
static void a_burst_of_handshakes_does_not_stall_established_connections(void **state)
{
    static const struct connection_user user = {
        .connected = connected, .received = echo, .sent = sent};
    const struct transport_options options = {.connections = 2 * BURST, .memory_bytes = 4U << 20};
    struct transport *transport;
    struct tls_context *server, *client;
    char why[RING_WHY_SIZE], byte;
    int established = 0, old[2], fds[2];
    SSL *clients[BURST];
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    create_contexts("rsa", &server, &client);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, old), 0);
    struct connection *connection = transport_adopt(transport, old[0]);
    connection_use(connection, &user, NULL);
    connection_receive(connection, true);
    for (int i = 0; i < BURST; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
        connection = tls_accept(transport, server, transport_adopt(transport, fds[0]), 0);
        connection_use(connection, &user, &established);
        connection_receive(connection, true);
        clients[i] = SSL_new(client->ctx);
        SSL_set_fd(clients[i], fds[1]);
    }
    transport_turn(transport, 0);
    for (int i = 0; i < BURST; i++)
        assert_int_equal(SSL_get_error(clients[i], SSL_connect(clients[i])), SSL_ERROR_WANT_READ);
    int echoes = 0;
    for (; count_answered(clients) < BURST / 2; echoes++) {
        assert_int_equal(write(old[1], "x", 1), 1);
        while (read(old[1], &byte, 1) != 1)
            transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    }
    assert_true(echoes >= 5);
    // A client that has its answer finishes before the new ones.
    int first = 0;
    while (SSL_connect(clients[first]) != 1)
        first++;
    while (established == 0)
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    assert_true(count_answered(clients) < BURST - 10);
    for (int i = 0; i < BURST; i++) {
        while (SSL_connect(clients[i]) != 1 || established <= i)
            transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    }
    transport_destroy(transport);
    for (int i = 0; i < BURST; i++) {
        close(SSL_get_fd(clients[i]));
        SSL_free(clients[i]);
    }
    close(old[1]);
    tls_context_release(server);
    tls_context_release(client);
}

// Marks the key that this worker signs with. Returns true if it had no mark.
static bool is_new_copy(struct tls_context *context)
{
    EVP_PKEY *key = tls_worker_pair(context->certificates[0]).key;
    assert_ptr_not_equal(EVP_PKEY_get0_provider(key),
                         EVP_PKEY_get0_provider(context->certificates[0]->key));
    return !EVP_PKEY_get_ex_data(key, 0) && EVP_PKEY_set_ex_data(key, 0, context);
}

static void a_worker_has_the_configured_providers_and_few_copies(void **state)
{
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    struct transport *transport;
    struct tls_context *servers[3], *client;
    char why[RING_WHY_SIZE];
    for (int i = 0; i < 3; i++) {
        create_contexts((const char *[]){"rsa", "other", "big"}[i], &servers[i], &client);
        tls_context_release(client);
    }
    assert_int_equal(system("printf '%s\\n' openssl_conf=a a::providers=b b::default=c b::base=c "
                            "c::activate=1 >a.cnf"),
                     0);
    setenv("OPENSSL_CONF", "a.cnf", 1);
    tls_workers_prepare(4096); // leaves each worker two keys
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    tls_worker_start(transport, 4095);
    assert_true(OSSL_PROVIDER_available(NULL, "base"));
    assert_true(is_new_copy(servers[0]) && is_new_copy(servers[1]) && !is_new_copy(servers[0]));
    assert_true(is_new_copy(servers[2]) && !is_new_copy(servers[0]) && is_new_copy(servers[1]));
    timer_wheel_advance(transport_timers(transport),
                        transport_now_ns(transport) + 60 * NANOSECONDS_PER_SECOND, NULL);
    assert_true(is_new_copy(servers[1]));
    tls_worker_stop();
    transport_destroy(transport);
    for (int i = 0; i < 3; i++)
        tls_context_release(servers[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unusable_pair_names_the_file_at_fault),
        cmocka_unit_test(equal_contents_are_parsed_once),
        cmocka_unit_test(a_misspelled_cipher_is_named),
        cmocka_unit_test(a_session_resumes_only_with_the_same_verification),
        cmocka_unit_test(a_handshake_finishes_although_memory_is_exhausted),
        cmocka_unit_test(a_burst_of_handshakes_does_not_stall_established_connections),
        cmocka_unit_test(a_worker_has_the_configured_providers_and_few_copies),
    };
    return cmocka_run_group_tests(tests, make_certificates, remove_certificates);
}
