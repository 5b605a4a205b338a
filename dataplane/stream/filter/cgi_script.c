#include "dataplane/stream/filter/cgi_script.h"

#include "dataplane/stream/filter/variables.h"

bool cgi_script_find(struct http_stream *stream, struct header_edits *edits,
                     const struct http_changes *changes, struct cgi_target *target)
{
    static const struct config_cgi no_cgi;
    const struct config_http_route *route = stream->route;
    target->path = http_path(&stream->request);
    target->query = http_part(&stream->request, stream->request.query);
    if (route && route->rewrite.path && changes->target.size > 0) {
        target->query = changes->target;
        target->path = span_cut(&target->query, '?');
    }
    const struct text_template *template =
        route ? templates_of_route(stream->env->templates, route)->cgi_script : NULL;
    struct span script = span_of("", 0);
    return (!template || http_stream_expand(stream, template, edits, &script)) &&
           cgi_path_split(route ? &route->cgi : &no_cgi, target->path, script,
                          template && !template->variables, &target->parts);
}
