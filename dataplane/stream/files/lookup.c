// Looks up one name for a request: in the worker's copies, in the kernel's caches, and only then in
// the file system.

#include "base/log.h"
#include "dataplane/stream/files/transfer_priv.h"

static enum refusal refusal_of(int error)
{
    switch (error) {
    case ENOENT:
    case ENOTDIR:
    case ENAMETOOLONG:
        return REFUSAL_FILE_MISSING;
    case EACCES:
    case EPERM:
    case EXDEV: // a symbolic link leads out of the root
    case ELOOP:
    case ENXIO: // a socket, or a device without a driver
    case ENODEV:
        return REFUSAL_FILE_DENIED;
    case EMFILE:
    case ENFILE:
        return REFUSAL_NO_DESCRIPTORS;
    case ENOMEM:
        return REFUSAL_NO_MEMORY;
    default:
        return REFUSAL_FILE_FAILED;
    }
}

void lookup_fail(struct exchange *exchange, const char *path, enum refusal reason,
                 const char *cause)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const struct config_http_route *route = exchange->stream.route;
    log_limited(&limit, LOG_WARNING,
                route->files.root ? "static file not served" : "script not run",
                LOG_STRING("route", route->name),
                LOG_STRING("root", route->files.root ? route->files.root : route->cgi.root),
                LOG_STRING("file", path), LOG_STRING("why", cause));
    exchange_refuse(exchange, reason);
}

void lookup_release(struct exchange *exchange)
{
    struct transfer *transfer = transfer_of(exchange);
    if (transfer->listing)
        listing_cancel(transfer->listing);
    transfer->listing = NULL;
    if (transfer->body.spliced_to)
        timer_cancel(transport_timers(exchange->stream.env->transport), &transfer->body.timer);
    piece_drop(exchange_scratch(exchange)->buffers, &transfer->body.last_part);
    if (transfer->reader)
        file_reader_close(transfer->reader);
    transfer->reader = NULL;
    file_copy_release(&transfer->copy);
}

static void opened(void *owner, int32_t result)
{
    struct exchange *exchange = owner;
    struct transfer *transfer = transfer_of(exchange);
    char path[FILE_PATH_SIZE];
    memcpy(path, transfer->reader->path, strlen(transfer->reader->path) + 1);
    transfer->mode = transfer->reader->status.stx_mode;
    if (result < 0 || !transfer->keeps_reader)
        lookup_release(exchange);
    if (result == -EXDEV)
        lookup_fail(exchange, path, REFUSAL_FILE_DENIED,
                    "a symbolic link is absolute, or leaves the root");
    else if (result == -FILE_STALLED)
        lookup_fail(exchange, path, REFUSAL_FILE_LATE, "the file system does not respond");
    else if (result < 0 && refusal_of(-result) != REFUSAL_FILE_MISSING)
        lookup_fail(exchange, path, refusal_of(-result), strerror(-result));
    else
        transfer->done(exchange, path, result >= 0);
}

static void open_reader(struct exchange *exchange, const struct file_name *name,
                        enum file_access access, lookup_done *done)
{
    struct transfer *transfer = transfer_of(exchange);
    transfer->done = done;
    transfer->reader = file_reader_open(exchange->env->files, name, access,
                                        exchange->claim.cells[CLAIM_CLIENT], opened, exchange);
    if (transfer->reader)
        exchange->downstream->flow(exchange);
    else
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
}

void lookup_open(struct exchange *exchange, const struct file_name *name, lookup_done *done)
{
    lookup_release(exchange);
    transfer_of(exchange)->keeps_reader = true;
    open_reader(exchange, name, FILE_STATUS, done);
}

void lookup_start(struct exchange *exchange, const struct file_name *name, bool reads,
                  lookup_done *done)
{
    struct transfer *transfer = transfer_of(exchange);
    struct file_readers *readers = exchange->env->files;
    lookup_release(exchange);
    if (exchange->env->observer)
        exchange->env->observer->looks_up(exchange, name->root, name->path);
    bool shares = !exchange->stream.backend; // a server may have just written the file
    const struct shared_probe probe =
        file_copies_probe(&readers->copies, name, shares, &transfer->copy);
    const int error = probe.error;
    transfer->mode = probe.mode;
    if (error == ENOENT || (!error && (transfer->copy || !reads || !S_ISREG(transfer->mode)))) {
        done(exchange, name->path, !error);
        return;
    }
    transfer->keeps_reader = reads;
    const enum file_access reading = probe.is_local ? FILE_READ_LOCAL : FILE_READ;
    open_reader(exchange, name, reads ? reading : FILE_STATUS, done);
}
