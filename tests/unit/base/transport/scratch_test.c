#include "base/transport/memory/scratch.h"

#include <string.h>

#include "tests/test.h"

struct fixture {
    struct ring *ring;
    struct scratch scratch;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    char why[RING_WHY_SIZE];
    fixture = (struct fixture){.ring = NULL};
    if (ring_create(&(struct ring_options){.submissions = 8, .completions = 16}, &fixture.ring,
                    why) ||
        buffers_create(fixture.ring, 4U << 20, &fixture.scratch.buffers))
        return 1;
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    scratch_fini(&fixture->scratch);
    assert_int_equal(buffers_usage(fixture->scratch.buffers)->used_bytes, 0);
    ring_destroy(fixture->ring);
    buffers_destroy(fixture->scratch.buffers);
    return 0;
}

static struct piece written(struct scratch *scratch, const char *text)
{
    uint32_t room, size = (uint32_t)strlen(text);
    memcpy(scratch_reserve(scratch, size, &room), text, size);
    return scratch_take(scratch, size);
}

static struct piece received(struct scratch *scratch, const char *text, uint32_t size)
{
    struct buffer *buffer = buffer_take(scratch->buffers, BUFFER_LARGE);
    strcpy((char *)buffer->data + 10, text);
    return (struct piece){.buffer = buffer, .at = 10, .size = size};
}

static void short_pieces_become_one(void **state)
{
    struct fixture *fixture = *state;
    struct scratch *scratch = &fixture->scratch;
    struct piece pieces[] = {written(scratch, "head "), received(scratch, "content", 7),
                             written(scratch, " end")};
    assert_int_equal(scratch_join(scratch, pieces, 3), 1);
    assert_int_equal(pieces[0].size, 16);
    assert_memory_equal(piece_span(&pieces[0]).data, "head content end", 16);
    buffer_release(scratch->buffers, pieces[0].buffer);
}

static void long_ones_are_not_copied(void **state)
{
    struct fixture *fixture = *state;
    struct scratch *scratch = &fixture->scratch;
    struct piece pieces[] = {written(scratch, "head"), received(scratch, "content", 60000)};
    assert_int_equal(scratch_join(scratch, pieces, 2), 2);
    assert_int_equal(pieces[1].size, 60000);
    for (uint32_t i = 0; i < 2; i++)
        buffer_release(scratch->buffers, pieces[i].buffer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(short_pieces_become_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_ones_are_not_copied, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
