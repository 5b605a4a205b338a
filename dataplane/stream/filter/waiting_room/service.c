// The waiting rooms on the main thread: their state file, their metric, and `show.waiting-rooms`
// (docs/reference/weirctl-json.md).
#include "base/config/features/rate_limits/rate_limits.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/filter/waiting_room/rooms.h"

#define ROOM_SLOTS     (2 * CONFIG_WAITING_ROOMS_MAX + 1) // of two configurations, after slot 0
#define CLOCK_CHECK_NS (100 * NANOSECONDS_PER_MILLISECOND)

struct room_service {
    struct room_state *file; // owned; NULL until there is a room
    uint64_t seen_ns;        // the wall clock at the last turn; 0 without rooms
    bool has_retired;        // the next process sets the schedules
};

static const struct stats_family families[] = {
    {"weir_waiting_room_requests_total", "Requests that a waiting room decided on, by result.",
     STATS_COUNTER, WAITING_RESULTS *ROOM_SLOTS, false},
};

static const char *const results[WAITING_RESULTS] = {
    ",result=\"passed\"", ",result=\"admitted\"", ",result=\"queued\"",
    ",result=\"waited\"", ",result=\"full\"",
};

static const char *room_name(const struct config *config, uint32_t index)
{
    return index < config->waiting_room_count ? config->waiting_rooms[index].name : NULL;
}

static enum error prepare(const struct service_context *context, char *errbuf)
{
    struct room_state **file = &((struct room_service *)context->state)->file;
    if (!context->shared || *file)
        return ERROR_NONE;
    *file = room_state_open(context->state_prefix);
    return *file ? ERROR_NONE
                 : error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY,
                                 "out of memory for the waiting rooms");
}

// Otherwise a room would admit nobody until the clock has made up for a step back.
static uint64_t follow_clock(const struct service_context *context, uint64_t monotonic_ns)
{
    struct room_service *service = context->state;
    const struct waiting_rooms *rooms = service->has_retired ? NULL : context->shared;
    uint64_t now_ns = rooms ? clock_realtime_ns() : 0;
    for (uint32_t i = 0; rooms && now_ns < service->seen_ns && i < rooms->count; i++)
        visitor_queue_rewind(&rooms->rooms[i].record->queue, service->seen_ns, now_ns);
    service->seen_ns = now_ns;
    return rooms ? monotonic_ns + CLOCK_CHECK_NS : UINT64_MAX;
}

static void commit(const struct service_context *context)
{
    struct room_service *service = context->state;
    waiting_rooms_bind(context->shared, service->file);
    follow_clock(context, 0);
}

static void retire(void *state)
{
    ((struct room_service *)state)->has_retired = true;
}

static void stop(void *state)
{
    room_state_close(((struct room_service *)state)->file);
}

static json_t *describe(const struct service_context *context, const struct waiting_room *room,
                        uint32_t slot)
{
    const struct config_rate *rate = &room->config->rate;
    const json_int_t waiting =
        (json_int_t)visitor_queue_length(&room->record->queue, clock_realtime_ns());
    const uint32_t first = slot * WAITING_RESULTS;
    char text[CONFIG_RATE_TEXT_SIZE];
    return json_pack("{s:s, s:s, s:I, s:I, s:o, s:o, s:o}", "name", room->config->name, "rate",
                     config_rate_format(rate, text), "waiting", waiting, "wait_s",
                     waiting * rate->period_s / rate->count, "queued",
                     service_count(context, first + WAITING_QUEUED), "admitted",
                     service_count(context, first + WAITING_ADMITTED), "full",
                     service_count(context, first + WAITING_FULL));
}

static void show(const struct service_context *context, const json_t *arguments,
                 struct ipc_reply *reply)
{
    const struct waiting_rooms *rooms = context->shared;
    json_t *items = json_array();
    for (uint32_t i = 0; rooms && i < rooms->count; i++)
        json_array_append_new(items, describe(context, &rooms->rooms[i], context->slots[i]));
    reply->result = json_pack("{s:o}", "waiting_rooms", items);
}

const struct filter_service waiting_room_service = {
    .state_size = sizeof(struct room_service),
    .state_files = (const char *const[]){".waiting-rooms", NULL},
    .metrics = {METRIC_FAMILIES(families), .object_label = "room", .parts = results,
                .part_count = WAITING_RESULTS, .object_name = room_name},
    .views = (const struct service_view[]){{"show.waiting-rooms", show, VIEW_NEEDS_A_PLANE, NULL},
                                           {.method = NULL}},
    .check = waiting_rooms_check,
    .prepare = prepare,
    .commit = commit,
    .turn = follow_clock,
    .retire = retire,
    .stop = stop,
};
