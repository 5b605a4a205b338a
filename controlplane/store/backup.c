// Files in a backup: manifest entries by id, each with its contents in `data`, as base64.
#include <errno.h>
#include <stdlib.h>

#include "base/bytes/base64.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/file.h"
#include "controlplane/store/blob_priv.h"

static bool is_intact(const json_t *entry, struct span contents)
{
    char digest[DIGEST_TEXT_SIZE];
    if (!contents.data || !manifest_entry_is_valid(entry))
        return false;
    digest_text(contents, digest);
    return strcmp(digest, get_text_or(entry, "sha256", "")) == 0;
}

// Returns NULL if the file is missing or corrupt.
static json_t *export_file(const char *path, json_t *entry)
{
    size_t size = 0;
    char *contents = file_read(path, &size); // its owner may be an earlier user of the daemon
    json_t *exported = NULL;
    if (is_intact(entry, span_of(contents, size))) {
        char *text = base64_to_text(span_of(contents, size));
        exported = json_copy(entry);
        json_object_set_new(exported, "data", json_string_nocheck(text));
        free(text);
    }
    free(contents);
    return exported;
}

json_t *file_store_export(const char *directory, json_t *entries, const json_t *active,
                          char why[static ERRBUF_SIZE])
{
    json_t *files = json_object();
    JSON_FOR_EACH_FIELD (id, entry, entries) {
        const struct blob_path path = blob_path_of(directory, id);
        json_t *exported = export_file(path.text, entry);
        if (exported) {
            json_object_set_new(files, id, exported);
        } else if (json_equal(json_object_get(active, manifest_name_of(id)), entry)) {
            snprintf(why, ERRBUF_SIZE, "%.400s is missing or corrupt", path.text);
            json_decref(files);
            return NULL;
        } else { // it must not prevent all backups until its revisions expire
            log_warning("the backup lacks a missing or corrupt file of an earlier revision",
                        LOG_STRING("path", path.text));
        }
    }
    return files;
}

enum error file_store_import(const char *state, json_t *files, char why[static ERRBUF_SIZE])
{
    char directory[FILE_STORE_DIRECTORY_SIZE];
    blob_directory_of(state, directory);
    JSON_FOR_EACH_FIELD (key, entry, files) {
        size_t size = 0;
        uint8_t *contents = base64_to_bytes(get_text_or(entry, "data", ""), &size);
        enum error error = ERROR_NONE;
        if (!is_intact(entry, span_of(contents, size)))
            error = error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                                  "the backup is corrupt: a file does not match its checksum");
        else if (!blob_make_directory(directory) ||
                 !file_replace(blob_path_of(directory, get_text(entry, "id")).text,
                               span_of(contents, size), 0600))
            error = error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM, "cannot write to %s: %s",
                                  directory, strerror(errno));
        free(contents);
        if (error)
            return error;
    }
    return ERROR_NONE;
}
