// tls-handshakes PORT SECONDS CONNECTIONS GROUP SUITE full|resumed
//
// A load generator for bench/macro/http. Each of its threads makes TLS 1.3 handshakes with
// 127.0.0.1, one after the other, and sends no request. It offers only the named key exchange group
// and cipher suite, and prints what was negotiated as JSON.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"

#define THREADS_MAX 256

static SSL_CTX *context;
static uint16_t port;
static uint64_t until_ns;
static bool resumes;
static _Atomic uint64_t handshakes, tickets;

static void fail(const char *what)
{
    fprintf(stderr, "tls-handshakes: %s\n", what);
    ERR_print_errors_fp(stderr);
    _exit(1);
}

// Keeps the newest ticket in the thread's variable, to which the connection points.
static int keep_ticket(SSL *ssl, SSL_SESSION *session)
{
    SSL_SESSION **kept = SSL_get_app_data(ssl);
    SSL_SESSION_free(*kept);
    *kept = session;
    tickets++;
    return 1;
}

static int dial(void)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct linger no_time_wait = {.l_onoff = 1};
    const struct timeval timeout = {.tv_sec = 10};
    const int on = 1;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_LINGER, &no_time_wait, sizeof(no_time_wait)) ||
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) ||
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
        connect(fd, (const struct sockaddr *)&address, sizeof(address)))
        fail("cannot connect");
    return fd;
}

// Makes one handshake, and reads until the server has sent its tickets and closed. The caller frees
// the result.
static SSL *shake_hands(SSL_SESSION **ticket)
{
    int fd = dial();
    bool offers = resumes && *ticket;
    SSL *ssl = SSL_new(context);
    // A server need not send a new ticket, so the old one must stay usable.
    SSL_SESSION *copy = offers ? SSL_SESSION_dup(*ticket) : NULL;
    if (!ssl || !SSL_set_fd(ssl, fd) || !SSL_set_app_data(ssl, ticket) ||
        !SSL_set_session(ssl, copy) || SSL_connect(ssl) != 1)
        fail("the handshake failed");
    SSL_SESSION_free(copy);
    if (offers && !SSL_session_reused(ssl))
        fail("the server did not resume the session");
    char byte;
    SSL_shutdown(ssl);
    while (SSL_read(ssl, &byte, 1) > 0)
        ;
    ERR_clear_error();
    // Without the server's close_notify, SSL_free() would invalidate the ticket.
    SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    close(fd);
    if (resumes && !*ticket)
        fail("the server sent no session ticket");
    handshakes++;
    return ssl;
}

// `argument` is the ticket to begin with, or NULL.
static void *run(void *argument)
{
    SSL_SESSION *ticket = argument ? SSL_SESSION_dup(argument) : NULL;
    while (clock_monotonic_ns() < until_ns)
        SSL_free(shake_hands(&ticket));
    SSL_SESSION_free(ticket);
    return NULL;
}

static void create_context(const char *group, const char *suite)
{
    context = SSL_CTX_new(TLS_client_method());
    if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) ||
        !SSL_CTX_set1_groups_list(context, group) || !SSL_CTX_set_ciphersuites(context, suite))
        fail("OpenSSL does not support the group or the cipher suite");
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_session_cache_mode(context,
                                   SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL_STORE);
    SSL_CTX_sess_set_new_cb(context, keep_ticket);
}

int main(int count, char **arguments)
{
    long thread_count = count == 7 ? strtol(arguments[3], NULL, 10) : 0;
    if (thread_count < 1 || thread_count > THREADS_MAX)
        fail("usage: tls-handshakes PORT SECONDS CONNECTIONS GROUP SUITE full|resumed");
    signal(SIGPIPE, SIG_IGN);
    port = (uint16_t)strtoul(arguments[1], NULL, 10);
    resumes = strcmp(arguments[6], "resumed") == 0;
    create_context(arguments[4], arguments[5]);

    SSL_SESSION *ticket = NULL;
    SSL *first = shake_hands(&ticket);
    handshakes = tickets = 0;
    uint64_t began_ns = clock_monotonic_ns();
    until_ns = began_ns + (strtoull(arguments[2], NULL, 10) * NANOSECONDS_PER_SECOND);
    pthread_t threads[THREADS_MAX];
    for (long i = 0; i < thread_count; i++) {
        if (pthread_create(&threads[i], NULL, run, ticket))
            fail("cannot start a thread");
    }
    for (long i = 0; i < thread_count; i++)
        pthread_join(threads[i], NULL);

    EVP_PKEY *key = X509_get0_pubkey(SSL_get0_peer_certificate(first));
    printf("{\"requests\": %llu, \"us\": %llu, \"tickets\": %llu, \"group\": \"%s\", "
           "\"suite\": \"%s\", \"key\": \"%s %d\"}\n",
           (unsigned long long)handshakes,
           (unsigned long long)((clock_monotonic_ns() - began_ns) / NANOSECONDS_PER_MICROSECOND),
           (unsigned long long)tickets,
           SSL_group_to_name(first, (int)SSL_get_negotiated_group(first)),
           SSL_get_cipher_name(first), EVP_PKEY_get0_type_name(key), EVP_PKEY_get_bits(key));
    SSL_free(first);
    SSL_SESSION_free(ticket);
    SSL_CTX_free(context);
    return 0;
}
