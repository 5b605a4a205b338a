// Turns records into flows. An imported flow is an ordinary one, and counts for its VIP and server.
// Where a flow and a record disagree, the later packet decides. A record has the age of its packet,
// so the nodes need no common clock.
#include "dataplane/packet/parts/admission/admit.h"
#include "dataplane/packet/parts/lifetime/lifetime.h"
#include "dataplane/packet/parts/limit/limiter.h"
#include "dataplane/packet/parts/nat/fullnat.h"
#include "dataplane/packet/parts/nat/splice.h"
#include "dataplane/packet/parts/select/clients.h"
#include "dataplane/packet/parts/select/select.h"
#include "dataplane/packet/parts/sync/lookup.h"
#include "dataplane/packet/parts/sync/sync_priv.h"
#include "dataplane/packet/parts/track/track.h"
#include "dataplane/packet/tables/servers.h"

_Static_assert(INTRODUCTION_DATAGRAMS == 1 && INTRODUCTION_TAKEN == 8, "the numbers are stored");

void flow_sync_prefetch(const struct stage *stage, const struct sync_import *import)
{
    const struct flow_record *record = &import->record;
    if (record->kind != FLOW_RECORD_FLOW)
        return;
    const struct flow_key key = sync_import_key(stage->tables, import);
    flow_reach(stage->flows, &key);
    if (record->mode == FLOW_RECORD_ONE_WAY)
        return;
    const struct flow_key reply = sync_reply_key_of(stage->tables, record, &key);
    flow_reach(stage->flows, &reply);
}

#define TRANSIT_MS 1000 // two records with the same timeout may differ by this much
#define REQUEUE_MS 300  // retransmissions may add this to the known delay of a record

static uint32_t expiry_of(const struct stage *stage, const struct flow_record *record)
{
    const uint32_t timeout_ms = stage->tables->timeouts_ms[record->state];
    return stage->now_ms + RTE_MIN(record->ttl_ms, timeout_ms + timeout_ms / SYNC_REFRESH_ONE_IN);
}

// Returns the time of the last packet that a record tells of, if it was not delayed. An earlier
// release does not say, so its timeouts are taken to be the same as this node's.
static uint32_t stated_packet_ms(const struct stage *stage, const struct sync_import *import)
{
    const struct flow_record *record = &import->record;
    if (record->lifetime_ms)
        return stage->now_ms - (RTE_MAX(record->lifetime_ms, record->ttl_ms) - record->ttl_ms);
    const bool is_extended = flow_is_earned((enum flow_state)record->state) &&
                             (import->origin != SYNC_ORIGIN_SAVED || record->is_copy);
    return expiry_of(stage, record) - stage->tables->timeouts_ms[record->state] -
           (is_extended ? sync_refresh_ms(stage, record->state) : 0);
}

// The same within TRANSIT_MS, for any delay.
static uint32_t last_packet_ms(const struct stage *stage, const struct sync_import *import)
{
    return stated_packet_ms(stage, import) - (import->delay_ms > TRANSIT_MS ? import->delay_ms : 0);
}

// Returns the time from a flow's last packet until `time_ms`.
static int32_t since_last_packet_ms(const struct stage *stage, const struct flow *flow,
                                    uint32_t time_ms)
{
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    return (int32_t)(time_ms - sync_last_packet_ms(stage, &found));
}

void sync_remove_flow(struct stage *stage, struct flow *flow)
{
    if (stage->tables->limits)
        limit_flow_closes(stage, flow);
    flow_remove(stage->flows, flow);
}

// Returns true for the states of a connection that both ends took part in. Forged packets can
// create the others, and an abort is no packet.
static bool is_proven(enum flow_state state)
{
    return flow_is_earned(state) || state == FLOW_TCP_CLOSING || state == FLOW_TCP_RESET_VALID;
}

// Returns true if a record's connection had a packet after the flow's last one, whatever its delay.
static bool is_successor(const struct stage *stage, const struct flow *flow,
                         const struct sync_import *import)
{
    const struct flow_record *record = &import->record;
    const bool is_dated =
        record->lifetime_ms || expiry_of(stage, record) - stage->now_ms == record->ttl_ms;
    return is_dated && is_proven(record->state) &&
           since_last_packet_ms(stage, flow, stated_packet_ms(stage, import) - import->delay_ms) >
               REQUEUE_MS;
}

// Decides between a flow and the record of another connection that has one of its keys.
static bool gives_way(const struct stage *stage, const struct flow *flow,
                      const struct sync_import *import)
{
    const struct flow_record *record = &import->record;
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    const enum flow_state state = found.state;
    if (is_successor(stage, flow, import))
        return true;
    if (flow_is_finished((enum flow_state)record->state))
        return false;
    // One peer's records arrive in order.
    if (!record->is_copy && sync_origin_of(stage, &found) == import->origin)
        return true;
    const bool is_known =
        stage->flow_sync->marks && sync_is_known(&stage->flow_sync->marks[found.position], &found);
    if ((flow_is_earned(state) || (is_known && is_proven(state))) &&
        since_last_packet_ms(stage, flow, last_packet_ms(stage, import)) < -TRANSIT_MS)
        return false;
    // The packets do not decide. A flow that was picked up in mid-stream may have the wrong server.
    return state == FLOW_TCP_PICKED_UP || state == FLOW_UDP_OPENING || flow_is_finished(state) ||
           (!record->is_copy && (sync_is_copy(stage, flow) || !sync_carries(stage, flow)));
}

// Removes a flow that gives way to a record. Returns false if the flow stays.
static bool displace(struct stage *stage, struct flow *flow, const struct sync_import *import)
{
    if (gives_way(stage, flow, import)) {
        sync_remove_flow(stage, flow);
        return true;
    }
    // The comparison of the tables tells the sender only of a successor that is still open.
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    if (stage->flow_sync->marks && flow_is_finished((enum flow_state)found.state) &&
        !flow_is_finished((enum flow_state)import->record.state))
        stage->flow_sync->marks[found.position].wanted = UINT16_MAX;
    return false;
}

// With ECMP, the two directions of a flow can pass different nodes. Each then sees one FIN.
static enum flow_state merge_states(enum flow_state ours, enum flow_state theirs, bool two_way)
{
    if ((ours == FLOW_TCP_CLIENT_CLOSED && theirs == FLOW_TCP_MEMBER_CLOSED) ||
        (ours == FLOW_TCP_MEMBER_CLOSED && theirs == FLOW_TCP_CLIENT_CLOSED))
        return FLOW_TCP_CLOSING;
    if (flow_is_finished(ours) || ours == FLOW_UDP || ours == FLOW_UDP_STALE ||
        (theirs == FLOW_TCP_RESET && two_way)) // may be forged; a one-way RST is never validated
        return ours;
    if (!flow_is_earned(ours))
        return flow_is_earned(theirs) || (ours == FLOW_TCP_OPENING && theirs == FLOW_TCP_ANSWERED)
                   ? theirs
                   : ours;
    return flow_is_finished(theirs) || (ours == FLOW_TCP_ESTABLISHED && flow_is_earned(theirs))
               ? theirs
               : ours;
}

static void restore_splice(struct syn_connection *connection, const struct flow_record_splice *from)
{
    *connection = (struct syn_connection){
        .splice = {.sequence_delta = from->sequence_delta,
                   .timestamp_delta = from->timestamp_delta,
                   .server_scale = from->server_scale,
                   .promised_scale = from->promised_scale,
                   .client_unscale = from->client_unscale,
                   .server_has_sack = from->server_sack,
                   .server_has_timestamps = from->server_timestamps},
        .server_mss = from->server_mss,
        .spliced = true,
        .cookie = from->cookie,
        .client_isn = from->client_isn,
        .client_tsval = from->client_tsval,
        .proxy_tsval = from->proxy_tsval,
        .client_window = from->client_window,
        .offer = {.mss = from->client_mss,
                  .scale = from->client_scale,
                  .sack = from->client_sack,
                  .timestamps = from->client_timestamps},
    };
}

static void restore_progress(struct flow_pair *pair, const struct flow_record *record)
{
    pair->beyond = (pair->beyond & BEYOND_FLAGS) | record->introduction;
    pair->stream_begins = record->stream_begins;
    pair->client_begins = record->client_begins;
}

// Returns true if a peer's record is about a one-way flow that has packets here, and the peer does
// not know that. A record that comes long after a flow's end is about the next one on its ports.
static bool has_moved_here(const struct stage *stage, const struct flow_sighting *flow,
                           const struct sync_mark *mark)
{
    if (sync_is_known(mark, flow))
        return mark->status == SYNC_MOVED || mark->status == SYNC_COPY;
    const int64_t silent_ms = (int64_t)stage->tables->timeouts_ms[flow->state] -
                              (int32_t)(flow->expires_ms - stage->now_ms);
    return !flow_is_finished((enum flow_state)flow->state) ||
           silent_ms <= 2 * (int64_t)stage->flow_sync->orders.min_age_ms;
}

// Decides between a flow that has ended on one node and is open on the other. Packets well after
// the end belong to the next connection on the same ports. Returns true if the record wins.
static bool record_wins(const struct stage *stage, const struct flow *flow,
                        const struct flow_record *record, int32_t later_ms)
{
    const enum flow_state ours = flow_state_of(stage->flows, flow);
    const bool is_copy = sync_is_copy(stage, flow), carries = sync_carries(stage, flow);
    if (ours == FLOW_TCP_ABORTED && !carries)
        return !record->is_copy;
    if (flow_is_finished(ours))
        return !record->is_idle && (is_copy || later_ms > TRANSIT_MS);
    if (record->state == FLOW_TCP_ABORTED) // unlike a FIN or a RST, this is the peer's own decision
        return !carries;
    return later_ms >= -TRANSIT_MS &&
           (is_copy || (!(record->is_copy && carries) &&
                        merge_states(ours, record->state, flow->flags & FLOW_TWO_WAY) != ours));
}

// Returns the state of a flow after a record about it. `follows`: only the sender has its packets.
// The record's last packet was `later_ms` after the flow's.
static enum flow_state next_state(const struct stage *stage, const struct flow *flow,
                                  const struct flow_record *record, bool follows, int32_t later_ms)
{
    const enum flow_state ours = flow_state_of(stage->flows, flow), theirs = record->state;
    if (sync_state_of(ours) == sync_state_of(theirs))
        return ours;
    if ((flow_is_earned(ours) && flow_is_finished(theirs)) ||
        (flow_is_finished(ours) && flow_is_earned(theirs)))
        return record_wins(stage, flow, record, later_ms) ? theirs : ours;
    // The two directions of one connection have packets at about the same time. A FIN well before
    // the other node's last packet is that of an earlier connection to the same server.
    if (flow_is_earned(ours) && later_ms < -TRANSIT_MS)
        return ours;
    if (follows || (flow_is_earned(theirs) && !record->is_copy && later_ms > TRANSIT_MS))
        return theirs;
    return merge_states(ours, theirs, flow->flags & FLOW_TWO_WAY);
}

// `is_newer`: the record tells of later packets than this node knew of.
static void update_mark(struct stage *stage, const struct flow *flow,
                        const struct sync_import *import, uint16_t origin, bool is_newer)
{
    const struct flow_record *record = &import->record;
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    struct sync_mark *mark = &stage->flow_sync->marks[found.position];
    const bool agrees = sync_state_of(found.state) == sync_state_of(record->state);
    if (origin != SYNC_ORIGIN_NONE)
        sync_set_mark(stage, &found, mark->status, is_newer ? import->origin : origin);
    else if (!(flow->flags & FLOW_TWO_WAY) && has_moved_here(stage, &found, mark))
        sync_set_mark(stage, &found, SYNC_MOVED, SYNC_ORIGIN_NONE);
    else if (agrees && is_newer)
        sync_set_mark(stage, &found, SYNC_SHARED, import->origin);
    else if (agrees && !record->is_copy &&
             (!sync_is_known(mark, &found) || found.expires_ms == expiry_of(stage, record)))
        sync_set_mark(stage, &found, SYNC_SENT, SYNC_ORIGIN_NONE);
    if (flow_is_finished((enum flow_state)found.state) &&
        !flow_is_finished((enum flow_state)record->state)) {
        if (!sync_is_known(mark, &found))
            sync_set_mark(stage, &found, SYNC_SENT, SYNC_ORIGIN_NONE);
        mark->wanted = UINT16_MAX; // the sender has missed the end
    }
}

static void update(struct stage *stage, struct flow *flow, const struct sync_import *import,
                   uint16_t service)
{
    const struct flow_record *record = &import->record;
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    const uint16_t origin = sync_origin_of(stage, &found);
    const bool is_copy = origin != SYNC_ORIGIN_NONE;
    const enum flow_state before = found.state;
    const bool follows = is_copy && !record->is_copy;
    const uint32_t own_ms = sync_last_packet_ms(stage, &found);
    const int32_t later_ms = (int32_t)(last_packet_ms(stage, import) - own_ms);
    const enum flow_state after = next_state(stage, flow, record, follows, later_ms);
    struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    const bool agrees = sync_state_of(after) == sync_state_of(record->state);
    const bool is_ahead =
        follows ? origin == import->origin || later_ms >= -TRANSIT_MS : later_ms > TRANSIT_MS;
    if (pair && ((is_ahead && agrees) || record->introduction > introduction_reached(pair) ||
                 (!flow_is_earned(before) && after != before)))
        restore_progress(pair, record);
    if (after != before) {
        if (flow_is_earned(after) || flow_is_finished(after))
            flow_end_probation(stage->flows, flow);
        flow_enter(stage, flow, after, service);
    }
    const uint32_t theirs_ms = expiry_of(stage, record);
    const int32_t longer_ms = (int32_t)(theirs_ms - found.expires_ms);
    if (agrees && (after != before ? is_copy || flow_is_finished(before)
                                   : longer_ms > 0 && (is_copy || !record->is_copy)))
        flow_set(stage->flows, flow, after, theirs_ms);
    // The timeout of a copy already includes the extension that the sender adds.
    const int32_t extension_ms = is_copy ? -TRANSIT_MS : (int32_t)sync_refresh_ms(stage, after);
    if (!stage->flow_sync->marks)
        return;
    update_mark(stage, flow, import, origin,
                agrees && !record->is_copy && (after != before || longer_ms >= extension_ms));
    stage->flow_sync->marks[found.position].packet_ms =
        agrees && later_ms > 0 ? last_packet_ms(stage, import) : own_ms;
}

static bool is_same_flow(const struct stage *stage, const struct flow *flow,
                         const struct flow_record *record)
{
    const struct flow_pair *pair = flow_pair_of(stage->flows, flow);
    if (!sync_is_server_of(&stage->tables->members[flow->member], record))
        return false;
    if (!pair)
        return true;
    const struct syn_connection *connection = syn_connection_of(stage, pair);
    if (is_syn_proxied(pair) != record->spliced ||
        (record->spliced && (!connection->spliced || connection->cookie != record->splice.cookie)))
        return false;
    return !is_fullnat(pair) ||
           (pair->answered_port == record->local_port && ip_equal(&pair->answered, &record->local));
}

// Returns the client's entry, or NULL.
static struct flow *insert_two_way(struct stage *stage, const struct sync_import *import,
                                   const struct flow_key *key, struct flow value)
{
    const struct flow_record *record = &import->record;
    const struct flow_key reply = sync_reply_key_of(stage->tables, record, key);
    if (reply.endpoint == 0)
        return NULL;
    struct flow *flow = flow_entry(stage->flows, &reply);
    if (flow && !flow_is_live(stage->flows, flow, stage->now_ms))
        flow_remove(stage->flows, flow);
    else if (flow && !displace(stage, flow, import))
        return NULL;
    struct flow_pair *pair = flow_draft(stage->flows);
    if (!pair)
        return NULL;
    flow_pair_init(pair, key, &reply, value);
    restore_progress(pair, record);
    pair->beyond |= (record->spliced ? BEYOND_SYN_PROXY : 0) |
                    (ip_same_version(&record->client, &record->server) ? 0 : BEYOND_CROSSES);
    if (record->spliced)
        restore_splice(syn_connection_of(stage, pair), &record->splice);
    const struct flow_pair_keys keys = {.client_hash = flow_hash(stage->flows, key),
                                        .member_hash = flow_hash(stage->flows, &reply)};
    if ((record->mode != FLOW_RECORD_FULLNAT || fullnat_adopt(stage, pair)) &&
        flow_insert_pair(stage->flows, pair, &keys, stage->now_ms, &flow) == ERROR_NONE)
        return flow;
    if (is_fullnat(pair))
        fullnat_give_back(stage, pair->member_endpoint, pair->local, pair->local_number);
    flow_discard(stage->flows, pair);
    return NULL;
}

static bool is_denied(const struct stage *stage, const struct flow_key *key, uint8_t protocol)
{
    uint64_t words[FLOW_WORDS_V6];
    const struct newcomer newcomer = {.words = words,
                                      .endpoint = key->endpoint,
                                      .v4 = flow_key_words(key, words) == FLOW_WORDS_V4,
                                      .protocol = protocol};
    const struct rule *rule = admit_rule(stage, &newcomer);
    return rule && rule->denies;
}

// A flow that the previous process carried is still this node's.
static void mark_created(struct stage *stage, const struct flow *flow, uint16_t service,
                         const struct sync_import *import)
{
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    stage->flow_sync->marks[found.position].status = SYNC_UNSEEN;
    if (import->origin == SYNC_ORIGIN_SAVED && import->record.has_details &&
        !import->record.is_copy)
        sync_set_mark(stage, &found, SYNC_SENT, SYNC_ORIGIN_NONE);
    else
        sync_set_mark(stage, &found, SYNC_COPY, import->origin);
    stage->flow_sync->marks[found.position].packet_ms = last_packet_ms(stage, import);
    if (stage->flow_sync->orders.role == SYNC_ROLE_ACTIVE &&
        server_is_dead(stage->tables, service, flow->member))
        stage->flow_sync->needs_review = true;
}

// Counts the cause for which a record is skipped, if it came from a peer. Returns false.
static bool skip(const struct sync_import *import, uint64_t *cause)
{
    stats_add(cause, import->origin != SYNC_ORIGIN_SAVED);
    return false;
}

static bool create(struct stage *stage, const struct sync_import *import,
                   const struct flow_key *key, uint32_t used_max)
{
    const struct flow_record *record = &import->record;
    const enum flow_state state = record->state;
    const struct flow value = {.expires_ms = expiry_of(stage, record),
                               .member = sync_find_server(stage->tables, &stage->flow_sync->servers,
                                                          record, key->endpoint),
                               .state = record->state};
    const uint32_t entries = record->mode == FLOW_RECORD_ONE_WAY ? 1 : 2;
    if (value.member == CHOOSE_NONE || is_denied(stage, key, record->protocol))
        return skip(import, &stage->flow_sync->unmatched);
    if (!finished_admit_import(stage, state, entries, used_max))
        return skip(import, &stage->flow_sync->no_room);
    const bool embryonic = !flow_is_earned(state) && !flow_is_finished(state);
    if (embryonic)
        admit_make_room(stage, probation_set_of(record->protocol), 1);
    struct flow *flow = NULL;
    if (entries == 2)
        flow = insert_two_way(stage, import, key, value);
    else if (flow_insert_key(stage->flows, key, value, stage->now_ms, &flow))
        return skip(import, &stage->flow_sync->no_room);
    if (!flow)
        return false;
    if (embryonic)
        flow_begin_probation(stage->flows, flow, flow_key_is_v4(key),
                             probation_set_of(record->protocol));
    finished_count_import(stage, key->endpoint, flow);
    if (stage->flow_sync->marks)
        mark_created(stage, flow, key->endpoint, import);
    return true;
}

// Notes which worker has a flow.
static bool redirect(struct stage *stage, const struct sync_import *import,
                     const struct flow_key *key)
{
    const struct flow value = {.expires_ms = expiry_of(stage, &import->record),
                               .member = import->home,
                               .state = import->record.state};
    struct flow *entry;
    const enum error error =
        flow_insert_key(stage->flow_sync->redirects, key, value, stage->now_ms, &entry);
    if (error == ERROR_EXISTS) {
        entry->member = value.member;
        flow_set(stage->flow_sync->redirects, entry, value.state, value.expires_ms);
    }
    return error != ERROR_FULL || skip(import, &stage->flow_sync->no_room);
}

static bool import_affinity(struct stage *stage, const struct flow_record *record,
                            const struct flow_key *key)
{
    const uint16_t slot =
        sync_find_server(stage->tables, &stage->flow_sync->servers, record, key->endpoint);
    return slot != CHOOSE_NONE && !stage->tables->members[slot].removed &&
           clients_import(stage, key, slot, record->ttl_ms, !record->is_copy);
}

// Returns false if the flow stays. The record's own worker then removes what it has created.
static bool contest(struct stage *stage, struct flow *flow, const struct sync_import *import)
{
    if (displace(stage, flow, import))
        return true;
    if (import->home != stage->worker)
        sync_relay_winner(stage, flow, import->home);
    return false;
}

void sync_contest(struct stage *stage, const struct sync_import *import)
{
    const struct flow_key key = sync_import_key(stage->tables, import);
    if (key.endpoint == 0)
        return;
    struct flow *flow = flow_find(stage->flows, &key, flow_hash(stage->flows, &key), stage->now_ms);
    const bool is_rival = flow && !is_same_flow(stage, flow, &import->record);
    if (import->origin != SYNC_ORIGIN_NONE) {
        if (is_rival)
            (void)contest(stage, flow, import);
        return;
    }
    if (is_rival && sync_is_copy(stage, flow))
        sync_remove_flow(stage, flow);
    if (import->record.mode == FLOW_RECORD_FULLNAT && import->home != stage->worker &&
        admit_owner_of_key(stage->tables, stage->owner_key, &key, import->record.protocol) ==
            stage->worker)
        (void)redirect(stage, import, &key);
}

// A redirect may lead to the flow of another connection.
static void follow_redirect(struct stage *stage, const struct sync_import *import,
                            const struct flow_key *key)
{
    struct flow_table *redirects = stage->flow_sync->redirects;
    const struct flow *entry =
        flow_table_used(redirects) > 0
            ? flow_find(redirects, key, flow_hash(redirects, key), stage->now_ms)
            : NULL;
    if (entry && entry->member != import->home)
        sync_relay_record(stage, import, entry->member);
}

bool flow_sync_import(struct stage *stage, const struct sync_import *import, uint32_t used_max)
{
    const struct flow_record *record = &import->record;
    const struct flow_key key = sync_import_key(stage->tables, import);
    if (key.endpoint == 0)
        return skip(import, &stage->flow_sync->unmatched);
    if (record->ttl_ms == 0)
        return false;
    if (record->kind == FLOW_RECORD_AFFINITY)
        return import_affinity(stage, record, &key);
    stage->sync.has_imports = true;
    struct flow *flow = flow_find(stage->flows, &key, flow_hash(stage->flows, &key), stage->now_ms);
    if (flow && is_same_flow(stage, flow, record)) {
        update(stage, flow, import, key.endpoint);
        return true;
    }
    if (flow && !contest(stage, flow, import))
        return false;
    follow_redirect(stage, import, &key);
    return import->home == stage->worker ? create(stage, import, &key, used_max)
                                         : redirect(stage, import, &key);
}
