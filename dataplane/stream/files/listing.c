// Lists a directory. io_uring cannot read one, so a helper thread writes the page into a file in
// memory, which is then sent like any other.
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/bytes/text.h"
#include "base/os/file.h"
#include "base/os/helper_pool.h"
#include "dataplane/stream/files/transfer_priv.h"
#include "dataplane/stream/route/escape.h"

#define NAMES_SIZE_MAX          (1U << 20)
#define LISTINGS_PER_CLIENT_MAX 16U // that wait for a helper thread

struct listing {
    struct helper_job job; // first
    struct exchange *exchange;
    int fd; // owned: of the directory, and after `run` of the page
    int error;
    struct statx status; // of the page
};

// Writes each name with its terminator. Returns 0 or an errno.
static int read_names(const struct listing *listing, struct byte_writer *names, size_t *count)
{
    int fd = openat(listing->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    if (!directory) {
        int error = errno;
        fd_close(&fd);
        return error;
    }
    for (const struct dirent *entry; !names->failed && (entry = readdir(directory));) {
        struct stat status = {.st_mode = DTTOIF((mode_t)entry->d_type)};
        if (entry->d_name[0] == '.')
            continue;
        if (entry->d_type == DT_UNKNOWN || entry->d_type == DT_LNK)
            fstatat(fd, entry->d_name, &status, 0);
        bytes_put_string(names, entry->d_name);
        bytes_put(names, span_of("/", S_ISDIR(status.st_mode) ? 1 : 0));
        bytes_put_u8(names, '\0');
        ++*count;
    }
    closedir(directory);
    return names->failed ? EFBIG : 0;
}

static void write_link(FILE *page, const char *name)
{
    uint8_t line[16 * (NAME_MAX + 1)];
    struct byte_writer out = {.data = line, .capacity = sizeof(line)};
    struct span stem = span_of(name, strcspn(name, "/"));
    bytes_put_string(&out, "<li><a href=\"");
    escape_value(&out, stem, FORM_TEXT, CONTEXT_URL_START);
    bytes_put_string(&out, name[stem.size] ? "/\">" : "\">");
    escape_value(&out, span_of_string(name), FORM_TEXT, CONTEXT_MARKUP);
    bytes_put_string(&out, "</a>\n");
    fwrite(line, 1, out.size, page);
}

// Returns 0 or an errno.
static int write_page(struct listing *listing, const char *names, size_t count)
{
    const char **sorted = (const char **)calloc(count + 1, sizeof(*sorted));
    close(listing->fd);
    listing->fd = sorted ? memfd_create("listing", MFD_CLOEXEC) : -1;
    int copy = listing->fd < 0 ? -1 : fcntl(listing->fd, F_DUPFD_CLOEXEC, 0);
    FILE *page = copy < 0 ? NULL : fdopen(copy, "w");
    if (!page) {
        int error = errno;
        fd_close(&copy);
        free((void *)sorted);
        return error;
    }
    for (size_t i = 0; i < count; i++, names += strlen(names) + 1)
        sorted[i] = names;
    qsort((void *)sorted, count, sizeof(*sorted), string_pointer_order);
    fputs("<!DOCTYPE html>\n<title>Index</title>\n<ul>\n<li><a href=\"../\">../</a>\n", page);
    for (size_t i = 0; i < count; i++)
        write_link(page, sorted[i]);
    fputs("</ul>\n", page);
    free((void *)sorted);
    bool has_failed = ferror(page);
    if (fclose(page) != 0 || has_failed)
        return ENOMEM;
    return statx(listing->fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS, &listing->status) ? errno : 0;
}

static void run(struct helper_job *job)
{
    struct listing *listing = (struct listing *)job;
    struct byte_writer names = {.data = malloc(NAMES_SIZE_MAX), .capacity = NAMES_SIZE_MAX};
    size_t count = 0;
    listing->error = names.data ? read_names(listing, &names, &count) : ENOMEM;
    if (!listing->error)
        listing->error = write_page(listing, (const char *)names.data, count);
    free(names.data);
}

static void finish(struct helper_job *job)
{
    struct listing *listing = (struct listing *)job;
    struct exchange *exchange = listing->exchange;
    struct transfer *transfer = exchange ? transfer_of(exchange) : NULL;
    if (transfer)
        transfer->listing = NULL;
    if (transfer && !job->cancelled && !listing->error) {
        transfer->reader->fd = listing->fd;
        transfer->reader->status = listing->status;
        transfer->is_listing = true;
        transfer->type = "text/html; charset=utf-8";
        file_response_start(exchange);
    } else {
        fd_close(&listing->fd);
        if (transfer && !job->cancelled)
            lookup_fail(exchange, transfer->reader->path,
                        listing->error == EACCES ? REFUSAL_FILE_DENIED : REFUSAL_FILE_FAILED,
                        listing->error == EFBIG ? "the names in the directory exceed 1 MiB"
                                                : strerror(listing->error));
    }
    free(listing);
}

void listing_start(struct exchange *exchange)
{
    struct transfer *transfer = transfer_of(exchange);
    // An IPv6 client has a whole /64 to choose from.
    const struct ip_address *client = &exchange->stream.client_address;
    struct span source = span_of(client->bytes, ip_is_v4(client) ? 16 : 8);
    struct listing *listing = exchange->env->observer ? NULL : malloc(sizeof(*listing));
    if (listing)
        *listing = (struct listing){.job = {.run = run, .finish = finish, .priority = HELPER_LOW},
                                    .exchange = exchange,
                                    .fd = transfer->reader->fd};
    if (listing && helper_job_submit(exchange->stream.env->helpers, &listing->job, source,
                                     LISTINGS_PER_CLIENT_MAX)) {
        transfer->listing = listing;
        transfer->reader->fd = -1;
        return;
    }
    free(listing);
    if (exchange->env->observer) // it has no helper threads
        exchange_respond(exchange, &(struct config_answer){.status = 200});
    else
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
}

void listing_cancel(struct listing *listing)
{
    listing->exchange = NULL;
    helper_job_cancel(&listing->job);
}
