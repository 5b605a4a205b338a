// How the cluster does, as this member sees it, for /metrics.
#pragma once

#include "controlplane/cluster/cluster.h"
#include "controlplane/metrics/metrics.h"

void tell_cluster(struct metrics *metrics, const struct cluster *cluster);
