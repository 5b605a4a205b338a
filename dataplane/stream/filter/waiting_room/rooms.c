#include "dataplane/stream/filter/waiting_room/rooms.h"

#include <errno.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "base/os/file.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/filter/waiting_room/page.h"

#define PAGE_SIZE_MAX (64U << 10)

_Static_assert(PAGE_SIZE_MAX <= EXPANSIONS_SIZE, "a worker renders the page there");

static enum error load_page(struct waiting_room *room, char *errbuf)
{
    const char *path = room->config->page;
    size_t size;
    room->page_file = file_read(path, &size);
    if (!room->page_file)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "cannot read %s: %s", path,
                             strerror(errno));
    room->page = span_of(room->page_file, size);
    struct byte_writer longest = {.data = malloc(PAGE_SIZE_MAX), .capacity = PAGE_SIZE_MAX};
    if (!longest.data)
        return ERROR_NO_MEMORY;
    waiting_page_render(room->page, UINT64_MAX, UINT64_MAX / 2, &longest);
    free(longest.data);
    if (longest.failed || size == 0)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: the page is empty or larger than 64 KiB", path);
    return ERROR_NONE;
}

static enum error load_keys(struct waiting_room *room, char *errbuf)
{
    const char *path = room->config->key_file;
    enum error error = key_file_load(KEY_FORMAT_SIGNING, path, &room->keys, errbuf);
    if (!error && !key_file_last(room->keys))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "%s: no key; add a line with ID:SECRET", path);
    room->signer.keys = room->keys;
    return error;
}

// The caller calls room_fini() also after an error.
static enum error room_init(struct waiting_room *room, const struct config_waiting_room *config,
                            char *errbuf)
{
    struct config_rate rate = config->rate;
    uint32_t per_second = rate.count > rate.period_s ? rate.count / rate.period_s : 1;
    *room = (struct waiting_room){
        .config = config,
        .signer.room = span_of_string(config->name),
        .page = span_of_string(waiting_page_html),
        .interval_ns = ((rate.period_s * NANOSECONDS_PER_SECOND) + rate.count - 1) / rate.count,
        .burst = config->burst > 0 ? config->burst : per_second,
    };
    snprintf(room->cookie, sizeof(room->cookie), ROOM_COOKIE_PREFIX "%s", config->name);
    enum error error = config->page ? load_page(room, errbuf) : ERROR_NONE;
    return !error && config->key_file ? load_keys(room, errbuf) : error;
}

static void room_fini(struct waiting_room *room)
{
    if (room->keys)
        key_file_release(room->keys);
    free(room->page_file);
}

void waiting_rooms_check(const struct config *config, struct reader *reader)
{
    for (uint32_t i = 0; i < config->waiting_room_count; i++) {
        const struct config_waiting_room *settings = &config->waiting_rooms[i];
        if (settings->rate.count == 0) // the reader has reported it
            continue;
        struct waiting_room room;
        error_buffer message;
        if (room_init(&room, settings, message) == ERROR_INVALID)
            config_complain(reader, settings->name, settings, message, "correct the file");
        room_fini(&room);
    }
}

enum error waiting_rooms_create(const struct config *config, void **shared, char *errbuf)
{
    if (config->waiting_room_count == 0)
        return ERROR_NONE;
    struct waiting_rooms *rooms =
        calloc(1, sizeof(*rooms) + (config->waiting_room_count * sizeof(rooms->rooms[0])));
    *shared = rooms;
    enum error error = rooms ? ERROR_NONE : ERROR_NO_MEMORY;
    for (; !error && rooms->count < config->waiting_room_count; rooms->count++)
        error =
            room_init(&rooms->rooms[rooms->count], &config->waiting_rooms[rooms->count], errbuf);
    return error;
}

void waiting_rooms_destroy(void *shared)
{
    struct waiting_rooms *rooms = shared;
    for (uint32_t i = 0; i < rooms->count; i++)
        room_fini(&rooms->rooms[i]);
    free(rooms);
}

void waiting_rooms_bind(struct waiting_rooms *rooms, struct room_state *state)
{
    for (uint32_t i = 0; rooms && i < rooms->count; i++) {
        struct waiting_room *room = &rooms->rooms[i];
        room->record = room_state_find(state, room->config->name);
        room->signer.secret = span_of(room->record->secret, sizeof(room->record->secret));
        visitor_queue_set_rate(&room->record->queue, room->interval_ns, clock_realtime_ns());
    }
}
