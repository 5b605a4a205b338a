// What the tables say about the server of an existing flow.
#pragma once

#include "dataplane/packet/tables/tables.h"

// Returns true if a server is removed, displaced, or down without a panic.
bool server_is_dead(const struct tables *tables, uint16_t service, uint16_t member);
// Returns true if it is dead, and the service has another server for its flows.
bool server_is_replaced(const struct tables *tables, uint16_t service, uint16_t member);
// Returns true if it is dead, and the service's pool resets its connections.
bool server_is_reset(const struct tables *tables, uint16_t service, uint16_t member);
