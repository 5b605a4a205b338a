// Applies a route's `waiting-room`. A visitor's cookie is a place in the queue or an admission.
// A second filter runs after `header_edits`, so that no configured header can make a visitor's page
// or cookie cacheable.
//
// Times are those of the wall clock, because other nodes read the cookie too.
#include <inttypes.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/filter/waiting_room/page.h"
#include "dataplane/stream/filter/waiting_room/rooms.h"
#include "dataplane/stream/http/slice.h"
#include "dataplane/stream/observe/ledger.h"

#define REFRESH_MAX_S   20U // below the shortest `admit-for`, so that no visitor misses a turn
#define COOKIE_SIZE_MAX (sizeof(((struct waiting_room *)0)->cookie) + TICKET_SIZE_MAX + 80)
#define SECONDS_SIZE    4U

struct room_visit {
    struct filter_mark mark;
    const struct waiting_room *room;
    struct ticket ticket;
    uint64_t now_ns;
    enum waiting_result result;
    bool sets_cookie;
    bool is_browser;
    struct filter_reply *reply; // owned; only a visitor who waits has one
};

static const struct room_visit *visit_at(struct filter_mark *mark)
{
    return filter_mark_find(mark, &filter_waiting_room);
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->waiting_room != CONFIG_NONE;
}

static uint64_t divide_up(uint64_t dividend, uint64_t divisor)
{
    return (dividend + divisor - 1) / divisor;
}

static uint64_t wait_ns_of(const struct room_visit *visit)
{
    return elapsed_ns(visit->now_ns, visit->ticket.place.turn_ns);
}

// Returns false if the visitor has no valid cookie. A place in another queue, such as that of
// another node, keeps the turn that its cookie names.
static bool read_cookie(const struct http_stream *stream, struct room_visit *visit)
{
    const struct waiting_room *room = visit->room;
    struct queue_place *place = &visit->ticket.place;
    struct span text;
    if (!http_cookie(&stream->request, span_of_string(room->cookie), &text) ||
        !ticket_read(&room->signer, text, &visit->ticket))
        return false;
    if (visit->ticket.queue_id == room->record->queue_id) {
        uint64_t turn_ns = visitor_queue_turn_ns(&room->record->queue, *place);
        visit->sets_cookie = turn_ns != place->turn_ns;
        place->turn_ns = turn_ns;
    }
    return visit->now_ns < place->turn_ns + room->config->admission_ns;
}

static uint64_t receipt_of(const struct waiting_room *room)
{
    return room->record->queue_id;
}

static enum waiting_result decide(const struct http_stream *stream, struct room_visit *visit)
{
    const struct waiting_room *room = visit->room;
    bool is_new = !read_cookie(stream, visit);
    if (is_new && receipts_have(stream->receipts, receipt_of(room))) {
        visit->ticket =
            (struct ticket){.queue_id = room->record->queue_id, .place.turn_ns = visit->now_ns};
    } else if (is_new) {
        visit->ticket.queue_id = room->record->queue_id;
        visit->sets_cookie =
            visitor_queue_join(&room->record->queue, room->burst, room->config->max_wait_ns,
                               visit->now_ns, &visit->ticket.place);
        if (!visit->sets_cookie)
            return WAITING_FULL;
    }
    if (visit->ticket.queue_id == TICKET_ADMITTED)
        return WAITING_PASSED;
    if (wait_ns_of(visit) > 0)
        return is_new ? WAITING_QUEUED : WAITING_WAITED;
    visit->ticket.queue_id = TICKET_ADMITTED;
    visit->sets_cookie = true;
    return WAITING_ADMITTED;
}

static enum filter_verdict send_page(struct http_stream *stream, struct room_visit *visit)
{
    const struct http_field *accept =
        http_find_name(&stream->request, span_of_string("accept"), NULL);
    visit->is_browser = accept && span_has_text(http_value(&stream->request, accept), "text/html");
    struct byte_writer out = {.data = stream->env->expansions, .capacity = EXPANSIONS_SIZE};
    waiting_page_render(visit->is_browser ? visit->room->page : span_of_string(waiting_page_json),
                        divide_up(wait_ns_of(visit), visit->room->interval_ns),
                        divide_up(wait_ns_of(visit), NANOSECONDS_PER_SECOND), &out);
    CHECK(!out.failed);
    struct buffers *buffers = transport_buffers(stream->env->transport);
    struct filter_reply *reply = visit->reply = buffers_allocate(buffers, sizeof(*reply));
    if (!reply)
        return filter_respond(stream, REFUSAL_NO_MEMORY);
    http_message_init(&reply->message, NULL, 0);
    reply->message.status = refusal_status(REFUSAL_WAITING_ROOM);
    reply->body = (struct piece){.buffer = NULL};
    uint8_t *body = piece_create(buffers, (uint32_t)out.size, &reply->body);
    if (!body)
        return filter_respond(stream, REFUSAL_NO_MEMORY);
    memcpy(body, out.data, out.size);
    return filter_reply(stream, REFUSAL_WAITING_ROOM, reply);
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    const struct filter_env *env = stream->env;
    const struct waiting_rooms *rooms = env->shared[FILTER_INDEX_waiting_room];
    const struct waiting_room *room = &rooms->rooms[stream->route->waiting_room];
    // A fragment can neither wait nor set a cookie. The route of its page decides.
    if (stream->is_fragment)
        return FILTER_CONTINUE;
    // A rerouted request takes one place in each room. Only a full room can have refused it, and
    // it is then on its way to an error page.
    for (const struct room_visit *seen = visit_at(stream->marks); seen;
         seen = visit_at(seen->mark.earlier)) {
        if (seen->room == room)
            return seen->result == WAITING_FULL ? filter_respond(stream, REFUSAL_ROOM_FULL)
                                                : FILTER_CONTINUE;
    }
    struct room_visit *visit = state;
    visit->room = room;
    visit->now_ns = clock_realtime_ns();
    visit->result = decide(stream, visit);
    filter_mark_add(stream, &filter_waiting_room, &visit->mark);
    const uint32_t *slots = env->placement->slots[LEDGER_KIND_OF_SET(FILTER_INDEX_waiting_room)];
    uint64_t(*counts)[WAITING_RESULTS] = env->counters->sets[FILTER_INDEX_waiting_room][0];
    stats_add(&counts[slots[stream->route->waiting_room]][visit->result], 1);
    if (visit->result == WAITING_PASSED || visit->result == WAITING_ADMITTED)
        return FILTER_CONTINUE;
    return visit->result == WAITING_FULL ? filter_respond(stream, REFUSAL_ROOM_FULL)
                                         : send_page(stream, visit);
}

// The visitor has no cookie yet, and must not take a second place.
static void issue_receipts(const struct http_stream *stream, const void *state,
                           struct receipts *receipts)
{
    const struct room_visit *visit = state;
    if (visit->room && visit->result == WAITING_ADMITTED)
        receipts_add(receipts, receipt_of(visit->room));
}

static void done(struct http_stream *stream, void *state)
{
    struct filter_reply *reply = ((struct room_visit *)state)->reply;
    if (!reply)
        return;
    struct buffers *buffers = transport_buffers(stream->env->transport);
    piece_drop(buffers, &reply->body);
    buffers_free(buffers, reply, sizeof(*reply));
}

static void add_cookie(const struct http_stream *stream, const struct room_visit *visit,
                       struct header_edits *edits)
{
    struct byte_writer out = {.data = (uint8_t *)header_edits_reserve(edits, COOKIE_SIZE_MAX),
                              .capacity = COOKIE_SIZE_MAX};
    bytes_put_string(&out, visit->room->cookie);
    bytes_put_u8(&out, '=');
    ticket_write(&visit->room->signer, &visit->ticket, &out);
    uint64_t end_ns = visit->ticket.place.turn_ns + visit->room->config->admission_ns;
    char attributes[80];
    snprintf(attributes, sizeof(attributes),
             "; Max-Age=%" PRIu64 "; Path=/; HttpOnly; SameSite=Lax%s",
             divide_up(end_ns - visit->now_ns, NANOSECONDS_PER_SECOND),
             http_stream_is_https(stream) ? "; Secure" : "");
    bytes_put_string(&out, attributes);
    CHECK(!out.failed);
    header_edits_add(edits, HTTP_ADD, "Set-Cookie", span_of(out.data, out.size));
}

// An empty value removes the header.
static void override_header(struct header_edits *edits, const char *name, const char *value)
{
    header_edits_drop(edits, edits->count, name);
    header_edits_add(edits, value[0] ? HTTP_SET : HTTP_REMOVE, name, span_of_string(value));
}

static void add_retry_headers(const struct room_visit *visit, struct header_edits *edits)
{
    uint64_t wait_s = divide_up(wait_ns_of(visit), NANOSECONDS_PER_SECOND);
    char *seconds = header_edits_reserve(edits, SECONDS_SIZE);
    snprintf(seconds, SECONDS_SIZE, "%u",
             wait_s < REFRESH_MAX_S ? (uint32_t)wait_s : REFRESH_MAX_S);
    override_header(edits, "Retry-After", seconds);
    if (visit->is_browser)
        override_header(edits, "Refresh", seconds);
}

static void forbid_caching(struct header_edits *edits)
{
    override_header(edits, "Cache-Control", "no-store");
    override_header(edits, "CDN-Cache-Control", ""); // RFC 9213: it would take precedence
    override_header(edits, "Surrogate-Control", "");
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct room_visit *visit = state;
    if (visit->result == WAITING_PASSED) // or the request has not reached this filter
        return;
    if (visit->sets_cookie)
        add_cookie(stream, visit, edits);
    if (visit->result != WAITING_ADMITTED)
        add_retry_headers(visit, edits);
    if (visit->reply && stream->reply == visit->reply && !stream->grpc)
        override_header(edits, "Content-Type",
                        visit->is_browser ? "text/html; charset=utf-8" : "application/json");
    forbid_caching(edits);
}

const struct filter filter_waiting_room = {
    .service = &waiting_room_service,
    .guard = CONFIG_GUARD_WAITING_ROOM,
    .state_size = sizeof(struct room_visit),
    .outlasts_route = true,
    .create_shared = waiting_rooms_create,
    .destroy_shared = waiting_rooms_destroy,
    .wants_route = wants_route,
    .request_headers = request_headers,
    .response_headers = response_headers,
    .issue_receipts = issue_receipts,
    .release_config = filter_needs_no_config,
    .done = done,
};

// A request may be rerouted from a route with a room to any other.
static bool guard_wants_route(const struct config *config, const struct config_http_route *route)
{
    return config->waiting_room_count > 0 && route->response_edit_count > 0;
}

static bool guard_wants_listener(const struct config *config,
                                 const struct config_listener *listener)
{
    return config->waiting_room_count > 0 && listener->response_edit_count > 0;
}

static void guard_response_headers(struct http_stream *stream, void *state,
                                   const struct http_message *response, struct header_edits *edits)
{
    const struct room_visit *visit = visit_at(stream->marks);
    while (visit && visit->result == WAITING_PASSED)
        visit = visit_at(visit->mark.earlier);
    if (visit)
        forbid_caching(edits);
}

const struct filter filter_waiting_headers = {
    .wants_listener = guard_wants_listener,
    .wants_route = guard_wants_route,
    .response_headers = guard_response_headers,
};
