// The packet plane's inside, shared by plane.c, publish.c, links.c, slow_path.c and view.c.
#pragma once

#include "base/containers/registry.h"
#include "base/os/clock.h"
#include "base/stats/stats.h"
#include "dataplane/packet/port/handover.h"
#include "dataplane/packet/port/port.h"
#include "dataplane/packet/steer/steer.h"
#include "dataplane/packet/worker/handover/state.h"
#include "dataplane/packet/worker/marks.h"
#include "dataplane/packet/worker/paths.h"
#include "dataplane/packet/worker/peer_locals.h"
#include "dataplane/packet/worker/plane.h"
#include "dataplane/packet/worker/worker.h"

// A worker's cycles when they were last looked at, and what the interval before that was like.
struct plane_load {
    uint64_t cycles, busy_cycles;
    double busy_share; // 0 to 1
};

struct watch; // watch.c

// A bond's devices when they were last looked at.
struct plane_bond {
    enum port_member_state states[CONFIG_BOND_MAX];
    bool was_up[CONFIG_BOND_MAX];   // at some time since the start
    uint32_t carrier;               // active-backup: which of them carries, or did when one did
    struct port_failback inherited; // from before the port was last opened
};

enum plane_reset_state {
    PLANE_RESET_NONE,
    PLANE_RESET_PAUSING, // a worker may still be using the device
    PLANE_RESET_UNUSED,  // no worker is
    PLANE_RESET_TRYING,
};

struct plane_reset {
    enum plane_reset_state state;
    uint64_t retry_ns; // time of the next attempt
};

struct plane {
    struct worker_shared shared;
    struct worker *workers[CONFIG_WORKERS_MAX]; // owned
    uint32_t worker_count;
    _Atomic uint64_t turn_counters[TABLES_POOL_SLOTS]; // see balance/turns.h
    int worker_nodes[CONFIG_WORKERS_MAX];              // NUMA nodes of their cores
    bool running;                                      // worker threads were started
    bool has_cancelled_stop; // some workers may have stopped, or may yet do so
    bool huge_pages;
    bool has_ports; // all devices are open
    struct plane_keys keys;

    const struct config *config;   // borrowed
    const struct tables *tables;   // the published snapshot
    struct registry *services;     // slots
    struct registry *pools;        //
    struct registry *member_slots; //
    struct registry *rules;        //
    struct registry *endpoints;    // numbers of NAT members' endpoints
    struct registry *locals;       // slots of local addresses
    struct marks marks;
    struct paths paths;
    struct peer_locals peer_locals;
    struct tables_guests guests;
    uint64_t guests_until_ns; // when the list is emptied; 0: it is empty
    bool paths_changed;       // the tables do not say so yet
    bool health_changed;      // nor that

    struct neighbour_table *neighbours;
    struct neighbour_actions actions;
    uint64_t neighbours_ticked_ns;
    uint32_t asked_of_tick; // neighbours
    uint64_t graces_asked;  // tokens retired to learn that all workers passed a quiescent state
    uint64_t graces_passed; // those that came back

    struct steer steer; // where `steers`: a device spreads packets by a hash of ours
    bool steers;        //
    uint32_t rss_entries;

    struct stats *stats;
    struct stats_reader *reader;
    struct counters counters;     // the main thread's own slots
    uint32_t announced;           // how many announcements of this round were sent
    uint32_t joined;              // and how many of what is listened to
    uint64_t joined_ns;           // when that was begun by the clock
    uint32_t announce_rounds;     // how many rounds are still to come
    uint64_t role_changed_ns;     // of VRRP
    struct news_message conflict; // about an address that VRRP moves, not logged yet
    uint64_t conflict_ns;         // when it came; 0: there is none
    uint64_t looked_after_ns;     // links and counters, about once a second
    struct watch *watch;          // owned; NULL: nobody watches
    uint64_t watches_started;     //
    struct plane_load loads[CONFIG_WORKERS_MAX];
    bool link_up[CONFIG_PORTS_MAX];
    struct member_gauges *member_gauges[TABLES_MEMBER_SLOTS]; // owned, or NULL
    bool link_was_up[CONFIG_PORTS_MAX];                       // at some time since the start
    bool negotiating[CONFIG_PORTS_MAX]; // since the start, so a missing link is no fault yet
    uint64_t started_ns;
    struct plane_bond bonds[CONFIG_PORTS_MAX];
    struct plane_reset resets[CONFIG_PORTS_MAX];
    uint64_t drops_told[DROP_REASONS];
    uint64_t neighbours_told;                      // forgotten or refused
    uint64_t stateless_told[TABLES_SERVICE_SLOTS]; // workers
    bool attack_logged[TABLES_SERVICE_SLOTS]; // a SYN flood has been logged, and its end has not
};

// plane.c: the steps of a start, which a handover takes one by one.
enum error plane_open_ports(struct plane *plane, char *why);
enum error plane_launch(struct plane *plane, char *why);
// Tells the workers to stop. Returns false if one has not done so in time.
bool plane_join_workers(struct plane *plane, uint64_t timeout_ns);
// Starts the workers that have obeyed a stop which was then cancelled.
void plane_revive_workers(struct plane *plane);
// Drops all packets that wait, and frees the ports with their buffers. The workers must be stopped.
void plane_close_ports(struct plane *plane);

// publish.c: ERROR_TIMEOUT unless every worker passes a quiescent state.
enum error plane_wait_for_workers(struct plane *plane, char *why);

// publish.c: compiles and publishes tables as `config` says, as this revision.
enum error plane_publish(struct plane *plane, const struct config *config, uint64_t revision,
                         char *why);

// publish.c: members and vips that left the configuration go once their last flow has ended,
// members that warm up get more, those that are down nothing new, and what ways take is told or
// forgotten. No revision of its own: nothing that was asked for changes.
void plane_follow_time(struct plane *plane, uint64_t now_ns);

// steering.c: once all ports have started. If the tables exist already, the ports follow them.
void plane_choose_steering(struct plane *plane);
// Chooses the steering for the tables while another process still has the devices.
void plane_predict_steering(struct plane *plane, const struct port_handover *devices);
// Sets the RSS key and table again after a device reset.
void plane_restore_steering(struct plane *plane, struct port *port);

// multicast.c: registers the groups that the ports need now, if they have changed.
void plane_update_multicast(struct plane *plane);

// resets.c: advances the device resets by one step.
void plane_watch_resets(struct plane *plane, uint64_t now_ns);

// view.c
const char *plane_flow_state_text(enum flow_state state);
// Asks a worker for what it copies on demand, and waits: `state` says whose the copy is.
// ERROR_TIMEOUT.
enum error plane_ask(_Atomic int *state);

// watch_text.c: what a record tells to people; names are those that the tables have now.
void plane_watch_describe(const struct plane *plane, const struct observe_record *record,
                          struct plane_watch_view *view);

// watch.c: ends a watch that nobody asks about any more.
void plane_watch_turn(struct plane *plane, uint64_t now_ns);

// publish.c, for epoch_retire(): all workers have passed a quiescent state since it was retired.
void plane_grace_passed(void *plane);

// slow_path.c
struct neighbour_actions plane_neighbour_actions(struct plane *plane);
// Sends a copy of a frame. Returns false if it was dropped.
bool plane_transmit(struct plane *plane, uint32_t port, const uint8_t *frame, uint32_t size);
// Announces one address at once, and joins its multicast group.
void plane_announce_address(struct plane *plane, uint32_t port, const struct ip_address *address);

// gauges.c: copies what the views show of ports and servers to the metrics. Call it every second.
void plane_update_gauges(struct plane *plane, uint64_t now_ns);
void plane_forget_member(struct plane *plane, uint32_t slot);
// Subtracts the handshakes that are no longer recent from a server's totals.
void plane_keep_recent_handshakes(const struct plane *plane, uint32_t slot,
                                  uint64_t counts[static HANDSHAKE_BUCKETS]);

// links.c: notes how a port begins, once it has started.
void plane_note_link(struct plane *plane, uint32_t index);
// Whether a port has a link, and its speed. What changed, of a bond's devices too, is told, counted
// and announced here, so that what one who asks is shown and what is counted never differ.
bool plane_look_at_link(struct plane *plane, uint32_t index, uint32_t *speed_mbps);
void plane_watch_links(struct plane *plane);
// Reports and counts the links that have not come up within PLANE_NEGOTIATION_NS of the start.
// Autonegotiation on copper, and LACP, take several seconds.
#define PLANE_NEGOTIATION_NS (10ull * NANOSECONDS_PER_SECOND)
void plane_end_negotiation(struct plane *plane, uint64_t now_ns);
// Returns true while some port is still within that time.
bool plane_is_negotiating(const struct plane *plane);
// What a bond does by itself; costs little.
void plane_watch_bonds(struct plane *plane);

// All our addresses are to be announced, a few a turn.
void plane_announce(struct plane *plane);
