#include "base/transport/accept/descriptor_queue.h"

#include <errno.h>

#include "base/transport/accept/room.h"
#include "base/transport/transport.h"
#include "tests/test.h"

static struct transport *transport;
static struct descriptor_account others; // stands for the other workers
static struct connection *opened;

static int set_up(void **unused)
{
    const struct transport_options options = {.connections = 16, .memory_bytes = 4U << 20};
    char why[RING_WHY_SIZE];
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    descriptor_account_init(&others);
    opened = NULL;
    return 0;
}

static int tear_down(void **unused)
{
    descriptor_account_fini(&others);
    transport_destroy(transport);
    return 0;
}

static void take_all_room(void)
{
    descriptor_account_set(&others, descriptors_budget(), 0);
}

static void expect_no_socket(void)
{
    assert_null(transport_open_local(transport));
    assert_int_equal(errno, EMFILE);
}

static void open_after_the_others(struct descriptor_waiter *waiter)
{
    take_all_room();
    opened = transport_open_local(transport);
}

static void work_that_passed_gets_one_descriptor_although_the_room_has_gone(void **unused)
{
    struct descriptor_waiter waiter = {0};
    assert_false(transport_await_descriptor(transport, &waiter));
    open_after_the_others(&waiter);
    assert_non_null(opened);
    expect_no_socket();
}

static void so_does_work_that_has_waited(void **unused)
{
    struct descriptor_waiter waiter = {.resume = open_after_the_others};
    take_all_room();
    assert_true(transport_await_descriptor(transport, &waiter));
    expect_no_socket();
    descriptor_account_set(&others, 0, 0);
    transport_turn(transport, 0);
    assert_non_null(opened);
    expect_no_socket();
}

static void so_does_work_that_passes_the_queue_of_a_greedy_client(void **unused)
{
    struct descriptor_waiter earlier = {0}, waiter = {0};
    take_all_room();
    assert_true(transport_await_descriptor(transport, &earlier));
    descriptor_account_set(&others, 0, 0);
    transport_set_greedy(transport, RESOURCE_DESCRIPTORS, 100);
    assert_false(transport_await_descriptor(transport, &waiter));
    open_after_the_others(&waiter);
    assert_non_null(opened);
    expect_no_socket();
    transport_cancel_waiter(transport, &earlier);
}

static void an_unused_grant_ends_with_its_turn(void **unused)
{
    struct descriptor_waiter waiter = {0};
    assert_false(transport_await_descriptor(transport, &waiter));
    take_all_room();
    transport_turn(transport, 0);
    expect_no_socket();
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(work_that_passed_gets_one_descriptor_although_the_room_has_gone),
        TEST(so_does_work_that_has_waited),
        TEST(so_does_work_that_passes_the_queue_of_a_greedy_client),
        TEST(an_unused_grant_ends_with_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
