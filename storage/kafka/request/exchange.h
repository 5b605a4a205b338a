// One request, from its arrival until its response is sent.
#pragma once

#include "storage/kafka/request/context.h"

#define BROKER_MEMORY_MAX (64u << 20)  // bytes that one answer may take, besides its records
#define BROKER_MEMORY_ALL (256u << 20) // and all of them together

struct broker_user {
    // The next request of the same client may be asked: this one's records have their offsets.
    void (*taken)(struct broker_exchange *exchange);
    // exchange->output has the answer; nothing to send where there are no pieces.
    void (*answered)(struct broker_exchange *exchange);
};

// A request and its answer; embedded by the caller, who sets what is above the line. All else
// begins as zeros.
struct broker_exchange {
    const struct broker_user *user;
    struct kafka_request request; // read; its bytes stay until broker_end()
    struct principal *principal;  // stays until broker_end(); NULL: it may do everything
    struct span client_host;      // its address, as text; stays until broker_end()
    struct span local_host;       // the address that the client connected to; likewise
    bool is_local;                // the client is weirctl: see fetch_check.c
    struct intake *intake;        // that has received the request, or NULL; likewise
    struct kafka_arena arena;     // what is left of the request's
    // The partition that a Fetch serves first, or 0 for the request's order. The broker updates it,
    // and the caller passes it to the connection's next Fetch.
    uint32_t fetch_cursor;
    // -----
    struct kafka_output output;
    int16_t unreported; // an error of a Produce with acks=0: the caller closes the connection
    struct broker_context *broker;
    void *state;               // of the API's own
    struct memory_piece *more; // of memory, where the arena did not do
    uint32_t more_size;        // bytes
    bool starves;              // it is others who have the memory that it needs
    bool waits, has_waited;    // for that
    bool has_begun;            // to change something: it is not handled again
    struct broker_exchange *next;
    // As it was before it was handled:
    const struct memory_piece *lent;
    struct kafka_arena unused;
};
