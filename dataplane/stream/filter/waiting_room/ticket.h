// The value of a waiting room's cookie. Pure.
//
//   QUEUE NUMBER TURN MAC KEY-ID
//
// There are no separators. The three numbers have 16 hexadecimal digits each, and the MAC has 64.
#pragma once

#include "base/keys/key_file.h"
#include "dataplane/stream/filter/waiting_room/queue.h"
#include "dataplane/stream/route/output.h"

#define TICKET_ADMITTED 0U // in place of a queue's ID
#define TICKET_SIZE_MAX (48U + DIGEST_TEXT_SIZE + KEY_NAME_MAX)

struct ticket {
    uint64_t queue_id;
    struct queue_place place;
};

// All of it is borrowed.
struct ticket_signer {
    struct span room;            // its name
    const struct key_file *keys; // has at least one key; NULL: `secret` is the only key
    struct span secret;
};

void ticket_write(const struct ticket_signer *signer, const struct ticket *ticket,
                  struct byte_writer *out);

// Returns false unless `text` was written for this room with one of the signer's keys.
bool ticket_read(const struct ticket_signer *signer, struct span text, struct ticket *ticket);
