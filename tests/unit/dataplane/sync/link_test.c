// Two links over a network that loses, repeats and reorders datagrams, and over a hostile one.
#include "dataplane/sync/link.h"

#include "base/hash/random.h"
#include "dataplane/packet/flow/record.h"
#include "tests/test.h"

#define RECORDED_MAX 4096U

static const struct siphash_key key = {1, 2};

struct datagram {
    size_t size;
    uint8_t bytes[SYNC_DATAGRAM_MAX];
};

static struct node {
    struct sync_link link;
    uint32_t sent, received; // the numbers of the last records
    bool may_skip;           // the peer's stream has restarted
    bool is_full;
    struct datagram delayed;
} nodes[2];

static struct datagram recorded[RECORDED_MAX]; // from node 0
static uint32_t recorded_count, loss_percent[2];
static uint64_t now_ms;
static struct random chance;

static void start(uint64_t seed)
{
    memset(nodes, 0, sizeof(nodes));
    sync_link_init(&nodes[0].link, key, 100);
    sync_link_init(&nodes[1].link, key, 200);
    recorded_count = loss_percent[0] = loss_percent[1] = 0;
    now_ms = 5000;
    chance = random_from_seed(seed);
}

static void take_batches(struct node *node)
{
    struct flow_record record;
    for (struct span batch; !node->is_full && (batch = sync_link_take(&node->link)).size > 0;) {
        for (struct cursor cursor = cursor_of(batch); cursor_left(&cursor) > 0;) {
            assert_true(flow_record_decode(&cursor, &record));
            const uint32_t number = load_be32(record.local.bytes + 12);
            assert_true(node->may_skip ? number > node->received : number == node->received + 1);
            node->received = number;
        }
    }
}

static enum sync_verdict receive(struct node *node, const struct datagram *datagram)
{
    const enum sync_verdict verdict =
        sync_link_receive(&node->link, span_of(datagram->bytes, datagram->size), now_ms);
    take_batches(node);
    return verdict;
}

static void queue_records(struct node *node, uint32_t count)
{
    for (; count > 0 && node->link.connected && sync_link_space(&node->link) > 0; count--) {
        struct flow_record record = {.kind = FLOW_RECORD_LOCAL};
        uint8_t bytes[FLOW_RECORD_SIZE_MAX];
        store_be32(record.local.bytes + 12, ++node->sent);
        sync_link_append(&node->link, span_of(bytes, flow_record_encode(&record, bytes)));
    }
}

static void transmit(size_t from)
{
    struct node *sender = &nodes[from], *receiver = &nodes[1 - from];
    struct datagram datagram;
    while ((datagram.size = sync_link_poll(&sender->link, now_ms, datagram.bytes)) > 0) {
        if (from == 0 && recorded_count < RECORDED_MAX)
            recorded[recorded_count++] = datagram;
        if (random_below(&chance, 100) >= loss_percent[from])
            receive(receiver, &datagram);
        if (loss_percent[from] > 0 && loss_percent[from] < 100 && random_below(&chance, 20) == 0) {
            receive(receiver, &sender->delayed);
            sender->delayed = datagram;
        }
    }
}

static void run(uint32_t ms, uint32_t records_per_turn)
{
    for (const uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += 2) {
        for (size_t i = 0; i < 2; i++) {
            queue_records(&nodes[i], records_per_turn);
            transmit(i);
        }
    }
}

static void connect_both(void)
{
    run(10, 0);
    for (size_t i = 0; i < 2; i++) {
        assert_true(nodes[i].link.connected);
        nodes[i].link.restarted = false;
    }
}

static void test_records_arrive_once_and_in_order(void **state)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        start(seed);
        connect_both();
        loss_percent[0] = (uint32_t)seed;
        loss_percent[1] = (uint32_t)random_below(&chance, 20);
        for (int round = 0; round < 5; round++) {
            nodes[1].is_full = round == 2;
            run(100, (uint32_t)random_below(&chance, 200));
        }
        run(10000, 0);
        for (size_t i = 0; i < 2; i++) {
            assert_false(nodes[i].link.restarted);
            assert_int_equal(nodes[1 - i].received, nodes[i].sent);
            assert_int_equal(sync_link_space(&nodes[i].link), SYNC_QUEUE);
        }
    }
}

static void test_an_outage_in_one_direction_restarts_both_streams(void **state)
{
    start(1);
    connect_both();
    loss_percent[0] = 100;
    run(SYNC_SILENCE_MS + 2 * SYNC_HEARTBEAT_MS, 1);
    for (size_t i = 0; i < 2; i++) {
        assert_false(nodes[i].link.connected);
        assert_int_equal(sync_link_space(&nodes[i].link), SYNC_QUEUE);
        nodes[i].link.restarted = false;
        nodes[i].may_skip = true;
    }
    loss_percent[0] = 0;
    run(5 * SYNC_HEARTBEAT_MS, 1);
    for (size_t i = 0; i < 2; i++) {
        assert_true(nodes[i].link.connected && nodes[i].link.restarted);
        assert_int_equal(nodes[1 - i].received, nodes[i].sent);
    }
}

static void test_a_peer_that_takes_nothing_loses_its_queue(void **state)
{
    start(1);
    connect_both();
    nodes[1].is_full = true;
    queue_records(&nodes[0], UINT32_MAX);
    assert_int_equal(sync_link_space(&nodes[0].link), 0);
    run(SYNC_SILENCE_MS + 10, 0);
    assert_true(nodes[0].link.connected && nodes[0].link.restarted);
    assert_int_equal(sync_link_space(&nodes[0].link), SYNC_QUEUE);
}

// Node 0 queues a record every 500 ms, and datagrams take `delay_ms` in each direction. Returns how
// many batches it has sent in the last 10 s of 30.
static uint32_t count_batches_at_distance(uint32_t delay_ms)
{
    static struct flight {
        struct datagram datagram;
        uint64_t due_ms;
        size_t to;
    } flights[RECORDED_MAX];
    size_t first = 0, end = 0;
    uint32_t batches = 0;
    for (uint32_t ms = 0; ms < 30000; ms++, now_ms++) {
        if (ms % 500 == 0)
            queue_records(&nodes[0], 1);
        for (size_t from = 0; from < 2; from++) {
            struct flight flight = {.due_ms = now_ms + delay_ms, .to = 1 - from};
            struct datagram *datagram = &flight.datagram;
            while ((datagram->size = sync_link_poll(&nodes[from].link, now_ms, datagram->bytes))) {
                batches += ms >= 20000 && datagram->size > SYNC_HEADER_SIZE + SYNC_MAC_SIZE;
                assert_true(end < RECORDED_MAX);
                flights[end++] = flight;
            }
        }
        for (; first < end && flights[first].due_ms <= now_ms; first++)
            receive(&nodes[flights[first].to], &flights[first].datagram);
    }
    return batches;
}

static void test_a_distant_peer_gets_each_batch_once(void **state)
{
    start(1);
    connect_both();
    assert_int_equal(count_batches_at_distance(150), 20);
    assert_int_equal(nodes[1].received, nodes[0].sent);
    count_batches_at_distance(0);
    assert_in_range(nodes[0].link.round_trip_ms, 0, 2);
}

static void replay(uint32_t count)
{
    const uint32_t received = nodes[1].received;
    const uint64_t peer_nonce = nodes[1].link.peer_nonce;
    for (uint32_t i = 0; i < count; i++)
        assert_int_not_equal(receive(&nodes[1], &recorded[i]), SYNC_ACCEPTED);
    assert_int_equal(nodes[1].received, received);
    assert_int_equal(nodes[1].link.peer_nonce, peer_nonce);
}

static void test_recordings_change_nothing(void **state)
{
    start(1);
    connect_both();
    run(100, 1);
    const uint32_t count = recorded_count;
    replay(count);
    assert_int_equal(receive(&nodes[1], &recorded[count - 1]), SYNC_REPLAYED);
    assert_int_equal(receive(&nodes[0], &recorded[count - 1]), SYNC_REPLAYED);
    sync_link_init(&nodes[0].link, key, 101); // the sender restarts
    nodes[0].may_skip = nodes[1].may_skip = true;
    run(100, 1);
    assert_int_equal(nodes[1].received, nodes[0].sent);
    replay(count);
    sync_link_init(&nodes[1].link, key, 201); // and then the receiver
    replay(recorded_count);
    run(300, 1);
    assert_int_equal(nodes[1].received, nodes[0].sent);
}

static void test_altered_datagrams_are_rejected(void **state)
{
    start(1);
    connect_both();
    struct datagram genuine, altered;
    queue_records(&nodes[0], 1);
    genuine.size = sync_link_poll(&nodes[0].link, now_ms, genuine.bytes);
    for (size_t bit = 0; bit < 8 * genuine.size; bit++) {
        altered = genuine;
        altered.bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        assert_int_equal(receive(&nodes[1], &altered), SYNC_FORGED);
    }
    altered.size = SYNC_HEADER_SIZE;
    assert_int_equal(receive(&nodes[1], &altered), SYNC_MALFORMED);
    assert_int_equal(receive(&nodes[1], &genuine), SYNC_ACCEPTED);
    assert_int_equal(nodes[1].received, 1);
    sync_link_append(&nodes[0].link, span_of("\1\3abc", 5)); // a truncated flow
    genuine.size = sync_link_poll(&nodes[0].link, now_ms, genuine.bytes);
    assert_int_equal(receive(&nodes[1], &genuine), SYNC_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_arrive_once_and_in_order),
        cmocka_unit_test(test_an_outage_in_one_direction_restarts_both_streams),
        cmocka_unit_test(test_a_peer_that_takes_nothing_loses_its_queue),
        cmocka_unit_test(test_a_distant_peer_gets_each_batch_once),
        cmocka_unit_test(test_recordings_change_nothing),
        cmocka_unit_test(test_altered_datagrams_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
