// Device resets and slow links under running workers. The linker gives net_null a reset, and lets
// the test raise a device's events.
#include "tests/unit/dataplane/packet/worker/running.h"

#include <errno.h>
#include <rte_timer.h>

#include "dataplane/packet/worker/handover/handover.h"

enum {
    PLAIN,
    TAGGED,
    BOND,
    LACP
};

static const char text[] =
    "node: {name: test, cores: [0, 1], memory: 512MiB, huge-pages: off,\n"
    "       flows: {per-worker: 4096, affinities: 1024}}\n"
    "ports:\n"
    "  - {name: plain, device: 'net_null0,no-rx=1', addresses: [10.1.0.1/24]}\n"
    "  - {name: tagged, device: 'net_null0,no-rx=1', vlan: 5, addresses: [10.2.0.1/24]}\n"
    "  - {name: bond, device: net_bonding0, addresses: [10.3.0.1/24],\n"
    "     bond: {up-delay: 1ms, members: ['net_null1,no-rx=1', 'net_null2,no-rx=1']}}\n"
    "  - {name: lacp, device: net_bonding1, addresses: [10.4.0.1/24],\n"
    "     bond: {mode: 802.3ad, members: ['net_null3,no-rx=1', 'net_null4,no-rx=1']}}\n";

static rte_eth_dev_cb_fn request_reset;
static bool reset_fails;
static uint32_t reset_attempts, rss_updates;
static _Atomic uint64_t polls; // of the plain device

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(rte_eth_dev_callback_register) __real_rte_eth_dev_callback_register,
    __wrap_rte_eth_dev_callback_register;
__typeof__(rte_eth_dev_reset) __wrap_rte_eth_dev_reset;
__typeof__(port_spread) __wrap_port_spread;

int __wrap_rte_eth_dev_callback_register(uint16_t id, enum rte_eth_event_type event,
                                         rte_eth_dev_cb_fn callback, void *context)
{
    if (id == RTE_ETH_ALL && event == RTE_ETH_EVENT_INTR_RESET)
        request_reset = callback;
    return __real_rte_eth_dev_callback_register(id, event, callback, context);
}

int __wrap_rte_eth_dev_reset(uint16_t id)
{
    assert_int_equal(rte_eth_dev_stop(id), 0);
    reset_attempts++;
    return reset_fails ? -EIO : 0;
}

// net_null takes no RSS key.
bool __wrap_port_spread(struct port *port, const uint8_t *key, uint32_t entries, uint32_t workers)
{
    rss_updates++;
    return true;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static uint16_t count_poll(uint16_t device, uint16_t queue, struct rte_mbuf **packets,
                           uint16_t count, uint16_t capacity, void *context)
{
    atomic_fetch_add(&polls, 1);
    return count;
}

// The partner of the LACP bond never answers.
static void a_link_may_negotiate_before_it_counts_as_down(void **state)
{
    assert_false(plane->link_up[LACP]);
    plane_end_negotiation(plane, plane->started_ns + PLANE_NEGOTIATION_NS - 1);
    assert_int_equal(running_sum(COUNTER_PORT_LINK_DOWNS, LACP), 0);
    skipped_ns += PLANE_NEGOTIATION_NS;
    AWAIT(!plane_is_negotiating(plane));
    assert_int_equal(running_sum(COUNTER_PORT_LINK_DOWNS, LACP), 1);
    assert_int_equal(running_sum(COUNTER_PORT_LINK_DOWNS, PLAIN), 0);
}

static void fail_reset(uint16_t id)
{
    uint32_t before = reset_attempts;
    reset_fails = true;
    request_reset(id, RTE_ETH_EVENT_INTR_RESET, NULL, NULL);
    AWAIT(reset_attempts > before);
}

static void let_reset_succeed(uint32_t port)
{
    reset_fails = false;
    skipped_ns += NANOSECONDS_PER_SECOND;
    AWAIT(plane->resets[port].state == PLANE_RESET_NONE);
}

static void a_device_is_left_alone_until_its_reset_succeeds(void **state)
{
    struct port *port = plane->shared.ports[PLAIN];
    port->steering = PORT_STEERING_RSS;
    rss_updates = 0;
    assert_non_null(rte_eth_add_rx_callback(port->id, 1, count_poll, NULL));
    AWAIT(atomic_load(&polls) > 0);
    fail_reset(port->id);
    assert_false(plane->link_up[PLAIN] || plane->link_up[TAGGED]);
    uint64_t polled = atomic_load(&polls);
    uint64_t dropped = running_sum(COUNTER_DROPS, DROP_LINK_DOWN);
    uint64_t turns = stats_reader_value(plane->reader, COUNTER_TURNS, 0, 1);
    plane_announce(plane);
    AWAIT(running_sum(COUNTER_DROPS, DROP_LINK_DOWN) >= dropped + 2 &&
          stats_reader_value(plane->reader, COUNTER_TURNS, 0, 1) > turns + 1);
    assert_int_equal(atomic_load(&polls), polled);

    uint64_t sent = running_sum(COUNTER_PORT_TX_PACKETS, TAGGED);
    let_reset_succeed(PLAIN);
    assert_true(plane->link_up[PLAIN] && plane->link_up[TAGGED]);
    assert_int_equal(running_sum(COUNTER_PORT_LINK_DOWNS, PLAIN), 1);
    AWAIT(atomic_load(&polls) > polled && running_sum(COUNTER_PORT_TX_PACKETS, TAGGED) > sent);
    assert_int_equal(rss_updates, 1);
    assert_int_equal(port->steering, PORT_STEERING_RSS);
}

static void a_bond_runs_on_while_a_member_is_reset(void **state)
{
    const enum port_member_state *states = plane->bonds[BOND].states;
    AWAIT(states[0] == PORT_MEMBER_ACTIVE && states[1] == PORT_MEMBER_STANDBY);
    fail_reset(plane->shared.ports[BOND]->members[0]);
    AWAIT(states[0] == PORT_MEMBER_DOWN && states[1] == PORT_MEMBER_ACTIVE);
    uint64_t sent = running_sum(COUNTER_PORT_TX_PACKETS, BOND);
    plane_announce(plane);
    AWAIT(running_sum(COUNTER_PORT_TX_PACKETS, BOND) > sent);
    let_reset_succeed(BOND);
    AWAIT(states[0] == PORT_MEMBER_ACTIVE && states[1] == PORT_MEMBER_STANDBY);
    struct rte_ether_addr mac;
    assert_int_equal(rte_eth_macaddr_get(plane->shared.ports[BOND]->id, &mac), 0);
    assert_true(rte_is_same_ether_addr(&mac, &plane->shared.ports[BOND]->mac));
}

static void note_expiry(struct rte_timer *timer, void *expired)
{
    *(bool *)expired = true;
}

// As ENA starts its watchdog.
static void the_timers_of_drivers_run(void **state)
{
    struct rte_timer timer;
    bool expired = false;
    assert_int_equal(rte_timer_subsystem_init(), 0);
    rte_timer_init(&timer);
    assert_int_equal(rte_timer_reset(&timer, 1, SINGLE, rte_lcore_id(), note_expiry, &expired), 0);
    AWAIT(expired);
}

static _Atomic bool holds_worker, is_held;

// A sleeping worker counts as quiescent too, so the stop begins although this one will not obey.
static uint16_t hold_worker(uint16_t device, uint16_t queue, struct rte_mbuf **packets,
                            uint16_t count, uint16_t capacity, void *context)
{
    if (!atomic_load(&holds_worker))
        return count;
    epoch_offline(&plane->shared.epoch, queue);
    atomic_store(&is_held, true);
    while (atomic_load(&holds_worker))
        usleep(1000);
    return count;
}

static void a_stop_gives_up_on_a_stuck_worker_and_the_others_continue(void **state)
{
    char why[ERRBUF_SIZE];
    assert_non_null(rte_eth_add_rx_callback(plane->shared.ports[PLAIN]->id, 1, hold_worker, NULL));
    atomic_store(&holds_worker, true);
    while (!atomic_load(&is_held))
        usleep(1000);
    assert_int_equal(plane_stop_workers(plane, why), ERROR_TIMEOUT);
    assert_false(plane_is_paused(plane));
    atomic_store(&holds_worker, false);
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        const uint64_t turns = stats_reader_value(plane->reader, COUNTER_TURNS, 0, i);
        AWAIT(stats_reader_value(plane->reader, COUNTER_TURNS, 0, i) > turns + 1);
    }
}

static void released_ports_are_out_of_service(void **state)
{
    char why[ERRBUF_SIZE];
    struct plane_port_view view;
    assert_int_equal(plane_stop_workers(plane, why), ERROR_NONE);
    plane_release_ports(plane);
    plane_close_ports(plane); // as after a failed attempt to open them again
    plane_announce(plane);
    skipped_ns += NANOSECONDS_PER_SECOND;
    running_turn();
    plane_port_view(plane, BOND, &view);
    assert_false(view.link_up);
    assert_null(plane_port(plane, BOND));
    assert_int_equal(plane_prepare(plane, config, why), ERROR_DEVICE);
}

static int start(void **state)
{
    running_start(text);
    return 0;
}

static int stop(void **state)
{
    running_stop();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_may_negotiate_before_it_counts_as_down),
        cmocka_unit_test(a_device_is_left_alone_until_its_reset_succeeds),
        cmocka_unit_test(a_bond_runs_on_while_a_member_is_reset),
        cmocka_unit_test(the_timers_of_drivers_run),
        cmocka_unit_test(a_stop_gives_up_on_a_stuck_worker_and_the_others_continue),
        cmocka_unit_test(released_ports_are_out_of_service),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
