// Commands that somebody waits for. They go to the member that leads, again whenever another one
// does or no answer comes: that none is carried out twice is the machines' affair.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "controlplane/cluster/cluster_priv.h"

#define AGAIN_MS    1000u
#define AGAIN_TRIPS 4u    // are added: a forwarded command needs two, and a lost segment more
#define IDENTIFY_MS 6000U // for which a command waits until the version of every node is known
#define DRIFT_MS    2000u // by which the cluster's clock may be ahead of the leader's

static struct ask *ask_of(struct cluster *cluster, uint64_t ticket)
{
    return &cluster->asks[ticket % CLUSTER_ASKS_MAX];
}

void asks_submit(struct cluster *cluster, struct span command)
{
    uint8_t *stamped = command.size >= MACHINES_ORIGIN_SIZE ? malloc(command.size) : NULL;
    if (!stamped)
        return;
    memcpy(stamped, command.data, command.size);
    store_be64(stamped + MACHINES_ORIGIN_AT_MS, clocks_stamp_ms(cluster));
    replica_submit(cluster->replica, span_of(stamped, command.size)); // else it is asked for again
    free(stamped);
}

static void send_to_leader(struct cluster *cluster, struct span command)
{
    const char *address;
    struct peer_address to = {.id = replica_leader(cluster->replica, &address)};
    if (to.id == cluster->self.id)
        replica_submit(cluster->replica, command); // else it is asked for again
    else if (to.id != 0 && peer_address_parse(address, &to) == ERROR_NONE)
        peers_send(cluster->peers, &to, CLUSTER_COMMAND, command);
}

static void dispatch(struct cluster *cluster, uint64_t ticket)
{
    struct ask *ask = ask_of(cluster, ticket);
    const struct machines_origin origin = {.member = cluster->self.id,
                                           .start = cluster->start,
                                           .ticket = ticket,
                                           .settled = cluster->settled,
                                           .ms = clocks_stamp_ms(cluster)};
    machines_write_origin(&origin, ask->command);
    ask->sent_ms = cluster->now_ms;
    if (!ask->look || replica_read(cluster->replica, ticket) != ERROR_NONE)
        send_to_leader(cluster, span_of(ask->command, ask->size));
}

static void settle(struct cluster *cluster, uint64_t ticket, const json_t *answer)
{
    struct ask ask = *ask_of(cluster, ticket);
    *ask_of(cluster, ticket) = (struct ask){0};
    while (cluster->settled < cluster->ticket && !ask_of(cluster, cluster->settled)->answered)
        cluster->settled++;
    free(ask.command);
    json_decref(ask.look);
    ask.answered(ask.context, answer);
}

void asks_settle(struct cluster *cluster, const struct machines_origin *origin,
                 const json_t *answer)
{
    bool ours = origin->member == cluster->self.id && origin->start == cluster->start;
    if (ours && origin->ticket >= cluster->settled && origin->ticket < cluster->ticket &&
        ask_of(cluster, origin->ticket)->answered)
        settle(cluster, origin->ticket, answer);
}

void asks_look(struct cluster *cluster, uint64_t ticket, enum error error)
{
    struct ask *ask = ask_of(cluster, ticket);
    if (ticket < cluster->settled || !ask->answered)
        return;
    if (error) {
        ask->sent_ms = 0;
        return;
    }
    json_t *answer = machines_read(cluster->machines, get_text(ask->look, "method"),
                                   json_object_get(ask->look, "arguments"));
    settle(cluster, ticket, answer);
    json_decref(answer);
}

static void explain_give_up(const struct cluster *cluster, bool looks, struct ipc_reply *reply)
{
    char quorum[ERRBUF_SIZE] = "this node is stopping";
    if (cluster_disk_error(cluster) == ERROR_DEVICE) {
        ipc_reply_error(reply, "undecided",
                        looks ? "use another node, or read this node's state with --stale (?stale "
                                "in the API)"
                              : "use another node; the change may still be applied",
                        "the disk that holds %.256s has failed: see this node's log",
                        cluster->folder);
        return;
    }
    if (cluster_disk_error(cluster)) {
        ipc_reply_error(reply, "no-space",
                        looks ? "free disk space, use another node, or read this node's state with "
                                "--stale (?stale in the API)"
                              : "free disk space or use another node; the change that hit the full "
                                "disk may still be applied then",
                        "the disk that holds %.256s is full", cluster->folder);
        return;
    }
    if (!cluster->failed)
        cluster_describe_quorum(cluster, quorum);
    if (looks)
        ipc_reply_error(
            reply, "undecided",
            "see weirctl cluster; read this node's state with --stale (?stale in the API)",
            "no quorum confirmed the read in time: %s", quorum);
    else
        ipc_reply_error(reply, "undecided",
                        "see weirctl cluster, and check whether the change was applied; an API "
                        "client can retry with the same Idempotency-Key",
                        "no quorum committed the change in time, and it may still be applied: %s",
                        quorum);
}

static void settle_with(struct cluster *cluster, uint64_t ticket, struct ipc_reply *reply)
{
    json_t *answer = ipc_reply_message(reply);
    settle(cluster, ticket, answer);
    json_decref(answer);
}

static void give_up(struct cluster *cluster, uint64_t ticket)
{
    struct ipc_reply reply = {.fd = -1};
    explain_give_up(cluster, ask_of(cluster, ticket)->look, &reply);
    settle_with(cluster, ticket, &reply);
}

// Returns true if every node would keep the command. Otherwise the command waits or is refused.
// It is checked only before it is first sent, so a refusal means that it has had no effect.
static bool admit(struct cluster *cluster, uint64_t ticket)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    struct ask *ask = ask_of(cluster, ticket);
    if (ask->version <= CLUSTER_VERSION_FIRST)
        return true;
    if (cluster->knowledge != CLUSTER_CURRENT)
        return false; // the roster may lack a node
    struct ipc_reply reply = {.fd = -1};
    enum error error = cluster_check_version(cluster, ask->version, &reply);
    if (!error) {
        ask->version = 0;
    } else if (error == ERROR_REFUSED ||
               cluster->now_ms >= ask->ends_ms - CLUSTER_WAIT_MS + IDENTIFY_MS) {
        log_limited(&limit, LOG_WARNING, "change refused because of a node's version",
                    LOG_STRING("why", reply.message));
        settle_with(cluster, ticket, &reply);
    }
    return !error;
}

// Advances the cluster's clock, then sets it back to `rewind_ms` unless that is 0. Only the leader
// succeeds.
static bool submit_clock(struct cluster *cluster, uint64_t rewind_ms)
{
    const struct machines_origin now = {.member = cluster->self.id,
                                        .ticket = MACHINES_TICKET_OF_CLOCK,
                                        .ms = clocks_stamp_ms(cluster)};
    uint8_t command[MACHINES_ORIGIN_SIZE + sizeof(uint64_t)];
    machines_write_origin(&now, command);
    store_be64(command + MACHINES_ORIGIN_SIZE, rewind_ms);
    size_t size = rewind_ms ? sizeof(command) : MACHINES_ORIGIN_SIZE;
    return replica_submit(cluster->replica, span_of(command, size)) == ERROR_NONE;
}

static void rewind_clock(struct cluster *cluster)
{
    uint64_t cluster_ms = clocks_stamp_ms(cluster);
    uint64_t real_ms = cluster_time_ms(cluster);
    if (cluster_ms <= real_ms + DRIFT_MS || cluster->knowledge != CLUSTER_CURRENT ||
        !submit_clock(cluster, real_ms))
        return;
    cluster->clocks.rewinds_until_ms = cluster->now_ms + CLUSTER_WAIT_MS;
    clocks_review(cluster);
    if (!cluster->clocks.is_wrong) // which has a warning of its own
        log_warning("cluster clock set back to the leader's system clock",
                    LOG_UINT("step_ms", cluster_ms - real_ms));
}

// One entry serves a deadline, however long its commit takes.
static void propose_deadline(struct cluster *cluster)
{
    uint64_t end_ms = machines_end_ms(cluster->machines);
    bool is_proposed = end_ms == cluster->due_end_ms && cluster->now_ms < cluster->due_again_ms;
    if (end_ms > clocks_stamp_ms(cluster) || is_proposed || !submit_clock(cluster, 0))
        return;
    cluster->due_end_ms = end_ms;
    cluster->due_again_ms = cluster->now_ms + AGAIN_MS;
}

void asks_turn(struct cluster *cluster)
{
    uint64_t end = cluster->ticket;
    uint64_t again_ms = AGAIN_MS + AGAIN_TRIPS * peers_round_trip_ms(cluster->peers);
    rewind_clock(cluster);
    for (uint64_t ticket = cluster->settled; ticket < end; ticket++) {
        const struct ask *ask = ask_of(cluster, ticket);
        if (!ask->answered)
            continue;
        if (cluster->now_ms >= ask->ends_ms)
            give_up(cluster, ticket);
        else if ((ask->sent_ms == 0 || cluster->now_ms >= ask->sent_ms + again_ms) &&
                 admit(cluster, ticket))
            dispatch(cluster, ticket);
    }
    propose_deadline(cluster);
}

void asks_postpone(struct cluster *cluster, uint64_t delay_ms)
{
    for (uint64_t ticket = cluster->settled; ticket < cluster->ticket; ticket++) {
        struct ask *ask = ask_of(cluster, ticket);
        ask->ends_ms += delay_ms;
        if (ask->sent_ms != 0)
            ask->sent_ms += delay_ms;
    }
}

void asks_send_again(struct cluster *cluster)
{
    for (uint64_t ticket = cluster->settled; ticket < cluster->ticket; ticket++)
        ask_of(cluster, ticket)->sent_ms = 0;
}

void asks_give_up(struct cluster *cluster)
{
    for (uint64_t ticket = cluster->settled, end = cluster->ticket; ticket < end; ticket++)
        if (ask_of(cluster, ticket)->answered)
            give_up(cluster, ticket);
}

void asks_recall(struct cluster *cluster)
{
    for (uint64_t ticket = cluster->settled; ticket < cluster->ticket; ticket++) {
        const struct ask *ask = ask_of(cluster, ticket);
        json_t *answer = ask->answered && !ask->look
                             ? machines_recall(cluster->machines, span_of(ask->command, ask->size))
                             : NULL;
        if (answer)
            settle(cluster, ticket, answer);
        json_decref(answer);
    }
}

// A key that is too long stays so, and the machines refuse it.
void cluster_bind_id(const char *key, json_t *request, char id[static CLUSTER_ID_SIZE])
{
    char digest[DIGEST_TEXT_SIZE];
    digest_json(request, digest);
    snprintf(id, CLUSTER_ID_SIZE, "%.*s\n%s", (int)MACHINES_ID_SIZE + 1, key, digest);
}

static json_t *command_of(const char *method, const json_t *arguments, const char *id)
{
    if (!id)
        return json_pack("{s:s, s:O*}", "method", method, "arguments", arguments);
    const char *end = strrchr(id, '\n');
    return json_pack("{s:s, s:O*, s:s%, s:s*}", "method", method, "arguments", arguments, "id", id,
                     end ? (size_t)(end - id) : strlen(id), "request", end ? end + 1 : NULL);
}

enum error cluster_ask(struct cluster *cluster, const char *method, const json_t *arguments,
                       const char *id, cluster_answered *answered, void *context)
{
    if (cluster->ticket - cluster->settled == CLUSTER_ASKS_MAX)
        return ERROR_FULL;
    if (!machines_has_method(cluster->machines, method))
        return ERROR_NOT_FOUND; // in the log, it would stop every node
    bool looks = machines_only_looks(cluster->machines, method);
    uint32_t version = machines_command_version(cluster->machines, method, arguments);
    json_t *command = command_of(method, arguments, id);
    if (looks) // these tell a node of an earlier release whether it may go on
        json_object_set_new(command, "reads", json_true());
    else if (version > CLUSTER_VERSION_FIRST)
        json_object_set_new(command, "version", json_integer(version));
    size_t size = command ? json_dumpb(command, NULL, 0, JSON_COMPACT) : 0;
    uint8_t *bytes = size > 0 ? malloc(MACHINES_ORIGIN_SIZE + size) : NULL;
    if (bytes)
        json_dumpb(command, (char *)bytes + MACHINES_ORIGIN_SIZE, size, JSON_COMPACT);
    bool fits = MACHINES_ORIGIN_SIZE + size <= REPLICA_COMMAND_MAX;
    if (!bytes || !fits) {
        free(bytes);
        json_decref(command);
        return fits ? ERROR_NO_MEMORY : ERROR_TOO_LARGE;
    }
    if (!looks)
        json_decref(command);
    uint64_t ticket = cluster->ticket++;
    *ask_of(cluster, ticket) = (struct ask){
        .answered = answered,
        .context = context,
        .command = bytes,
        .size = (uint32_t)(MACHINES_ORIGIN_SIZE + size),
        .look = looks ? command : NULL,
        .version = version,
        .ends_ms = clock_monotonic_ns() / NANOSECONDS_PER_MILLISECOND + CLUSTER_WAIT_MS,
    };
    return ERROR_NONE;
}
