#include "dataplane/stream/cache/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "dataplane/cache/purge.h"

// The text follows. Different releases exchange these records, so the layout must not change.
struct record {
    uint32_t size;
    uint16_t kind; // enum cache_purge_kind
    uint16_t soft;
};

void purge_relay_send(const struct purge_relay *relay, const struct cache_purge *purge)
{
    static struct log_limit limit = LOG_LIMIT(3, 60ULL * NANOSECONDS_PER_SECOND);
    if (!relay->sends)
        return;
    struct record record = {(uint32_t)purge->text.size, (uint16_t)purge->kind, purge->soft};
    const struct iovec parts[] = {{&record, sizeof(record)},
                                  {(void *)(uintptr_t)purge->text.data, record.size}};
    if (writev(relay->fd, parts, 2) != (ssize_t)(sizeof(record) + record.size))
        log_limited(&limit, LOG_ERROR, "cache: cannot pass a purge to the new process",
                    LOG_STRING("error", strerror(errno)),
                    LOG_STRING("remedy", "run `weirctl cache purge all`"));
}

// A release that knows no patterns ignores the text, and purges everything.
void purge_relay_send_pattern(const struct purge_relay *relay, struct span conditions, bool soft)
{
    purge_relay_send(relay, &(struct cache_purge){CACHE_PURGE_ALL, soft, conditions});
}

static void apply(struct cache_store *store, const struct cache_purge *purge)
{
    error_buffer errbuf;
    bool is_pattern = purge->kind == CACHE_PURGE_ALL && purge->text.size > 0;
    if (!is_pattern || cache_purge_pattern(store, purge->text, purge->soft, errbuf))
        cache_purge(store, purge);
}

int purge_relay_begin(struct purge_relay *relay)
{
    if (relay->fd < 0) {
        relay->fd = memfd_create("weir-purges", MFD_CLOEXEC);
        fcntl(relay->fd, F_SETFL, O_APPEND); // so that concurrent records do not mix
    }
    relay->sends = true;
    return relay->fd;
}

// Returns false if the record is not complete yet.
static bool receive_record(struct purge_relay *relay, struct cache_store *store)
{
    struct record record;
    if (pread(relay->fd, &record, sizeof(record), (off_t)relay->offset) != sizeof(record))
        return false;
    uint8_t *text = memory_need((size_t)record.size + 1);
    uint64_t text_at = relay->offset + sizeof(record);
    bool is_complete = pread(relay->fd, text, record.size, (off_t)text_at) == record.size;
    if (is_complete) {
        apply(store, &(struct cache_purge){(enum cache_purge_kind)record.kind, record.soft,
                                           span_of(text, record.size)});
        relay->offset = text_at + record.size;
    }
    free(text);
    return is_complete;
}

void purge_relay_receive(struct purge_relay *relay, struct cache_store *store)
{
    struct stat file; // its size ends the loop even if senders keep appending
    if (relay->fd < 0 || relay->sends || fstat(relay->fd, &file) != 0)
        return;
    while (relay->offset < (uint64_t)file.st_size && receive_record(relay, store))
        continue;
}
