#include "dataplane/stream/worker/handover.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "dataplane/cache/tier.h"
#include "dataplane/stream/worker/streams_priv.h"

// A stalled destination must not hold up the main thread. Lines may then change their order.
#define ACCESS_LOG_WAIT_NS (250 * NANOSECONDS_PER_MILLISECOND)

enum error streams_open_access_log(const struct streams *streams, const struct config *config,
                                   struct access_file **file, char *why)
{
    struct config_access_log destination = config->stream.access_log;
    char path[32];
    const struct streams_handover *inherited = streams->inherited;
    int kept_fd = access_log_descriptor(streams->log, destination.path);
    if (inherited && inherited->access_log_path && destination.path &&
        strcmp(inherited->access_log_path, destination.path) == 0)
        kept_fd = inherited->access_log_fd;
    if (destination.topic[0] && !streams->feed) {
        // Opening the file again leaves the inherited file offset to the process that reads.
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", streams->spill_fd);
        destination.topic[0] = '\0';
        destination.path = path;
        destination.format = streams->spills ? destination.format : NULL;
    }
    return access_file_open(&destination, streams->feed, kept_fd, file, why);
}

static void create_spill(struct streams *streams)
{
    if (streams->spill_fd < 0 && streams->config->stream.access_log.topic[0])
        streams->spill_fd = memfd_create("weir-access-log", MFD_CLOEXEC);
}

void streams_export(struct streams *streams, struct streams_handover *handover)
{
    create_spill(streams);
    listen_sockets_export(streams->sockets, handover);
    handover->spill_fd = streams->spill_fd;
    const char *path = streams->config->stream.access_log.path;
    handover->access_log_fd = access_log_descriptor(streams->log, path);
    handover->access_log_path = path ? strdup(path) : NULL;
    handover->services = filter_services_save(streams);
    json_object_set_new(handover->services, NAMES_HANDOVER_KEY, names_save(streams->names));
    if (streams->cache) {
        catch_up_give_up(http_cache_catch_up(streams->cache)); // the successor trusts the disk
        handover->purges_fd = purge_relay_begin(http_cache_relay(streams->cache));
        handover->purges_offset = http_cache_relay(streams->cache)->offset;
    }
    access_log_import(streams->log, -1); // the file has one reader at a time
    if (streams->spill_fd >= 0)
        access_log_wait(streams->log, ACCESS_LOG_WAIT_NS);
}

void streams_inherit_purges(struct streams *streams, const struct streams_handover *handover)
{
    if (!streams->cache || handover->purges_fd < 0)
        return;
    struct purge_relay *relay = http_cache_relay(streams->cache);
    relay->fd = shortage_check("share purges with the old process",
                               fcntl(handover->purges_fd, F_DUPFD_CLOEXEC, 0));
    relay->offset = handover->purges_offset;
    purge_relay_receive(relay, http_cache_store(streams->cache));
}

bool streams_resume_cache(struct streams *streams)
{
    if (!streams->cache)
        return false;
    http_cache_relay(streams->cache)->sends = false;
    return cache_tier_write_off(http_cache_store(streams->cache));
}

enum error streams_detach_log(struct streams *streams, char *why)
{
    struct feed *feed = streams->feed;
    create_spill(streams);
    streams->feed = NULL;
    streams->spills = true;
    enum error error =
        streams->config->stream.access_log.topic[0] ? streams_reopen_log(streams, why) : ERROR_NONE;
    if (error)
        streams->feed = feed;
    return error;
}

bool streams_uses_log(const struct streams *streams)
{
    return streams->feed || access_log_uses_feed(streams->log);
}

void streams_attach_log(struct streams *streams, struct feed *feed)
{
    error_buffer why;
    streams->feed = feed;
    streams->spills = false;
    if (streams->config->stream.access_log.topic[0] && streams_reopen_log(streams, why)) {
        log_warning("cannot reopen the access log", LOG_STRING("why", why));
        return;
    }
    access_log_wait(streams->log, ACCESS_LOG_WAIT_NS);
    access_log_import(streams->log, streams->spill_fd);
}

void streams_complete_takeover(struct streams *streams)
{
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        atomic_store(&streams->workers[w].awaits_takeover, false);
        transport_wake(streams->workers[w].transport);
    }
}

static bool has_label(const struct stats_reader *reader, size_t family, uint32_t instance,
                      const char *label)
{
    char found[STATS_LABEL_SIZE];
    return stats_reader_label(reader, family, instance, found) && strcmp(found, label) == 0;
}

// Other releases may number the families and their instances differently.
static uint64_t sum_of(const struct stats_reader *reader, const char *name, const char *label)
{
    size_t family = 0;
    uint64_t sum = 0;
    if (!reader || stats_reader_find(reader, name, &family))
        return 0;
    for (uint32_t i = 0; i < stats_reader_labels_used(reader, family); i++) {
        if (!label || has_label(reader, family, i, label))
            sum += stats_reader_sum(reader, family, i);
    }
    return sum;
}

uint64_t streams_clients_in(const struct stats_reader *reader)
{
    return sum_of(reader, stream_counter_families[STREAM_LISTENER].name, NULL);
}

// The slots are those behind the workers', in which no thread counts connections.
static uint64_t include_gauge(struct streams *streams, size_t family,
                              struct stats_reader *const *readers, size_t count)
{
    const struct stats_reader *own = ledger_reader(streams->ledger);
    uint64_t total = 0;
    for (uint32_t i = 0; i < stats_reader_labels_used(own, family); i++) {
        char label[STATS_LABEL_SIZE];
        uint64_t sum = 0;
        for (size_t j = 0; j < count && stats_reader_label(own, family, i, label); j++)
            sum += sum_of(readers[j], stream_counter_families[family].name, label);
        stats_set(stats_slot(ledger_stats(streams->ledger), family, streams->worker_count, i), sum);
        total += sum;
    }
    return total;
}

uint64_t streams_include_old(struct streams *streams, struct stats_reader *const *readers,
                             size_t count)
{
    access_log_expect_imports(streams->log, count > 0);
    include_gauge(streams, STREAM_CONNECTIONS, readers, count);
    return include_gauge(streams, STREAM_LISTENER, readers, count);
}

void streams_retire(struct streams *streams)
{
    streams_include_old(streams, NULL, 0);
    filter_services_retire(streams);
    if (streams->cache)
        http_cache_retire(streams->cache);
    streams_stop_accepting(streams);
}

void streams_stop_accepting(struct streams *streams)
{
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        atomic_store(&streams->workers[w].retires, true);
        transport_wake(streams->workers[w].transport);
    }
}

bool streams_are_idle(const struct streams *streams)
{
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        if (!atomic_load(&streams->workers[w].is_idle))
            return false;
    }
    return true;
}
