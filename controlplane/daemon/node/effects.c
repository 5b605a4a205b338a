#include "controlplane/daemon/node/effects.h"

#include <stdlib.h>

#include "base/config/sources.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "controlplane/commit/protections.h"

json_t *effects_of(const struct node_options *node, uint64_t runs, uint64_t revision,
                   struct span text)
{
    size_t size = 0;
    char *file = text.size > 0 ? config_load_text(sources_select(node->config), &size) : NULL;
    json_t *lost = file ? protections_lost(span_of(file, size), text, node->name) : NULL;
    free(file);
    json_t *files =
        manifest_changes(manifest_of(node->commit, runs), manifest_of(node->commit, revision));
    json_t *effects = json_pack("{s:O*, s:O*}", "files", json_array_size(files) ? files : NULL,
                                "protections_off", json_array_size(lost) ? lost : NULL);
    json_decref(files);
    json_decref(lost);
    return effects;
}

void effects_log(const json_t *effects)
{
    const json_t *files = json_object_get(effects, "files");
    for (size_t i = 0; i < json_array_size(files); i++)
        log_info("stored file changed",
                 LOG_STRING("name", get_text(json_array_get(files, i), "name")),
                 LOG_STRING("change", get_text(json_array_get(files, i), "change")));
    const json_t *lost = json_object_get(effects, "protections_off");
    for (size_t i = 0; i < json_array_size(lost); i++)
        log_warning("protection switched off",
                    LOG_STRING("what", get_text(json_array_get(lost, i), "message")));
}
