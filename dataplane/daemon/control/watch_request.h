// What requests about traces and captures ask for, read from their arguments. Pure.
#pragma once

#include "base/ipc/arguments.h"
#include "dataplane/packet/worker/plane.h"

#define WATCH_RATE_MAX 1000000

// trace.start. The request borrows its filter from the arguments, which have been checked.
extern const struct ipc_argument watch_arguments[];
struct plane_watch_request watch_request_read(const json_t *arguments);
