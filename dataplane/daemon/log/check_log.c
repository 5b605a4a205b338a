#include "dataplane/daemon/log/check_log.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/ipc/ipc.h"
#include "base/log.h"
#include "storage/log/check.h"

#define SUBMISSIONS   64u
#define FORMAT_MEMORY (8u << 20) // bytes; nothing is appended

static json_t *partitions_of(const struct health *health)
{
    json_t *partitions = json_array();
    for (uint32_t i = 0; i < health->partition_count; i++) {
        const struct health_partition *partition = &health->partitions[i];
        const struct health_topic *topic = &health->topics[partition->topic];
        json_array_append_new(
            partitions,
            json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:s, s:b}", "topic", topic->name, "partition",
                      (json_int_t)partition->index, "first_offset",
                      (json_int_t)partition->first_offset, "next_offset",
                      (json_int_t)partition->next_offset, "bytes", (json_int_t)partition->size,
                      "rotten_bytes", (json_int_t)partition->rotten, "durability",
                      durability_word(topic->durability), "compacted", topic->compacted));
    }
    return partitions;
}

static json_t *rots_of(const struct health *health)
{
    json_t *rots = json_array();
    for (uint32_t i = 0; i < health->rots_listed; i++) {
        const struct health_rot *found = &health->rots[i];
        const struct health_partition *partition = &health->partitions[found->partition];
        json_array_append_new(rots, json_pack("{s:s, s:I, s:I, s:I, s:I}", "topic",
                                              health->topics[partition->topic].name, "partition",
                                              (json_int_t)partition->index, "first_offset",
                                              (json_int_t)found->rot.first_offset, "next_offset",
                                              (json_int_t)found->rot.next_offset, "bytes",
                                              (json_int_t)found->rot.size));
    }
    return rots;
}

// A snapshot that does not hold may have been under way when the power was cut; the other one does.
static json_t *health_of(const char *path, const struct health *health)
{
    const struct store_figures *opening = &health->opening;
    int superblocks = health->superblocks[0] + health->superblocks[1];
    bool damaged = superblocks < 2 || opening->journal_rotten > 0 || health->rot_count > 0;
    json_t *told =
        json_pack("{s:o, s:b, s:I, s:I, s:I, s:i, s:i, s:I, s:I, s:I, s:I}", "path", ipc_text(path),
                  "damaged", damaged, "size_bytes", (json_int_t)health->size, "free_bytes",
                  (json_int_t)(health->free_segments * health->segment_size), "checked_bytes",
                  (json_int_t)health->checked, "superblocks", superblocks, "snapshots",
                  health->snapshots[0].holds + health->snapshots[1].holds, "recovered_batches",
                  (json_int_t)opening->recovered, "unfinished_bytes",
                  (json_int_t)opening->unfinished, "journal_rotten_bytes",
                  (json_int_t)opening->journal_rotten, "rot_count", (json_int_t)health->rot_count);
    json_object_set_new(told, "partitions", partitions_of(health));
    json_object_set_new(told, "rots", rots_of(health));
    return told;
}

static int fail(const char *path, const char *why)
{
    fprintf(stderr, "weir-dataplane: %s%s%s\n", path, *path ? ": " : "", why);
    return EXIT_FAILURE;
}

static int check_device(const char *path, struct device *device)
{
    struct health *health;
    char why[ERRBUF_SIZE] = "";
    int status = EXIT_SUCCESS;
    if (health_check(device, &health, why)) {
        status = fail(path, why);
    } else {
        json_t *told = health_of(path, health);
        json_dumpf(told, stdout, JSON_INDENT(2));
        putchar('\n');
        json_decref(told);
    }
    health_free(health);
    return status;
}

static int format_device(const char *path, struct device *device, enum store_format format)
{
    const struct store_options options = {.memory = FORMAT_MEMORY, .format = format};
    struct store *store;
    char why[ERRBUF_SIZE];
    if (store_open(device, &options, &store, why))
        return fail(path, why);
    printf("%s: formatted, %" PRIu64 " MiB for records\n", path,
           space_usage(store->cleaner).bytes >> 20);
    store_close(store);
    return EXIT_SUCCESS;
}

// Checks the log if `format` is NULL.
static int run(const char *path, const enum store_format *format)
{
    const struct ring_options options = {.submissions = SUBMISSIONS,
                                         .completions = 2 * SUBMISSIONS};
    const struct device_options on = {.path = path, .read_only = !format};
    struct ring *ring;
    struct device *device;
    char why[ERRBUF_SIZE];
    log_configure(LOG_ERROR, false, STDERR_FILENO); // what is found is in the answer
    if (ring_create(&options, &ring, why))
        return fail("", why);
    int status;
    enum error error = device_open(ring, &on, &device, why);
    if (error) {
        status = fail("", why);
        if (error == ERROR_EXISTS && !format)
            fputs("  stop the data plane that uses it, or check a running log with weirctl topic "
                  "verify\n",
                  stderr);
    } else {
        status = format ? format_device(path, device, *format) : check_device(path, device);
        device_close(device);
    }
    ring_destroy(ring);
    return status;
}

int check_log(const char *path)
{
    return run(path, NULL);
}

int format_log(const char *path, bool force)
{
    const enum store_format format = force ? STORE_FORMAT_FORCED : STORE_FORMAT_REQUESTED;
    if (access(path, F_OK) < 0) // a mistyped disk name must not become a file in /dev
        return fail(path, strerror(errno));
    return run(path, &format);
}
