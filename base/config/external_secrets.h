// Keeps the values of `!env` and `!file` out of what is derived from a configuration.
#pragma once

#include "base/config/config.h"

// Returns true if `text` has a word of such a secret that `known` lacks. It goes by words, because
// templates and percent-encoding change the rest of a value.
bool config_reveals_secret(const struct config *config, const char *text, const char *known);
