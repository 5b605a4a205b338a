// A journal's files with any bytes changed: reading them ends with what they hold, or with a
// reason. The input is a list of changes to small files that are made once: a byte of block, 2 of
// place and length, then as many bytes. Frames get right checksums again if the input's first byte
// says so.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash/crc32c.h"
#include "controlplane/cluster/journal_priv.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/controlplane/cluster/lossy_disk.h"

#define CHANGES_MAX 64u
#define INDEXES     12u

static struct lossy_disk disk;
static uint8_t *images[JOURNAL_FILES], *changed[JOURNAL_FILES];

static void lasts(void *context, uint64_t number)
{
}

static void fails(void *context, enum error error, const char *why)
{
    CHECK(!error);
}

static void settle(struct journal *journal)
{
    do
        journal_submit(journal);
    while (lossy_disk_step(&disk));
}

// Both files have a volume of several frames, one of which has several blocks.
static void make_images(void)
{
    const struct journal_options options = {.growth_max = 1u << 20, .lasts = lasts, .fails = fails};
    static const uint8_t data[5000];
    struct journal_contents contents;
    struct journal *journal;
    char why[ERRBUF_SIZE];
    lossy_disk_init(&disk, 1);
    CHECK(!journal_open(&disk.disk, &options, &journal, &contents, why));
    for (uint64_t i = 1; i <= INDEXES; i++) {
        const struct entry entry = {
            .term = 1, .kind = ENTRY_COMMAND, .data = span_of(data, i % 4 ? i : sizeof(data))};
        journal_append(journal, i, &entry, 1);
        settle(journal);
        const struct snapshot snapshot = {.index = i, .term = 1, .state = span_of("state", 5)};
        if (i == INDEXES / 2)
            journal_snapshot(journal, &snapshot, i - 1);
    }
    journal_close(journal);
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        CHECK(disk.files[i].size > 4 * JOURNAL_BLOCK);
        images[i] = disk.files[i].bytes;
        changed[i] = malloc(disk.files[i].size);
        CHECK(changed[i]);
    }
}

// Frames follow each other from the file's beginning.
static void repair(uint8_t *file, size_t size)
{
    uint32_t before = 0;
    for (size_t at = 0; at + JOURNAL_HEADER_SIZE <= size;) {
        uint8_t *header = file + at;
        uint32_t payload_size = load_be32(header + 60);
        if (memcmp(header, images[0], 8) != 0 || payload_size > size - at - JOURNAL_HEADER_SIZE)
            return;
        store_be32(header + 56, before);
        store_be32(header + 64, crc32c(0, span_of(header + JOURNAL_HEADER_SIZE, payload_size)));
        before = crc32c(0, span_of(header, 68));
        store_be32(header + 68, before);
        at += journal_round_up(JOURNAL_HEADER_SIZE + payload_size);
    }
}

static void change(struct cursor *cursor)
{
    uint32_t block = cursor_u8(cursor), place = cursor_be16(cursor), file = block / 128;
    size_t size = 1 + place % 16, blocks = disk.files[file].size / JOURNAL_BLOCK;
    size_t at = block % 128 % blocks * JOURNAL_BLOCK + place / 16;
    const uint8_t *bytes = cursor_take(cursor, size);
    if (bytes && size <= disk.files[file].size - at)
        memcpy(changed[file] + at, bytes, size);
}

static void check_contents(const struct journal_volume *volume,
                           const struct journal_contents *contents)
{
    const struct span file = span_of(changed[volume->file], disk.files[volume->file].size);
    CHECK(volume->frames >= 2 && volume->end <= file.size && volume->begun < volume->end);
    CHECK(contents->first > 0 && contents->first <= contents->snapshot.index + 1);
    CHECK(volume->missing == contents->first + contents->count);
    for (size_t i = 0; i < contents->count; i++) {
        struct span data = contents->entries[i].data;
        CHECK(data.data >= file.data && data.size <= file.size &&
              data.data + data.size <= file.data + file.size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor cursor = cursor_of(span_of(data, size));
    struct span files[JOURNAL_FILES];
    struct journal_volume volume;
    struct journal_contents contents;
    char why[ERRBUF_SIZE] = "";
    bool torn;
    if (!images[0])
        make_images();
    for (uint32_t i = 0; i < JOURNAL_FILES; i++) {
        files[i] = span_of(changed[i], disk.files[i].size);
        memcpy(changed[i], images[i], files[i].size);
    }
    bool repairs = cursor_u8(&cursor) & 1;
    for (uint32_t i = 0; i < CHANGES_MAX && cursor_left(&cursor) > 0 && cursor_ok(&cursor); i++)
        change(&cursor);
    for (uint32_t i = 0; i < JOURNAL_FILES && repairs; i++)
        repair(changed[i], files[i].size);
    enum error error = journal_read(files, &volume, &contents, &torn, why);
    CHECK((error && error != ERROR_EMPTY) == (why[0] != 0));
    if (error)
        return 0;
    check_contents(&volume, &contents);
    free(contents.entries);
    return 0;
}
