// Has the workers renew their accepts while another process may share the listening sockets. At
// all other times an idle worker has no reason to wake.
#include "dataplane/daemon/upgrade/shared_sockets.h"

#include "base/os/clock.h"
#include "base/transport/accept/handover.h"
#include "dataplane/daemon/upgrade/retired.h"

// The kernel destroys a ring some time after its process has ended.
#define AFTERMATH_NS (10 * NANOSECONDS_PER_SECOND)

static bool is_renewing;
static uint64_t until_ns; // 0: the sockets were shared at the last look

// A successor's workers accept long before its main loop runs.
enum error shared_sockets_start(struct daemon *daemon, const struct takeover *takeover,
                                char *errbuf)
{
    is_renewing = takeover != NULL;
    transports_share_sockets(is_renewing);
    return ERROR_NONE;
}

uint64_t shared_sockets_turn(struct daemon *daemon, uint64_t now_ns)
{
    const bool is_shared = upgrade_is_active(daemon) || retired_process_at(daemon, 0);
    if (is_shared)
        until_ns = 0;
    else if (is_renewing && until_ns == 0)
        until_ns = now_ns + AFTERMATH_NS;
    if (is_renewing != (is_shared || now_ns < until_ns)) {
        is_renewing = !is_renewing;
        transports_share_sockets(is_renewing);
        if (daemon->streams) // the log's worker wakes every second anyway
            streams_wake(daemon->streams);
    }
    return now_ns < until_ns ? until_ns : UINT64_MAX;
}
