// The replicated state machines, listed once for the daemon and for --restore.
#include "base/os/clock.h"
#include "controlplane/daemon/services.h"

_Static_assert(STATE_SEATS < MACHINES_MAX, "the cluster's roster needs a seat too");

#define SYNC_ADDRESS(id, kind) &(kind),
static const struct sync_kind *const kinds[SYNC_KINDS] = {SYNC_LIST(SYNC_ADDRESS)};

enum error state_create(struct controlplane *controlplane, struct machine_seat seats[STATE_SEATS])
{
    enum error error = coordination_create(&controlplane->coordination);
    if (!error)
        error = rights_create(&controlplane->rights);
    controlplane->commit = commit_create();
    seats[0] = (struct machine_seat){&coordination_machine, controlplane->coordination};
    seats[1] = (struct machine_seat){&commit_machine, controlplane->commit};
    seats[2] = (struct machine_seat){&rights_machine, controlplane->rights};
    struct machine_seat *seat = &seats[3];
    for (size_t i = 0; i < controlplane_service_count; i++) {
        if (controlplane_services[i]->create_state)
            *seat++ = controlplane_services[i]->create_state(controlplane);
    }
    CHECK(seat + SYNC_KINDS == seats + STATE_SEATS);
    for (size_t i = 0; i < SYNC_KINDS; i++) {
        controlplane->syncs[i] = sync_create(kinds[i]);
        *seat++ = (struct machine_seat){kinds[i]->machine, controlplane->syncs[i]->state};
    }
    return error;
}

void state_destroy(struct controlplane *controlplane)
{
    coordination_destroy(controlplane->coordination);
    commit_destroy(controlplane->commit);
    rights_destroy(controlplane->rights);
    for (size_t i = 0; i < controlplane_service_count; i++) {
        if (controlplane_services[i]->destroy_state)
            controlplane_services[i]->destroy_state(controlplane);
    }
    for (size_t i = 0; i < SYNC_KINDS; i++)
        sync_destroy(controlplane->syncs[i]);
}

void state_adjust_backup(json_t *states)
{
    json_object_del(states, STATE_BACKUP_FILES);
    // The time as the amount makes the numbers grow even when one backup is restored twice.
    coordination_skip_ahead(json_object_get(states, coordination_machine.name),
                            clock_realtime_ms());
    for (size_t i = 0; i < SYNC_KINDS; i++)
        kinds[i]->adjust_backup(states);
}
