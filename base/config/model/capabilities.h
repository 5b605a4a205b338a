// The capabilities that the data plane needs to open its ports. Drivers rarely pass EPERM on, so a
// failed start is explained by these functions, which `weirctl doctor` uses too.
#pragma once

#include "base/config/model/model.h"

#define CAPABILITIES_TEXT_SIZE 160
#define CAPABILITIES_REMEDY \
    "grant that with --cap-add for a container, or CapabilityBoundingSet= for a systemd unit"

struct capabilities {
    uint64_t lacking; // one bit per capability
    uint64_t memlock_bytes;
};

// Reads this process's set "CapEff:" or "CapBnd:". `root` is as in base/os/host.h.
struct capabilities capabilities_read(const char *root, const char *set);

// Returns the capabilities that ports may need and that the line does not name.
uint64_t capabilities_not_named(const char *line);

// Returns true if the configuration needs more than `own`, and writes the names.
bool capabilities_missing(const struct config *config, const char *root, struct capabilities own,
                          char names[static CAPABILITIES_TEXT_SIZE]);
