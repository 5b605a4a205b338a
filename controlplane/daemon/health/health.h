// Whether servers do their work: this member's share of the checks, what the cluster's members tell
// each other, and what the data plane beside this control plane is told. The servers are those of
// the configuration that it runs, which it is asked for.
#pragma once

#include "controlplane/api/api.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/daemon/node/plane.h"
#include "controlplane/metrics/metrics.h"

struct health;

struct health_options {
    const char *name;          // of this member; borrowed, as all that follows
    const char *socket;        // the data plane's
    const struct plane *plane; // whether it runs, and what
    struct cluster *cluster;
};

// ERROR_NO_MEMORY, ERROR_SYSTEM.
enum error health_create(const struct health_options *options, struct health **health);
void health_destroy(struct health *health); // NULL is allowed

// Readable when health_turn() has work, be it that time has passed.
int health_fd(const struct health *health);
void health_turn(struct health *health, uint64_t now_ns);

// The data plane has come or gone, or another member says something: a turn is due.
void health_wake(struct health *health);

// Returns a number that changes with every reload of the data plane, also within one revision.
uint64_t health_config_version(const struct health *health);

// Returns true, and makes a turn due, if the servers are not yet those of the running revision.
bool health_catch_up(struct health *health);

// The data plane may have other servers, though it runs the same revision.
void health_ask_again(struct health *health);
void health_hear(struct health *health, const char *member, struct span message, uint64_t now_ns);

// health_show.c: what people and Prometheus are told.
void health_show(const struct health *health, uint64_t now_ns, struct api_answer *answer);
void health_measure(const struct health *health, struct metrics *metrics);
