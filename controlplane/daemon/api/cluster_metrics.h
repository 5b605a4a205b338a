// How the cluster does, as this member sees it, for /metrics.
#pragma once

#include "controlplane/cluster/cluster.h"
#include "controlplane/metrics/metrics.h"

// `folder` is the state directory.
void tell_cluster(struct metrics *metrics, const struct cluster *cluster, const char *folder);

// Returns false if the file system of `folder` does not report a size.
bool read_free_bytes(const char *folder, uint64_t *bytes);
