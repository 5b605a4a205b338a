// The main() of a program that holds several test files: `PROGRAM NAME [ARGUMENT]...` runs the
// main() of NAME_test.c or NAME_fuzz.c. A process runs one file, so the files share no state.
#include "tests/runner.h"

#include <stdio.h>
#include <string.h>

static struct runner_file *files;

void runner_register(struct runner_file *file)
{
    file->next = files;
    files = file;
}

static const char *file_name(const struct runner_file *file)
{
    const char *slash = strrchr(file->path, '/');
    return slash ? slash + 1 : file->path;
}

// Returns the length of the file's name without its suffix, such as `_test.c`.
static size_t stem_length(const char *name)
{
    return (size_t)(strrchr(name, '_') - name);
}

int main(int argc, char **argv)
{
    const char *wanted = argc > 1 ? argv[1] : "";
    size_t length = strlen(wanted);
    for (const struct runner_file *file = files; file; file = file->next) {
        const char *name = file_name(file);
        if (stem_length(name) == length && strncmp(name, wanted, length) == 0)
            return file->run(argc - 1, argv + 1);
    }
    fprintf(stderr, "usage: %s NAME [ARGUMENT]...\nNAME is one of:\n", argv[0]);
    for (const struct runner_file *file = files; file; file = file->next) {
        const char *name = file_name(file);
        fprintf(stderr, "  %.*s\n", (int)stem_length(name), name);
    }
    return 2;
}
