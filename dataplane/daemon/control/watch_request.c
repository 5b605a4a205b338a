#include "dataplane/daemon/control/watch_request.h"

#include "base/ipc/json_get.h"

#define SNAP_DEFAULT 128
#define RATE_DEFAULT 1000

const struct ipc_argument watch_arguments[] = {
    IPC_OPTIONAL("snap", IPC_NUMBER, .min = 1, .max = PLANE_WATCH_SNAP_MAX),
    IPC_OPTIONAL("rate", IPC_NUMBER, .min = 1, .max = WATCH_RATE_MAX),
    IPC_OPTIONAL("filter", IPC_TEXT),
    {.name = NULL},
};

struct plane_watch_request watch_request_read(const json_t *arguments)
{
    return (struct plane_watch_request){
        .filter = get_text_or(arguments, "filter", ""),
        .snap = (uint32_t)ipc_number_or(arguments, "snap", SNAP_DEFAULT),
        .rate = (uint32_t)ipc_number_or(arguments, "rate", RATE_DEFAULT),
    };
}
