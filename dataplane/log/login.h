// Decides which user a connection is: by SASL (KIP-43, KIP-152), by its client certificate, or as
// `anonymous`. Until then the connection may send only a few small requests, for a short time.
#pragma once

#include "base/os/helper_pool.h"
#include "base/transport/transport.h"
#include "base/wire/scram.h"
#include "dataplane/log/accounts.h"
#include "storage/kafka/broker.h"

#define LOGIN_HEADER_BYTES 8u // of a request that is too large: enough to answer it

// The first ones are the SASL mechanisms. Those of SCRAM equal their enum scram_hash.
enum login_method {
    LOGIN_SCRAM_SHA_256,
    LOGIN_SCRAM_SHA_512,
    LOGIN_PLAIN,
    LOGIN_CERTIFICATE,
    LOGIN_ANONYMOUS,
    LOGIN_COUNTED,              // the methods above appear in the statistics
    LOGIN_OPEN = LOGIN_COUNTED, // the log has no users
    LOGIN_LOCAL,                // through the data plane's socket, with all rights
    LOGIN_NONE,                 // not authenticated
};

const char *login_method_name(enum login_method method); // below LOGIN_COUNTED

// What the connections of a listener share.
struct logins {
    struct transport *transport;
    struct accounts accounts;
    struct helper_inbox helpers; // for the passwords of PLAIN
    uint64_t *successes;         // slots of the statistics, by enum login_method
    uint8_t secret[32];          // for the salts of unknown users
};

struct login {
    struct logins *logins;
    const struct connection *connection;
    const char *host; // the client's address, for messages
    enum login_method method;
    struct account *account;        // held; NULL with the last three methods
    struct scram_verifier verifier; // what a SASL login is checked against
    struct sasl_exchange *sasl;     // from SaslHandshake to the end of the exchange
    uint64_t deadline_ns;           // for LOGIN_NONE
    uint32_t versions_requests;     // ApiVersions requests with LOGIN_NONE
    bool failed;                    // close the connection after the last response
};

// `refusals` are slots of the statistics, by enum auth_refusal.
void logins_init(struct logins *logins, struct transport *transport, uint64_t *successes,
                 uint64_t *refusals);
void logins_fini(struct logins *logins);

// Answers the PLAIN logins whose passwords have been checked.
void logins_poll(struct logins *logins);

// `connection` and `host` are borrowed until login_fini().
void login_init(struct login *login, struct logins *logins, const struct connection *connection,
                const char *host, bool is_local);

// Drops a request that is not answered yet.
void login_fini(struct login *login);

// Takes the identity from the client certificate. Call it when the TLS handshake has finished.
void login_identify(struct login *login);

static inline bool login_is_pending(const struct login *login)
{
    return login->method == LOGIN_NONE;
}

// Returns true if a request goes to login_handle() rather than to the broker. `request` is what
// follows its size; `is_cut` says that only LOGIN_HEADER_BYTES of it were read.
bool login_claims(struct login *login, struct span request, bool is_cut);

// Answers a request as broker_ask() does, from `exchange->arena`, which has at least 4 KiB.
void login_handle(struct login *login, struct broker_exchange *exchange, struct span request,
                  bool is_cut);

// Counts and logs a refusal, and sets `failed`.
void login_refuse(struct login *login, enum auth_refusal refusal);

// Returns false if the connection would not have the same identity under the current accounts.
bool login_is_current(const struct login *login);
