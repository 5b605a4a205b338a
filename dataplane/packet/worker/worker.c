#include "dataplane/packet/worker/worker.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_pause.h>
#include <sys/prctl.h>
#include <time.h>

#include "base/os/clock.h"
#include "dataplane/packet/worker/idle.h"
#include "dataplane/packet/worker/sweep.h"

#define PUNT_BURST     STAGE_BURST
#define COMMAND_BURST  32U
#define SWEEP_BUCKETS  8 // besides what is due: an idle turn costs nobody anything
#define ROTATE_MS_MAX  1000U
#define TIMER_SLACK_NS 1000
#define LATE_TURN_MS   50U

static uint32_t receive_port(struct worker *worker, uint16_t index)
{
    const struct port *port = worker->shared->ports[index];
    if (port->carrier || worker->index >= port->rx_queues ||
        atomic_load_explicit(&port->paused, memory_order_acquire))
        return 0;
    struct rte_mbuf *packets[STAGE_BURST];
    uint16_t burst_size = worker->stage.tables->burst_size;
    DCHECK(burst_size <= STAGE_BURST);
    uint16_t count = rte_eth_rx_burst(port->id, (uint16_t)worker->index, packets, burst_size);
    // DPDK's bond sends what it has to say to the other end when it is given something to send.
    if (port->speaks_lacp && worker->index == 0)
        rte_eth_tx_burst(port->id, 0, NULL, 0);
    meter_lap(&worker->stage.meter, METER_RX, 1, count);
    worker->stage.backlog |= count == burst_size;
    if (count && port->vlans)
        stage_receive_tagged(&worker->stage, port->vlans, packets, count);
    else if (count)
        stage_receive(&worker->stage, index, packets, count);
    return count;
}

static uint32_t receive_punt(struct worker *worker, uint16_t index)
{
    const struct port *port = worker->shared->ports[index];
    if (!port->punts || worker->index >= port->punt_queues)
        return 0;
    struct rte_mbuf *packets[PUNT_BURST];
    uint16_t count = rte_eth_rx_burst(port->punt_id, (uint16_t)worker->index, packets, PUNT_BURST);
    for (uint16_t i = 0; i < count; i++)
        stage_send_from_kernel(&worker->stage, index, packets[i]);
    if (count)
        stats_add(&worker->stage.counters.port_injected[index], count);
    meter_lap(&worker->stage.meter, METER_INJECT, 1, count);
    return count;
}

static void receive_handed(void *context, const struct handoff_message *messages, uint32_t count)
{
    struct stage *stage = context;
    meter_lap(&stage->meter, METER_HANDED, 1, count);
    stage_receive_handed(stage, messages, count);
}

static bool copy_flow(void *context, const struct flow_view *flow)
{
    struct worker_page *page = context;
    page->flows[page->count++] = *flow;
    return true;
}

static void serve_page(struct worker *worker)
{
    struct worker_page *page = worker->page;
    if (atomic_load_explicit(&page->state, memory_order_acquire) != WORKER_PAGE_ASKED)
        return;
    page->count = 0;
    page->now_ms = worker->stage.now_ms;
    page->more = flow_walk(worker->stage.flows, &page->position, WORKER_FLOW_PAGE,
                           worker->stage.now_ms, copy_flow, page);
    atomic_store_explicit(&page->state, WORKER_PAGE_READY, memory_order_release);
}

static void serve_talkers(struct worker *worker)
{
    struct worker_talkers *told = &worker->told;
    if (atomic_load_explicit(&told->state, memory_order_acquire) != WORKER_PAGE_ASKED)
        return;
    stage_age_talkers(&worker->stage);
    told->talkers = worker->stage.sampler->talkers;
    atomic_store_explicit(&told->state, WORKER_PAGE_READY, memory_order_release);
}

static void serve_ending(struct worker *worker)
{
    struct worker_ending *ending = &worker->ending;
    if (atomic_load_explicit(&ending->state, memory_order_acquire) != WORKER_PAGE_ASKED)
        return;
    if (!ending->begun)
        flow_end_begin(&worker->stage, &ending->selector);
    ending->begun = worker->stage.ending->selected.active;
    if (ending->begun)
        return;
    ending->ended = worker->stage.ending->selected_count;
    atomic_store_explicit(&ending->state, WORKER_PAGE_READY, memory_order_release);
}

// Each worker sweeps its own part of the table.
static void sweep_affinities(struct worker *worker, uint32_t elapsed_ms)
{
    const uint32_t workers = worker->shared->workers;
    const uint32_t part = (affinity_table_buckets(worker->stage.affinities) - 1) / workers + 1;
    const uint32_t count = RTE_MIN(sweep_due(part, elapsed_ms), part - worker->swept_affinities);
    affinity_sweep(worker->stage.affinities, worker->index * part + worker->swept_affinities, count,
                   worker->stage.now_ms);
    worker->swept_affinities = (worker->swept_affinities + count) % part;
}

static void sweep_bonds(const struct worker *worker)
{
    for (uint32_t p = 0; p < worker->shared->port_count; p++) {
        const struct port *port = worker->shared->ports[p];
        if (port->member_count > 0 && worker->index < port->rx_queues &&
            !atomic_load_explicit(&port->paused, memory_order_acquire))
            port_bond_discard_inactive(port, (uint16_t)worker->index);
    }
}

static void sweep(struct worker *worker, uint32_t packets)
{
    struct stage *stage = &worker->stage;
    uint32_t elapsed_ms = stage->now_ms - worker->swept_ms;
    if (packets > 0 && elapsed_ms == 0)
        return;
    worker->swept_ms = stage->now_ms;
    uint32_t flows = sweep_due(flow_table_buckets(stage->flows), elapsed_ms);
    flow_sweep(stage->flows, SWEEP_BUCKETS + flows, stage->now_ms);
    flow_sweep(stage->flow_sync->redirects, flows, stage->now_ms);
    flow_sweep(stage->admitter->fragmented, flows, stage->now_ms);
    if (elapsed_ms > 0) {
        sweep_affinities(worker, elapsed_ms);
        sweep_bonds(worker);
    }
}

// The interval grows with the local addresses, so that the cost per second stays the same.
static void rotate_local_ports(struct worker *worker)
{
    const struct tables *tables = worker->stage.tables;
    if (tables->local_limit <= 1 ||
        worker->stage.now_ms - worker->rotated_ms < RTE_MIN(tables->local_limit, ROTATE_MS_MAX))
        return;
    worker->rotated_ms = worker->stage.now_ms;
    uint64_t wall_ms = clock_realtime_ms();
    for (uint32_t slot = 1; slot < tables->local_limit; slot++) {
        if (tables->locals[slot].used)
            local_ports_keep_up(tables->locals[slot].ports, worker->index, wall_ms);
    }
}

// A record may need the tables that were published just before it, so they are read after it. The
// turn is about to end, and the older tables stay valid until then.
static uint32_t execute_commands(struct worker *worker)
{
    struct stage *stage = &worker->stage;
    struct sync_command commands[COMMAND_BURST];
    const uint32_t count =
        mailbox_receive_many(stage->flow_sync->commands, commands, COMMAND_BURST);
    if (count > 0) {
        stage->tables = atomic_load_explicit(&worker->shared->tables, memory_order_acquire);
        flow_sync_execute(stage, commands, count);
    }
    return count;
}

static void synchronize(struct worker *worker, bool busy)
{
    const uint64_t word = atomic_load_explicit(&worker->shared->sync_orders, memory_order_relaxed);
    struct sync_orders orders;
    memcpy(&orders, &word, sizeof(orders));
    if (orders.min_age_ms > 0)
        flow_sync_turn(&worker->stage, orders, busy);
    if (execute_commands(worker) == COMMAND_BURST)
        worker->idle_turns = 0; // more are waiting
}

uint32_t worker_turn(struct worker *worker)
{
    struct worker_shared *shared = worker->shared;
    struct stage *stage = &worker->stage;

    epoch_quiescent(&shared->epoch, worker->index);
    stage->tables = atomic_load_explicit(&shared->tables, memory_order_acquire);
    stage->tap = atomic_load_explicit(&worker->tap, memory_order_acquire);
    stage->links = atomic_load_explicit(&shared->links, memory_order_acquire);
    uint64_t now_tsc = rte_rdtsc();
    stage->now_ms =
        WORKER_CLOCK_START_MS + (uint32_t)((now_tsc - worker->started_tsc) / worker->cycles_per_ms);
    stage->limits.now_ns = 0;
    stage->now_ticks = (uint32_t)(now_tsc >> HANDSHAKE_TICK_BITS);
    ban_begin_turn(stage, atomic_load_explicit(&worker->bans, memory_order_acquire));
    meter_turn(&stage->meter, now_tsc, worker->turn_packets);
    observe_turn(stage->tap, now_tsc);

    uint32_t packets = 0;
    stage->backlog = false;
    for (uint32_t p = 0; p < shared->port_count; p++) {
        packets += receive_port(worker, (uint16_t)p);
        packets += receive_punt(worker, (uint16_t)p);
    }
    packets += handoff_poll(&worker->inbox, receive_handed, stage);
    if (stage->links)
        packets += stage_serve_links(stage);
    stage_expire(stage);
    stage_flush(stage);

    sweep(worker, packets);
    rotate_local_ports(worker);
    rules_recheck(stage);
    if (stage->flow_sync->commands)
        synchronize(worker, stage->backlog);
    meter_lap(&stage->meter, METER_UPKEEP, 1, 0);
    serve_page(worker);
    serve_talkers(worker);
    serve_ending(worker);
    worker->turn_packets = packets;
    return packets;
}

static void account(struct worker *worker, uint64_t began_tsc, uint32_t packets)
{
    struct counters *counters = &worker->stage.counters;
    uint64_t now_tsc = rte_rdtsc();
    stats_add(counters->turns, 1);
    stats_set(counters->cycles, now_tsc - worker->started_tsc);
    stats_set(counters->flows, flow_table_used(worker->stage.flows));
    if (unlikely(now_tsc - began_tsc > LATE_TURN_MS * worker->cycles_per_ms)) {
        worker->late_ms += (now_tsc - began_tsc) / worker->cycles_per_ms;
        stats_set(counters->late_s, worker->late_ms / 1000);
    }
    if (packets == 0) {
        stats_add(counters->empty_turns, 1);
        return;
    }
    stats_add(counters->packets, packets);
    stats_add(counters->busy_cycles, now_tsc - began_tsc);
}

static void rest(struct worker *worker)
{
    const struct tables *tables = worker->stage.tables;
    uint64_t sleep_ns = idle_sleep_ns(worker->idle_turns, tables->busy_poll, tables->sleep_max_ns);
    if (sleep_ns == 0) {
        rte_pause();
        return;
    }
    struct timespec pause = {.tv_nsec = (long)sleep_ns}; // the schema keeps it below a second
    stats_add(worker->stage.counters.sleeps, 1);
    epoch_offline(&worker->shared->epoch, worker->index);
    nanosleep(&pause, NULL);
}

int worker_run(void *argument)
{
    struct worker *worker = argument;
    struct worker_shared *shared = worker->shared;
    // The kernel may round sleeps up by 50 us otherwise.
    prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
    worker->cycles_per_ms = rte_get_tsc_hz() / 1000;
    while (!atomic_load_explicit(&shared->stop, memory_order_relaxed)) {
        uint64_t began_tsc = rte_rdtsc();
        uint32_t packets = worker_turn(worker);
        account(worker, began_tsc, packets);
        worker->idle_turns = packets ? 0 : worker->idle_turns + (worker->idle_turns < UINT32_MAX);
        if (!packets)
            rest(worker);
    }
    handoff_publish(&worker->stage); // so that the main thread finds every mbuf
    epoch_offline(&shared->epoch, worker->index);
    return 0;
}
