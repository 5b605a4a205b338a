// Turns a file with `include` or relative paths into one text that has neither. Only that text is
// validated, committed and run, so a text from the API cannot make a node include anything.
#pragma once

#include "base/config/config.h"

#define CONFIG_INCLUDE_KEY  "include"
#define CONFIG_INCLUDE_HELP "Files and directories whose sections are added at this position."
// A commit keeps the file that it replaces under this suffix, if that file needs assembly.
#define CONFIG_SOURCE_SUFFIX ".source"

struct config_assembly {
    const char *path;      // of the main file
    bool ignores_revision; // otherwise a file that a control plane has written stays as it is
    // Opens an included file or directory, or returns -1 with errno. NULL: this process or its
    // monitor does.
    int (*open)(const char *path, const void *context);
    const void *context;
};

// Replaces `*text`, the main file's contents from malloc(), if it needs assembly. Returns false
// after adding to `problems`, which must be empty. `*text` is then NULL.
bool config_assemble(const struct config_assembly *assembly, char **text, size_t *size,
                     struct config_problems *problems);

// An assembled text ends with comments on what `include` has skipped, so that these pass through a
// monitor too. Adds them to `warnings`, which may be NULL, and returns the text without them.
struct span config_take_skipped(struct span text, struct config_problems *warnings);

// As file_read(), but returns the assembled text without those comments.
char *config_load_text(const char *path, size_t *size);

// As config_read_judged(), for a text that needs no assembly.
enum error config_read_assembled(struct span text, const char *node, config_judge *judge,
                                 struct config **config, struct config_problems *problems);

bool config_needs_assembly(struct span text, bool ignores_revision);

// Returns true if the text starts with the `revision` that a control plane adds.
bool config_is_managed(struct span text);
