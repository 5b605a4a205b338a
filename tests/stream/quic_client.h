// A QUIC client on loopback, in the test's own thread. The test writes the bytes of HTTP/3 itself,
// so it can also write wrong ones. Nothing moves except in quic_turn().
#pragma once

#include <gnutls/gnutls.h>
#include <ngtcp2/ngtcp2_crypto.h>

#include "base/bytes/span.h"
#include "tests/stream/stream_rig.h"

#define QUIC_PORT    14433
#define QUIC_STREAMS 64 // that are remembered; a later one replaces the oldest

enum {
    H3_DATA = 0,
    H3_HEADERS = 1,
    H3_GOAWAY = 7,
};

struct quic_stream {
    int64_t id;
    uint8_t *out; // owned; it does not move, because ngtcp2 points into it
    size_t out_size, out_sent;
    bool out_ends, out_done;
    uint8_t *in; // owned
    size_t in_size;
    bool in_ended, closed;
    uint64_t reset_code; // of the server's RESET_STREAM; 0: none
};

struct quic_token {
    uint8_t bytes[128];
    size_t size;
};

struct quic_client {
    // Set before quic_open().
    const char *source;      // NULL: 127.0.0.1
    const char *protocol;    // NULL: h3
    struct quic_token token; // to present; NEW_TOKEN replaces it
    bool withholds_credit;
    size_t path_mtu; // larger datagrams of the server are lost; 0: none is

    int fd;
    struct sockaddr_in local, remote;
    ngtcp2_conn *quic;
    gnutls_session_t tls;
    gnutls_certificate_credentials_t credentials;
    ngtcp2_crypto_conn_ref reference;
    struct quic_stream streams[QUIC_STREAMS], control, server_control;
    uint32_t stream_count;
    size_t largest_datagram;
    bool closed, was_reset; // by the server; with a stateless reset
    uint64_t close_code;
};

// Returns an address in 127/8 that no other test process uses.
const char *quic_server_address(void);
// Creates `key` and `chain` in a directory of this process, and returns it.
const char *quic_certificate_directory(void);

// Sends the first datagram.
void quic_open(struct quic_client *client);
// Also completes the handshake, and sends SETTINGS.
void quic_connect(struct quic_client *client);
// Sends CONNECTION_CLOSE.
void quic_close(struct quic_client *client);
// Continues from another address, without a new connection ID, as after a NAT rebinding.
void quic_rebind(struct quic_client *client, const char *source);
// Continues from another address with a new connection ID, once the server has given one.
void quic_migrate(struct quic_client *client, const char *source);

void quic_flush(struct quic_client *client);
// Sends, waits a moment for datagrams, and acknowledges them.
void quic_turn(struct quic_client *client);
void quic_turn_at(struct quic_client *client, uint64_t began_ns, const char *condition, int line);
uint64_t quic_now_ns(void);

// Fails the test if the condition never holds.
#define QUIC_AWAIT(client, condition)                      \
    for (uint64_t began_ns = quic_now_ns(); !(condition);) \
    quic_turn_at(client, began_ns, #condition, __LINE__)

// Waits until the server allows another stream. Returns NULL if the connection has closed.
struct quic_stream *quic_stream_open(struct quic_client *client);
// A stream takes 4 MiB in all. These calls only queue.
void quic_write(struct quic_stream *stream, struct span bytes);
void quic_write_frame(struct quic_stream *stream, uint8_t type, struct span payload);
// `fields` has a line "name value" for each field.
void quic_write_fields(struct quic_stream *stream, const char *fields);

// Returns the received frames as text, which is valid until the next call. A field is a line as
// above, and an empty line ends a section. DATA is its payload.
const char *quic_stream_text(const struct quic_stream *stream);
// Returns the number of GOAWAY frames that have arrived.
uint32_t quic_goaways(const struct quic_client *client);
