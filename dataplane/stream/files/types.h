// The tables of media types of one configuration. They are read at prepare time, are immutable,
// and are shared by all workers.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

struct file_types;

// `config` is borrowed as long as the tables live. The caller destroys `*types` also after an
// error. ERROR_NO_MEMORY; ERROR_INVALID: `errbuf` names the file.
enum error file_types_create(const struct config *config, struct file_types **types, char *errbuf);
void file_types_destroy(struct file_types *types); // NULL is allowed

// Returns the Content-Type of a file of a route.
const char *file_types_find(const struct file_types *types, const struct config_files *files,
                            const char *path);
