#include "controlplane/commit/manifest.h"

#include <limits.h>

#include "base/check.h"
#include "base/ipc/json_get.h"
#include "controlplane/cluster/digest.h"
#include "controlplane/commit/history_priv.h"

#define HEX_DIGITS "0123456789abcdef"

const char *manifest_name_of(const char *id)
{
    if (!id || strspn(id, HEX_DIGITS) != MANIFEST_ID_DIGITS || id[MANIFEST_ID_DIGITS] != '-')
        return NULL;
    const char *name = id + MANIFEST_ID_DIGITS + 1;
    return config_stored_name_is_valid(name) ? name : NULL;
}

bool manifest_entry_is_valid(const json_t *entry)
{
    return manifest_name_of(get_text(entry, "id")) &&
           strlen(get_text_or(entry, "sha256", "")) == DIGEST_TEXT_SIZE - 1 &&
           get_unsigned(entry, "size") <= MANIFEST_FILE_BYTES_MAX;
}

bool manifest_is_valid(json_t *manifest)
{
    uint64_t bytes = 0;
    JSON_FOR_EACH_FIELD (name, entry, manifest) {
        if (!manifest_entry_is_valid(entry) ||
            strcmp(manifest_name_of(get_text(entry, "id")), name) != 0)
            return false;
        bytes += get_unsigned(entry, "size");
    }
    return json_is_object(manifest) && json_object_size(manifest) <= MANIFEST_FILES_MAX &&
           bytes <= MANIFEST_BYTES_MAX;
}

struct locator {
    const char *directory;
    const json_t *manifest;
    bool has_rules; // that can name further files
    char path[PATH_MAX];
};

static const char *locate_file(void *context, const char *key, const char *name)
{
    struct locator *locator = context;
    const char *id = get_text(json_object_get(locator->manifest, name), "id");
    if (!id)
        return NULL;
    CONFIG_FOR_EACH_FEATURE (feature) {
        const char *prefix = (*feature)->rule_file_prefix;
        locator->has_rules |= prefix && strncmp(key, prefix, strlen(prefix)) == 0;
    }
    snprintf(locator->path, sizeof(locator->path), "%s/%s", locator->directory, id);
    return locator->path;
}

char *manifest_locate(const json_t *manifest, const char *directory, struct span text, size_t *size)
{
    struct locator locator = {.directory = directory, .manifest = manifest};
    char *located = config_stored_replace(text, locate_file, &locator, size);
    if (!locator.has_rules)
        return located;
    struct span start = span_of(located, *size - (located[*size - 1] == '\n'));
    char *listed = NULL;
    FILE *out = open_memstream(&listed, size);
    CHECK(out);
    fwrite(start.data, 1, start.size, out);
    free(located);
    config_stored_begin_listing(out);
    JSON_FOR_EACH_FIELD (name, entry, manifest)
        config_stored_write_entry(out, name, locate_file(&locator, "", name));
    CHECK(fclose(out) == 0);
    return listed;
}

json_t *manifest_changes(json_t *before, json_t *after)
{
    json_t *changes = json_array();
    JSON_FOR_EACH_FIELD (name, entry, after) {
        const json_t *old = json_object_get(before, name);
        if (!json_equal(old, entry))
            json_array_append_new(changes, json_pack("{s:s, s:s}", "name", name, "change",
                                                     old ? "replaced" : "added"));
    }
    JSON_FOR_EACH_FIELD (name, entry, before) {
        if (!json_object_get(after, name))
            json_array_append_new(changes,
                                  json_pack("{s:s, s:s}", "name", name, "change", "removed"));
    }
    return changes;
}

json_t *manifest_of(const struct commit *commit, uint64_t revision)
{
    if (revision == 0)
        return commit->staged;
    const struct revision *found = history_find(commit, revision);
    return found ? found->files : NULL;
}

// Returns the size of the files that `by_id` did not have.
static uint64_t add_entries(json_t *by_id, json_t *manifest)
{
    uint64_t bytes = 0;
    JSON_FOR_EACH_FIELD (name, entry, manifest) {
        const char *id = get_text(entry, "id");
        if (json_object_get(by_id, id))
            continue;
        json_object_set(by_id, id, entry);
        bytes += get_unsigned(entry, "size");
    }
    return bytes;
}

json_t *manifest_collect(const struct commit *commit)
{
    json_t *by_id = json_object();
    for (uint32_t i = commit->revision_count; i-- > 0;)
        add_entries(by_id, commit->revisions[i].files);
    add_entries(by_id, commit->staged);
    return by_id;
}

uint64_t manifest_generation(const struct commit *commit)
{
    return commit->last + manifest_erased_count(commit);
}

void history_expire_files(struct commit *commit)
{
    json_t *by_id = json_object();
    uint64_t bytes = 0;
    size_t entries = 0;
    for (uint32_t i = commit->revision_count; i-- > 0;) {
        struct revision *revision = &commit->revisions[i];
        bytes += add_entries(by_id, revision->files);
        entries += json_object_size(revision->files);
        if ((bytes > MANIFEST_HISTORY_BYTES_MAX || entries > MANIFEST_HISTORY_ENTRIES_MAX) &&
            json_object_size(revision->files) > 0 && !history_needs(commit, revision)) {
            json_decref(revision->files);
            revision->files = json_null();
        }
    }
    json_decref(by_id);
}
