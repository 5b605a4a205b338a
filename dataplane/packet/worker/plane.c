// The packet plane's life: DPDK, ports, workers, and their end. Main thread.
#include "dataplane/packet/worker/plane.h"

#include <rte_launch.h>
#include <rte_lcore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/model/packet_memory.h"
#include "base/hash/random.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/numa.h"
#include "base/os/privilege.h"
#include "dataplane/packet/port/port.h"
#include "dataplane/packet/port/privileged.h"
#include "dataplane/packet/worker/handover/handover.h"
#include "dataplane/packet/worker/plane_priv.h"

#define NEWS_SLOTS         4096
#define JOIN_POLL_US       50
#define DESTROY_WAIT_NS    (30ull * NANOSECONDS_PER_SECOND)
#define HELD_SLOTS         512
#define HANDOFF_SLOTS      1024
#define NEIGHBOURS_DYNAMIC 4096 // besides a next hop for each slot of a member
#define GATEWAYS           (CONFIG_PORTS_MAX * CONFIG_ROUTES_MAX)
#define NEIGHBOURS         (TABLES_MEMBER_SLOTS + 2 * GATEWAYS + NEIGHBOURS_DYNAMIC)
_Static_assert(NEIGHBOUR_SLOTS(NEIGHBOURS) < 1u << STAGE_NEIGHBOUR_BITS,
               "a flow remembers its neighbour's slot");

static enum error fail(char *why, enum error error, const char *what)
{
    snprintf(why, ERRBUF_SIZE, "cannot create %s: %s%s", what, error_text(error),
             error == ERROR_NO_MEMORY ? ": free some memory" : "");
    return error;
}

static enum error create_registries(struct plane *plane, char *why)
{
    enum error error;
    // Twice as many slots as names: removed ones stay while their flows last.
    if ((error = registry_create(TABLES_SERVICE_SLOTS - 1, &plane->services)) ||
        (error = registry_create(TABLES_POOL_SLOTS - 1, &plane->pools)) ||
        (error = registry_create(TABLES_MEMBER_SLOTS - 1, &plane->member_slots)) ||
        (error = registry_create(TABLES_RULE_SLOTS - 1, &plane->rules)) ||
        (error = registry_create(TABLES_LOCAL_SLOTS - 1, &plane->locals)) ||
        (error = registry_create(ENDPOINT_NUMBERS, &plane->endpoints)) ||
        (error = marks_init(&plane->marks)) || (error = marks_extend(&plane->marks, plane->config)))
        return fail(why, error, "the slot registries");
    return ERROR_NONE;
}

static void label_bonds(const struct plane *plane)
{
    char label[STATS_LABEL_SIZE];
    for (uint32_t p = 0; p < plane->config->port_count; p++) {
        const struct config_port *port = &plane->config->ports[p];
        for (uint32_t i = 0; i < port->bond.member_count; i++) {
            const char *device = port->bond.members[i];
            snprintf(label, sizeof(label), "port=\"%s\",device=\"%.*s\"", port->name,
                     (int)RTE_MIN(strcspn(device, ","), (size_t)RTE_ETH_NAME_MAX_LEN), device);
            stats_set_label(plane->stats, COUNTER_BOND_LINK_DOWNS, p * CONFIG_BOND_MAX + i, label);
        }
    }
}

static enum error create_statistics(struct plane *plane, char *why)
{
    enum error error =
        stats_create(counter_families, COUNTERS, plane->worker_count + 1, &plane->stats);
    if (error)
        return fail(why, error, "the statistics segment");
    error = stats_reader_open(stats_fd(plane->stats), &plane->reader);
    if (error)
        return fail(why, error, "the statistics reader");
    plane->counters = counters_of(plane->stats, plane->worker_count);
    char label[STATS_LABEL_SIZE];
    for (uint32_t reason = 1; reason < DROP_REASONS; reason++) {
        snprintf(label, sizeof(label), "reason=\"%s\"", drop_name(reason));
        stats_set_label(plane->stats, COUNTER_DROPS, reason, label);
    }
    for (uint32_t p = 0; p < plane->config->port_count; p++) {
        snprintf(label, sizeof(label), "port=\"%s\"", plane->config->ports[p].name);
        for (enum counter family = COUNTER_PORT_RX_PACKETS; family <= COUNTER_PORT_INJECTED;
             family++)
            stats_set_label(plane->stats, family, p, label);
    }
    label_bonds(plane);
    for (enum meter_stage stage = 0; stage < METER_STAGES; stage++) {
        snprintf(label, sizeof(label), "stage=\"%s\"", meter_stage_name(stage));
        for (enum counter family = COUNTER_STAGE_CALLS; family <= COUNTER_STAGE_CYCLES; family++)
            stats_set_label(plane->stats, family, stage, label);
    }
    for (enum counter family = 0; family < COUNTERS; family++) {
        if (counter_families[family].capacity == 1)
            stats_set_label(plane->stats, family, 0, "plane=\"packet\"");
    }
    return ERROR_NONE;
}

_Static_assert(STAGE_BURST + HELD_SLOTS + FRAGMENTS_HELD <= PACKET_BUFFERS_WORKER &&
                   2 * RTE_DIM(((struct outbox *)NULL)->packets) <= PACKET_BUFFERS_OUTBOXES &&
                   HANDOFF_SLOTS <= PACKET_BUFFERS_INBOX &&
                   NEIGHBOUR_HELD_TOTAL_MAX <= PACKET_BUFFERS_MAIN,
               "packet_buffers_held() counts every mbuf outside the devices' queues");

static enum error open_ports(struct plane *plane, char *why)
{
    const struct config *config = plane->config;
    for (uint32_t p = 0; p < config->port_count; p++) {
        struct port *port;
        uint32_t carrier = port_carrier_of(config, p), workers = plane->worker_count;
        enum error error =
            carrier == p ? port_open(config, p, workers, packet_buffers_held(config), &port, why)
                         : port_share(config, p, workers, plane->shared.ports[carrier], &port, why);
        if (error)
            return error;
        plane->shared.ports[plane->shared.port_count++] = port;
        error = port_start(port, why);
        if (error)
            return error;
        port_bond_resume(port, plane->bonds[p].inherited);
        plane_note_link(plane, p);
    }
    plane_choose_steering(plane);
    plane->has_ports = true;
    return ERROR_NONE;
}

enum error plane_open_ports(struct plane *plane, char *why)
{
    privilege_raise();
    enum error error = open_ports(plane, why);
    privilege_lower();
    if (!error)
        port_drop_privileges(plane->config);
    return error;
}

// Mailboxes towards this worker, from all others and the main thread.
static enum error create_inboxes(struct worker *worker)
{
    struct handoff_inbox *inbox = &worker->inbox;
    inbox->doorbell = &worker->shared->doorbells[worker->index];
    for (uint32_t from = 0; from < worker->shared->workers; from++) {
        enum error error =
            mailbox_create(HANDOFF_SLOTS, sizeof(struct handoff_message), &inbox->mailboxes[from]);
        if (error)
            return error;
    }
    return ERROR_NONE;
}

static enum error create_worker(struct plane *plane, uint32_t index)
{
    struct worker *worker = aligned_alloc(64, (sizeof(*worker) + 63) / 64 * 64);
    if (!worker)
        return ERROR_NO_MEMORY;
    memset(worker, 0, sizeof(*worker));
    plane->workers[index] = worker;
    worker->index = index;
    worker->core = plane->config->node.cores[index];
    worker->shared = &plane->shared;
    struct stage *stage = &worker->stage;
    stage->worker = index;
    stage->neighbours = plane->neighbours;
    stage->ports = plane->shared.ports;
    stage->doorbells = plane->shared.doorbells;
    stage->turn_counters = plane->turn_counters;
    stage->owner_key = plane->keys.owner;
    stage->affinities = plane->shared.affinities;
    stage->standby = plane->config->vrrp.interface[0] != '\0';
    stage->sync.is_fetching =
        plane->config->flow_sync.secret_file && (stage->standby || plane->config->bgp.interface[0]);
    stage->counters = counters_of(plane->stats, index);
    for (uint32_t w = 0; w < plane->worker_count; w++)
        stage->flow_counts[w] = &counters_of(plane->stats, w).members[0].flows;

    uint64_t flow_secrets[FOLD_SECRETS];
    random_os_bytes(flow_secrets, sizeof(flow_secrets));
    stage->now_ms = WORKER_CLOCK_START_MS; // for the flows that an upgrade restores
    stage->cursors = calloc(TABLES_POOL_SLOTS, sizeof(*stage->cursors));
    stage->handoff = calloc(plane->worker_count, sizeof(struct mailbox *));
    worker->page = calloc(1, sizeof(*worker->page));
    if (!stage->cursors || !stage->handoff || !worker->page)
        return ERROR_NO_MEMORY;
    enum error error;
    if ((error = mailbox_create(NEWS_SLOTS, sizeof(struct news_message), &stage->news)) ||
        (error = mailbox_create(HELD_SLOTS, sizeof(struct hold_message), &stage->held)) ||
        (error = create_inboxes(worker)) ||
        (error =
             flow_table_create(plane->config->node.flows.per_worker, flow_secrets, &stage->flows)))
        return error;
    if ((error = stage_init(stage)) || !plane->config->flow_sync.secret_file)
        return error;
    return flow_sync_enable(stage);
}

static enum error fail_worker(char *why, enum error error)
{
    if (error != ERROR_NO_MEMORY)
        return fail(why, error, "a worker");
    snprintf(why, ERRBUF_SIZE,
             "cannot create a worker: %s: lower node.flows (per-worker, affinities), or free some "
             "memory",
             error_text(error));
    return error;
}

static enum error create_workers(struct plane *plane, char *why)
{
    if (affinity_create((uint64_t)plane->config->node.flows.affinities * plane->worker_count,
                        &plane->shared.affinities) != ERROR_NONE)
        return fail_worker(why, ERROR_NO_MEMORY);
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        int node = numa_node_of_core(NUMA_DIRECTORY, plane->config->node.cores[i]);
        plane->worker_nodes[i] = node;
        numa_prefer(node);
        enum error error = create_worker(plane, i);
        numa_prefer(NUMA_NONE);
        if (error)
            return fail_worker(why, error);
    }
    for (uint32_t from = 0; from < plane->worker_count; from++) {
        for (uint32_t to = 0; to < plane->worker_count; to++) {
            if (to != from)
                plane->workers[from]->stage.handoff[to] = plane->workers[to]->inbox.mailboxes[from];
        }
    }
    return ERROR_NONE;
}

// A worker that is far from a port reaches over to the other node for every packet of it.
static void tell_far_workers(const struct plane *plane, const struct port *port)
{
    char far[NUMA_TEXT_SIZE], near[NUMA_TEXT_SIZE];
    int node = port_numa_node(port);
    numa_far_workers(plane->worker_nodes, plane->worker_count, node, far);
    if (!port->carrier && far[0])
        log_warning("workers and their port are on different NUMA nodes",
                    LOG_STRING("port", port->name), LOG_INT("node", node),
                    LOG_STRING("workers", far),
                    LOG_STRING("remedy", "choose node.cores from the port's NUMA node"),
                    LOG_STRING("processors", numa_cores_text(NUMA_DIRECTORY, node, near)));
}

// Pages of a flow table are taken as flows come: there must be as many.
static enum error reserve_flows(const struct plane *plane, char *why)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < plane->worker_count; i++)
        bytes += flow_table_bytes(plane->workers[i]->stage.flows);
    return port_system_reserve(bytes, "flow tables (node.flows.per-worker)", why);
}

enum error plane_launch(struct plane *plane, char *why)
{
    atomic_store(&plane->shared.stop, false);
    plane->running = true;
    plane->has_cancelled_stop = false;
    const uint64_t started_tsc = rte_rdtsc();
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        if (plane->workers[i]->started_tsc == 0) // the clock goes on after a failed upgrade
            plane->workers[i]->started_tsc = started_tsc;
        if (rte_eal_remote_launch(worker_run, plane->workers[i], i + 1) != 0) {
            snprintf(why, ERRBUF_SIZE,
                     "cannot start the worker on core %u: DPDK's thread on that core is busy; "
                     "remove the core from node.cores",
                     plane->workers[i]->core);
            return ERROR_SYSTEM;
        }
    }
    for (uint32_t p = 0; p < plane->shared.port_count; p++)
        tell_far_workers(plane, plane->shared.ports[p]);
    plane_announce(plane);
    plane->looked_after_ns = clock_monotonic_ns();
    plane->started_ns = plane->looked_after_ns;
    return ERROR_NONE;
}

bool plane_join_workers(struct plane *plane, uint64_t timeout_ns)
{
    const uint64_t deadline_ns = clock_monotonic_ns() + timeout_ns;
    atomic_store(&plane->shared.stop, true);
    for (uint32_t i = 0; plane->running && i < plane->worker_count; i++) {
        while (rte_eal_get_lcore_state(i + 1) != WAIT) {
            if (clock_monotonic_ns() > deadline_ns)
                return false;
            usleep(JOIN_POLL_US);
        }
    }
    plane->running = false;
    return true;
}

void plane_revive_workers(struct plane *plane)
{
    // DPDK refuses a core that is still running.
    for (uint32_t i = 0; plane->running && plane->has_cancelled_stop && i < plane->worker_count;
         i++)
        (void)rte_eal_remote_launch(worker_run, plane->workers[i], i + 1);
}

// The message is shorter than any datagram that `key` authenticates, so no MAC reveals the result.
static uint64_t derive_word(struct siphash_key key, uint8_t purpose, uint8_t index)
{
    return siphash24(key, (const uint8_t[]){purpose, index}, 2);
}

// A FullNAT flow's local port suits the keys of the node that chose it, so peers need the same
// keys, in every release. They replace saved keys, or the peers would never agree. Flows that began
// with other keys continue through redirects (parts/sync/lookup.c).
static void choose_keys(struct plane *plane, const struct plane_origin *origin)
{
    if (origin && origin->state)
        plane->keys = origin->state->keys;
    else
        random_os_bytes(&plane->keys, sizeof(plane->keys));
    if (origin && plane->config->flow_sync.secret_file) {
        const struct siphash_key key = origin->sync_key;
        plane->keys.owner =
            (struct siphash_key){derive_word(key, 'o', 0), derive_word(key, 'o', 1)};
        for (size_t i = 0; i < sizeof(plane->keys.rss); i++)
            plane->keys.rss[i] = (uint8_t)derive_word(key, 'r', (uint8_t)i);
    }
    steer_key_fit(plane->keys.rss);
}

enum error plane_create(const struct config *config, const struct health_context *health,
                        const struct plane_origin *origin, struct plane **plane, char *why)
{
    const struct plane_state *state = origin ? origin->state : NULL;
    const struct port_handover *devices = origin ? origin->devices : NULL;
    struct plane *created = aligned_alloc(_Alignof(struct plane), sizeof(*created));
    if (!created)
        return fail(why, ERROR_NO_MEMORY, "the packet plane");
    memset(created, 0, sizeof(*created));
    created->config = config;
    created->worker_count = config->node.core_count;
    created->shared.workers = created->worker_count;
    created->actions = plane_neighbour_actions(created);
    random_os_bytes(&created->peer_locals.random, sizeof(created->peer_locals.random));
    epoch_init(&created->shared.epoch, created->worker_count);

    choose_keys(created, origin);
    if (devices)
        port_handover_begin(devices);
    port_log_hold();
    privilege_raise();
    enum error error = port_system_start(config, why);
    privilege_lower();
    if (error) {
        port_log_release(true);
        epoch_fini(&created->shared.epoch);
        free(created);
        return error;
    }
    created->huge_pages = rte_eal_has_hugepages();
    if ((error = create_registries(created, why)) || (error = create_statistics(created, why)))
        goto failed;
    created->marks.health.context = health;
    struct siphash_key neighbour_key;
    random_os_bytes(&neighbour_key, sizeof(neighbour_key));
    error =
        neighbour_table_create(NEIGHBOURS, NEIGHBOURS_DYNAMIC, neighbour_key, &created->neighbours);
    if (error) {
        fail(why, error, "the neighbour table");
        goto failed;
    }
    if (devices)
        plane_predict_steering(created, devices);
    if ((!devices && (error = plane_open_ports(created, why))) ||
        (error = create_workers(created, why)) || (error = reserve_flows(created, why)) ||
        (error = plane_publish(created, config, 1, why)))
        goto failed;
    if (devices) {
        privilege_raise(); // for the physical addresses of new huge pages
        port_handover_create_buffers();
        privilege_lower();
    } else if (state) {
        plane_restore(created, state);
    }
    if (!devices && (error = plane_launch(created, why)))
        goto failed;
    port_log_release(false);
    *plane = created;
    return ERROR_NONE;

failed:
    plane_destroy(created);
    port_log_release(true);
    return error;
}

// Packets that lie in a mailbox when its worker is gone.
static void drop_waiting_packets(struct worker *worker)
{
    struct hold_message held;
    while (worker->stage.held && mailbox_receive(worker->stage.held, &held))
        rte_pktmbuf_free(held.packet);
    for (uint32_t from = 0; from < worker->shared->workers; from++) {
        struct mailbox *inbox = worker->inbox.mailboxes[from];
        for (struct handoff_message message; inbox && mailbox_receive(inbox, &message);)
            rte_pktmbuf_free(message.packet);
    }
}

static void free_ports(struct plane *plane)
{
    for (uint32_t p = 0; p < plane->shared.port_count; p++) {
        if (!plane->shared.ports[p]->stopped)
            port_stop(plane->shared.ports[p]);
    }
    for (uint32_t p = 0; p < plane->shared.port_count; p++)
        port_close(plane->shared.ports[p]);
    plane->shared.port_count = 0;
}

void plane_close_ports(struct plane *plane)
{
    CHECK(!plane->running && !plane->has_ports);
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        struct stage *stage = &plane->workers[i]->stage;
        drop_waiting_packets(plane->workers[i]);
        fragments_expire(stage->fragments, stage->now_ms + 2 * FRAGMENTS_MS);
    }
    neighbour_drop_held(plane->neighbours, &plane->actions);
    free_ports(plane);
    memset(plane->resets, 0, sizeof(plane->resets));
}

static void destroy_worker(struct worker *worker)
{
    if (!worker)
        return;
    drop_waiting_packets(worker);
    mailbox_destroy(worker->stage.held);
    mailbox_destroy(worker->stage.news);
    for (uint32_t from = 0; from < worker->shared->workers; from++)
        mailbox_destroy(worker->inbox.mailboxes[from]);
    stage_fini(&worker->stage);
    flow_table_destroy(worker->stage.flows);
    free(worker->stage.handoff);
    free(worker->stage.cursors);
    free(worker->page);
    free(worker);
}

void plane_destroy(struct plane *plane)
{
    if (!plane)
        return;
    if (!plane_join_workers(plane, DESTROY_WAIT_NS)) {
        log_error("a packet worker does not stop; exiting without closing the ports");
        return;
    }
    if (plane->watch)
        plane_watch_stop(plane, plane->watches_started);
    epoch_fini(&plane->shared.epoch);
    neighbour_table_destroy(plane->neighbours);
    for (uint32_t i = 0; i < plane->worker_count; i++)
        destroy_worker(plane->workers[i]);
    affinity_destroy(plane->shared.affinities);
    free_ports(plane);
    port_handover_end();
    tables_destroy((void *)(uintptr_t)plane->tables);
    registry_destroy(plane->services);
    registry_destroy(plane->pools);
    registry_destroy(plane->member_slots);
    registry_destroy(plane->endpoints);
    registry_destroy(plane->rules);
    registry_destroy(plane->locals);
    for (uint32_t slot = 0; slot < TABLES_MEMBER_SLOTS; slot++)
        free(plane->member_gauges[slot]);
    stats_reader_close(plane->reader);
    stats_destroy(plane->stats);
    marks_fini(&plane->marks);
    free(plane);
    port_system_stop();
}

void plane_use_bans(struct plane *plane, struct bans *bans)
{
    for (uint32_t i = 0; i < plane->shared.workers; i++)
        atomic_store(&plane->workers[i]->bans, bans_add_reader(bans));
}

void plane_use_links(struct plane *plane, struct datagram_links *links)
{
    atomic_store(&plane->shared.links, links);
}
