// Finds and reads rule files and data files. A file in the cluster has the path store://NAME, so a
// relative path in it names another stored file.
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>

#include "base/bytes/text.h"
#include "base/config/edit/stored.h"
#include "base/hash/siphash.h"
#include "base/os/file.h"
#include "base/os/pattern.h"
#include "dataplane/stream/filter/waf/engine/load_priv.h"

const char *load_resolve(struct loader *loader, const char *path)
{
    for (uint32_t i = 0; !loader->file && i < loader->files->stored_count; i++) {
        if (span_equal(loader->files->stored[i].path, span_of_string(path)))
            return load_copy(loader, loader->files->stored[i].reference);
    }
    bool is_relative =
        loader->file && path[0] != '/' && !string_starts_with(path, CONFIG_STORED_PREFIX);
    const char *slash = is_relative ? strrchr(loader->file, '/') : NULL;
    size_t size = slash ? (size_t)(slash + 1 - loader->file) : 0;
    if (slash && strncmp(path, "./", 2) == 0)
        path += 2;
    char *joined = load_allocate(loader, size + strlen(path) + 1);
    memcpy(mempcpy(joined, slash ? loader->file : "", size), path, strlen(path) + 1);
    return joined;
}

// Returns the path on the disk.
static const char *locate(struct loader *loader, const char *path)
{
    if (!string_starts_with(path, CONFIG_STORED_PREFIX))
        return path;
    for (uint32_t i = 0; i < loader->files->stored_count; i++) {
        if (span_equal(loader->files->stored[i].reference, span_of_string(path)))
            return load_copy(loader, loader->files->stored[i].path);
    }
    load_fail(loader, "cannot read %s: %s", path,
              loader->files->stored_count > 0
                  ? "the revision has no such file; store it with weirctl file put"
                  : "rules can use stored files only if `waf` names a stored file");
}

static void add_to_digest(struct waf_rules *rules, struct span text)
{
    const struct siphash_key key = {rules->digest[0], rules->digest[1]};
    rules->digest[1] ^= rules->digest[0];
    rules->digest[0] = siphash13(key, text.data, text.size);
}

char *load_read(struct loader *loader, const char *path)
{
    size_t size;
    char *content = file_read(locate(loader, path), &size);
    if (!content)
        load_fail(loader, "cannot read %s: %s", path, strerror(errno));
    struct span text = span_without_bom(span_of(content, size));
    char *copy = region_allocate(loader->region, text.size + 1);
    if (copy)
        memcpy(copy, text.data, text.size + 1);
    free(content);
    if (!copy)
        load_fail(loader, "%s is too large", path);
    if (strlen(copy) != text.size)
        load_fail(loader, "%s contains a zero byte; save it as UTF-8", path);
    add_to_digest(loader->rules, span_of_string(path));
    add_to_digest(loader->rules, span_of(copy, text.size));
    // CR alone also ends a line, or a comment would hide the rules after it.
    for (char *at = copy; (at = strchr(at, '\r')) != NULL; at++)
        *at = at[1] == '\n' ? '\r' : '\n';
    return copy;
}

struct path_list load_list_files(struct loader *loader, const char *pattern)
{
    struct path_list paths = {0};
    pattern = load_resolve(loader, pattern);
    if (string_starts_with(pattern, CONFIG_STORED_PREFIX)) {
        for (uint32_t i = 0; i < loader->files->stored_count; i++) {
            const char *reference = load_copy(loader, loader->files->stored[i].reference);
            if (fnmatch(pattern, reference, 0) == 0)
                *APPEND(loader, paths) = reference;
        }
    } else {
        int result = pattern_glob(pattern, pattern_directory_size(pattern), &loader->found);
        if (result != 0 && result != GLOB_NOMATCH)
            load_fail(loader, "cannot list the files %s", pattern);
        for (size_t i = 0; i < loader->found.gl_pathc; i++)
            *APPEND(loader, paths) = load_copy(loader, span_of_string(loader->found.gl_pathv[i]));
        globfree(&loader->found);
        loader->found = (glob_t){0};
    }
    if (paths.count > 1)
        qsort((void *)paths.items, paths.count, sizeof(*paths.items), string_pointer_order);
    return paths;
}
