// What two files say after a crash. Nothing but reading: bytes in, state out.
//
// A frame is begun when the one before it lasts, so a header proves that all frames before it were
// there. A volume has taken over when its second frame lasts: until then the one before it in the
// other file is the latest, and has all that was promised.
#include <inttypes.h>
#include <stdlib.h>

#include "controlplane/cluster/journal_priv.h"

#define ENTRIES_MIN 64u
#define REJOIN      "Remove this node from the cluster, delete its state directory and join again"

struct found {
    struct journal_volume volume;
    uint64_t proven; // frames of it that lasted once
};

// Looks at every block, since what is broken does not tell where the next frame is. Blocks may hold
// what clients made up: they do not know the name. (0: nor do we, and whatever is found is broken.)
static void look_through(struct span file, uint32_t number, uint64_t name, struct found *found)
{
    for (size_t at = 0; at < file.size; at += JOURNAL_BLOCK) {
        struct journal_frame frame;
        struct span payload;
        if (!journal_frame_read(file, at, &frame, &payload) || (name != 0 && frame.name != name) ||
            frame.volume < found->volume.number)
            continue;
        uint64_t proven = frame.number + journal_frame_is_whole(&frame, payload);
        if (proven < 2 || (frame.volume == found->volume.number && proven <= found->proven))
            continue;
        *found = (struct found){
            .volume = {.number = frame.volume, .name = name, .file = number},
            .proven = proven,
        };
    }
}

static enum error add_entry(struct journal_contents *contents, size_t *room,
                            const struct entry *entry)
{
    if (entry->kind < ENTRY_COMMAND || entry->kind > ENTRY_MEMBERSHIP)
        return ERROR_INVALID;
    if (contents->count == *room) {
        size_t more = *room ? 2 * *room : ENTRIES_MIN;
        struct entry *entries = realloc(contents->entries, more * sizeof(*entries));
        if (!entries)
            return ERROR_NO_MEMORY;
        contents->entries = entries;
        *room = more;
    }
    contents->entries[contents->count++] = *entry;
    return ERROR_NONE;
}

// Does to `contents` what the frame says.
static enum error apply(const struct journal_frame *frame, struct span payload,
                        struct journal_contents *contents, size_t *room)
{
    struct cursor cursor = cursor_of(payload);
    if (frame->number == 0) {
        journal_snapshot_read(&cursor, &contents->snapshot);
        contents->first = frame->first;
        if (contents->snapshot.index > JOURNAL_INDEX_MAX || frame->first == 0 ||
            frame->first > contents->snapshot.index + 1)
            return ERROR_INVALID;
    }
    if (frame->first < contents->first || frame->first - contents->first > contents->count)
        return ERROR_INVALID;
    contents->term = frame->term;
    contents->vote = frame->vote;
    contents->count = (size_t)(frame->first - contents->first);
    while (cursor_ok(&cursor) && cursor_left(&cursor) > 0) {
        struct entry entry;
        journal_entry_read(&cursor, &entry);
        enum error error = cursor_ok(&cursor) ? add_entry(contents, room, &entry) : ERROR_INVALID;
        if (error)
            return error;
    }
    return cursor_ok(&cursor) ? ERROR_NONE : ERROR_INVALID;
}

// Goes on until a frame is missing or broken.
static enum error walk(struct span file, struct journal_volume *volume,
                       struct journal_contents *contents)
{
    struct journal_frame frame;
    struct span payload;
    size_t room = 0;
    while (journal_frame_read(file, volume->end, &frame, &payload) && frame.name == volume->name &&
           frame.volume == volume->number && frame.number == volume->frames &&
           frame.before == volume->sum && journal_frame_is_whole(&frame, payload)) {
        enum error error = apply(&frame, payload, contents, &room);
        if (error)
            return error;
        volume->frames++;
        volume->sum = frame.sum;
        volume->end += journal_round_up(JOURNAL_HEADER_SIZE + frame.size);
        if (frame.number == 0)
            volume->begun = volume->end;
    }
    return ERROR_NONE;
}

static enum error explain(enum error error, const struct found *found, char *why)
{
    const struct journal_volume *volume = &found->volume;
    if (error == ERROR_NO_MEMORY)
        return error_explain(why, ERRBUF_SIZE, error, "not enough memory to load the journal");
    return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                         "journal-%" PRIu32 " is corrupt at byte %" PRIu64 " (frame %" PRIu64
                         " of %" PRIu64 " durable frames): acknowledged data is lost. " REJOIN,
                         volume->file, volume->end, volume->frames, found->proven);
}

// Whether the frame behind the last whole one was begun.
static bool ends_torn(struct span file, const struct journal_volume *volume)
{
    struct journal_frame frame;
    struct span payload;
    return journal_frame_read(file, volume->end, &frame, &payload) && frame.name == volume->name &&
           frame.volume == volume->number;
}

// What both files begin with says whose they are; 0: nothing does.
static enum error find_name(const struct span files[JOURNAL_FILES], uint64_t *name, char *why)
{
    struct journal_frame frame;
    struct span payload;
    *name = 0;
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        if (!journal_frame_read(files[i], 0, &frame, &payload))
            continue;
        if (*name != 0 && *name != frame.name)
            return error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                                 "journal-0 and journal-1 belong to different journals: restore a "
                                 "matching pair. If there is none: " REJOIN);
        *name = frame.name;
    }
    return ERROR_NONE;
}

// A file that was never written begins with zeros; so does one of whose first frame the first
// sector did not arrive.
static enum error check_empty(const struct span files[JOURNAL_FILES], char *why)
{
    struct journal_frame frame;
    struct span payload;
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        struct cursor cursor = cursor_of(files[i]);
        if (cursor_be64(&cursor) != 0 && !journal_frame_read(files[i], 0, &frame, &payload))
            return error_explain(why, ERRBUF_SIZE, ERROR_UNSUPPORTED,
                                 "journal-%" PRIu32
                                 " has an unknown header: start the version of Weir that wrote it. "
                                 "If this version wrote it, it is corrupt: " REJOIN,
                                 i);
    }
    return ERROR_EMPTY;
}

enum error journal_read(const struct span files[JOURNAL_FILES], struct journal_volume *volume,
                        struct journal_contents *contents, bool *torn, char *why)
{
    struct found found = {.proven = 0};
    struct journal_contents read = {.first = 0};
    uint64_t name;
    enum error error = find_name(files, &name, why);
    if (error)
        return error;
    for (uint32_t i = 0; i < JOURNAL_FILES; i++)
        look_through(files[i], i, name, &found);
    if (found.proven == 0)
        return check_empty(files, why);
    error = walk(files[found.volume.file], &found.volume, &read);
    if (error || found.volume.frames < found.proven) {
        free(read.entries);
        return explain(error, &found, why);
    }
    found.volume.missing = read.first + read.count;
    *volume = found.volume;
    *contents = read;
    *torn = ends_torn(files[found.volume.file], &found.volume);
    return ERROR_NONE;
}
