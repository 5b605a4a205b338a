// Carries out the resets that devices ask for, while the workers go on with the other ports. Main
// thread.
#include "base/log.h"
#include "dataplane/packet/worker/plane_priv.h"

#define RETRY_NS ((uint64_t)NANOSECONDS_PER_SECOND)

// Pauses or resumes all ports that use the device of `carrier`.
static void set_paused(struct plane *plane, const struct port *carrier, bool paused)
{
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        struct port *port = plane->shared.ports[p];
        if (port == carrier || port->carrier == carrier)
            atomic_store(&port->paused, paused);
    }
}

static void note_workers_left(void *context)
{
    struct plane_reset *reset = context;
    reset->state = PLANE_RESET_UNUSED;
}

static void pause_device(struct plane *plane, uint32_t index)
{
    const struct port *port = plane->shared.ports[index];
    log_warning("device requested a reset", LOG_STRING("port", port->name));
    set_paused(plane, port, true);
    plane->resets[index].state = PLANE_RESET_PAUSING;
    epoch_retire(&plane->shared.epoch, note_workers_left, &plane->resets[index]);
}

static void begin(struct plane *plane, uint32_t index)
{
    struct port *port = plane->shared.ports[index];
    port_reset_begin(port);
    if (port->member_count > 0)
        set_paused(plane, port, false);
    plane->resets[index] = (struct plane_reset){.state = PLANE_RESET_TRYING};
    plane_watch_links(plane);
}

static void try_to_finish(struct plane *plane, uint32_t index, uint64_t now_ns)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    struct port *port = plane->shared.ports[index];
    error_buffer why;
    port_log_hold();
    enum error error = port_reset_finish(port, why);
    port_log_release(error != ERROR_NONE);
    if (error) {
        plane->resets[index].retry_ns = now_ns + RETRY_NS;
        log_limited(&limit, LOG_WARNING, "device reset failed: retrying every second",
                    LOG_STRING("port", port->name), LOG_STRING("why", why),
                    LOG_STRING("remedy", "for a virtual function, bring its physical function up"));
        return;
    }
    plane_restore_steering(plane, port);
    set_paused(plane, port, false);
    plane->resets[index].state = PLANE_RESET_NONE;
    log_info("device reset complete", LOG_STRING("port", port->name));
    plane_watch_links(plane);
}

void plane_watch_resets(struct plane *plane, uint64_t now_ns)
{
    port_run_driver_timers();
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        struct plane_reset *reset = &plane->resets[p];
        if (reset->state == PLANE_RESET_UNUSED)
            begin(plane, p);
        if (reset->state == PLANE_RESET_TRYING && now_ns >= reset->retry_ns)
            try_to_finish(plane, p, now_ns);
        if (reset->state != PLANE_RESET_PAUSING && port_reset_requested(plane->shared.ports[p]))
            pause_device(plane, p);
    }
}
