// Applies and checks the kernel's ARP settings (base/config/arp.h). Main thread.
#pragma once

#include "base/config/config.h"

// Call it while the process is still root.
void arp_configure_kernel(const struct config *config);
// Logs an interface that can speak for one of Weir's addresses.
void arp_log_conflict(const struct config *config);
