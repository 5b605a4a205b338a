// Rot in closed segments: the scrub tells each once, slowly; a check of the closed log finds it,
// too, and neither changes anything.
#include <stdlib.h>
#include <string.h>

#include "storage/log/check.h"
#include "storage/log/maintenance/cleaner.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define DISK_SIZE (8u << 20)
#define BATCHES   900u
#define RATE      (1u << 20)

static void fill(struct small_log *log)
{
    uint8_t value[1000];
    struct random random = random_from_seed(1);
    for (uint32_t i = 0; i < BATCHES; i++) {
        for (uint32_t k = 0; k < sizeof(value); k++)
            value[k] = (uint8_t)random_next(&random);
        struct record record = {.timestamp_ms = i, .value = span_of(value, sizeof(value))};
        small_log_append(log, &record, 1, COMPRESSION_NONE);
    }
}

// Changes a byte of the batch that has the offset, in its segment, which is the last place of all.
static void rot(struct small_log *log, uint64_t offset, uint32_t byte)
{
    struct store_read read;
    const uint8_t *at = log->disk->blocks, *end = at + DISK_SIZE, *found = NULL;
    small_log_read(log, offset, 1, &read);
    for (; (at = memmem(at, (size_t)(end - at), read.pieces[0].data, 500)); at++)
        found = at;
    partition_read_end(&read);
    assert_non_null(found);
    disk_rot(log->disk, (uint64_t)(found - log->disk->blocks) + byte);
}

static void scrub_round(struct small_log *log, uint64_t *now_ms)
{
    uint64_t begun = store_figures(log->store)->scrubbed, begun_ms = *now_ms;
    while (store_figures(log->store)->scrubbed - begun < 4 * BATCHES * 1000) {
        cleaner_scrub(log->store->cleaner, *now_ms += 10);
        small_log_settle(log);
        assert_int_equal(log->store->journal->failed, ERROR_NONE);
    }
    assert_true(*now_ms - begun_ms > 3000); // at this rate
}

static void the_scrub_tells_rot_once(void **state)
{
    struct small_log log;
    uint64_t now_ms = 1000;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log);
    log.store->cleaner->scrub.rate = RATE;
    scrub_round(&log, &now_ms);
    assert_int_equal(store_figures(log.store)->scrub_rotten, 0);
    rot(&log, 10, 200);
    rot(&log, 300, 7); // its offset
    scrub_round(&log, &now_ms);
    uint64_t rotten = store_figures(log.store)->scrub_rotten;
    assert_true(rotten > 1000 && rotten < 2000);
    scrub_round(&log, &now_ms);
    assert_int_equal(store_figures(log.store)->scrub_rotten, rotten);
    small_log_close(&log);
}

static void a_verification_reads_what_is_in_memory_from_the_disk(void **state)
{
    struct small_log log;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    assert_int_equal(small_log_verify(&log)->checked, 0);
    fill(&log);
    const struct store_verification *found = small_log_verify(&log);
    assert_int_equal(found->rot_count, 0);
    assert_true(found->size >= BATCHES * 1000 && found->checked == found->size);
    rot(&log, 10, 200);
    rot(&log, 300, 7); // its offset
    rot(&log, BATCHES - 1, 200);
    found = small_log_verify(&log);
    assert_int_equal(found->rot_count, 3);
    assert_int_equal(found->rots[0].first_offset, 10);
    assert_int_equal(found->rots[0].next_offset, 11);
    assert_true(found->rots[0].size > 1000);
    assert_int_equal(found->rots[1].first_offset, 300);
    assert_int_equal(found->rots[1].next_offset, 301);
    assert_int_equal(found->rots[2].first_offset, BATCHES - 1);
    assert_int_equal(found->rots[2].next_offset, BATCHES);
    assert_int_equal(cleaner_verify(log.store->cleaner, span_of("u", 1)), ERROR_NOT_FOUND);
    small_log_close(&log);
}

// Zeros are no rot: writes end with them.
// A slow consumer has them in memory for long.
static void records_that_are_being_sent_are_verified(void **state)
{
    static const uint8_t value[STORE_SMALL_MAX];
    struct record record = {.value = span_of(value, sizeof(value))};
    struct small_log log;
    struct store_read read;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    small_log_append(&log, &record, 1, COMPRESSION_NONE);
    small_log_read(&log, 0, 1, &read);
    assert_int_equal(cleaner_verify(log.store->cleaner, span_of("t", 1)), ERROR_NONE);
    cleaner_verification(log.store->cleaner);
    small_log_settle(&log);
    assert_true(cleaner_verification(log.store->cleaner)->done);
    assert_true(cleaner_verification(log.store->cleaner)->checked > sizeof(value));
    partition_read_end(&read);
    small_log_close(&log);
}

static void records_that_never_came_to_the_disk_are_missed(void **state)
{
    struct small_log log;
    uint64_t now_ms = 1000;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log);
    small_log_verify(&log);
    const struct partition *partition = small_log_partition(&log);
    uint32_t number = partition_segment(partition, 1);
    const struct segment *segment = &log.store->partitions->directory.segments[number];
    memset(log.disk->blocks + segment_offset(&log.store->journal->layout, number), 0,
           segment->used);
    const struct store_verification *found = small_log_verify(&log);
    assert_int_equal(found->rot_count, 1);
    assert_int_equal(found->rots[0].size, 0);
    assert_int_equal(found->rots[0].first_offset, segment->first_offset);
    assert_int_equal(found->rots[0].next_offset, segment->next_offset);
    log.store->cleaner->scrub.rate = RATE;
    scrub_round(&log, &now_ms);
    assert_int_equal(log.store->cleaner->scrub.told_next, 1);
    small_log_close(&log);
}

static void what_cannot_be_read_is_rot_and_the_log_goes_on(void **state)
{
    struct small_log log;
    struct health *health;
    char why[ERRBUF_SIZE] = "";
    uint64_t now_ms = 1000;
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log);
    small_log_verify(&log);
    uint32_t number = partition_segment(small_log_partition(&log), 1);
    log.disk->unreadable_size = DISK_SECTOR;
    log.disk->unreadable = segment_offset(&log.store->journal->layout, number) + 10 * DEVICE_BLOCK;
    assert_true(small_log_verify(&log)->rot_count > 0);
    log.store->cleaner->scrub.rate = RATE;
    scrub_round(&log, &now_ms);
    assert_true(store_figures(log.store)->scrub_rotten > 0);
    disk_restart(log.disk, false);
    assert_int_equal(health_check(&log.disk->device, &health, why), ERROR_NONE);
    assert_int_equal(health->rot_count, 1);
    // Up to the next batch that begins with a block.
    assert_in_range(health->rots[0].rot.next_offset - health->rots[0].rot.first_offset, 4, 50);
    health_free(health);
    small_log_close(&log);
}

static void a_check_finds_what_is_there_and_what_is_not(void **state)
{
    struct small_log log;
    struct health *health;
    char why[ERRBUF_SIZE] = "";
    small_log_open(&log, DISK_SIZE, &small_log_forever);
    fill(&log);
    rot(&log, 10, 200);
    rot(&log, 11, 200);
    disk_restart(log.disk, false);
    uint8_t *before = memcpy(malloc(DISK_SIZE), log.disk->blocks, DISK_SIZE);
    assert_int_equal(health_check(&log.disk->device, &health, why), ERROR_NONE);
    assert_memory_equal(before, log.disk->blocks, DISK_SIZE);
    free(before);
    assert_true(health->superblocks[0] && health->superblocks[1]);
    assert_true(health->snapshots[0].holds && health->snapshots[1].holds && health->frames > 0);
    assert_true(health->opening.recovered > 0);
    assert_int_equal(health->topic_count, 1);
    assert_string_equal(health->topics[0].name, "t");
    assert_int_equal(health->partition_count, 1);
    assert_int_equal(health->partitions[0].next_offset, BATCHES);
    assert_int_equal(health->rot_count, 1);
    assert_int_equal(health->rots[0].rot.first_offset, 10);
    assert_int_equal(health->rots[0].rot.next_offset, 12);
    health_free(health);
    memset(log.disk->blocks, 'x', 2 * DEVICE_BLOCK);
    assert_int_equal(health_check(&log.disk->device, &health, why), ERROR_INVALID);
    assert_non_null(strstr(why, "damaged"));
    health_free(health);
    small_log_close(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_scrub_tells_rot_once),
        cmocka_unit_test(a_verification_reads_what_is_in_memory_from_the_disk),
        cmocka_unit_test(records_that_are_being_sent_are_verified),
        cmocka_unit_test(records_that_never_came_to_the_disk_are_missed),
        cmocka_unit_test(what_cannot_be_read_is_rot_and_the_log_goes_on),
        cmocka_unit_test(a_check_finds_what_is_there_and_what_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
