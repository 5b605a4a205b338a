#include "dataplane/daemon/config/source.h"

#include <stdlib.h>

#include "base/config/edit/found.h"
#include "base/log.h"
#include "base/os/file.h"
#include "dataplane/daemon/config/warnings.h"

static struct source running;

struct source source_choose(const char *main_path)
{
    const struct sources sources = sources_of(main_path);
    return (struct source){.sources = sources,
                           .path = sources.selects_revision ? sources_revision_file(main_path)
                                                            : main_path};
}

static bool replaces_revision(const struct source *source)
{
    return source->sources.revision_hash && !source->sources.selects_revision;
}

struct config *source_complete(struct source *source, struct config *config, const char *node)
{
    source->hash = sources_hash(config_source(config));
    source->pauses_discovery = replaces_revision(source) && config_has_discover(config);
    if (!source->pauses_discovery)
        return config;
    struct config *previous = NULL;
    struct config *filled = NULL;
    struct config_problems problems = {.items = NULL};
    size_t size = 0;
    char *text = file_read(sources_revision_file(""), &size);
    if (text)
        (void)config_read_node(span_of(text, size), node, &previous, &problems);
    config_problems_fini(&problems);
    free(text);
    text = previous ? config_fill_from(config, previous, &size) : NULL;
    if (text)
        (void)config_read_assembled(span_of(text, size), node, daemon_review, &filled, &problems);
    config_problems_fini(&problems);
    free(text);
    config_destroy(previous);
    if (!filled)
        return config; // its warnings say that `discover` has no effect
    config_destroy(config);
    return filled;
}

void source_adopt(struct daemon *daemon, const struct source *source, json_t *result)
{
    const struct sources *sources = &source->sources;
    const char *message = NULL;
    const char *remedy = "to run the files: weirctl config commit FILE";
    if (replaces_revision(source) && !replaces_revision(&running)) {
        message = "the edited files replace the last commit, and discovery pauses";
        remedy = "commit them with weirctl config commit FILE, or return to the revision with "
                 "weirctl config rollback REVISION";
    } else if (sources->selects_revision && sources->files_hash != sources->revision_hash) {
        message = "the last commit stays: it differs from the files, and is newer";
    }
    if (message && (!result || !sources->selects_revision)) // not for each discovery update
        log_warning(message, LOG_STRING("file", daemon->config_path), LOG_STRING("remedy", remedy));
    if (message)
        warnings_add_text(result, daemon->config_path, message, remedy);
    if (sources->revision_hash)
        sources_record(sources->selects_revision);
    daemon->source_hash = source->hash;
    running = *source;
}

bool source_pauses_discovery(void)
{
    return running.pauses_discovery;
}
