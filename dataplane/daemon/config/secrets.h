// Reads the values of `!env` and `!file` for the data plane.
#pragma once

#include <stdbool.h>

enum secrets_use {
    SECRETS_TO_RUN,
    SECRETS_TO_CHECK,   // a shell lacks the unit's variables, so they are read from its file
    SECRETS_TO_EXPLAIN, // the same, and a secret that cannot be read is no error
};

// Call it before the configuration is read. `config_path` is borrowed.
void secrets_init(const char *config_path, enum secrets_use use);

// Returns true if SECRETS_TO_EXPLAIN has left a secret unread.
bool secrets_are_incomplete(void);
