// Maps the path of a request to the name of a file below a directory.
#pragma once

#include <stdbool.h>

#include "base/bytes/span.h"

#define FILE_PATH_SIZE 1024u

// Decodes `path`, merges its slashes, and writes it as a relative name. An empty name becomes ".".
// `index` is appended if it is not NULL. Returns false if no file may have this name:
//  - it has an encoded slash or NUL, or does not fit;
//  - a segment is "." or "..";
//  - without `dot_files`, a segment starts with a dot. ".well-known" is allowed (RFC 8615).
bool file_path_from_request(struct span path, const char *index, bool dot_files,
                            char out[static FILE_PATH_SIZE]);
