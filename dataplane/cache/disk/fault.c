// Takes the tier out of service when the disk fails or is slow, and brings it back.
#include "base/backoff.h"
#include "base/log.h"
#include "dataplane/cache/disk/disk_priv.h"

#define PROBE_DELAY_MIN_NS (10 * NANOSECONDS_PER_SECOND)
#define PROBE_DELAY_MAX_NS (320 * NANOSECONDS_PER_SECOND)

static const struct {
    const char *state, *reason;
} faults[] = {
#define FAULT_ROW(fault, state, reason) [fault] = {state, reason},
    CACHE_DISK_FAULT_LIST(FAULT_ROW)
#undef FAULT_ROW
};

bool cache_disk_is_in_service(const struct cache_disk *disk)
{
    return disk->fault == CACHE_DISK_OK;
}

void disk_fail(struct cache_disk *disk, enum cache_disk_fault fault)
{
    enum cache_disk_fault ok = CACHE_DISK_OK;
    if (atomic_compare_exchange_strong(&disk->fault, &ok, fault))
        disk->options.wake(disk->options.context);
}

void disk_fail_write(struct cache_disk *disk, enum error error)
{
    disk_count(&disk->errors, 1);
    disk_fail(disk, error == ERROR_FULL ? CACHE_DISK_FULL : CACHE_DISK_WRITE_ERROR);
}

static bool has_late_write(const struct cache_disk *disk)
{
    if (disk->commit.running && disk->now_ns - disk->commit.began_ns > CACHE_DISK_WRITE_TIMEOUT_NS)
        return true;
    for (uint32_t i = 0; i < disk->buffer_count; i++)
        if (disk->buffers[i].state == DISK_BUFFER_WRITING &&
            disk->now_ns - disk->buffers[i].since_ns > CACHE_DISK_WRITE_TIMEOUT_NS)
            return true;
    return false;
}

// A disk that fails again soon after a test stays out of service for twice as long.
static void raise_alarm(struct cache_disk *disk)
{
    if (disk->now_ns > disk->probe_ns + PROBE_DELAY_MAX_NS)
        disk->probe_delay_ns = 0;
    disk->probe_delay_ns =
        backoff_next(PROBE_DELAY_MIN_NS, PROBE_DELAY_MAX_NS, disk->probe_delay_ns);
    disk->probe_ns = disk->now_ns + disk->probe_delay_ns;
    disk->alarm = true;
    log_error("cache: the disk tier is out of service, using memory only",
              LOG_STRING("path", disk->options.path),
              LOG_STRING("reason", faults[disk->fault].reason));
}

void cache_disk_begin_release(struct cache_disk *disk)
{
    disk->fault = CACHE_DISK_RELEASED;
    disk->alarm = false; // no test write is due
}

void cache_disk_end_release(struct cache_disk *disk)
{
    pthread_mutex_lock(&disk->journal.lock);
    disk->shadow = NULL;
    pthread_mutex_unlock(&disk->journal.lock);
}

void disk_fault_poll(struct cache_disk *disk)
{
    if (disk->fault == CACHE_DISK_RELEASED)
        return;
    if (cache_disk_is_in_service(disk) && has_late_write(disk)) {
        disk_count(&disk->errors, 1);
        disk_fail(disk, CACHE_DISK_SLOW_WRITE);
    }
    if (disk->now_ns - disk->checked_ns >= NANOSECONDS_PER_SECOND) {
        disk->checked_ns = disk->now_ns;
        if (!device_is_intact(disk->device))
            disk->fault = CACHE_DISK_FILE_LOST;
    }
    if (!cache_disk_is_in_service(disk) && !disk->alarm)
        raise_alarm(disk);
}

bool disk_probe_is_due(const struct cache_disk *disk)
{
    return disk->alarm && disk->now_ns >= disk->probe_ns && disk->fault != CACHE_DISK_FILE_LOST;
}

void disk_probe_passed(struct cache_disk *disk)
{
    if (!disk_probe_is_due(disk) || disk->commit.began_ns < disk->probe_ns)
        return;
    if (has_late_write(disk)) {
        disk->probe_ns = disk->now_ns + disk->probe_delay_ns;
        return;
    }
    disk->alarm = false;
    disk->fault = CACHE_DISK_OK;
    log_info("cache: the disk tier is back in service", LOG_STRING("path", disk->options.path));
}

void cache_disk_stats(const struct cache_disk *disk, struct cache_disk_stats *stats)
{
    enum cache_disk_fault fault = disk->fault;
    uint64_t floor = disk->floor; // before the head, which is never below it
    *stats = (struct cache_disk_stats){
        .alarm = fault != CACHE_DISK_OK,
        .state = faults[fault].state,
        .reason = faults[fault].reason,
        .size_bytes = disk->device->size,
        .used_bytes = disk->head - floor,
        .objects = disk->index.objects,
        .index_bytes = disk->index.bytes,
        .writes = disk->writes,
        .written_bytes = disk->written_bytes,
        .errors = disk->errors,
        .corrupt = disk->corrupt,
    };
    for (uint32_t i = 0; i < DISK_READ_COUNTS; i++) {
        stats->reads += disk->read_counts[i].reads;
        stats->read_bytes += disk->read_counts[i].bytes;
    }
}
