#include "dataplane/daemon/privilege/privileges.h"

#include <unistd.h>

#include "base/log.h"
#include "base/ring/ring.h"
#include "dataplane/daemon/daemon.h"

enum error privileges_choose(struct daemon *daemon, char *errbuf)
{
    const struct config_node *node = &daemon->config->node;
    if (!node->user || geteuid() != 0) // rights_judge() reports a key without effect
        return ERROR_NONE;
    return privilege_find_user(node->user, node->group, &daemon->user, errbuf);
}

void privileges_describe(const struct daemon *daemon, char text[static 32])
{
    text[0] = '\0';
    if (daemon->user.uid != 0)
        (void)snprintf(text, 32, "%u:%u", daemon->user.uid, daemon->user.gid);
}

enum error privileges_separate(struct daemon *daemon, bool is_successor, char *errbuf)
{
    enum error error = state_directory_open(daemon, is_successor, errbuf);
    const char *logs = getenv("LOGS_DIRECTORY");
    if (logs && daemon->user.uid == 0 && geteuid() == 0) // from an earlier `node.user`
        monitor_give(logs, &daemon->user);
    if (error || daemon->user.uid == 0)
        return error;
    ownership_hand_over(daemon->config, &daemon->user);
    const struct monitor_options options = {.user = &daemon->user,
                                            .config_path = daemon->config_path,
                                            .node = daemon->node,
                                            .config_text = config_source(daemon->config),
                                            .socket_path = daemon->socket_path,
                                            .serve = monitor_requests_serve,
                                            .context = daemon};
    error = monitor_start(&options, errbuf);
    if (!error)
        error = privilege_confine(&daemon->user, false, errbuf);
    if (!error && daemon->config->port_count == 0)
        privilege_drop();
    if (!error)
        rights_log(daemon->config);
    return error;
}

enum error privileges_seal(char *errbuf)
{
    if (!privilege_current_user())
        return ERROR_NONE;
    ring_reserve_spares();
    return monitor_filter_syscalls(false, errbuf);
}

void privileges_commit(void)
{
    int error = monitor_is_attached() ? monitor_request(MONITOR_COMMIT, 0, NULL) : 0;
    if (error)
        log_error("weir-monitor has not taken the configuration: addresses and routes may be stale",
                  LOG_STRING("why", strerror(error)), LOG_STRING("remedy", "reload again"));
}

void privileges_lose_monitor(struct daemon *daemon)
{
    daemon->has_lost_monitor = true;
    log_error(PRIVILEGES_LOST, LOG_STRING("remedy", "restart weir-dataplane"));
}
