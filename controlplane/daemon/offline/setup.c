#include "controlplane/daemon/offline/setup.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "controlplane/daemon/controlplane.h"

#define STORE_TIMEOUT_NS (30ull * NANOSECONDS_PER_SECOND)

struct outcome {
    enum error error;
    error_buffer why;
};

static void on_failure(void *context, enum error error, const char *why)
{
    struct outcome *outcome = context;
    outcome->error = error_explain(outcome->why, sizeof(outcome->why), error, "%s", why);
}

// The address is a part of the Raft membership, so storing it takes a commit.
static void store_address(struct cluster *cluster, struct transport *transport,
                          struct outcome *outcome)
{
    uint64_t deadline_ns = clock_monotonic_ns() + STORE_TIMEOUT_NS;
    for (cluster_turn(cluster); !outcome->error && !cluster_has_stored_address(cluster);
         cluster_turn(cluster)) {
        uint64_t wakes_ns = cluster_wakes_ns(cluster);
        if (cluster_disk_error(cluster) == ERROR_DEVICE)
            on_failure(outcome, ERROR_DEVICE, "cannot store the peer address: the disk has failed");
        else if (cluster_disk_error(cluster))
            on_failure(outcome, ERROR_FULL, "cannot store the peer address: the disk is full");
        else if (clock_monotonic_ns() >= deadline_ns)
            on_failure(outcome, ERROR_TIMEOUT,
                       "cannot store the peer address: the cluster has had no quorum for 30 s");
        else
            transport_turn(transport, MIN(wakes_ns, deadline_ns));
    }
}

int setup_node(struct cluster_options options)
{
    static const struct cluster_user user = {.failed = on_failure};
    const struct transport_options sizes = {.connections = 256, .memory_bytes = 16U << 20};
    struct outcome outcome = {.why = "out of memory"};
    struct controlplane scratch = {.name = NULL};
    struct machine_seat seats[STATE_SEATS];
    struct cluster *cluster = NULL;
    options.seats = seats;
    options.seat_count = STATE_SEATS;
    options.transport = NULL;
    enum error error = state_create(&scratch, seats);
    if (!error)
        error = transport_create(&sizes, &options.transport, outcome.why);
    if (!error)
        error = cluster_open(&options, &user, &outcome, &cluster, outcome.why);
    // A join stores the address by itself. The new node must not become a voter here: the cluster
    // would count on its vote while no daemon runs.
    if (!error && !options.join)
        store_address(cluster, options.transport, &outcome);
    bool failed = error || outcome.error;
    if (failed)
        fprintf(stderr, "weir-controlplane: %s\n", outcome.why);
    cluster_close(cluster);
    transport_destroy(options.transport);
    state_destroy(&scratch);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
