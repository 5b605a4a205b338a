// The arguments of a ban or unban, as weirctl, the API and the daemons exchange them:
// {"prefix", "duration_ms", "reason"}. `prefix` is an address or a prefix, whose host bits are
// ignored. A `duration_ms` of 0 means until it is lifted; the default is 10 minutes.
#pragma once

#include "base/ipc/ban.h"
#include "base/ipc/ipc.h"
#include "base/wire/ip.h"

struct ban_request {
    struct ip_prefix prefix; // without host bits
    char text[IP_TEXT_SIZE]; // its canonical form
    uint64_t duration_ms;    // 0: until it is lifted
    const char *reason;      // borrowed from the arguments; may be empty
};

// Returns false if the arguments are invalid, and then fills `refusal`.
bool ban_request_read(const json_t *arguments, struct ban_request *request,
                      struct ipc_reply *refusal);

// Returns the arguments for a ban. The caller owns them.
json_t *ban_request_write(const struct ip_prefix *prefix, uint64_t duration_ms, const char *reason);
