// The configuration that a person prepares before it is committed: a file of theirs, one for each
// cluster that they talk to, and beside it the revision that it was made from.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"
#include "controlplane/cli/client/folder.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"

struct candidate {
    char path[FOLDER_PATH_SIZE]; // of the text, for an editor
    char *text;                  // owned; NULL: there is none
    size_t size;
    uint64_t base; // revision that it was made from; 0: there was none yet
};

// Reads it, where there is one. What goes wrong is told. Only CLI_OK wants candidate_fini().
enum cli_exit candidate_read(const struct options *options, struct candidate *candidate);
void candidate_fini(struct candidate *candidate);

// The same, where there must be one.
enum cli_exit candidate_need(const struct options *options, struct candidate *candidate);

// Returns true if the file no longer has `candidate->text`.
bool candidate_has_changed(const struct candidate *candidate);

// Runs a command that reads the candidate and then replaces it. It waits for other such
// commands, so that none loses a change.
enum cli_exit candidate_run_alone(const struct invocation *invocation,
                                  enum cli_exit (*run)(const struct invocation *invocation));

// Puts a text in its place, made from the revision `candidate->base`; that is told.
enum cli_exit candidate_write(struct candidate *candidate, struct span text);

// There is none any more. CLI_LOCAL: it stays, which is told.
enum cli_exit candidate_remove(struct candidate *candidate);
