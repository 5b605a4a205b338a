// Keeps the directory in step with the history, and dispatches the peers' messages.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "controlplane/store/store_priv.h"

#define SCAN_NS (5 * NANOSECONDS_PER_SECOND)
// A younger file may be another node's upload, even if this process has not seen the offer.
#define GRACE_S      (UPLOAD_LIFETIME_S + 300)
#define REMOVALS_MAX 8 // in one scan, because removing a large file blocks the loop

struct file_store *file_store_create(const struct file_store_options *options)
{
    struct file_store *store = memory_need(sizeof(*store));
    *store = (struct file_store){
        .options = *options,
        .fetch = {.offered = json_object(),
                  .missing = json_object(),
                  .failures = json_object(),
                  .sources = json_array()},
    };
    blob_directory_of(options->state, store->directory);
    local_files_init(store);
    return store;
}

void file_store_destroy(struct file_store *store)
{
    if (!store)
        return;
    local_files_fini(&store->local);
    upload_expire(store, UINT64_MAX);
    blob_writer_destroy(store->fetch.writer);
    json_decref(store->fetch.offered);
    json_decref(store->fetch.missing);
    json_decref(store->fetch.failures);
    json_decref(store->fetch.sources);
    free(store);
}

const char *file_store_directory(const struct file_store *store)
{
    return store->directory;
}

uint64_t file_store_erased_count(const struct file_store *store)
{
    return store->erased_count;
}

bool file_store_is_named_in(const struct file_store *store, struct span text)
{
    char prefix[FILE_STORE_DIRECTORY_SIZE + 1];
    snprintf(prefix, sizeof(prefix), "%s/", store->directory);
    return store->directory[0] && span_has_text(text, prefix);
}

// Returns true if no copy of an erased file is left.
static bool remove_unused(struct file_store *store, const json_t *listed)
{
    const struct file_store_options *options = &store->options;
    DIR *directory = opendir(store->directory);
    if (!directory)
        return errno == ENOENT;
    int fd = dirfd(directory);
    int removals = 0;
    bool is_clean = fd >= 0;
    for (const struct dirent *file = NULL; fd >= 0 && (file = readdir(directory));) {
        const char *name = file->d_name;
        const char *id = name + (name[0] == BLOB_PARTIAL_PREFIX);
        struct stat status;
        if (!manifest_name_of(id) || json_object_get(listed, name))
            continue;
        bool is_erased = manifest_is_erased(options->commit, id);
        bool is_due = is_erased || (fstatat(fd, name, &status, 0) == 0 &&
                                    status.st_mtime + GRACE_S < time(NULL));
        if (is_due && removals < REMOVALS_MAX &&
            !(options->config && options->is_in_use(options->config, name)) &&
            unlinkat(fd, name, 0) == 0)
            removals++;
        else if (is_erased)
            is_clean = false;
    }
    closedir(directory);
    if (!is_clean && removals == REMOVALS_MAX)
        store->scan_ns = 0;
    return is_clean;
}

static void scan(struct file_store *store)
{
    json_t *listed = manifest_collect(store->options.commit);
    json_object_clear(store->fetch.missing);
    JSON_FOR_EACH_FIELD (id, entry, listed) {
        if (!blob_exists(store->directory, entry))
            json_object_set(store->fetch.missing, id, entry);
    }
    // A node that is behind does not know all files that the history lists.
    if (store->was_current && remove_unused(store, listed))
        store->erased_count = manifest_erased_count(store->options.commit);
    json_decref(listed);
}

void file_store_turn(struct file_store *store, uint64_t now_ns)
{
    uint64_t generation = manifest_generation(store->options.commit);
    bool is_current = cluster_knowledge(store->options.cluster) == CLUSTER_CURRENT;
    if (generation != store->generation || is_current != store->was_current ||
        now_ns >= store->scan_ns) {
        store->was_current = is_current;
        store->generation = generation;
        store->scan_ns = now_ns + SCAN_NS;
        upload_expire(store, now_ns);
        scan(store);
    }
    fetch_turn(store, now_ns);
    local_files_turn(store, now_ns);
}

enum error file_store_check(const struct file_store *store, json_t *entries,
                            char why[static ERRBUF_SIZE])
{
    JSON_FOR_EACH_FIELD (key, entry, entries) {
        if (blob_exists(store->directory, entry))
            continue;
        const char *id = get_text(entry, "id");
        const char *failure = get_text(store->fetch.failures, id);
        return error_explain(why, ERRBUF_SIZE, failure ? ERROR_NOT_FOUND : ERROR_EMPTY,
                             "this node lacks the file %s: %s", manifest_name_of(id),
                             failure ? failure : "it is being fetched");
    }
    return ERROR_NONE;
}

ssize_t file_store_read(const struct file_store *store, const char *id, uint64_t offset,
                        void *bytes, size_t size)
{
    int fd = open(blob_path_of(store->directory, id).text,
                  O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return -1;
    ssize_t count = pread(fd, bytes, size, (off_t)offset);
    close(fd);
    return count;
}

static void send_chunk(const struct file_store *store, const char *node, struct file_message get)
{
    uint8_t *chunk = memory_need(FILE_MESSAGE_CHUNK_SIZE);
    ssize_t size = file_store_read(store, get.id, get.number, chunk, FILE_MESSAGE_CHUNK_SIZE);
    send_message(store, node,
                 (struct file_message){FILE_MESSAGE_DATA, get.id, get.number,
                                       span_of(chunk, size > 0 ? (size_t)size : 0)});
    free(chunk);
}

void file_store_receive(struct file_store *store, const char *node, struct span bytes)
{
    char id[MANIFEST_ID_SIZE];
    struct file_message message;
    if (!file_message_decode(bytes, id, &message))
        return;
    if (message.type == FILE_MESSAGE_OFFER)
        fetch_receive_offer(store, node, &message);
    else if (message.type == FILE_MESSAGE_RESULT)
        upload_receive_result(store, node, &message);
    else if (message.type == FILE_MESSAGE_GET)
        send_chunk(store, node, message);
    else if (message.type == FILE_MESSAGE_DATA)
        fetch_receive_data(store, node, &message);
    else if (message.type == FILE_MESSAGE_DIGESTS)
        local_files_receive(&store->local, node, message.payload);
}
