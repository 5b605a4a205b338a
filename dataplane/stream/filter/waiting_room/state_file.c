#include "dataplane/stream/filter/waiting_room/state_file.h"

#include <stdio.h>

#include "base/hash/random.h"
#include "base/os/mapped_file.h"

#define STATE_MAGIC UINT64_C(0x316d6f6f72726577)
#define RECORDS     (2 * CONFIG_WAITING_ROOMS_MAX) // of the old and the new configuration

struct room_state {
    uint64_t magic;
    uint64_t uses;
    struct room_record records[RECORDS];
};

static const struct mapped_file file = {
    .suffix = "waiting-rooms",
    .size = sizeof(struct room_state),
    .magic = STATE_MAGIC,
    .damaged = "waiting rooms start empty: their file is damaged or not private",
    .unavailable = "waiting rooms are kept in memory only, so a crash empties them",
};

struct room_state *room_state_open(const char *socket_path)
{
    return mapped_file_open(&file, socket_path);
}

void room_state_close(struct room_state *state)
{
    mapped_file_close(&file, state);
}

// The name comes last, so that a crash leaves no record with a name and without a secret.
static void reset_record(struct room_record *record, const char *name)
{
    memset(record, 0, sizeof(*record));
    random_os_bytes(record->secret, sizeof(record->secret));
    random_os_bytes(&record->queue_id, sizeof(record->queue_id));
    record->queue_id |= 1;
    snprintf(record->name, sizeof(record->name), "%s", name);
}

struct room_record *room_state_find(struct room_state *state, const char *name)
{
    struct room_record *found = NULL, *oldest = state->records;
    for (uint32_t i = 0; !found && i < RECORDS; i++) {
        struct room_record *record = &state->records[i];
        if (strncmp(record->name, name, sizeof(record->name)) == 0)
            found = record;
        else if (record->last_use < oldest->last_use)
            oldest = record;
    }
    if (!found)
        reset_record(found = oldest, name);
    found->last_use = ++state->uses;
    return found;
}
