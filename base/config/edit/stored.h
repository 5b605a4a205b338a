// References to files in the cluster, written as store://NAME in place of a path. A control plane
// replaces them with paths before its data plane reads the text.
#pragma once

#include <stdio.h>

#include "base/bytes/span.h"

#define CONFIG_STORED_PREFIX    "store://"
#define CONFIG_STORED_DIRECTORY "-files" // appended to the control plane's state directory
#define CONFIG_STORED_ID_DIGITS 16       // of a stored file's name on disk, before "-NAME"
#define CONFIG_STORED_NAME_MAX  128
#define CONFIG_STORED_FILES_MAX 1024U // of one revision
#define CONFIG_STORED_NAME_RULE \
    "use 1 to 128 letters, digits, `.`, `-` or `_`, and start with a letter, a digit or `_`"

bool config_stored_name_is_valid(const char *name);

// Returns the name in a reference, or NULL if `path` is not a reference.
const char *config_stored_name(const char *path);

// Returns true for a path of the form that a control plane puts in place of a reference.
bool config_stored_is_path(const char *path);

// Returns the path of a file, which must be valid until the next call, or NULL to keep the
// reference. `key` is such as "certificates[].key".
typedef const char *config_stored_locator(void *context, const char *key, const char *name);

// Calls `locate` for each reference in the sections of all nodes. Returns the new text, which has
// the same line numbers and which the caller frees, or NULL if nothing was replaced.
char *config_stored_replace(struct span text, config_stored_locator *locate, void *context,
                            size_t *size);

// Firewall rules can name further stored files. A control plane therefore ends the text with a
// listing of the revision's files. It is a comment, which an older data plane ignores.
void config_stored_begin_listing(FILE *out);
void config_stored_write_entry(FILE *out, const char *name, const char *path);
// Returns the entries at the end of a text. The span is empty if there are none.
struct span config_stored_listing(struct span text);
// Takes one entry, whose `reference` is store://NAME. Returns false at the end.
bool config_stored_take_entry(struct span *listing, struct span *reference, struct span *path);
