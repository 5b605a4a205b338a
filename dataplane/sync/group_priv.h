// What group.c and repair.c share.
#pragma once

#include "dataplane/sync/group.h"

// Returns true if no worker's mailbox is more than half full.
bool sync_workers_have_space(const struct sync_group *group);
void sync_command_all(const struct sync_group *group, const struct sync_command *command);

// repair.c: forgets what was known of a peer's table.
void sync_repair_reset(struct sync_peer *peer);
// Takes a worker's message that its snapshot is complete.
void sync_repair_end_snapshot(struct sync_group *group, uint64_t now_ms);
// Continues the snapshots, the reports and the checks. Returns true if there is more to do at once.
bool sync_repair_turn(struct sync_group *group, uint64_t now_ms);
