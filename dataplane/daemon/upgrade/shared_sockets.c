// Has the workers renew their accepts while another process may share the listening sockets. At
// all other times an idle worker has no reason to wake.
#include "dataplane/daemon/upgrade/shared_sockets.h"

#include "base/os/clock.h"
#include "base/transport/accept/handover.h"
#include "dataplane/daemon/upgrade/retired.h"

#define INTERVAL_NS NANOSECONDS_PER_SECOND
// The kernel destroys a ring some time after its process has ended.
#define AFTERMATH_NS (10 * NANOSECONDS_PER_SECOND)

static bool was_shared; // at the last look
static uint64_t due_ns, until_ns;

enum error shared_sockets_start(struct daemon *daemon, const struct takeover *takeover,
                                char *errbuf)
{
    was_shared = takeover != NULL;
    return ERROR_NONE;
}

uint64_t shared_sockets_turn(struct daemon *daemon, uint64_t now_ns)
{
    const bool is_shared = upgrade_is_active(daemon) || retired_process_at(daemon, 0);
    if (is_shared || was_shared)
        until_ns = now_ns + AFTERMATH_NS;
    was_shared = is_shared;
    if (now_ns >= until_ns)
        return UINT64_MAX;
    if (now_ns < due_ns)
        return due_ns;
    transports_renew_accepts();
    if (daemon->streams) // the log's worker wakes every second anyway
        streams_wake(daemon->streams);
    return due_ns = now_ns + INTERVAL_NS;
}
