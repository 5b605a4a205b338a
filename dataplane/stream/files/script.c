// Forwards a request only if its script is a regular file. PHP would otherwise run the first file
// that it finds in the path, which may be an upload. It also resolves `cgi.root`.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/features/cgi/cgi.h"
#include "dataplane/stream/files/transfer_priv.h"
#include "dataplane/stream/filter/cgi_script.h"
#include "dataplane/stream/filter/variables.h"

// Writes the absolute name. Not inlined, so that its large frame is gone before forwarding.
static __attribute__((noinline)) enum refusal find_script(struct http_stream *stream,
                                                          struct byte_writer *out)
{
    struct header_edits edits;
    header_edits_init(&edits);
    struct http_changes changes = {.edits = NULL};
    struct cgi_target target;
    if (!http_stream_rewrite(stream, &edits, &changes))
        return REFUSAL_UNWRITABLE;
    if (!cgi_script_find(stream, &edits, &changes, &target))
        return REFUSAL_NO_SCRIPT;
    cgi_path_put_file(out, &stream->route->cgi, &target.parts);
    bytes_put_u8(out, '\0');
    return out->failed ? REFUSAL_NO_SCRIPT : REFUSAL_NONE;
}

static void script_found(struct exchange *exchange, const char *path, bool exists)
{
    if (exists && S_ISREG(transfer_of(exchange)->mode))
        exchange_decline(exchange);
    else
        exchange_refuse(exchange, REFUSAL_NO_SCRIPT);
}

static void check_script(struct exchange *exchange)
{
    const struct config_cgi *cgi = &exchange->stream.route->cgi;
    char file[FILE_PATH_SIZE];
    struct byte_writer out = {.data = (uint8_t *)file, .capacity = sizeof(file)};
    enum refusal refusal = find_script(&exchange->stream, &out);
    if (refusal != REFUSAL_NONE) {
        exchange_refuse(exchange, refusal);
    } else if (cgi->check_script == CONFIG_OFF || !config_cgi_script_varies(cgi)) {
        exchange_decline(exchange);
    } else {
        const char *path = file + strlen(cgi->root);
        const struct file_name name = {cgi->root, path + strspn(path, "/"), .leaves_root = true};
        lookup_start(exchange, &name, false, script_found);
    }
}

// The kernel knows the name of an open directory without asking the file system.
static void root_opened(struct exchange *exchange, const char *path, bool exists)
{
    if (!exists) {
        exchange_refuse(exchange, REFUSAL_NO_SCRIPT);
        return;
    }
    char link[32], root[FILE_PATH_SIZE];
    snprintf(link, sizeof(link), "/proc/self/fd/%d", transfer_of(exchange)->reader->fd);
    ssize_t size = readlink(link, root, sizeof(root));
    free(exchange->stream.script_root);
    exchange->stream.script_root =
        size > 0 && (size_t)size < sizeof(root) ? strndup(root, (size_t)size) : NULL;
    if (exchange->stream.script_root)
        check_script(exchange);
    else
        lookup_fail(exchange, path, REFUSAL_FILE_FAILED, "the root cannot be resolved in /proc");
}

static void start(struct exchange *exchange)
{
    const struct config_cgi *cgi = &exchange->stream.route->cgi;
    *transfer_of(exchange) = (struct transfer){.reader = NULL};
    if (cgi->resolve_root == CONFIG_ON)
        lookup_open(exchange, &(struct file_name){cgi->root, ".", .leaves_root = true},
                    root_opened);
    else
        check_script(exchange);
}

static bool flow(struct exchange *exchange)
{
    return true;
}

const struct handler handler_script = {
    .start = start,
    .flow = flow,
    .stop = lookup_release,
};
