#include "dataplane/ban/block_list.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/config/config.h"
#include "base/os/clock.h"
#include "base/os/monitor_client.h"
#include "dataplane/ban/list_entry.h"

#define QUOTED_MAX 60U

// File times advance in ticks, so a file this young could change again and keep its stamp.
#define SETTLED_NS (20 * NANOSECONDS_PER_MILLISECOND)

static const char *quote(char *text)
{
    size_t size = strnlen(text, QUOTED_MAX);
    for (size_t i = 0; i < size; i++) {
        if (text[i] < ' ' || text[i] > '~')
            text[i] = '?';
    }
    text[size] = '\0';
    return text;
}

static enum error refuse(char *errbuf, const char *name, uint64_t line, const char *problem)
{
    return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "block list %.300s:%llu: %s", name,
                         (unsigned long long)line, problem);
}

enum error block_list_parse(FILE *input, const char *name, struct prefix_set *set,
                            uint32_t *entries, char *errbuf)
{
    char buffer[LIST_STREAM_LINE_MAX + 1];
    error_buffer problem;
    struct list_reader reader = {.stream = input, .buffer = buffer};
    *entries = 0;
    for (struct span line; list_reader_next(&reader, &line);) {
        const uint32_t number = reader.line;
        line = span_cut(&line, '#'); // either starts a comment
        line = span_cut(&line, ';');
        const char *fault = list_clean_field(&line);
        char *text = list_terminate(buffer, line);
        struct ip_address first;
        struct ip_address last;
        enum list_entry entry = *text ? list_entry_parse(text, &first, &last) : LIST_ENTRY_HEADER;
        if (entry == LIST_ENTRY_HEADER)
            continue;
        if (entry != LIST_ENTRY_RANGE) {
            snprintf(problem, sizeof(problem), "`%.60s` %s", quote(text),
                     entry == LIST_ENTRY_ZERO_PADDED
                         ? "has a leading zero, which may mean octal; remove it"
                         : "is not an IP address or prefix; write one on each line");
            return refuse(errbuf, name, number, fault ? fault : problem);
        }
        if (set->v4.count + set->v6.count >= BLOCK_LIST_ENTRIES_MAX)
            return refuse(errbuf, name, number, "the lists have more than 16000000 entries");
        if (!prefix_set_add_range(set, &first, &last))
            return refuse(errbuf, name, number, "out of memory");
        (*entries)++;
    }
    return reader.fault ? refuse(errbuf, name, reader.line, reader.fault) : ERROR_NONE;
}

static enum error load_file(struct block_list_file *file, struct prefix_set *set, char *errbuf)
{
    struct stat status;
    // Without O_NONBLOCK, opening a FIFO would wait for a writer.
    int fd = privileged_open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    FILE *input = fd >= 0 && fstat(fd, &status) == 0 ? fdopen(fd, "r") : NULL;
    if (!input) {
        error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM, "cannot read the block list %.300s: %s",
                      file->path, strerror(errno));
        if (fd >= 0)
            close(fd);
        return ERROR_SYSTEM;
    }
    const struct file_stamp stamp = file_stamp_of_stat(&status);
    if (stamp.changed_ns + SETTLED_NS < clock_realtime_ns())
        file->stamp = stamp;
    enum error error =
        S_ISREG(status.st_mode)
            ? block_list_parse(input, file->path, set, &file->entries, errbuf)
            : error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                            "the block list %.300s is not a regular file", file->path);
    fclose(input);
    return error;
}

enum error block_lists_load(const struct config *config, struct block_lists **lists, char *errbuf)
{
    snprintf(errbuf, ERRBUF_SIZE, "out of memory for the block lists");
    struct block_lists *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    const struct config_bans *bans = &config->bans;
    made->config = config_hold(config);
    made->file_count = bans->block_list_count;
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < made->file_count; i++) {
        made->files[i].path = bans->block_lists[i];
        error = load_file(&made->files[i], &made->listed, errbuf);
    }
    if (!error && !(prefix_set_add_all(&made->exempt, bans->exempt, bans->exempt_count) &&
                    prefix_set_seal(&made->exempt) && prefix_set_seal(&made->listed)))
        error = ERROR_NO_MEMORY;
    if (error)
        block_lists_destroy(made);
    else
        *lists = made;
    return error;
}

void block_lists_destroy(struct block_lists *lists)
{
    if (!lists)
        return;
    prefix_set_fini(&lists->listed);
    prefix_set_fini(&lists->exempt);
    config_destroy((struct config *)(uintptr_t)lists->config);
    free(lists);
}

bool block_lists_are_current(const struct block_lists *lists, const struct config *config)
{
    const struct config_bans *next = &config->bans;
    if (!lists)
        return next->block_list_count == 0;
    const struct config_bans *loaded = &lists->config->bans;
    if (loaded->block_list_count != next->block_list_count ||
        loaded->exempt_count != next->exempt_count ||
        (next->exempt_count > 0 &&
         memcmp(loaded->exempt, next->exempt, next->exempt_count * sizeof(*next->exempt)) != 0))
        return false;
    for (uint32_t i = 0; i < lists->file_count; i++) {
        const struct block_list_file *file = &lists->files[i];
        if (strcmp(file->path, next->block_lists[i]) != 0 ||
            !file_stamp_equal(file->stamp, file_stamp_of_path(file->path)))
            return false;
    }
    return true;
}
