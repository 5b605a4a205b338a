// The JSON files in which the data plane keeps drains and bans across restarts.
#pragma once

#include <jansson.h>
#include <stdbool.h>

// Returns false if the file does not exist. Otherwise the caller releases `*state`, which is NULL
// if the file is unreadable or not JSON.
bool state_file_load(const char *path, json_t **state);
