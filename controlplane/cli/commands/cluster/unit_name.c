#include "controlplane/cli/commands/cluster/unit_name.h"

#include <stdlib.h>
#include <sys/utsname.h>

#include "base/os/file.h"

#define VARIABLE   "OPTIONS="
#define SEPARATORS " \t\r=\"'"

// Returns the value of the last --name in `options`, or NULL. Splits `options` into words.
static const char *find_name(char *options)
{
    const char *name = NULL;
    char *rest;
    for (const char *word = strtok_r(options, SEPARATORS, &rest); word;
         word = strtok_r(NULL, SEPARATORS, &rest)) {
        if (strcmp(word, "--name") == 0)
            name = strtok_r(NULL, SEPARATORS, &rest);
    }
    return name;
}

const char *unit_name(const char *program, char name[static CONFIG_NAME_SIZE])
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "/etc/default/%s", program);
    size_t size;
    char *text = file_read(path, &size);
    const char *found = NULL;
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        if (strncmp(line, VARIABLE, strlen(VARIABLE)) == 0)
            found = find_name(line + strlen(VARIABLE));
    }
    struct utsname host;
    uname(&host);
    snprintf(name, CONFIG_NAME_SIZE, "%.*s", (int)CONFIG_NAME_SIZE - 1,
             found ? found : host.nodename);
    free(text);
    return name;
}
