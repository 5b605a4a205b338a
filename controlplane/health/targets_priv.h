// The servers of a configuration: targets_read.c makes them, targets.c keeps them.
#pragma once

#include "base/config/model/renames.h"
#include "controlplane/health/check_types.h"
#include "controlplane/health/targets.h"

// `*all` is the caller's, in the order of their keys. `node` is a number that
// identifies this node. ERROR_NO_MEMORY.
enum error targets_read(const struct config *config, const struct targets_hosts *hosts,
                        uint64_t node, struct target **all, uint32_t *count);
void targets_free(struct target *all, uint32_t count);

// Gives targets the names and keys that they have after `renames`, and sorts them again. Their
// timers and lists are invalid afterwards.
void targets_rename(struct target *all, uint32_t count, const struct config_renames *renames,
                    uint64_t node);

struct target *targets_find(struct target *all, uint32_t count, uint64_t key); // NULL: none

// For the hooks of struct check_type.
void *targets_state_of(struct targets *targets, enum config_health_check check);
void targets_announce(struct targets *targets, struct target *target, uint64_t now_ns);
void targets_note_change(struct targets *targets, struct target *target);
void targets_check_at(struct targets *targets, struct target *target, uint64_t due_ns);
