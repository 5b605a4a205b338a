// TCP keepalive, for the files of this module.
#pragma once

#include <stdint.h>

// The connections of a listening socket inherit the setting.
void keepalive_enable(int fd, uint64_t idle_ns);
