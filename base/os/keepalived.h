// What keepalived needs from the machine.
#pragma once

#include <stdbool.h>

// Returns the path of the program, which is static, or NULL if it is not installed below `root`.
// $PATH is not searched, because the program runs with the data plane's privileges.
const char *keepalived_find(const char *root);

// Returns true if a program that this process starts has CAP_NET_ADMIN and CAP_NET_RAW.
bool keepalived_has_capabilities(void);
