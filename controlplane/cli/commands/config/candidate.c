#include "controlplane/cli/commands/config/candidate.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/os/file.h"
#include "controlplane/cli/client/context.h"

#define FILE_MODE 0600
#define NAME_SIZE 256 // of a file, as far as file systems go

// A cluster's folder has its context's name, or that of the place where there is none: other signs
// than these have a meaning in paths or shells.
static void name_of(const struct context *context, char name[static NAME_SIZE])
{
    snprintf(name, NAME_SIZE - sizeof("/candidate.yaml"), "%s%s", context->name ? "" : "_",
             context->name ? context->name : context->place);
    for (char *at = name; !context->name && *at; at++) {
        if (!isalnum((unsigned char)*at) && !strchr(".-", *at))
            *at = '_';
    }
    strcat(name, "/candidate.yaml");
}

static void path_of_base(const struct candidate *candidate, char path[static FOLDER_PATH_SIZE + 8])
{
    snprintf(path, FOLDER_PATH_SIZE + 8, "%s.base", candidate->path);
}

static enum cli_exit failed(const char *what, const char *path)
{
    fprintf(stderr, "weirctl: cannot %s %s: %s\n", what, path, strerror(errno));
    return CLI_LOCAL;
}

static enum cli_exit find_path(const struct options *options, char path[static FOLDER_PATH_SIZE])
{
    char name[NAME_SIZE];
    struct context context;
    enum cli_exit outcome = context_find(options, &context);
    if (outcome != CLI_OK)
        return outcome;
    name_of(&context, name);
    context_fini(&context);
    return folder_path(FOLDER_STATE, name, path) ? CLI_OK : folder_missing();
}

enum cli_exit candidate_run_alone(const struct invocation *invocation,
                                  enum cli_exit (*run)(const struct invocation *invocation))
{
    char path[FOLDER_PATH_SIZE];
    enum cli_exit outcome = find_path(invocation->options, path);
    if (outcome != CLI_OK)
        return outcome;
    int folder = folder_make(path) ? file_open_folder(path) : -1;
    outcome = folder >= 0 && flock(folder, LOCK_EX) == 0 ? run(invocation) : failed("lock", path);
    if (folder >= 0)
        close(folder);
    return outcome;
}

enum cli_exit candidate_read(const struct options *options, struct candidate *candidate)
{
    char path[FOLDER_PATH_SIZE + 8];
    *candidate = (struct candidate){.text = NULL};
    enum cli_exit outcome = find_path(options, candidate->path);
    if (outcome != CLI_OK)
        return outcome;
    candidate->text = file_read(candidate->path, &candidate->size);
    if (!candidate->text)
        return errno == ENOENT ? CLI_OK : failed("read", candidate->path);
    path_of_base(candidate, path);
    size_t size;
    char *base = file_read(path, &size);
    candidate->base = base ? strtoull(base, NULL, 10) : 0;
    free(base);
    return CLI_OK;
}

enum cli_exit candidate_need(const struct options *options, struct candidate *candidate)
{
    enum cli_exit outcome = candidate_read(options, candidate);
    if (outcome != CLI_OK || candidate->text)
        return outcome;
    fputs("weirctl: there is no candidate\n  create one with weirctl config edit, config set or "
          "config load\n",
          stderr);
    return CLI_REFUSED;
}

bool candidate_has_changed(const struct candidate *candidate)
{
    size_t size;
    char *text = file_read(candidate->path, &size);
    bool same = text && size == candidate->size && memcmp(text, candidate->text, size) == 0;
    free(text);
    return !same;
}

void candidate_fini(struct candidate *candidate)
{
    free(candidate->text);
    candidate->text = NULL;
}

enum cli_exit candidate_write(struct candidate *candidate, struct span text)
{
    char path[FOLDER_PATH_SIZE + 8], base[24];
    path_of_base(candidate, path);
    int size = snprintf(base, sizeof(base), "%" PRIu64 "\n", candidate->base);
    // In this order: whatever happens between, the text never has a newer base than its own.
    if (!folder_make(path) || !file_replace(candidate->path, text, FILE_MODE))
        return failed("write", candidate->path);
    return file_replace(path, span_of(base, (size_t)size), FILE_MODE) ? CLI_OK
                                                                      : failed("write", path);
}

enum cli_exit candidate_remove(struct candidate *candidate)
{
    return unlink(candidate->path) == 0 ? CLI_OK : failed("remove", candidate->path);
}
