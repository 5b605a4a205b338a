// What another member of a cluster says: whatever is understood must come out the same when it is
// written again, and a replica that hears one thing after another must stay whole. What it agrees
// to does not matter: a member may not lie.
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "controlplane/cluster/message.h"
#include "controlplane/cluster/replica.h"

#define SELF      3u
#define MEMBERS   4u
#define BEGIN_MS  1000u
#define HEADER    4u // of each message in the input: who says it, when, and its size
#define VOTER     1u
#define ENTRY_MAX 128u

static uint64_t number;

static uint64_t keep_vote(void *context, uint64_t term, uint64_t vote)
{
    return ++number;
}

static uint64_t keep_entries(void *context, uint64_t first, const struct entry *entries,
                             size_t count)
{
    CHECK(first > 0 && count > 0);
    return ++number;
}

static uint64_t keep_snapshot(void *context, const struct snapshot *snapshot, uint64_t first)
{
    CHECK(first > 0 && first <= snapshot->index + 1);
    return ++number;
}

static void check_message(struct span bytes)
{
    static struct message message;
    struct span again;
    CHECK(message_parse(bytes, &message) == ERROR_NONE);
    CHECK(message_write(&message, &again) == ERROR_NONE);
    CHECK(again.size == bytes.size && memcmp(again.data, bytes.data, bytes.size) == 0);
    free((void *)(uintptr_t)again.data);
}

static void send_message(void *context, uint64_t to, const char *address, struct span message)
{
    check_message(message);
}

static void apply(void *context, uint64_t index, struct span command)
{
    CHECK(command.size > 0);
}

static bool is_saving;

static bool save(void *context)
{
    return is_saving = true;
}

static void restore(void *context, uint64_t index, struct span state)
{
}

static void changed(void *context)
{
}

static void readable(void *context, uint64_t token, enum error error)
{
}

static const struct replica_outside outside = {.vote = keep_vote,
                                               .append = keep_entries,
                                               .snapshot = keep_snapshot,
                                               .send = send_message,
                                               .apply = apply,
                                               .save = save,
                                               .restore = restore,
                                               .changed = changed,
                                               .readable = readable};

// Voters 1 to 3.
static const uint8_t membership[] = {1, 3, 0, 0, 0, 0, 0, 0, 0,             // form, members
                                     1, 0, 0, 0, 0, 0, 0, 0, 'a', 0, VOTER, // id, address, role
                                     2, 0, 0, 0, 0, 0, 0, 0, 'b', 0, VOTER, //
                                     3, 0, 0, 0, 0, 0, 0, 0, 'c', 0, VOTER, //
                                     0, 0, 0, 0, 0, 0};

static struct replica *create(void)
{
    static const struct replica_options options = {.id = SELF,
                                                   .address = "c",
                                                   .seed = 1,
                                                   .election_ms = 100,
                                                   .heartbeat_ms = 20,
                                                   .snapshot_entries = 5,
                                                   .snapshot_bytes = 1u << 20,
                                                   .trailing_bytes = ENTRY_MAX};
    const struct entry entry = {
        .term = 1, .kind = ENTRY_MEMBERSHIP, .data = span_of(membership, sizeof(membership))};
    const struct replica_past past = {.term = 1, .first = 1, .entries = &entry, .count = 1};
    struct replica *replica;
    CHECK(replica_create(&options, &past, &outside, NULL, &replica) == ERROR_NONE);
    replica_turn(replica, BEGIN_MS);
    return replica;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor cursor = cursor_of(span_of(data, size));
    uint64_t now_ms = BEGIN_MS;
    number = 0;
    is_saving = false;
    struct replica *replica = create();
    while (cursor_left(&cursor) >= HEADER) {
        uint8_t from = cursor_u8(&cursor), later_ms = cursor_u8(&cursor);
        uint16_t length = cursor_be16(&cursor);
        size_t left = cursor_left(&cursor);
        struct span bytes = span_of(cursor.at, length < left ? length : left);
        cursor_take(&cursor, bytes.size);
        now_ms += later_ms;
        if (replica_receive(replica, from % MEMBERS, bytes, now_ms) == ERROR_NONE)
            check_message(bytes);
        if (is_saving && (from & 0x40)) {
            is_saving = false;
            replica_saved(replica, span_of(calloc(1, 1), 1));
        }
        if (from & 0x80)
            replica_lasts(replica, number);
        if (from & 0x40)
            replica_turn(replica, now_ms);
    }
    replica_destroy(replica);
    return 0;
}
