#include "controlplane/daemon/restore.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/file.h"
#include "controlplane/daemon/controlplane.h"

// The files come first, so that a failure leaves no node that lacks them. They never replace other
// contents, because their ids are unique.
static enum error restore_files(struct span backup, const char *folder, char *why)
{
    json_t *document = json_loadb((const char *)backup.data, backup.size, 0, NULL);
    json_t *files = json_object_get(json_object_get(document, "state"), STATE_BACKUP_FILES);
    enum error error = file_store_import(folder, files, why);
    json_decref(document);
    return error;
}

static enum error restore(struct span backup, const char *folder, const char *address,
                          uint64_t *created_ms, char *why)
{
    const struct transport_options sizes = {.connections = 1, .memory_bytes = 4U << 20};
    struct controlplane scratch = {.name = NULL};
    struct machine_seat seats[STATE_SEATS];
    struct cluster_options options = {
        .folder = folder, .address = address, .seats = seats, .seat_count = STATE_SEATS};
    enum error error = state_create(&scratch, seats);
    if (!error)
        error = restore_files(backup, folder, why);
    if (!error)
        error = transport_create(&sizes, &options.transport, why);
    if (!error)
        error = cluster_restore(&options, backup, state_adjust_backup, created_ms, why);
    transport_destroy(options.transport);
    state_destroy(&scratch);
    return error;
}

int restore_backup(const char *path, const char *folder, const char *address)
{
    char why[CLUSTER_WHY_SIZE] = "out of memory", date[32];
    size_t size;
    char *text = file_read_input(path, CLUSTER_BACKUP_BYTES_MAX, &size);
    if (!text && errno == EFBIG) {
        fprintf(stderr, "weir-controlplane: cannot restore %s: no backup is larger than %u MiB\n",
                path, CLUSTER_BACKUP_BYTES_MAX >> 20);
        return EXIT_FAILURE;
    }
    if (!text) {
        fprintf(stderr, "weir-controlplane: cannot read %s: %s\n", path, strerror(errno));
        return EXIT_FAILURE;
    }
    uint64_t created_ms = 0;
    enum error error = restore(span_of(text, size), folder, address, &created_ms, why);
    free(text);
    if (error) {
        fprintf(stderr, "weir-controlplane: cannot restore %s: %s\n", path, why);
        return EXIT_FAILURE;
    }
    struct tm parts;
    time_t created = (time_t)(created_ms / 1000);
    strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&created, &parts));
    printf("Restored the backup of %s into %s, as a new cluster of one node.\n"
           "Start weir-controlplane, then add the other nodes: weirctl cluster token\n",
           date, folder);
    return EXIT_SUCCESS;
}
