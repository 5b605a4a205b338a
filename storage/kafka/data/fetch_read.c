// Gathers the records of a Fetch response, on the log's thread.
//
// Each read reserves the bytes that can follow its offset, and returns what it does not use to the
// queued partitions. A read ends with its segment or after STORE_PIECES pieces, so further reads
// continue it until the partition's limit is reached.
#include "storage/kafka/data/fetch_priv.h"
#include "storage/log/partitions/isolation.h"

#define READS_MAX   64U // in flight for one response
#define REST_SHARE  32U // the last 1/32 of a partition's limit is not worth another read
#define DISK_FACTOR 8U  // times the response's limit: bounds the reads of sparse segments

static bool reads_committed(const struct fetch *fetch)
{
    return fetch->exchange->request.fetch->isolation_level == BROKER_READ_COMMITTED;
}

static uint64_t visible_end(const struct part *part)
{
    return (uint64_t)(reads_committed(part->fetch) ? part->answer->last_stable_offset
                                                   : part->answer->high_watermark);
}

static uint32_t limit_of(const struct part *part)
{
    return (uint32_t)MAX(part->asked->max_bytes, 0);
}

static void set_backlog(struct part *part, bool has_backlog)
{
    part->fetch->backlogs += (uint32_t)has_backlog - part->has_backlog;
    part->has_backlog = has_backlog;
}

static void push(struct part *part)
{
    part->next_queued = part->fetch->queued;
    part->fetch->queued = part;
}

static struct store_offsets report_offsets(struct part *part)
{
    struct store_offsets offsets = partition_offsets(part->partition);
    part->answer->high_watermark = (int64_t)offsets.next;
    part->answer->last_stable_offset = (int64_t)offsets.stable;
    part->answer->log_start_offset = (int64_t)offsets.first;
    return offsets;
}

void fetch_queue(struct part *part)
{
    part->fetch->bytes -= part->bytes;
    part->bytes = part->aborted.count = part->aborted.unended = 0;
    part->last = &part->first;
    part->offset = (uint64_t)part->asked->fetch_offset;
    set_backlog(part, false);
    if (!part->partition)
        return;
    // An offset that is assigned but not yet visible is in range.
    uint64_t appended = report_offsets(part).appended;
    if (part->answer->error_code || (part->offset >= visible_end(part) && part->offset <= appended))
        return;
    set_backlog(part, true);
    push(part);
}

void fetch_release(struct part *part)
{
    for (struct part_read *each = &part->first; each; each = each->next)
        lending_end(part->fetch->lending, &each->read);
}

// Removes what the consumer may not see from the last read. Returns false if none of it may be
// sent.
static bool isolate(struct part *part)
{
    struct store_read *read = &part->last->read;
    uint64_t merges = isolation_merges(read->partitions);
    // Compaction may have removed the marker of an aborted batch that the response already has. The
    // consumer would then drop that producer's committed batches too.
    if (part->aborted.unended > 0 && merges != part->merges)
        return false;
    part->merges = merges;
    isolation_cut_read(read);
    return fetch_list_aborted(part->fetch->exchange, read, &part->aborted);
}

// Counts the records of the last read, and queues the part again if another batch is likely to fit.
static void advance(struct part *part)
{
    struct fetch *fetch = part->fetch;
    const struct store_read *read = &part->last->read;
    for (uint32_t i = 0; i < read->count; i++) {
        part->bytes += (uint32_t)read->pieces[i].size;
        fetch->bytes += read->pieces[i].size;
    }
    const struct span *piece = &read->pieces[read->count - 1];
    const uint8_t *batch = piece->data;
    while (batch + batch_size_at(batch) < piece->data + piece->size)
        batch += batch_size_at(batch);
    part->offset = batch_next_offset_at(batch);
    set_backlog(part, part->offset < visible_end(part));
    uint64_t step = MAX(batch_size_at(batch), MIN(limit_of(part), fetch->bytes_max) / REST_SHARE);
    part->is_cut_short = part->bytes + step <= limit_of(part);
    if (!part->has_backlog || !part->is_cut_short || fetch->bytes + step > fetch->bytes_max ||
        fetch->disk_bytes >= DISK_FACTOR * fetch->bytes_max || lending_is_scarce(fetch->lending))
        return;
    if (!part->last->next)
        part->last->next = broker_take(fetch->exchange, sizeof(struct part_read));
    part->last = part->last->next;
    if (part->last)
        push(part);
}

// A part that has records keeps them after an error, which the consumer's next fetch reports.
static void end_read(struct part *part, enum error error)
{
    struct fetch *fetch = part->fetch;
    struct store_read *read = &part->last->read;
    fetch->planned -= part->planned;
    if (!error && read->count == 0)
        set_backlog(part, false); // only a gap is left
    if (part->bytes > 0) {
        partition_read_limit(read, part->planned);
    } else if (error && error != ERROR_FULL) {
        part->answer->error_code = kafka_error_of(error);
        fetch->failed = true;
    }
    if (reads_committed(fetch) && !isolate(part))
        partition_read_end(read);
    if (!lending_begin(fetch->lending, read) && part->bytes == 0)
        fetch->data->withheld++;
    if (read->count > 0)
        advance(part);
}

static void read_done(struct store_read *read, enum error error)
{
    struct part *part = ((struct part_read *)read)->part;
    part->fetch->under_way--;
    end_read(part, error);
    fetch_read(part->fetch);
}

// Handles the first queued part. Returns false if its share depends on the reads in flight.
static bool read_next(struct fetch *fetch)
{
    struct store *store = fetch->exchange->broker->options.store;
    struct part *part = fetch->queued;
    if (fetch->bytes >= fetch->bytes_max || partition_life(part->partition) != part->life) {
        fetch->queued = part->next_queued;
        return true;
    }
    uint64_t left = fetch->bytes_max - MIN(fetch->bytes + fetch->planned, fetch->bytes_max);
    uint64_t wanted = partition_bytes_after(store->partitions, part->partition, part->offset,
                                            limit_of(part) - part->bytes);
    if (wanted > left && fetch->under_way > 0)
        return false;
    fetch->queued = part->next_queued;
    part->planned = (uint32_t)MIN(wanted, left);
    fetch->planned += part->planned;
    part->last->part = part;
    part->last->read.done = read_done;
    report_offsets(part);
    // A read that reads ahead has the size of the partition's whole share. Others take only what
    // this response can send.
    bool reads_ahead = partitions_can_read_ahead(store->partitions, fetch->backlogs,
                                                 (uint32_t)MIN(limit_of(part), fetch->bytes_max));
    uint32_t size = (uint32_t)MIN(limit_of(part), part->bytes + left);
    size -= reads_ahead ? 0 : part->bytes;
    enum error error;
    if (partition_read_shared(store->partitions, part->partition, part->offset, size, reads_ahead,
                              &part->last->read, &error)) {
        end_read(part, error);
    } else {
        fetch->disk_bytes +=
            part->bytes > 0 ? MIN(size, space_limits(store->cleaner).segment_size) : 0;
        fetch->under_way++;
    }
    return true;
}

void fetch_read(struct fetch *fetch)
{
    while (fetch->queued && fetch->under_way < READS_MAX && read_next(fetch))
        ;
    if (fetch->under_way == 0)
        fetch->reads_ended(fetch);
}

void fetch_collect(struct part *part)
{
    struct kafka_fetch_response_partition *answer = part->answer;
    uint32_t count = 0;
    for (const struct part_read *each = &part->first; each; each = each->next)
        count += each->read.count;
    if (reads_committed(part->fetch))
        fetch_report_aborted(count > 0 ? &part->aborted : NULL, answer);
    // Without memory for the list, only the first read is sent.
    struct span *all = count > part->first.read.count
                           ? broker_take(part->fetch->exchange, count * sizeof(*all))
                           : NULL;
    answer->records.items = all ? all : part->first.read.pieces;
    answer->records.count = all ? count : part->first.read.count;
    for (const struct part_read *each = &part->first; all && each; each = each->next)
        all = mempcpy(all, each->read.pieces, each->read.count * sizeof(*all));
}
