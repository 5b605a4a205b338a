// file.erase: removes the earlier versions of a stored file from all manifests.
//
// The state keeps the ids of the latest erased files, so that every node deletes its copies as soon
// as it learns of them. A copy with an older id is deleted like any other that no revision has.
#include <inttypes.h>

#include "base/ipc/json_get.h"
#include "controlplane/commit/history_priv.h"

#define ERASED_IDS_MAX 1024U

static json_t *ids_of(const struct commit *commit)
{
    return json_object_get(commit->erased, "ids");
}

uint64_t manifest_erased_count(const struct commit *commit)
{
    return get_unsigned(commit->erased, "count");
}

bool manifest_is_erased(const struct commit *commit, const char *id)
{
    return json_object_get(ids_of(commit), id);
}

static bool was_erased_before(const struct commit *commit, const char *name)
{
    JSON_FOR_EACH_FIELD (id, value, ids_of(commit)) {
        if (manifest_name_of(id) && strcmp(manifest_name_of(id), name) == 0)
            return true;
    }
    return false;
}

// Returns the digests of the removed versions by id. Manifests are replaced, never changed.
static json_t *remove_versions(struct commit *commit, const char *name, const char *kept_id)
{
    json_t *removed = json_object();
    for (uint32_t i = 0; i < commit->revision_count; i++) {
        json_t *files = commit->revisions[i].files;
        const json_t *entry = json_object_get(files, name);
        if (!entry || strcmp(get_text(entry, "id"), kept_id) == 0)
            continue;
        json_object_set(removed, get_text(entry, "id"), json_object_get(entry, "sha256"));
        commit->revisions[i].files = json_copy(files);
        json_object_del(commit->revisions[i].files, name);
        json_decref(files);
    }
    return removed;
}

static void remember(struct commit *commit, json_t *removed)
{
    json_t *ids = json_object();
    json_object_update(ids, ids_of(commit));
    JSON_FOR_EACH_FIELD (id, digest, removed)
        json_object_set_new(ids, id, json_true());
    while (json_object_size(ids) > ERASED_IDS_MAX)
        json_object_del(ids, json_object_iter_key(json_object_iter(ids)));
    uint64_t count = manifest_erased_count(commit) + json_object_size(removed);
    json_decref(commit->erased);
    commit->erased = json_pack("{s:I, s:o}", "count", (json_int_t)count, "ids", ids);
}

// Returns the names of the remaining files that have the contents of a removed one.
static json_t *find_copies(const struct commit *commit, json_t *removed)
{
    json_t *copies = json_array(), *remaining = manifest_collect(commit), *digests = json_object();
    JSON_FOR_EACH_FIELD (id, value, removed)
        json_object_set_new(digests, json_string_value(value), json_true());
    JSON_FOR_EACH_FIELD (id, value, remaining) {
        if (json_object_get(digests, get_text(value, "sha256")))
            json_array_append_new(copies, json_string(manifest_name_of(id)));
    }
    json_decref(digests);
    json_decref(remaining);
    return copies;
}

void history_erase_file(void *context, struct machine_time at, const json_t *arguments,
                        struct ipc_reply *reply)
{
    struct commit *commit = context;
    const char *name = get_text_or(arguments, "name", "");
    const struct revision *active = history_find(commit, commit->active);
    const json_t *kept = json_object_get(manifest_of(commit, commit->active), name);
    if (!config_stored_name_is_valid(name)) {
        ipc_reply_error(reply, "invalid-arguments", CONFIG_STORED_NAME_RULE, "invalid file name");
        return;
    }
    if (commit->proposed) {
        ipc_reply_error(reply, "busy", "try again in a few seconds",
                        "revision %" PRIu64 " is being validated", commit->proposed);
        return;
    }
    if (active && active->confirm_until_ms) { // its rollback needs the earlier files
        ipc_reply_error(reply, "unconfirmed", "confirm it or roll it back first",
                        "revision %" PRIu64 " is awaiting confirmation", active->number);
        return;
    }
    json_t *removed = remove_versions(commit, name, get_text_or(kept, "id", ""));
    if (json_object_size(removed) > 0)
        remember(commit, removed);
    if (was_erased_before(commit, name))
        reply->result =
            json_pack("{s:I, s:b, s:o, s:I}", "erased", (json_int_t)json_object_size(removed),
                      "active", kept != NULL, "copies", find_copies(commit, removed),
                      "erased_files", (json_int_t)manifest_erased_count(commit));
    else if (kept)
        ipc_reply_error(reply, "in-use",
                        "replace or delete it first: weirctl file put, file delete",
                        "the only version of %s is the active one", name);
    else
        ipc_reply_error(reply, "not-found", "see weirctl file list REVISION",
                        "no revision has a file %s", name);
    json_decref(removed);
}
