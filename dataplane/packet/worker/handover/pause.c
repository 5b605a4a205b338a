// The pause in which the ports pass from one process to another. Main thread.
#include <time.h>

#include "dataplane/packet/worker/handover/handover.h"
#include "dataplane/packet/worker/plane_priv.h"

#define STOP_WAIT_NS (2 * NANOSECONDS_PER_SECOND)
// The kernel frees an AF_XDP queue some time after its socket was closed.
#define OPEN_PATIENCE_NS (2 * NANOSECONDS_PER_SECOND)
#define OPEN_RETRY_NS    (10 * NANOSECONDS_PER_MILLISECOND)

void plane_export(const struct plane *plane, struct port_handover *devices)
{
    port_handover_describe(plane->shared.ports, plane->shared.port_count, plane->worker_count,
                           devices);
}

enum error plane_stop_workers(struct plane *plane, char *why)
{
    if (!plane->running)
        return ERROR_NONE;
    enum error error = plane_wait_for_workers(plane, why);
    if (error || plane_join_workers(plane, STOP_WAIT_NS))
        return error;
    atomic_store(&plane->shared.stop, false);
    plane->has_cancelled_stop = true;
    plane_revive_workers(plane);
    return error_explain(why, ERRBUF_SIZE, ERROR_TIMEOUT,
                         "a packet worker does not stop; see weirctl show workers");
}

void plane_release_ports(struct plane *plane)
{
    CHECK(!plane->running && plane->has_ports);
    struct port_handover handover;
    plane_export(plane, &handover);
    port_handover_begin(&handover);
    for (uint32_t p = 0; p < plane->shared.port_count; p++)
        plane->bonds[p].inherited = port_bond_failback(plane->shared.ports[p]);
    plane->has_ports = false;
    port_log_hold();
    port_handover_release(plane->shared.ports, plane->shared.port_count);
    port_log_release(true);
}

bool plane_is_paused(const struct plane *plane)
{
    return !plane->running;
}

// Drivers do not return all buffers when they close, so each attempt gets new pools.
static enum error reopen_ports(struct plane *plane, char *why)
{
    uint64_t deadline_ns = clock_monotonic_ns() + OPEN_PATIENCE_NS;
    for (;;) {
        port_log_hold();
        plane_close_ports(plane);
        enum error error = plane_open_ports(plane, why);
        port_log_release(error != ERROR_NONE);
        if (error != ERROR_DEVICE || clock_monotonic_ns() >= deadline_ns)
            return error;
        nanosleep(&(struct timespec){.tv_nsec = OPEN_RETRY_NS}, NULL);
    }
}

enum error plane_resume(struct plane *plane, char *why)
{
    enum error error = plane->has_ports ? ERROR_NONE : reopen_ports(plane, why);
    return error ? error : plane_launch(plane, why);
}

void plane_own_ports(void)
{
    port_handover_end();
}
