// The address that the log's broker advertises to its clients.
#pragma once

#include "base/config/model/model.h"

#define CONFIG_ADVERTISED_SIZE 256

// Splits `log.host` into a host without brackets and a port, which defaults to that of
// `log.address`. Without `log.host`, the host is empty. Returns false if the value is invalid.
bool config_log_advertised(const struct config_log *log, char host[static CONFIG_ADVERTISED_SIZE],
                           uint16_t *port);
