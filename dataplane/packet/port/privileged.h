// The ports of a process that gives up its privileges once they are open (base/os/privilege.h).
#pragma once

#include "base/config/config.h"
#include "base/os/monitor_client.h"

struct port;

// Calls privilege_drop(). DPDK's interrupt thread keeps what a driver needs. Main thread.
void port_drop_privileges(const struct config *config);

// Takes the step MONITOR_PUNT_PREPARE, MONITOR_PUNT_COMMIT or MONITOR_PUNT_CANCEL with this
// process's own rights. Only the first can fail.
enum error port_change_punt(const struct port *port, const struct config_port *running,
                            const struct config_port *next, enum monitor_request_type step,
                            char *errbuf);

// The rest runs in the monitor, which has no DPDK. `running` is the configuration in use.

// Calls port_change_punt() for one port. Returns 0 or an errno value.
// `errbuf` has ERRBUF_SIZE bytes.
int port_serve_punt(const struct config *running, const struct config *next,
                    enum monitor_request_type type, uint32_t index, char *errbuf);

// Notes the routing table of the punt interfaces. Call it while they exist.
void port_find_punt_table(const struct config *running);

// Removes the routing rules and XDP programs, which the closed ports could not remove themselves.
void port_clean_kernel(const struct config *running);
