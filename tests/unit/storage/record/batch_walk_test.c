#include "storage/record/batch_walk.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash/crc32c.h"
#include "tests/test.h"

#define IMAGE_SIZE      (16 * BATCH_BLOCK_SIZE)
#define LARGEST_OF_ROWS 20000u

// A disk's image from words: a number is a batch of so many bytes, whose base offset is how many
// came before it; "|" fills up to the next block. The others change the last batch: "c" rots a byte
// of its records, "l" its length, to one that is too large, "m" its magic; "n" puts a batch into
// its value; "t" leaves zeros of its second half, as a write does that was torn.
struct image {
    uint8_t *bytes;
    size_t size, last; // where the last batch begins
    int64_t count;
};

// Its records are no records: the walk does not look at them.
static void write_batch(uint8_t *bytes, size_t size, int64_t base_offset)
{
    batch_stamp(bytes, base_offset, 0);
    store_be32(bytes + 8, (uint32_t)size - 12);
    bytes[16] = 2;
    store_be32(bytes + 17, crc32c(0, span_of(bytes + 21, size - 21)));
}

static void add_batch(struct image *image, size_t size)
{
    uint8_t *bytes = image->bytes + image->size;
    memset(bytes, 'v', size);
    write_batch(bytes, size, image->count++);
    image->last = image->size;
    image->size += size;
}

// Within the last one, as a producer may send it.
static void nest_batch(const struct image *image)
{
    size_t block = (image->last / BATCH_BLOCK_SIZE + 1) * BATCH_BLOCK_SIZE;
    write_batch(image->bytes + block, 100, 999);
    write_batch(image->bytes + image->last, image->size - image->last, image->count - 1);
}

static void change(struct image *image, char what)
{
    uint8_t *last = image->bytes + image->last;
    size_t half = (image->size - image->last) / 2;
    if (what == '|')
        image->size = (image->size + BATCH_BLOCK_SIZE - 1) / BATCH_BLOCK_SIZE * BATCH_BLOCK_SIZE;
    else if (what == 'c')
        last[70] ^= 4;
    else if (what == 'n')
        nest_batch(image);
    else if (what == 'l')
        last[8] ^= 4;
    else if (what == 'm')
        last[16] ^= 4;
    else if (what == 't')
        memset(last + half, 0, half + 1);
}

static struct image image_of(const char *words)
{
    struct image image = {.bytes = calloc(1, IMAGE_SIZE)};
    assert_non_null(image.bytes);
    while (*words) {
        if (isdigit(*words))
            add_batch(&image, strtoul(words, (char **)(uintptr_t)&words, 10));
        else
            change(&image, *words++);
        while (*words == ' ')
            words++;
    }
    return image;
}

// What a walk finds: batches by their base offset, rot as "!from-to", "cut@at".
static void walk_text(struct batch_walk *walk, char *text, size_t size)
{
    size_t at = 0;
    text[0] = 0;
    for (;;) {
        enum batch_walk_step step = batch_walk_next(walk);
        if (step == BATCH_WALK_END)
            return;
        if (step == BATCH_WALK_FOUND)
            at += (size_t)snprintf(text + at, size - at, " %d", (int)walk->batch.base_offset);
        if (step == BATCH_WALK_ROT)
            at += (size_t)snprintf(text + at, size - at, " !%zu-%zu",
                                   (size_t)(walk->rot.data - walk->range.data), walk->at);
        if (step == BATCH_WALK_CUT) {
            snprintf(text + at, size - at, " cut@%zu", walk->at);
            return;
        }
    }
}

static void what_lies_on_the_disk_is_found(void **state)
{
    static const struct {
        const char *image, *found;
    } rows[] = {
        {"", ""},
        {"100 200 300", " 0 1 2"},
        {"100 | 200 | | 300 |", " 0 1 2"},
        {"4096 | 4096", " 0 1"},
        {"9000 100 | 100", " 0 1 2"},
        // A batch begins in the last bytes of a block, with the zeros of a small base offset.
        {"4095 100 |", " 0 1"},
        {"4090 100 |", " 0 1"},
        {"4085 100 |", " 0 1"},
        {"4084 100 |", " 0 1"},
        {"4085 | 100 |", " 0 1"},
        {"4095 | 100 |", " 0 1"},
        // Rotten records: the next batch is found wherever it lies.
        {"100 c 200 300", " !0-100 1 2"},
        {"100 200 c 300 |", " 0 !100-300 2"},
        {"100 200 c | 300 |", " 0 !100-4096 2"},
        {"100 9000 c | 300 |", " 0 !100-12288 2"},
        {"100 200 c 4085 100", " 0 !100-300 2 3"},
        {"100 200 c", " 0 !100-300"},
        {"4000 85 c 100 |", " 0 !4000-4085 2"}, // it, too, begins with zeros
        {"100 c 200 c 300 c 400", " !0-600 3"},
        {"100 c | 200 c 300", " !0-4296 2"},
        // A value may hold what looks like a batch, at a block.
        {"100 9000 n 300", " 0 1 2"},
        {"100 9000 n c 300", " 0 !100-9100 2"},
        {"100 9000 n c | 300", " 0 !100-12288 2"},
        {"100 9000 n c | |", " 0 !100-12288"},
        // A rotten length or magic: only a block's beginning is sure.
        {"100 200 l 300 | 400", " 0 !100-4096 3"},
        {"100 200 m 300 | 400", " 0 !100-4096 3"},
        {"100 9000 l 300 | 400", " 0 !100-12288 3"},
        {"100 200 l 300", " 0 !100-600"},
        // A torn write at the end, and one that was written over by what came later.
        {"100 | 9000 t", " 0 !4096-13096"},
        {"100 | 9000 t | 200", " 0 !4096-16384 2"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct image image = image_of(rows[i].image);
        struct batch_walk walk = {.range = span_of(image.bytes, image.size),
                                  .batch_size_max = LARGEST_OF_ROWS};
        char text[200];
        walk_text(&walk, text, sizeof(text));
        if (strcmp(text, rows[i].found) != 0)
            fail_msg("\"%s\": \"%s\", not \"%s\"", rows[i].image, text, rows[i].found);
        free(image.bytes);
    }
}

// What a reader does that has memory for so many blocks: the batches that it finds.
static void walk_in_ranges(const struct image *image, size_t blocks, uint32_t largest, char *text,
                           size_t size)
{
    size_t from = 0, at = 0, written = 0;
    text[0] = 0;
    while (from + at < image->size) {
        size_t left = image->size - from, taken = blocks * BATCH_BLOCK_SIZE;
        struct batch_walk walk = {.range =
                                      span_of(image->bytes + from, taken < left ? taken : left),
                                  .at = at,
                                  .batch_size_max = largest,
                                  .more = taken < left};
        enum batch_walk_step step;
        while ((step = batch_walk_next(&walk)) == BATCH_WALK_FOUND || step == BATCH_WALK_ROT)
            if (step == BATCH_WALK_FOUND)
                written += (size_t)snprintf(text + written, size - written, " %d",
                                            (int)walk.batch.base_offset);
        assert_true(from + walk.at > from + at); // it gets on
        from += walk.at / BATCH_BLOCK_SIZE * BATCH_BLOCK_SIZE;
        at = walk.at % BATCH_BLOCK_SIZE;
    }
}

static void a_range_may_end_anywhere(void **state)
{
    static const struct {
        const char *image, *found;
    } rows[] = {
        {"100 4000 | 9000 300 4085 | 90 5000 70 | 3000 4096 900 |", " 0 1 2 3 4 5 6 7 8 9 10"},
        {"100 4000 | 9000 c 300 4085 | 90 5000 l 70 | 3000 4096 c 900", " 0 1 3 4 5 8 10"},
        {"4095 4096 4096 4096 4085 100 8300 100 | 9000 9000", " 0 1 2 3 4 5 6 7 8 9"},
        {"9000 c | 9000 | 9000 c | 9000", " 1 3"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct image image = image_of(rows[i].image);
        for (size_t blocks = 5; blocks < 17; blocks++) {
            char text[200];
            walk_in_ranges(&image, blocks, 9000, text, sizeof(text));
            assert_string_equal(text, rows[i].found);
        }
        free(image.bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_lies_on_the_disk_is_found),
        cmocka_unit_test(a_range_may_end_anywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
