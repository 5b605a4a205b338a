// Follows the messages of a PostgreSQL server until it has sent the session's cancel key. Pure.
#pragma once

#include "dataplane/stream/proxy/postgres/messages/startup.h"

// All zeros before the server's first byte.
struct postgres_login {
    uint8_t header[5]; // the type and length of the current message
    uint8_t header_size;
    bool is_over;      // the rest of the session is of no interest
    bool is_refused;   // it is over because of an ErrorResponse
    uint32_t left;     // bytes of the current message
    uint32_t key_size; // final once `is_over` is set; 0: the server sent no key
    uint8_t key[POSTGRES_KEY_MAX];
};

// Takes the server's next bytes, which may end anywhere.
void postgres_login_read(struct postgres_login *login, struct span bytes);

// Removes SCRAM-SHA-256-PLUS from an AuthenticationSASL among the messages that start at `bytes`.
// Returns the new size. libpq refuses that offer on a connection without TLS.
uint32_t postgres_remove_channel_binding(uint8_t *bytes, uint32_t size);
