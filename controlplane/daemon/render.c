#include "controlplane/daemon/render.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"

static void forget(struct rendered *rendered)
{
    config_destroy(rendered->config);
    free(rendered->located);
    *rendered = (struct rendered){.revision = 0};
}

void render_fini(struct render *render)
{
    forget(&render->runs);
    forget(&render->asked);
}

static void watch(struct render *render)
{
    const struct config *configs[2];
    uint32_t count = 0;
    if (render->runs.config)
        configs[count++] = render->runs.config;
    if (render->asked.config)
        configs[count++] = render->asked.config;
    if (discovery_watch(render->discovery, configs, count) != ERROR_NONE)
        log_error("out of memory: some discovery sources are not watched");
}

// Reading a large text takes time: most have nothing to look for.
static void take(struct render *render, struct rendered *rendered, uint64_t revision,
                 struct span text, uint64_t now_ns)
{
    struct config_problems problems = {.items = NULL};
    forget(rendered);
    *rendered = (struct rendered){.revision = revision, .ends_ns = now_ns + RENDER_WAIT_NS};
    rendered->located =
        manifest_locate(manifest_of(render->commit, revision), file_store_directory(render->store),
                        text, &rendered->located_size);
    if (rendered->located)
        text = span_of(rendered->located, rendered->located_size);
    rendered->wrong =
        span_has_text(text, "discover") &&
        config_read_node(text, render->name, &rendered->config, &problems) != ERROR_NONE;
    config_problems_fini(&problems);
    watch(render);
}

enum error render_text(struct render *render, uint64_t revision, bool to_judge, uint64_t now_ns,
                       char **text, size_t *size)
{
    struct span origin = commit_text(render->commit, revision);
    struct rendered *rendered = render->runs.revision == revision ? &render->runs : &render->asked;
    if (origin.size == 0 || json_is_null(manifest_of(render->commit, revision)))
        return ERROR_NOT_FOUND;
    if (rendered->revision != revision) {
        take(render, rendered, revision, origin, now_ns);
        if (rendered->config) // its author may have just created a file
            discovery_retry_files(render->discovery);
    }
    if (rendered->located)
        origin = span_of(rendered->located, rendered->located_size);
    if (rendered->wrong && !to_judge) // with nobody found, what is wrong might be gone
        return ERROR_INVALID;
    if (rendered->config && now_ns < rendered->ends_ns &&
        !discovery_knows(render->discovery, rendered->config))
        return ERROR_EMPTY;
    rendered->changes = discovery_counts(render->discovery).changes;
    bool as_it_is = to_judge && !rendered->config; // problems are told by their lines
    *size = origin.size;
    *text = as_it_is ? strndup((const char *)origin.data, origin.size)
                     : discovery_fill(render->discovery, origin, rendered->config,
                                      to_judge ? 0 : revision, size);
    return *text ? ERROR_NONE : as_it_is ? ERROR_NO_MEMORY : ERROR_INVALID;
}

const char *render_error_text(enum error error)
{
    return error == ERROR_NOT_FOUND ? "the revision's text is no longer in the history"
           : error == ERROR_INVALID
               ? "the configuration is invalid for this node (weirctl config check), or its "
                 "`discover` section is not written as in docs/topics/discovery.md"
               : error_text(error);
}

static void remember(const struct render *render, const char *path)
{
    struct config *config;
    struct config_problems problems;
    if (config_read_file(path, render->name, &config, &problems) == ERROR_NONE) {
        discovery_remember(render->discovery, config);
        config_destroy(config);
    }
    config_problems_fini(&problems);
}

bool render_runs(struct render *render, uint64_t revision, const char *path, uint64_t now_ns)
{
    if (render->runs.revision != revision && render->asked.revision == revision) {
        forget(&render->runs);
        render->runs = render->asked;
        render->asked = (struct rendered){.revision = 0};
        watch(render);
    } else if (render->runs.revision != revision) {
        struct span text = commit_text(render->commit, revision);
        if (text.size == 0)
            return false; // it learns of it later
        take(render, &render->runs, revision, text, now_ns);
        if (render->runs.config)
            remember(render, path);
    }
    return render->runs.config &&
           render->runs.changes != discovery_counts(render->discovery).changes;
}
