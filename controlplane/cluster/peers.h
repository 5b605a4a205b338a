// Connections between the members of a cluster, by TLS in both directions: each shows a certificate
// that the cluster signed (identity.h). A connection carries messages one way, so those of a member
// arrive in the order in which they were sent, each once, or not at all if the connection breaks:
// nothing is sent again. Who is away is tried again at most every 200 ms, when there is something
// to send.
//
// A second connection, the express one, carries small messages that must not wait behind large
// ones. It is opened only to a node whose greeting offers that.
//
// A stranger may ask one question with the secret of a token, and gets an answer.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"
#include "base/transport/transport.h"

#define PEERS_MESSAGE_BYTES_MAX (260u << 20) // a cluster's whole state
#define PEERS_QUEUE_BYTES_MAX   (128u << 20) // to one member; what comes then is lost, and counted
#define PEERS_MAX               32           // members that we send to

struct peers;

struct peer_address {
    uint64_t id;
    struct ip_address address;
    uint16_t port;
};

// "10.0.0.1:9601" or "[fd00::1]:9601". ERROR_INVALID.
enum error peer_address_parse(const char *text, struct peer_address *address);

struct peers_user {
    // A member's message, whole; borrowed for the call. `kind` is what its sender gave.
    void (*received)(void *context, uint64_t from, uint8_t kind, struct span message);
    // Whether there is such a member.
    bool (*knows)(void *context, uint64_t id, const char *name);
    // A join request. The callee answers it with peers_answer() or peers_reject(), now or later.
    void (*asked)(void *context, uint64_t number, struct span question);
};

struct peers_options {
    struct transport *transport; // borrowed
    const char *folder;          // of identity.h
    uint64_t id;                 // ours
    const char *address;         // where others reach us; borrowed
    int fd;                      // a socket that listens; the caller's
};

// `why` (ERRBUF_SIZE bytes) has a sentence on errors.
enum error peers_create(const struct peers_options *options, const struct peers_user *user,
                        void *context, struct peers **peers, char *why);
void peers_destroy(struct peers *peers); // NULL is allowed

// Who is connected to us has said where it is reached: that counts, rather than `to`.
void peers_send(struct peers *peers, const struct peer_address *to, uint8_t kind,
                struct span message);

// Sends a small message on the express connection. It is dropped unless it can leave at once and
// the ordinary connection works too.
void peers_send_express(struct peers *peers, uint64_t id, uint8_t kind, struct span message);

// Large data congests the path, so the express connection loses segments and stalls too. This
// delivers a member's last express message again if segments, but no messages, have come from it
// since the previous call. It stops 3 s after that message, or when its connection closes, because
// a kernel goes on sending for a process that is dead.
void peers_repeat_express(struct peers *peers);

// These return true while much data is on its way to or from a member, and has not stalled.
bool peers_sends_bulk(const struct peers *peers, uint64_t id); // costs a system call
bool peers_receives_bulk(const struct peers *peers, uint64_t id);

// Returns the longest round-trip time to a connected member.
uint32_t peers_round_trip_ms(const struct peers *peers);

// Answers a join request, or rejects it with a message for the operator. `transient`: the same
// request may succeed shortly.
void peers_answer(struct peers *peers, uint64_t number, struct span answer);
void peers_reject(struct peers *peers, uint64_t number, bool transient, const char *message);

// Sends a join request to a node that the CA in the file `authority` must have certified. Turns the
// transport until the answer arrives, for at most 10 s. `*size` is the capacity of `answer`, and
// then the answer's size. ERROR_EMPTY: rejected for now; ERROR_REFUSED: rejected or not reached.
enum error peers_ask(struct transport *transport, const struct peer_address *member,
                     const char *authority, struct span question, uint8_t *answer, size_t *size,
                     char *why);

// Whether what is sent to a member now goes out.
bool peers_reaches(const struct peers *peers, uint64_t id);

// Returns the monotonic time at which the present connection to a member was established, or
// UINT64_MAX without one.
uint64_t peers_reached_ms(const struct peers *peers, uint64_t id);

// Closes the connection to a member that has left.
void peers_forget(struct peers *peers, uint64_t id);

struct peers_counters {
    uint64_t sent, received; // messages
    uint64_t lost;           // that were not sent: too many waited, or the connection broke
    uint64_t refused;        // connections of who is no member
    uint64_t connected;      // times that we reached somebody
};
const struct peers_counters *peers_counters(const struct peers *peers);
