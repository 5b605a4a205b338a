// Any bytes as a datagram of flow synchronization: as they are, and with a valid MAC.
#include "dataplane/packet/flow/record.h"
#include "dataplane/sync/compare.h"
#include "dataplane/sync/link.h"
#include "tests/fuzz/fuzz.h"
#include <stdlib.h>

// A record that is accepted is accepted again after it has been encoded, and stays the same.
static void check_records(struct span batch)
{
    struct flow_record record;
    uint8_t first[FLOW_RECORD_SIZE_MAX], second[FLOW_RECORD_SIZE_MAX];
    for (struct cursor cursor = cursor_of(batch); cursor_left(&cursor) > 0;) {
        CHECK(flow_record_decode(&cursor, &record));
        const size_t size = flow_record_encode(&record, first);
        struct cursor again = cursor_of(span_of(first, size));
        CHECK(flow_record_decode(&again, &record) && cursor_left(&again) == 0);
        CHECK(flow_record_encode(&record, second) == size && memcmp(first, second, size) == 0);
    }
}

// The batch is a peer's report. This node has one flow, and has sent its own report.
static void check_report(struct span batch)
{
    static struct sync_comparison comparison;
    static struct sync_table table = {.number = 1, .worker_count = 1};
    if (!table.parts[0]) {
        static struct sync_snapshot *snapshot;
        snapshot = calloc(1, sizeof(*snapshot) + 2 * sizeof(struct sync_entry));
        CHECK(snapshot);
        snapshot->entries[1].id = 1;
        snapshot->ranges[0] = (struct sync_range){.digest = 1, .first = 1};
        table.parts[0] = snapshot;
    }
    sync_comparison_init(&comparison, 100);
    sync_comparison_begin_report(&comparison, &table);
    struct flow_record record;
    for (struct cursor cursor = cursor_of(batch); cursor_left(&cursor) > 0;) {
        const uint8_t *begin = cursor.at;
        CHECK(flow_record_decode(&cursor, &record));
        sync_comparison_read(&comparison, span_of(begin, (size_t)(cursor.at - begin)));
    }
    uint32_t budget = UINT32_MAX, worker;
    if (sync_comparison_begin_check(&comparison, &table) &&
        sync_comparison_next_missing(&comparison, &table, &budget, &worker))
        CHECK(!sync_comparison_next_missing(&comparison, &table, &budget, &worker));
    sync_comparison_fini(&comparison);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sync_link link;
    const struct siphash_key key = {1, 2};
    uint8_t datagram[SYNC_DATAGRAM_MAX];
    sync_link_init(&link, key, 1);
    CHECK(sync_link_receive(&link, span_of(data, size), 0) < SYNC_ACCEPTED);
    if (size == 0 || size > SYNC_DATAGRAM_MAX - SYNC_MAC_SIZE)
        return 0;
    memcpy(datagram, data, size);
    store_be64(datagram + size, siphash24(key, data, size));
    sync_link_receive(&link, span_of(datagram, size + SYNC_MAC_SIZE), 0);
    const struct span batch = sync_link_take(&link);
    check_records(batch);
    check_report(batch);
    while (sync_link_poll(&link, SYNC_SILENCE_MS, datagram) > 0)
        CHECK(link.counter <= 2);
    return 0;
}
