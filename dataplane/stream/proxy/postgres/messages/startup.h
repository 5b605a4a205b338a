// The first message of a PostgreSQL client, and the ErrorResponse that refuses it ("Message
// Formats" in PostgreSQL's manual). Pure. Names and settings are read as the server reads them, so
// that a route and the server agree on the database and the user.
#pragma once

#include "base/bytes/span.h"
#include "base/config/model/model.h"

#define POSTGRES_STARTUP_MAX       10004U // bytes with the length field; the server's own limit
#define POSTGRES_KEY_MAX           260U   // a process ID and a secret key, as of protocol 3.2
#define POSTGRES_VALUE_SIZE        256U
#define POSTGRES_ERROR_SIZE        256U
#define POSTGRES_SSL_REQUEST_BYTES "\0\0\0\x08\x04\xd2\x16\x2f"

enum postgres_message {
    POSTGRES_MORE, // the message is incomplete
    POSTGRES_INVALID,
    POSTGRES_TLS_HANDSHAKE, // TLS without an SSLRequest
    POSTGRES_SSL_REQUEST,
    POSTGRES_GSS_REQUEST,
    POSTGRES_CANCEL,
    POSTGRES_STARTUP,
};

struct postgres_error {
    const char *code; // SQLSTATE
    const char *message;
};

extern const struct postgres_error postgres_bad_negotiation;

// Each is terminated, and empty if the client sent none.
struct postgres_names {
    char user[CONFIG_POSTGRES_NAME_MAX + 1];
    char database[CONFIG_POSTGRES_NAME_MAX + 1];
    char application[CONFIG_POSTGRES_NAME_MAX + 1];
};

struct postgres_startup {
    uint32_t size;    // of the message
    struct span body; // borrowed: the parameters, or the key of a cancel request
    struct postgres_names names;
    bool is_read_only;
    const struct postgres_error *error; // static; set for POSTGRES_INVALID
};

// Reads the message at the start of `bytes`.
enum postgres_message postgres_startup_read(struct span bytes, struct postgres_startup *startup);

// Writes the value that a start-up message gives to a setting, as a parameter or in `options`. A
// long value is cut, and a missing one is empty.
void postgres_startup_setting(const struct postgres_startup *startup, const char *name,
                              char value[static POSTGRES_VALUE_SIZE]);

// Writes an ErrorResponse of severity FATAL, and returns its size.
uint32_t postgres_error_write(const struct postgres_error *error,
                              uint8_t out[static POSTGRES_ERROR_SIZE]);
