// The rate limits of VIPs and pools, for operators. Main thread only.
#pragma once

#include "dataplane/limit/view.h"

struct limit_viewer plane_limit_viewer(const struct plane *plane); // `plane` may be NULL
