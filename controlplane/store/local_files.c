// Compares the files that the configuration names on the nodes' own disks. A helper thread hashes
// a file when it has changed. The digests go to the other nodes only, and never through the API.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/files.h"
#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"
#include "base/os/file_stamp.h"
#include "base/os/monitor_client.h"
#include "controlplane/store/store_priv.h"

#define CHECK_NS  (2 * NANOSECONDS_PER_SECOND)
#define REPEAT_NS (10 * NANOSECONDS_PER_SECOND)
#define EXPIRY_NS (3 * REPEAT_NS)

struct listing {
    const struct local_files *local;
    json_t *files;
};

// Returns the stamp's bytes, only for json_equal(), or NULL unless the path is a regular file.
static json_t *stamp_of(const char *path)
{
    const struct file_stamp stamp = file_stamp_of_path(path);
    return S_ISREG(stamp.mode) ? json_stringn_nocheck((const char *)&stamp, sizeof(stamp)) : NULL;
}

// Leaves `text` unchanged if the file cannot be read.
static void hash_file(const char *path, char text[static DIGEST_TEXT_SIZE])
{
    int fd = privileged_open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    struct digest *digest = digest_create();
    uint8_t block[16384];
    ssize_t size = 0;
    while ((size = read(fd, block, sizeof(block))) > 0)
        digest_add(digest, span_of(block, (size_t)size));
    if (size == 0)
        digest_finish(digest, text);
    digest_destroy(digest);
    close(fd);
}

static void list_file(void *context, const struct config_file *file)
{
    const struct listing *listing = context;
    const char *directory = listing->local->directory;
    if (!config_file_is_input(file) || strncmp(file->path, directory, strlen(directory)) == 0)
        return;
    json_t *known = json_object_get(listing->local->files, file->path);
    json_object_set_new(listing->files, file->path, known ? json_incref(known) : json_object());
}

static void list_files(struct local_files *local)
{
    struct config *config = NULL;
    struct config_problems problems;
    if (config_read_file(local->config, local->name, &config, &problems) == ERROR_NONE) {
        struct listing listing = {.local = local, .files = json_object()};
        config_files_visit(config, list_file, &listing);
        json_decref(local->files);
        local->files = listing.files;
        config_destroy(config);
    }
    config_problems_fini(&problems);
}

static void hash_changed_files(struct helper_job *job)
{
    struct local_files *local = (struct local_files *)job;
    json_t *stamp = stamp_of(local->config);
    if (stamp && !json_equal(stamp, local->config_stamp))
        list_files(local);
    json_decref(local->config_stamp);
    local->config_stamp = stamp;
    JSON_FOR_EACH_FIELD (path, file, local->files) {
        stamp = stamp_of(path);
        if (!json_equal(stamp, json_object_get(file, "stamp"))) {
            char digest[DIGEST_TEXT_SIZE] = "";
            if (stamp)
                hash_file(path, digest);
            json_object_set_new(file, "sha256", json_string(digest));
            json_object_set(file, "stamp", digest[0] ? stamp : json_null());
        }
        json_decref(stamp);
    }
}

// Takes `digests`.
static void record(struct local_files *local, const char *node, json_t *digests)
{
    json_object_set_new(local->by_node, node,
                        json_pack("{s:I, s:o}", "received_ns", (json_int_t)clock_monotonic_ns(),
                                  "digests", digests));
}

static json_t *own_digests(const struct local_files *local)
{
    return json_object_get(json_object_get(local->by_node, local->name), "digests");
}

static void take_digests(struct helper_job *job)
{
    struct local_files *local = (struct local_files *)job;
    json_t *digests = json_object();
    JSON_FOR_EACH_FIELD (path, file, local->files)
        json_object_set(digests, path, json_object_get(file, "sha256"));
    if (!json_equal(digests, own_digests(local)))
        local->repeat_ns = 0;
    record(local, local->name, digests);
}

// The cluster's timers turn the loop often enough.
static void ignore_wake(void *context)
{
}

void local_files_init(struct file_store *store)
{
    store->local = (struct local_files){.job = {.run = hash_changed_files, .finish = take_digests},
                                        .config = store->options.config,
                                        .name = store->options.name,
                                        .directory = store->directory,
                                        .by_node = json_object()};
    helper_inbox_init(&store->local.inbox, ignore_wake, NULL);
}

void local_files_fini(struct local_files *local)
{
    helper_inbox_fini(&local->inbox);
    json_decref(local->config_stamp);
    json_decref(local->files);
    json_decref(local->by_node);
}

void local_files_turn(struct file_store *store, uint64_t now_ns)
{
    struct local_files *local = &store->local;
    if (helper_inbox_poll(&local->inbox) && now_ns >= local->repeat_ns) {
        local->repeat_ns = now_ns + REPEAT_NS;
        char *text = json_dumps(own_digests(local), JSON_COMPACT);
        send_message(store, NULL,
                     (struct file_message){FILE_MESSAGE_DIGESTS, "", 0, span_of_string(text)});
        free(text);
    }
    if (!local->config || now_ns < local->due_ns || !LIST_EMPTY(&local->inbox.jobs))
        return;
    local->due_ns = now_ns + CHECK_NS;
    if (cluster_view(store->options.cluster).members > 1)
        helper_job_submit(&local->inbox, &local->job, span_of_string(local->config), 1);
}

void local_files_receive(struct local_files *local, const char *node, struct span text)
{
    json_t *digests = json_loadb((const char *)text.data, text.size, 0, NULL);
    if (digests)
        record(local, node, digests);
}

// Returns {PATH: {DIGEST: [NODE]}}, in the order of the cluster's nodes.
static json_t *group_nodes(const struct file_store *store)
{
    json_t *paths = json_object();
    json_t *members = cluster_members(store->options.cluster);
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *node = json_object_get(json_array_get(members, i), "name");
        const json_t *report = json_object_get(store->local.by_node, json_string_value(node));
        if (get_unsigned(report, "received_ns") + EXPIRY_NS < clock_monotonic_ns())
            continue;
        JSON_FOR_EACH_FIELD (path, digest, json_object_get(report, "digests")) {
            json_t *groups = get_or_add(paths, path, json_object);
            json_array_append(get_or_add(groups, json_string_value(digest), json_array), node);
        }
    }
    json_decref(members);
    return paths;
}

json_t *file_store_differences(const struct file_store *store)
{
    json_t *paths = group_nodes(store);
    json_t *differences = json_array();
    JSON_FOR_EACH_FIELD (path, by_digest, paths) {
        if (json_object_size(by_digest) < 2)
            continue;
        json_t *groups = json_array();
        JSON_FOR_EACH_FIELD (digest, nodes, by_digest) {
            if (digest[0])
                json_array_append(groups, nodes);
        }
        json_array_append_new(differences,
                              json_pack("{s:s, s:o, s:O}", "path", path, "groups", groups,
                                        "unreadable", get_or_add(by_digest, "", json_array)));
    }
    json_decref(paths);
    return differences;
}
