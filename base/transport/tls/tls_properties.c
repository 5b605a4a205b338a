// What a TLS connection has negotiated. Each function also accepts a connection without TLS.
#include <openssl/x509v3.h>

#include "base/transport/tls/tls_connection_priv.h"

bool tls_has_client_certificate(const struct connection *connection)
{
    return connection->ops == &tls_ops &&
           SSL_get0_peer_certificate(((const struct tls_connection *)connection)->ssl);
}

bool tls_client_subject(const struct connection *connection, char *out, size_t size)
{
    return tls_has_client_certificate(connection) &&
           tls_format_subject(
               SSL_get0_peer_certificate(((const struct tls_connection *)connection)->ssl), out,
               size);
}

const char *tls_client_fault(const struct connection *connection)
{
    if (connection->ops != &tls_ops)
        return NULL;
    long verified = SSL_get_verify_result(((const struct tls_connection *)connection)->ssl);
    return verified == X509_V_OK ? NULL : X509_verify_cert_error_string(verified);
}

bool tls_wants_word(const struct connection *connection)
{
    return connection->ops == &tls_ops &&
           !(SSL_get_shutdown(((const struct tls_connection *)connection)->ssl) &
             SSL_RECEIVED_SHUTDOWN);
}

const char *tls_server_name(const struct connection *connection)
{
    if (connection->ops != &tls_ops)
        return NULL;
    return SSL_get_servername(((const struct tls_connection *)connection)->ssl,
                              TLSEXT_NAMETYPE_host_name);
}

bool tls_is_http2(const struct connection *connection)
{
    const unsigned char *protocol = NULL;
    unsigned size = 0;
    if (connection->ops == &tls_ops)
        SSL_get0_alpn_selected(((const struct tls_connection *)connection)->ssl, &protocol, &size);
    return span_equal(span_of(protocol, size), span_of("h2", 2));
}

bool tls_covers_host(const struct connection *connection, struct span host)
{
    const char *server_name = tls_server_name(connection);
    return !server_name || span_equal(host, span_of_string(server_name)) ||
           tls_sni_covers(((const struct tls_connection *)connection)->context, server_name, host);
}

const char *tls_version(const struct connection *connection)
{
    if (connection->ops != &tls_ops)
        return NULL;
    const struct tls_connection *self = (const struct tls_connection *)connection;
    if (!self->stands)
        return "";
    return SSL_version(self->ssl) == TLS1_3_VERSION ? "1.3" : "1.2";
}
