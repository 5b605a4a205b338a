// The durable log as a service of the daemon. The log is closed for an upgrade, or when its failed
// disk works again. Unless a successor takes it, it is then opened again, until that succeeds. Both
// can take long, so they advance in the iterations of the loop. Main thread.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

// `daemon.log` is NULL while the log changes hands, so no request and no reload can reach it.
struct daemon_log_handover {
    enum {
        LOG_HANDOVER_NONE,    // the log is open, or there is none
        LOG_HANDOVER_CLOSING, // `worker` is being closed
        LOG_HANDOVER_CLOSED,
        LOG_HANDOVER_OPENING, // `worker` is being opened
    } phase;
    struct log_worker *worker; // owned
    int socket_fd;             // owned, except in LOG_HANDOVER_NONE; clients wait in its queue
    bool is_wanted;            // this process must open it
    bool is_retry;             // an earlier attempt has failed
    uint64_t retry_until_ns;   // for the lock of the failed process; 0: no further attempt
    uint64_t config_version;   // with which `worker` was started
    error_buffer failure;      // why it could not be opened, or empty
};

struct service;
extern const struct service log_service;
