// The request "connections.end" {backend, server} -> {node, ended}. `server` is optional.
#include "dataplane/daemon/control/show_priv.h"
#include "dataplane/daemon/upgrade/retired.h"

#define REMEDY "see weirctl show servers"

void daemon_end_connections(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    const char *backend = get_text(arguments, "backend");
    const char *server = get_text(arguments, "server");
    uint64_t count = 0;
    enum error error = streams_end_connections(daemon->streams, backend, server, &count);
    json_t *old = retired_call(daemon, "connections.end", arguments);
    for (size_t i = 0; i < json_array_size(old); i++)
        count += get_unsigned(json_array_get(old, i), "ended");
    json_decref(old);
    if (error == ERROR_NOT_FOUND && count > 0) // only an old process has it
        error = ERROR_NONE;
    if (error == ERROR_NOT_FOUND && server)
        ipc_reply_error(reply, "not-found", REMEDY, "unknown server %s of backend %s", server,
                        backend);
    else if (error == ERROR_NOT_FOUND)
        ipc_reply_error(reply, "not-found", REMEDY, "unknown backend %s", backend);
    else if (error)
        show_failure(error, reply);
    else
        reply->result =
            json_pack("{s:s, s:o}", "node", daemon->config->node.name, "ended", number(count));
}
