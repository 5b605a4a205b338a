// The files that a configuration names, and whether this machine has them. Their contents are for
// the modules that read them to judge.
#pragma once

#include "base/config/config.h"

enum config_file_use {
    CONFIG_FILE_READ,
    CONFIG_FILE_BLOCK_LIST, // read, but only if it has changed
    CONFIG_FILE_FOLLOWED,   // read whenever it changes, without a reload
    CONFIG_FILE_DIRECTORY,
    CONFIG_FILE_PROGRAM,
    CONFIG_FILE_PEER, // a server's Unix socket, which may come and go
    // The rest are created if they are missing.
    CONFIG_FILE_CREATE,
    CONFIG_FILE_STORAGE,        // a directory
    CONFIG_FILE_DISK,           // a file, or a block device that must exist
    CONFIG_FILE_CONTROL_SOCKET, // its directory is created too
};

// What a PEM file holds that expires. The entries of `certificates` are known by name instead.
enum config_file_dates {
    CONFIG_DATES_NONE,
    CONFIG_DATES_CHAIN,
    CONFIG_DATES_CA,
    CONFIG_DATES_CRL,
};

// All pointers are borrowed from the configuration, or static.
struct config_file {
    const char *key; // "log.path"
    const char *path;
    const void *value, *record; // for config_complain()
    enum config_file_use use;
    enum config_file_dates dates;
    bool is_optional;     // the data plane starts without it
    bool is_served;       // clients receive its contents
    bool of_controlplane; // the control plane opens it
};

typedef void config_file_visitor(void *context, const struct config_file *file);

// Calls `visit` for each file that is in use. A path may come several times.
void config_files_visit(const struct config *config, config_file_visitor *visit, void *context);

struct config_file_walk {
    config_file_visitor *visit;
    void *context;
};

// For a feature's `visit_files`. Each visits the path at `value`, unless that is NULL.
void config_offer_file(const struct config_file_walk *walk, char *const *value, const void *record,
                       struct config_file file);
void config_offer_input(const struct config_file_walk *walk, char *const *value, const void *record,
                        const char *key);
void config_offer_page(const struct config_file_walk *walk, char *const *value, const void *record,
                       const char *key);
void config_offer_dated(const struct config_file_walk *walk, char *const *value, const void *record,
                        const char *key, enum config_file_dates dates);

// Returns true for a regular file that is only read.
static inline bool config_file_is_input(const struct config_file *file)
{
    return file->use <= CONFIG_FILE_FOLLOWED;
}

static inline bool config_file_is_written(const struct config_file *file)
{
    return file->use >= CONFIG_FILE_CREATE;
}

// Returns the errno value with which this process would fail to use the file, or 0. Changes
// nothing. `root` is prepended to the path, as in base/os/host.h.
int config_file_probe(const struct config_file *file, const char *root);
// As config_file_probe(), without the help of a monitor.
int config_file_probe_alone(const struct config_file *file, const char *root);

// Writes "KEY: cannot read PATH: CAUSE" or the like for an errno value. Returns `text`.
const char *config_file_explain(const struct config_file *file, int error, char *text, size_t size);
