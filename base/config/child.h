// Runs a part of a config_judge in a child process, which can give up root for good.
#pragma once

#include "base/config/config.h"

// Adds to `reader` what `run` has reported to the child's copy of it. Returns false if the child
// has not finished. The process must have one thread.
bool config_run_in_child(struct reader *reader, void (*run)(void *context), void *context);
