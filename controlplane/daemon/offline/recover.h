// weir-controlplane --recover: what is left of a cluster goes on.
#pragma once

#include <stdbool.h>

// Makes the stopped member of a folder, which others will reach at `address`, a cluster of its own;
// asks the operator first, unless `yes`. Returns the exit status.
int recover_member(const char *folder, const char *address, bool yes);
