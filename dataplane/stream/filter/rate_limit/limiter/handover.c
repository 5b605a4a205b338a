// Passes the counts of rate limits to the next process in an upgrade, through a file in memory.
// Both processes have the same monotonic clock, so the states keep their meaning. Main thread.
//
// The file is a series of records, each followed by its table. Concurrency limits are left out,
// because the old process finishes the requests that they count.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/log.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit_priv.h"

// Change it with this record, the hash of keys, or the layout of a cell or a state. A process that
// finds another format starts with empty counts.
#define FORMAT 1U

struct record {
    uint64_t format;
    struct siphash_key secret;
    uint64_t salt[FOLD_SECRETS];
    char identity[RATE_LIMIT_IDENTITY_SIZE];
};

static FILE *open_copy(int fd, const char *mode)
{
    int copy = fd >= 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
    FILE *file = copy >= 0 && lseek(copy, 0, SEEK_SET) == 0 ? fdopen(copy, mode) : NULL;
    if (!file && copy >= 0)
        close(copy);
    return file;
}

static bool save_limit(const struct rate_limit_state *state, FILE *file)
{
    struct record record = {.format = FORMAT, .secret = state->secret};
    memcpy(record.salt, state->salt, sizeof(record.salt));
    memcpy(record.identity, state->identity, sizeof(record.identity));
    return fwrite(&record, sizeof(record), 1, file) == 1 && limit_table_save(&state->table, file);
}

int rate_limits_export(const struct rate_limits *limits)
{
    if (limits->count == 0)
        return -1;
    int fd = memfd_create("weir-rate-limits", MFD_CLOEXEC);
    FILE *file = open_copy(fd, "w");
    bool saved = file != NULL;
    for (uint32_t i = 0; saved && i < limits->count; i++) {
        const struct rate_limit *limit = &limits->items[i];
        if (limit->config->algorithm != CONFIG_LIMIT_CONCURRENT)
            saved = save_limit(limit->state, file);
    }
    if (file && fclose(file) == 0 && saved)
        return fd;
    log_warning("cannot pass on the counts of rate limits; the new process starts without them");
    if (fd >= 0)
        close(fd);
    return -1;
}

static struct rate_limit *find_limit(struct rate_limits *limits, const struct record *record)
{
    for (uint32_t i = 0; i < limits->count; i++) {
        const char *identity = limits->items[i].state->identity;
        if (memcmp(identity, record->identity, sizeof(record->identity)) == 0)
            return &limits->items[i];
    }
    return NULL;
}

void rate_limits_inherit(struct rate_limits *limits, int fd)
{
    FILE *file = open_copy(fd, "r");
    bool complete = file != NULL;
    for (struct record record; complete && fread(&record, sizeof(record), 1, file) == 1;) {
        struct rate_limit *limit = record.format == FORMAT ? find_limit(limits, &record) : NULL;
        if (limit) {
            limit->state->secret = record.secret;
            memcpy(limit->state->salt, record.salt, sizeof(record.salt));
            rate_limit_init_overrides(limit);
        }
        complete =
            record.format == FORMAT && limit_table_load(limit ? &limit->state->table : NULL, file);
    }
    if (file)
        (void)fclose(file);
    if (!complete)
        log_warning("cannot read the rate-limit counts of the old process; they start afresh");
}
