// The "warnings" in the result of a reload or a dry run. `result` may be NULL. `file` is the path
// of the configuration.
#pragma once

#include "dataplane/daemon/daemon.h"

// Returns a problem as docs/reference/weirctl-json.md describes it. The caller owns it.
json_t *warnings_describe(const char *file, const struct config_problem *problem);

void warnings_add_text(json_t *result, const char *file, const char *message, const char *remedy);

// Adds the warnings of the text, and `change` unless it is NULL.
void warnings_add_change(json_t *result, const char *file, const struct config *config,
                         const struct config_change_warning *change);

// Adds the warnings about the running configuration's certificates, and what its filters report.
// `previous` was active before the reload, and may be NULL.
void warnings_add_running(json_t *result, const struct daemon *daemon,
                          const struct compiled *previous);

// Adds the warnings about the files that a dry run has loaded for `config`.
void warnings_add_loaded(json_t *result, const struct daemon *daemon, const struct config *config);

// Adds the shares of the clients that a change moves. `result` may be NULL.
void warnings_add_moves(json_t *result, const char *file, const struct config *from,
                        const struct config *to, bool logs);
