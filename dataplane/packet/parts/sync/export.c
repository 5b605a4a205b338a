// Finds the flows that the peers need. A scan passes over the table once per `min-age`. It sends a
// flow that two consecutive passes have found confirmed, and afterwards the changes of its state
// and timeout. A full mailbox pauses the scan, and never the packets.
#include "base/os/pages.h"
#include "dataplane/packet/parts/nat/splice.h"
#include "dataplane/packet/parts/select/clients.h"
#include "dataplane/packet/parts/sync/sync_priv.h"
#include "dataplane/packet/tables/servers.h"

#define EXPORT_SLOTS  8192U
#define COMMAND_SLOTS 8192U
_Static_assert(FLOW_SCAN_STEP < EXPORT_SLOTS / 4, "two records per flow fit half a mailbox");

#define HURRIED_PASS_MS 50U

#define STEPS_PER_MS_MAX 32U // bounds the scan's share of a worker's time

#define ALL_STATES ((1U << FLOW_STATES) - 1)

static size_t marks_size(const struct stage *stage)
{
    return flow_scan_positions(stage->flows) * sizeof(struct sync_mark);
}

enum error flow_sync_init(struct stage *stage)
{
    uint64_t secrets[FOLD_SECRETS];
    random_os_bytes(secrets, sizeof(secrets));
    return flow_table_create(flow_table_pairs(stage->flows) + 1, secrets,
                             &stage->flow_sync->redirects);
}

enum error flow_sync_enable(struct stage *stage)
{
    struct flow_sync *sync = stage->flow_sync;
    void *marks;
    enum error error = pages_map(marks_size(stage), &marks);
    if (error)
        return error;
    sync->marks = marks;
    stage->sync.has_imports = true;
    if ((error = sync_snapshot_init(stage)) ||
        (error = mailbox_create(COMMAND_SLOTS, sizeof(struct sync_command), &sync->commands)))
        return error;
    return mailbox_create(EXPORT_SLOTS, sizeof(struct sync_export), &sync->exports);
}

void flow_sync_fini(struct stage *stage)
{
    flow_table_destroy(stage->flow_sync->redirects);
    mailbox_destroy(stage->flow_sync->exports);
    mailbox_destroy(stage->flow_sync->commands);
    sync_snapshot_fini(stage);
    if (stage->flow_sync->marks)
        pages_unmap(stage->flow_sync->marks, marks_size(stage));
}

static struct flow_record_splice describe_splice(const struct syn_connection *connection)
{
    return (struct flow_record_splice){
        .sequence_delta = connection->splice.sequence_delta,
        .timestamp_delta = connection->splice.timestamp_delta,
        .cookie = connection->cookie,
        .client_isn = connection->client_isn,
        .client_tsval = connection->client_tsval,
        .proxy_tsval = connection->proxy_tsval,
        .client_window = connection->client_window,
        .client_mss = connection->offer.mss,
        .server_mss = connection->server_mss,
        .client_scale = connection->offer.scale,
        .server_scale = connection->splice.server_scale,
        .promised_scale = connection->splice.promised_scale,
        .client_unscale = connection->splice.client_unscale,
        .client_sack = connection->offer.sack,
        .client_timestamps = connection->offer.timestamps,
        .server_sack = connection->splice.server_has_sack,
        .server_timestamps = connection->splice.server_has_timestamps,
    };
}

// Returns false for a connection whose server has not answered the SYN proxy yet. Its client still
// holds a valid cookie, which opens it again anywhere. Per-packet flows are left out too.
static bool describe(struct stage *stage, const struct flow_sighting *found,
                     struct flow_record *record)
{
    const struct flow_scanned flow = flow_scan_read(stage->flows, found->position);
    const struct flow_pair *pair = flow.pair;
    const struct tables_service *service = &stage->tables->services[flow.client.endpoint];
    if (flow.client.member)
        return false;
    const struct tables_member *member = &stage->tables->members[flow.member];
    *record =
        (struct flow_record){.kind = FLOW_RECORD_FLOW,
                             .protocol = service->protocol,
                             .client = flow.client.peer,
                             .client_port = flow.client.port,
                             .vip = service->address,
                             .vip_port = tables_key_vip_port(service, &flow.client),
                             .state = found->state,
                             .ttl_ms = found->expires_ms - stage->now_ms,
                             .lifetime_ms = found->expires_ms - sync_last_packet_ms(stage, found),
                             .server = member->address,
                             .server_port = member->port,
                             .has_details = true,
                             .is_vip_removed = service->removed,
                             .forward = member->forward,
                             .client_address = member->client_address,
                             .pool_hash = member->pool_hash};
    if (!pair)
        return true;
    record->mode = (uint8_t)sync_mode_of(member);
    record->stream_begins = pair->stream_begins;
    record->client_begins = pair->client_begins;
    record->introduction = (uint8_t)introduction_reached(pair);
    record->local = pair->answered;
    record->local_port = pair->answered_port;
    record->spliced = is_syn_proxied(pair);
    if (record->spliced)
        record->splice = describe_splice(syn_connection_of(stage, pair));
    return !record->spliced || syn_connection_of(stage, pair)->spliced;
}

static struct flow_record describe_affinity(const struct stage *stage,
                                            const struct clients_entry *entry)
{
    const struct tables_service *service = &stage->tables->services[entry->client.endpoint];
    const struct tables_member *server = &stage->tables->members[entry->member];
    return (struct flow_record){.kind = FLOW_RECORD_AFFINITY,
                                .protocol = service->protocol,
                                .client = entry->client.peer,
                                .vip = service->address,
                                .vip_port = tables_key_vip_port(service, &entry->client),
                                .mode = (uint8_t)sync_mode_of(server),
                                .ttl_ms = RTE_MIN(entry->left_ms, (uint32_t)INT32_MAX),
                                .server = server->address,
                                .server_port = server->port,
                                .has_details = true,
                                .forward = server->forward,
                                .client_address = server->client_address};
}

// All workers share the affinity table, and the first one exports it.
static uint32_t affinity_slots(const struct stage *stage)
{
    return stage->worker == 0 && stage->tables->affinity_min_ms > 0
               ? affinity_table_slots(stage->affinities)
               : 0;
}

void flow_sync_export_all(struct stage *stage,
                          void (*visit)(void *context, const struct flow_record *record),
                          void *context)
{
    struct flow_sighting found[FLOW_SCAN_STEP];
    struct flow_record record;
    uint32_t position = 0;
    do {
        const uint32_t count = flow_scan(stage->flows, &position, ALL_STATES, stage->now_ms, found);
        for (uint32_t i = 0; i < count; i++) {
            if (!describe(stage, &found[i], &record))
                continue;
            record.is_copy =
                sync_origin_of(stage, &found[i]) != SYNC_ORIGIN_NONE ||
                (stage->flow_sync->marks && stage->flow_sync->orders.role == SYNC_ROLE_PASSIVE);
            visit(context, &record);
        }
    } while (position != 0);
    struct clients_entry entry;
    for (uint32_t slot = 0; slot < affinity_slots(stage); slot++) {
        if (!clients_read(stage, slot, &entry))
            continue;
        record = describe_affinity(stage, &entry);
        visit(context, &record);
    }
}

// Returns false if the flow is not sent.
static bool send_flow(struct stage *stage, const struct flow_sighting *flow, bool of_table,
                      uint16_t skipped)
{
    struct sync_export export = {
        .of_table = of_table, .skipped = skipped, .origin = sync_origin_of(stage, flow)};
    if (!describe(stage, flow, &export.record))
        return false;
    export.record.is_idle = export.origin != SYNC_ORIGIN_NONE;
    export.record.is_copy =
        export.record.is_idle && stage->flow_sync->orders.role != SYNC_ROLE_ACTIVE;
    if (!export.record.is_idle && flow_is_earned((enum flow_state)flow->state)) {
        const uint32_t extension_ms =
            RTE_MIN(sync_refresh_ms(stage, flow->state), INT32_MAX - export.record.ttl_ms);
        export.record.ttl_ms += extension_ms;
        export.record.lifetime_ms += extension_ms;
    }
    return mailbox_put(stage->flow_sync->exports, &export);
}

// The flow's first node may have it at any worker, where the records about it do not arrive.
static void send_moved(struct stage *stage, const struct flow_sighting *flow)
{
    struct sync_export export = {.of_table = false};
    if (!describe(stage, flow, &export.record) || export.record.mode != FLOW_RECORD_ONE_WAY)
        return;
    export.record.kind = FLOW_RECORD_MOVED;
    export.record.has_details = false;
    mailbox_put(stage->flow_sync->exports, &export);
}

// The scan for dead servers may have skipped the flow while it was a copy.
static void take_over(struct stage *stage, const struct flow_sighting *flow)
{
    const struct flow_scanned found = flow_scan_read(stage->flows, flow->position);
    if (server_is_dead(stage->tables, found.client.endpoint, found.member))
        stage->flow_sync->needs_review = true;
}

// A peer that connects later gets the flow with the whole table.
void sync_send_change(struct stage *stage, const struct flow_sighting *flow)
{
    const struct sync_mark *mark = &stage->flow_sync->marks[flow->position];
    const enum sync_status status = sync_is_known(mark, flow) ? mark->status : SYNC_UNSEEN;
    if (stage->flow_sync->orders.has_peers && !send_flow(stage, flow, false, 0))
        return;
    if (stage->flow_sync->orders.has_peers && (status == SYNC_MOVED || status == SYNC_COPY))
        send_moved(stage, flow);
    if (status > SYNC_SENT)
        take_over(stage, flow);
    sync_set_mark(stage, flow, SYNC_SENT, SYNC_ORIGIN_NONE);
}

// Only the peers that lack a flow get it. Another one may have the original of a one-way flow at a
// worker that the record does not reach, and would then have it twice. Such an original is also
// what makes a peer miss the end.
void sync_send_wanted(struct stage *stage, const struct flow_sighting *flow, struct sync_mark *mark)
{
    if (!send_flow(stage, flow, false, (uint16_t)~mark->wanted))
        return;
    if (flow_is_finished((enum flow_state)flow->state) && mark->status == SYNC_SENT)
        send_moved(stage, flow);
    mark->wanted = 0;
}

static void visit_new(struct stage *stage, const struct flow_sighting *flow,
                      const struct sync_mark *mark)
{
    if (!flow_is_earned((enum flow_state)flow->state))
        return;
    if (stage->flow_sync->orders.hurry ||
        (mark->fingerprint == flow->fingerprint && mark->status == SYNC_SEEN))
        sync_send_change(stage, flow);
    else
        sync_set_mark(stage, flow, SYNC_SEEN, SYNC_ORIGIN_NONE);
}

// The traffic moves to the peers. The flow stays a copy after the link has returned, because this
// node finds the server dead for some time longer.
static void leave_if_cut_off(struct stage *stage, const struct flow_sighting *flow)
{
    if (stage->flow_sync->orders.role == SYNC_ROLE_SHARED &&
        stage->flow_sync->marks[flow->position].status == SYNC_SENT &&
        sync_is_cut_off(stage, flow_scan_read(stage->flows, flow->position).member))
        sync_set_mark(stage, flow, SYNC_COPY, SYNC_ORIGIN_LEFT);
}

static void scan_step(struct stage *stage)
{
    struct flow_sync *sync = stage->flow_sync;
    struct flow_sighting found[FLOW_SCAN_STEP];
    const uint32_t count =
        flow_scan(stage->flows, &sync->position, SYNC_SENT_STATES, stage->now_ms, found);
    for (const struct flow_sighting *flow = found; flow < found + count; flow++) {
        struct sync_mark *mark = &sync->marks[flow->position];
        if (__builtin_expect(!sync_is_known(mark, flow), 0)) {
            visit_new(stage, flow, mark);
            continue;
        }
        if (__builtin_expect(mark->status == SYNC_SHARED, 0)) {
            mark->status = sync_origin_of(stage, flow) != SYNC_ORIGIN_NONE ? SYNC_COPY : SYNC_SENT;
            if (mark->status == SYNC_SENT)
                take_over(stage, flow);
        }
        sync_send_if_due(stage, flow);
        if (__builtin_expect(sync->orders.has_lost_link, 0))
            leave_if_cut_off(stage, flow);
    }
    sync->steps_done++;
    if (sync->position == 0)
        stats_add(stage->counters.sync_passes, 1);
}

// Sends the flows that the scan has sent before, or would have. It sends the younger ones later.
static void table_flows_step(struct stage *stage)
{
    struct flow_sync *sync = stage->flow_sync;
    struct flow_sighting found[FLOW_SCAN_STEP];
    const uint32_t count =
        flow_scan(stage->flows, &sync->table_position, SYNC_SENT_STATES, stage->now_ms, found);
    for (uint32_t i = 0; i < count; i++) {
        if (sync_is_known(&sync->marks[found[i].position], &found[i]))
            send_flow(stage, &found[i], true, 0);
    }
    sync->flows_sent = sync->table_position == 0;
}

// Affinities count as copies, because a peer may have newer ones.
static void table_step(struct stage *stage)
{
    struct flow_sync *sync = stage->flow_sync;
    if (!sync->flows_sent) {
        table_flows_step(stage);
        return;
    }
    struct clients_entry entry;
    const uint32_t last = RTE_MIN(sync->affinity_slot + FLOW_SCAN_STEP, affinity_slots(stage));
    for (; sync->affinity_slot < last; sync->affinity_slot++) {
        if (!clients_read(stage, sync->affinity_slot, &entry))
            continue;
        struct sync_export export = {.of_table = true, .record = describe_affinity(stage, &entry)};
        export.record.is_copy = true;
        mailbox_put(sync->exports, &export);
    }
    if (last < affinity_slots(stage))
        return;
    sync->affinity_slot = 0;
    sync->flows_sent = false;
    const struct sync_export end = {.of_table = true, .record.kind = FLOW_RECORD_TABLE_END};
    CHECK(mailbox_put(sync->exports, &end));
    sync->tables_sent++;
}

// Returns the number of steps by which the scan is behind its schedule.
static uint32_t steps_due(struct stage *stage)
{
    struct flow_sync *sync = stage->flow_sync;
    const uint32_t pass_ms = sync->orders.hurry ? HURRIED_PASS_MS : sync->orders.min_age_ms;
    const uint32_t elapsed_ms = stage->now_ms - sync->pass_began_ms;
    if (sync->position == 0) {
        if (elapsed_ms < pass_ms)
            return 0;
        sync->pass_began_ms = stage->now_ms;
        sync->steps_done = 0;
        return 1;
    }
    // The pass ends early, so that a late step does not lengthen the period.
    const uint64_t steps = flow_scan_length(stage->flows) / FLOW_SCAN_STEP + 1;
    const uint64_t due =
        RTE_MIN(steps * elapsed_ms * 8 / 7 / pass_ms + 1, (uint64_t)elapsed_ms * STEPS_PER_MS_MAX);
    return due > sync->steps_done ? (uint32_t)RTE_MIN(due - sync->steps_done, 0xffffUL) : 0;
}

void flow_sync_turn(struct stage *stage, struct sync_orders orders, bool busy)
{
    struct flow_sync *sync = stage->flow_sync;
    if (orders.role != sync->orders.role)
        stage->flow_sync->needs_review = true;
    sync->orders = orders;
    clients_subscribe(stage, orders.has_peers ? sync_send_affinity : NULL);
    if (sync->stepped_ms == stage->now_ms && sync->tables_sent == orders.tables &&
        !(sync->listing.is_running && sync->listing.credit > 0))
        return;
    const uint32_t max = busy ? SYNC_STEPS_WHEN_BUSY : SYNC_STEPS_WHEN_IDLE, due = steps_due(stage);
    uint32_t done = 0;
    while (done < RTE_MIN(due, max) && !mailbox_is_filling(sync->exports)) {
        scan_step(stage);
        done = sync->position == 0 ? due : done + 1;
    }
    if (done >= due)
        sync->stepped_ms = stage->now_ms;
    for (uint32_t i = 0;
         i < max && sync->tables_sent != orders.tables && !mailbox_is_filling(sync->exports); i++)
        table_step(stage);
    if (sync->listing.is_running)
        sync_snapshot_continue(stage, busy);
    mailbox_publish(sync->exports);
}

static void relay(struct stage *stage, struct sync_export *export, uint16_t rival)
{
    export->is_contest = true;
    export->rival = rival;
    if (stage->flow_sync->exports && !mailbox_is_filling(stage->flow_sync->exports))
        CHECK(mailbox_send(stage->flow_sync->exports, export));
}

void sync_relay_record(struct stage *stage, const struct sync_import *import, uint16_t rival)
{
    struct sync_export export = {
        .origin = import->origin, .home = import->home, .record = import->record};
    if (export.record.lifetime_ms)
        export.record.lifetime_ms += import->delay_ms;
    relay(stage, &export, rival);
}

void sync_relay_winner(struct stage *stage, const struct flow *flow, uint16_t rival)
{
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    struct sync_export export = {.home = (uint16_t)stage->worker};
    if (describe(stage, &found, &export.record))
        relay(stage, &export, rival);
}

void sync_answer(struct stage *stage, const struct flow_record *query)
{
    const struct flow_key key = sync_key_of(stage->tables, query);
    const struct flow *flow =
        key.endpoint ? flow_find(stage->flows, &key, flow_hash(stage->flows, &key), stage->now_ms)
                     : NULL;
    if (!flow || flow_state_of(stage->flows, flow) == FLOW_TCP_PICKED_UP)
        return;
    const struct flow_sighting found = flow_sighting_of(stage->flows, flow);
    if (sync_origin_of(stage, &found) != SYNC_ORIGIN_NONE)
        send_flow(stage, &found, false, 0);
    else
        sync_send_change(stage, &found);
    mailbox_publish(stage->flow_sync->exports);
}

void sync_send_affinity(struct stage *stage, const struct flow_key *client, uint16_t member,
                        uint64_t hash)
{
    const struct tables_service *service = &stage->tables->services[client->endpoint];
    const uint32_t timeout_ms = service->pool->affinity_ms,
                   slack_ms = timeout_ms / SYNC_REFRESH_ONE_IN;
    struct sync_affinity *recent = &stage->flow_sync->affinities[hash % SYNC_AFFINITY_SLOTS];
    const struct sync_affinity now = {(uint32_t)(hash >> 32) ^ member, stage->now_ms};
    if ((recent->hash == now.hash && now.sent_ms - recent->sent_ms < slack_ms) ||
        mailbox_is_filling(stage->flow_sync->exports))
        return;
    const struct clients_entry entry = {*client, member, timeout_ms + slack_ms};
    const struct sync_export export = {.record = describe_affinity(stage, &entry)};
    if (mailbox_put(stage->flow_sync->exports, &export))
        *recent = now;
}
