// Pulses tell a leader and its followers that the other side lives, while Raft's heartbeats wait
// behind a large entry, a snapshot or a stored file.
//
// A pulse carries only a term. It restarts the follower's election timer, and its reply counts for
// the leader's quorum check. It commits nothing and confirms no read, so safety depends neither on
// its timing nor on its order.
//
// Pulses have a connection of their own. If congestion stalls that one too, arriving TCP segments
// count as pulses for up to 3 s. The timers of commands and of validation stop while large data is
// in transit.
#include "controlplane/cluster/replica_priv.h"

// Like any message, a pulse may leave only when the term is durable. It is not worth holding.
static void send_pulse(struct replica *replica, uint64_t to, enum message_kind kind)
{
    const struct message message = {.kind = kind,
                                    .address = replica->options.address,
                                    .term = raft_current_term(&replica->raft)};
    struct span bytes;
    if (!replica->outside->send_pulse || replica->gate > replica->lasting ||
        message_write(&message, &bytes))
        return;
    replica->outside->send_pulse(replica->context, to, bytes);
    replica_free(&bytes);
}

static bool follows(const struct replica *replica, const struct raft_server *server)
{
    return replica->leads && server->id != replica->options.id && server->role != RAFT_SPARE;
}

uint64_t pulse_wake_ms(const struct replica *replica)
{
    const struct raft_configuration *configuration = &replica->raft.configuration;
    for (unsigned i = 0; i < configuration->n; i++)
        if (follows(replica, &configuration->servers[i]))
            return replica->pulse_ms;
    return UINT64_MAX;
}

void pulse_turn(struct replica *replica)
{
    const struct raft_configuration *configuration = &replica->raft.configuration;
    if (replica->now_ms < replica->pulse_ms)
        return;
    replica->pulse_ms = replica->now_ms + replica->options.heartbeat_ms;
    for (unsigned i = 0; i < configuration->n; i++)
        if (follows(replica, &configuration->servers[i]))
            send_pulse(replica, configuration->servers[i].id, MESSAGE_PULSE);
}

void pulse_answer(struct replica *replica, uint64_t leader)
{
    send_pulse(replica, leader, MESSAGE_PULSE_ANSWERED);
}
