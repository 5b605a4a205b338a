// The cluster versions that the commands and the state of the configuration history need.
#include "controlplane/commit/history_priv.h"

enum cluster_version history_command_version(const char *method, const json_t *arguments)
{
    if (strcmp(method, "config.extend") == 0)
        return CLUSTER_VERSION_EXTEND;
    if (strcmp(method, "file.erase") == 0)
        return CLUSTER_VERSION_ERASE;
    if (json_object_size(json_object_get(arguments, "files")) > 0)
        return CLUSTER_VERSION_FILES;
    return CLUSTER_VERSION_FIRST;
}

enum cluster_version history_state_version(const void *context)
{
    const struct commit *commit = context;
    const struct revision *proposed = history_find(commit, commit->proposed);
    if (proposed && proposed->extension_ms)
        return CLUSTER_VERSION_EXTEND;
    if (commit->erased)
        return CLUSTER_VERSION_ERASE;
    bool has_files = json_object_size(commit->staged) > 0;
    for (uint32_t i = 0; i < commit->revision_count; i++)
        has_files |= json_object_size(commit->revisions[i].files) > 0;
    return has_files ? CLUSTER_VERSION_FILES : CLUSTER_VERSION_FIRST;
}
