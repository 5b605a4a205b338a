// The data plane's side of the socket to the supervisor, and the metrics.
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/keepalived.h"
#include "base/os/reap.h"
#include "base/os/shortage.h"
#include "base/stats/stats.h"
#include "dataplane/vrrp/vrrp_priv.h"

enum metric {
    METRIC_ACTIVE,
    METRIC_STANDBY,
    METRIC_TAKEOVERS,
    METRIC_YIELDS,
    METRIC_ROUTER,
    METRIC_DRAINED, // last, because `bgp` has it too
    METRICS,
};

static const struct stats_family families[METRICS] = {
    [METRIC_ACTIVE] = {"weir_vrrp_active", "1 if this is the active node, otherwise 0.",
                       STATS_GAUGE, 1, false},
    [METRIC_STANDBY] = {"weir_vrrp_standby",
                        "1 if this node is ready to become the active one, otherwise 0.",
                        STATS_GAUGE, 1, false},
    [METRIC_TAKEOVERS] = {"weir_vrrp_takeovers_total", "Times that this node became active.",
                          STATS_COUNTER, 1, false},
    [METRIC_YIELDS] = {"weir_vrrp_yields_received_total",
                       "Times that another active node yielded to this one, after a handover "
                       "or a split brain.",
                       STATS_COUNTER, 1, false},
    [METRIC_ROUTER] =
        {"weir_vrrp_router",
         "1 for the node's virtual router: its ID, and the lowest address that it serves.",
         STATS_GAUGE, 1, false},
    [METRIC_DRAINED] = {"weir_node_drained", "1 if the node is drained, otherwise 0.", STATS_GAUGE,
                        1, false},
};

struct vrrp {
    int fd;              // to the supervisor
    pid_t supervisor;    // 0: it is a predecessor's child
    struct stats *stats; // owned
    size_t metric_count;
    bool is_trusted; // the supervisor takes keepalived's configuration from this process
    struct vrrp_view view;
};

static const char *const role_names[] = {
#define ROLE_NAME(enumerator, name) [enumerator] = name,
    VRRP_ROLE_LIST(ROLE_NAME)
#undef ROLE_NAME
};

const char *vrrp_role_name(enum vrrp_role role)
{
    return role_names[role];
}

// keepalived runs what its configuration says, so nobody else may write to the directory.
// Creates the supervisor's directory if it is missing. Returns a descriptor, or -1.
static int open_directory(const char *directory)
{
    if (mkdir(directory, 0700) != 0 && errno != EEXIST)
        return -1;
    struct stat status;
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 ||
        (fstat(fd, &status) == 0 && status.st_uid == geteuid() && !(status.st_mode & 022)))
        return fd;
    close(fd);
    errno = EPERM;
    return -1;
}

static enum error start_supervisor(struct vrrp *vrrp, const char *directory, char *why, size_t size)
{
    const char *program = keepalived_find("");
    if (!program)
        return error_explain(why, size, ERROR_NOT_FOUND,
                             "`vrrp` needs keepalived: install it with apt install keepalived");
    if (!keepalived_has_capabilities())
        return error_explain(why, size, ERROR_SYSTEM,
                             "`vrrp` needs CAP_NET_ADMIN and CAP_NET_RAW: run "
                             "weir-dataplane as root, or with these as ambient capabilities");
    int ends[2], directory_fd = open_directory(directory);
    if (directory_fd < 0)
        return error_explain(why, size, ERROR_SYSTEM,
                             "cannot use the directory %s for `vrrp`: %s; remove it, or change "
                             "`node.socket`",
                             directory, strerror(errno));
    int error = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? 0 : errno;
    if (!error) {
        vrrp->fd = ends[0];
        vrrp->supervisor = fork();
        if (vrrp->supervisor == 0)
            vrrp_supervise(ends[1], directory_fd, program, vrrp->is_trusted);
        error = vrrp->supervisor < 0 ? errno : 0;
        close(ends[1]);
    }
    close(directory_fd);
    if (error)
        return error_explain(why, size, ERROR_SYSTEM,
                             "cannot start weir-vrrp: %s; check the limits on processes and files",
                             strerror(error));
    return ERROR_NONE;
}

static void set_metric(struct vrrp *vrrp, enum metric metric, uint64_t value)
{
    if (metric < vrrp->metric_count)
        stats_set(stats_slot(vrrp->stats, metric, 0, 0), value);
}

// A router ID is unique only on its link.
static void publish_router(struct vrrp *vrrp, const struct config *config)
{
    const uint32_t floating = config->vrrp.address_count;
    const struct ip_address *lowest = NULL;
    for (uint32_t i = 0; i < (floating ? floating : config->vip_count); i++) {
        const struct ip_address *address =
            floating ? &config->vrrp.addresses[i] : &config->vips[i].address;
        if (!lowest || memcmp(address, lowest, sizeof(*address)) < 0)
            lowest = address;
    }
    char label[STATS_LABEL_SIZE], text[IP_TEXT_SIZE];
    (void)snprintf(label, sizeof(label), "router_id=\"%u\",address=\"%s\"", config->vrrp.router_id,
                   lowest ? ip_format(lowest, text) : "none");
    stats_set_label(vrrp->stats, METRIC_ROUTER, 0, label);
    set_metric(vrrp, METRIC_ROUTER, 1);
}

enum error vrrp_create(const struct config *config, const char *directory, int inherited_fd,
                       struct vrrp **vrrp, char *why, size_t size)
{
    struct vrrp *created = memory_need(sizeof(*created));
    *created = (struct vrrp){
        .fd = inherited_fd < 0 ? -1 : fcntl(inherited_fd, F_DUPFD_CLOEXEC, 0),
        .metric_count = config->bgp.interface[0] ? METRIC_DRAINED : METRICS,
        .is_trusted = !config->node.user || geteuid() != 0,
        .view = {.since_ms = clock_realtime_ms(), .has_supervisor = true},
    };
    enum error error = stats_create(families, created->metric_count, 1, &created->stats);
    if (error)
        (void)snprintf(why, size, "cannot allocate the state of `vrrp`: %s", error_text(error));
    else if (created->fd < 0)
        error = start_supervisor(created, directory, why, size);
    if (error) {
        vrrp_destroy(created);
        return error;
    }
    for (size_t i = 0; i < created->metric_count; i++)
        stats_set_label(created->stats, i, 0, "plane=\"vrrp\"");
    publish_router(created, config);
    *vrrp = created;
    return ERROR_NONE;
}

void vrrp_destroy(struct vrrp *vrrp)
{
    if (!vrrp)
        return;
    fd_close(&vrrp->fd);
    stats_destroy(vrrp->stats);
    free(vrrp);
}

static void send_update(int fd, const struct config *config, int deduction, bool with_conf)
{
    char text[VRRP_UPDATE_SIZE];
    FILE *out = fd >= 0 ? fmemopen(text, sizeof(text), "w") : NULL;
    if (!out)
        return;
    (void)fprintf(out, "%u %d\n",
                  (uint32_t)(config->vrrp.hang_timeout_ns / NANOSECONDS_PER_MILLISECOND),
                  deduction);
    if (with_conf)
        vrrp_print_keepalived_conf(config, NULL, out);
    CHECK(fclose(out) == 0);
    if (send(fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
        shortage_report("reach weir-vrrp", errno);
}

void vrrp_update(struct vrrp *vrrp, const struct config *config,
                 const struct vrrp_standing *standing, bool drained)
{
    int priority = (int)vrrp_priority(&config->vrrp, standing);
    // keepalived subtracts the weights of scripts, which `priority` includes already.
    uint32_t scripts = standing->failing_tracks;
    for (uint32_t i = 0; i < config->vrrp.track_count; i++)
        scripts &= config->vrrp.tracks[i].script ? UINT32_MAX : ~(1U << i);
    int weights = (int)vrrp_weight_of(&config->vrrp, scripts);
    send_update(vrrp->fd, config,
                priority ? MAX(VRRP_PRIORITY - priority - weights, -VRRP_PRIORITY) : VRRP_LEAVE,
                vrrp->is_trusted);
    set_metric(vrrp, METRIC_DRAINED, drained);
    publish_router(vrrp, config);
}

int vrrp_write_trusted_conf(const char *directory, const struct config *config,
                            const struct privilege_user *user)
{
    int directory_fd = open_directory(directory);
    if (directory_fd < 0)
        return errno;
    int fd = openat(directory_fd, "trusted.new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *out = fd < 0 ? NULL : fdopen(fd, "w");
    if (out)
        vrrp_print_keepalived_conf(config, user, out);
    bool is_written = out && fclose(out) == 0 &&
                      renameat(directory_fd, "trusted.new", directory_fd, VRRP_TRUSTED_FILE) == 0;
    int error = is_written ? 0 : errno;
    close(directory_fd);
    return error;
}

// Returns true if the role is new.
static bool set_role(struct vrrp *vrrp, enum vrrp_role role)
{
    struct vrrp_view *view = &vrrp->view;
    if (role == view->role)
        return false;
    // The first report to a successor tells the role that its predecessor had.
    bool is_inherited = view->role == VRRP_STARTING && vrrp->supervisor == 0;
    view->takeovers += role == VRRP_ACTIVE && !is_inherited;
    view->role = role;
    view->since_ms = clock_realtime_ms();
    set_metric(vrrp, METRIC_ACTIVE, role == VRRP_ACTIVE);
    set_metric(vrrp, METRIC_STANDBY, role == VRRP_STANDBY);
    set_metric(vrrp, METRIC_TAKEOVERS, view->takeovers);
    log_fields(NULL, role == VRRP_FAULT || role == VRRP_STOPPED ? LOG_WARNING : LOG_INFO,
               "VRRP role changed", LOG_STRING("role", vrrp_role_name(role)));
    return true;
}

static bool take_report(struct vrrp *vrrp, const char *text)
{
    static struct log_limit limit = LOG_LIMIT(50, 60 * NANOSECONDS_PER_SECOND);
    if (strncmp(text, "log ", 4) == 0)
        log_limited(&limit, LOG_INFO, "keepalived", LOG_STRING("message", text + 4));
    if (strncmp(text, "failing ", 8) == 0)
        vrrp->view.failing_scripts = (uint32_t)strtoul(text + 8, NULL, 10);
    if (strcmp(text, "yield") == 0) {
        set_metric(vrrp, METRIC_YIELDS, ++vrrp->view.yields);
        return true;
    }
    for (size_t i = 0; i < COUNT_OF(role_names); i++) {
        if (strncmp(text, "role ", 5) == 0 && strcmp(text + 5, role_names[i]) == 0)
            return set_role(vrrp, (enum vrrp_role)i);
    }
    return false;
}

bool vrrp_receive(struct vrrp *vrrp)
{
    if (vrrp->fd < 0)
        return false;
    char text[VRRP_REPORT_SIZE];
    bool changed = false;
    ssize_t size;
    while ((size = recv(vrrp->fd, text, sizeof(text) - 1, MSG_DONTWAIT)) > 0) {
        text[size] = '\0';
        changed |= take_report(vrrp, text);
    }
    if (size < 0) { // the end of the socket follows ECONNRESET
        shortage_back_off("reach weir-vrrp", errno);
        return changed;
    }
    log_error("weir-vrrp has exited: this node cannot become active",
              LOG_STRING("remedy", "run weirctl upgrade, or restart weir-dataplane"));
    if (vrrp->supervisor > 0)
        (void)reap_child(vrrp->supervisor);
    fd_close(&vrrp->fd);
    vrrp->view.has_supervisor = false;
    set_role(vrrp, VRRP_STOPPED);
    return true;
}

const struct vrrp_view *vrrp_view(const struct vrrp *vrrp)
{
    return &vrrp->view;
}

int vrrp_fd(const struct vrrp *vrrp)
{
    return vrrp->fd;
}

int vrrp_stats_fd(const struct vrrp *vrrp)
{
    return stats_fd(vrrp->stats);
}
