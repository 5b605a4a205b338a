#include "base/containers/datagram_link.h"

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>

#include "base/hash/random.h"
#include "tests/test.h"

#define DATAGRAMS 20000U
#define SEED      39

static uint8_t pattern[UINT16_MAX + 256];

// Both threads derive the same datagrams from the seed. A few have the largest size.
static struct span next_payload(struct random *random)
{
    size_t size = random_below(random, 100) == 0 ? UINT16_MAX : random_below(random, 1500);
    return span_of(pattern + random_below(random, 256), size);
}

struct receiver {
    struct random random;
    uint32_t count;
};

static void compare(void *context, const struct datagram_addresses *addresses, struct span payload)
{
    struct receiver *receiver = context;
    const struct span expected = next_payload(&receiver->random);
    assert_int_equal(addresses->remote_port, (uint16_t)receiver->count++);
    assert_int_equal(payload.size, expected.size);
    assert_int_equal(memcmp(payload.data, expected.data, expected.size), 0);
}

static void *produce(void *context)
{
    struct datagram_link *link = context;
    struct random random = random_from_seed(SEED);
    for (uint32_t i = 0; i < DATAGRAMS; i++) {
        const struct datagram_addresses addresses = {.remote_port = (uint16_t)i};
        const struct span payload = next_payload(&random);
        while (!datagram_queue_put(&link->inbound, &addresses, payload))
            sched_yield();
        datagram_link_notify(link);
    }
    return NULL;
}

static void a_sleeping_consumer_gets_every_datagram_whole_and_in_order(void **state)
{
    struct random bytes = random_from_seed(1);
    for (size_t i = 0; i < sizeof(pattern); i++)
        pattern[i] = (uint8_t)random_next(&bytes);
    struct datagram_links *links = datagram_links_create(2);
    struct datagram_link *link = &links->items[1];
    assert_true(datagram_link_sleep(link));
    pthread_t producer;
    assert_int_equal(pthread_create(&producer, NULL, produce, link), 0);
    struct receiver receiver = {.random = random_from_seed(SEED)};
    while (receiver.count < DATAGRAMS) {
        eventfd_t wakes;
        assert_int_equal(poll(&(struct pollfd){.fd = link->wake_fd, .events = POLLIN}, 1, 60000),
                         1);
        assert_int_equal(eventfd_read(link->wake_fd, &wakes), 0);
        do
            datagram_queue_take(&link->inbound, 7, compare, &receiver);
        while (!datagram_link_sleep(link));
    }
    pthread_join(producer, NULL);
    datagram_links_destroy(links);
}

static void ignore(void *context, const struct datagram_addresses *addresses, struct span payload)
{
}

static void a_full_queue_refuses_until_a_datagram_is_taken(void **state)
{
    struct datagram_links *links = datagram_links_create(1);
    struct datagram_queue *queue = &links->items[0].outbound;
    const struct datagram_addresses addresses = {0};
    const struct span payload = span_of(pattern, 1452);
    uint32_t count = 0;
    while (datagram_queue_put(queue, &addresses, payload))
        count++;
    assert_in_range(count, DATAGRAM_QUEUE_BYTES / 1600, DATAGRAM_QUEUE_BYTES / 1452);
    assert_int_equal(datagram_queue_take(queue, 1, ignore, NULL), 0);
    assert_true(datagram_queue_publish(queue));
    assert_int_equal(datagram_queue_take(queue, 1, ignore, NULL), 1);
    assert_true(datagram_queue_put(queue, &addresses, payload));
    assert_false(datagram_queue_put(queue, &addresses, payload));
    datagram_links_destroy(links);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sleeping_consumer_gets_every_datagram_whole_and_in_order),
        cmocka_unit_test(a_full_queue_refuses_until_a_datagram_is_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
