// `weirctl config`: the configuration that a cluster agrees on, revision by revision.
#pragma once

#include "controlplane/cli/client/client.h"
#include "controlplane/cli/exit.h"

// The revision that is active; 0: there is none yet.
enum cli_exit revisions_active(struct client *client, json_int_t *active);

// A revision's text. Only on CLI_OK `*text`, a string, is the caller's.
enum cli_exit revisions_text(struct client *client, json_int_t revision, json_t **text);

// The same, but returns NULL and prints nothing if that fails.
json_t *revisions_peek_text(struct client *client, json_int_t revision);

// Reads a revision's number from the command line. False: it is none, which is told.
bool revisions_number(const char *word, json_int_t *revision);

// Reads a UTF-8 file of at most `max` bytes, or standard input for "-". Prints what is wrong. On
// CLI_OK `*string` is the caller's; otherwise it is NULL.
enum cli_exit revisions_read(const char *path, size_t max, json_t **string);
// The same for a configuration file, with the files that it includes.
enum cli_exit revisions_assemble(const char *path, size_t max, json_t **string);
