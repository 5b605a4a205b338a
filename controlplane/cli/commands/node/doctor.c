// `weirctl doctor`: checks this machine against a configuration.
// Finds the configuration, queries the data plane and systemd, and hands all to
// controlplane/doctor.
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/config/lenient.h"
#include "base/ipc/json_get.h"
#include "base/ring/ring.h"
#include "base/stats/stats.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/local_node.h"
#include "controlplane/cli/client/program.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/cluster/unit_name.h"
#include "controlplane/cli/commands/config/stored_files.h"
#include "controlplane/doctor/doctor.h"

#define CONFIG_DEFAULT "/etc/weir/dataplane.yaml"
#define EXPIRY_METRIC  "weir_certificate_expiry_timestamp_seconds"

// What a running data plane reports. All are owned, or NULL.
struct live {
    enum doctor_plane plane;
    json_t *status, *config, *bgp, *vrrp, *expiry;
};

// Returns the result of a method, or NULL. Takes `arguments`.
static json_t *query(struct ipc_client *client, const char *method, json_t *arguments, int *fd)
{
    json_t *reply = NULL, *result = NULL;
    if (ipc_client_call(client, method, arguments, REQUEST_TIMEOUT_MS, &reply, fd) == ERROR_NONE) {
        result = json_incref(json_object_get(reply, "result"));
        json_decref(reply);
    }
    json_decref(arguments);
    return result;
}

// Returns when the certificates that the stream plane has loaded expire, by name.
static json_t *query_expiry(struct ipc_client *client)
{
    json_t *expiry = json_object();
    struct stats_reader *reader;
    size_t family;
    int fd = -1;
    json_decref(query(client, "statistics", json_pack("{ss}", "plane", "stream"), &fd));
    if (fd < 0)
        return expiry;
    if (stats_reader_open(fd, &reader) == ERROR_NONE) {
        bool found = stats_reader_find(reader, EXPIRY_METRIC, &family) == ERROR_NONE;
        for (uint32_t i = 0; found && i < stats_reader_family(reader, family).capacity; i++) {
            char label[STATS_LABEL_SIZE], name[STATS_LABEL_SIZE];
            if (stats_reader_label(reader, family, i, label) &&
                sscanf(label, "certificate=\"%255[^\"]", name) == 1) {
                const json_int_t date = (json_int_t)stats_reader_sum(reader, family, i);
                if (date > get_integer(expiry, name)) // one file may have a CA and its list
                    json_object_set_new(expiry, name, json_integer(date));
            }
        }
        stats_reader_close(reader);
    }
    close(fd);
    return expiry;
}

static struct live live_query(const char *socket)
{
    struct ipc_client *client;
    error_buffer why;
    enum error error = ipc_client_open(socket, &client, why, sizeof(why));
    struct live live = {.plane =
                            error == ERROR_NOT_FOUND ? DOCTOR_PLANE_STOPPED : DOCTOR_PLANE_HIDDEN};
    if (error)
        return live;
    live.status = query(client, "show.status", NULL, NULL);
    if (live.status) {
        live.plane = DOCTOR_PLANE_RUNNING;
        live.config = query(client, "show.config", NULL, NULL);
        live.bgp = query(client, "show.bgp", NULL, NULL);
        live.vrrp = query(client, "show.vrrp", NULL, NULL);
        live.expiry = query_expiry(client);
    }
    ipc_client_close(client);
    return live;
}

static void live_fini(struct live *live)
{
    json_decref(live->status);
    json_decref(live->config);
    json_decref(live->bgp);
    json_decref(live->vrrp);
    json_decref(live->expiry);
}

// Without systemd the unit counts as not installed.
static struct doctor_unit query_unit(const char *name)
{
    static const char wanted[] =
        "--property=LoadState,UnitFileState,MainPID,LimitNOFILE,"
        "LimitMEMLOCK,CapabilityBoundingSet,SystemCallFilter," SANDBOX_PROPERTIES;
    int status;
    char *text = program_capture((const char *const[]){"systemctl", "show", wanted, name, NULL},
                                 STDOUT_FILENO, &status);
    struct doctor_unit unit = doctor_unit_parse(text ? text : "");
    free(text);
    return unit;
}

// Returns `bird->output`, for free().
static char *query_bird(const struct live *live, struct doctor_bird *bird)
{
    static const char script[] = "export LC_ALL=C PATH=\"$PATH:/usr/bin:/usr/sbin\"; "
                                 "exec timeout 5 birdc -r show protocols all 2>&1 </dev/null";
    const json_t *addresses = json_object_get(live->bgp, "addresses");
    for (size_t i = 0; i < json_array_size(addresses); i++)
        bird->is_offered_routes |=
            json_is_true(json_object_get(json_array_get(addresses, i), "announced"));
    char *output = program_capture((const char *const[]){"/bin/sh", "-c", script, NULL},
                                   STDOUT_FILENO, &bird->status);
    bird->output = output;
    return output;
}

// Only the data plane can judge the contents of keys, lists and patterns.
static void examine_contents(const char *path, const char *name, struct doctor_report *report)
{
    struct stat file;
    bool is_file = stat(path, &file) == 0 && S_ISREG(file.st_mode); // a pipe has been read
    json_t *problems = is_file ? program_check_config(path, path, name) : NULL;
    doctor_add_check(report, problems);
    json_decref(problems);
}

static void examine(const struct config *config, const char *socket, const struct live *live,
                    struct doctor_report *report)
{
    struct ifaddrs *addresses = NULL;
    if (getifaddrs(&addresses) != 0)
        addresses = NULL;
    struct ring *ring = NULL;
    error_buffer why = "";
    struct doctor_subject subject = {
        .root = "",
        .config = config,
        .now_s = time(NULL),
        .is_root = geteuid() == 0,
        .addresses = addresses,
        .dataplane_unit = query_unit(DOCTOR_DATAPLANE_UNIT),
        .controlplane_unit = query_unit(DOCTOR_CONTROLPLANE_UNIT),
        .ring_error =
            ring_create(&(struct ring_options){.submissions = 8, .completions = 16}, &ring, why),
        .ring_why = why,
        .socket = socket,
        .plane = live->plane,
        .pid = (pid_t)get_integer(live->status, "pid"),
        .loaded_expiry = live->expiry,
    };
    ring_destroy(ring);
    const json_t *warnings = json_object_get(live->status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *warning = json_string_value(json_array_get(warnings, i));
        subject.lacks_checks |= warning && strstr(warning, "health checks");
        subject.lacks_acme |= warning && strstr(warning, "ACME certificates");
    }
    if (live->plane == DOCTOR_PLANE_HIDDEN)
        subject.pid = subject.dataplane_unit.pid;
    char *protocols = config->bgp.interface[0] ? query_bird(live, &subject.bird) : NULL;
    subject.vrrp_role = json_string_value(json_object_get(live->vrrp, "role"));
    subject.vrrp_why = json_string_value(json_object_get(live->vrrp, "why"));
    doctor_examine(&subject, report);
    free(protocols);
    if (addresses)
        freeifaddrs(addresses);
}

static bool names_socket(const struct options *options)
{
    const char *from_environment = getenv("WEIR_SOCKET");
    return options_given(options, &option_socket) || (from_environment && *from_environment);
}

static enum cli_exit examine_file(const struct options *options, const char *path,
                                  struct doctor_report *report)
{
    char of_unit[CONFIG_NAME_SIZE];
    const char *name = options_text(options, &option_name);
    if (!name)
        name = unit_name("weir-dataplane", of_unit);
    struct config *config;
    struct config_problems problems;
    local_node_adopt_defaults(path);
    enum error error = config_read_file(path, name, &config, &problems);
    bool unreadable = error && error != ERROR_INVALID;
    if (unreadable)
        config_problems_print(&problems, path, stderr);
    else
        doctor_add_problems(report, path, error ? &problems : config_warnings(config));
    config_problems_fini(&problems);
    if (error)
        return unreadable ? CLI_LOCAL : CLI_OK;
    const char *socket = names_socket(options) ? request_socket(options) : config->node.socket;
    struct live live = live_query(socket);
    examine(config, socket, &live, report);
    examine_contents(path, name, report);
    live_fini(&live);
    config_destroy(config);
    return CLI_OK;
}

// Reports the errors of the file that the next reload or restart will read.
static void examine_next_start(const json_t *status, struct doctor_report *report)
{
    const char *path = get_text_or(status, "config", "");
    const char *name = get_text(status, "name");
    char absolute[PATH_MAX];
    if (path[0] != '/') {
        snprintf(absolute, sizeof(absolute), "/proc/%d/cwd/%s", (int)get_integer(status, "pid"),
                 path);
        path = absolute;
    }
    local_node_adopt_defaults(path);
    if (access(path, R_OK) != 0 && errno == EACCES) {
        doctor_add_check(report, NULL);
        return;
    }
    struct config *config;
    struct config_problems problems;
    enum error error = config_read_file(path, name, &config, &problems);
    if (error)
        doctor_add_problems(report, path, &problems);
    else
        config_destroy(config);
    config_problems_fini(&problems);
    if (!error)
        examine_contents(path, name, report);
}

static enum cli_exit examine_running(const char *socket, const struct live *live,
                                     struct doctor_report *report)
{
    const char *text = get_text(live->config, "config");
    if (!text)
        return request_not_understood("show.config");
    struct config *config = config_read_lenient(span_of_string(text), NULL, NULL);
    if (!config)
        return request_not_understood("show.config");
    // Its warnings are left out: their line numbers would refer to no file.
    doctor_add_problems(report, "the running configuration", &(struct config_problems){.count = 0});
    examine(config, socket, live, report);
    examine_next_start(live->status, report);
    config_destroy(config);
    return CLI_OK;
}

// Examines the running data plane or, before its first start, the installed file.
static enum cli_exit examine_node(const struct options *options, struct doctor_report *report)
{
    const char *socket = request_socket(options);
    struct live live = live_query(socket);
    enum cli_exit result = CLI_UNREACHABLE;
    if (live.plane == DOCTOR_PLANE_RUNNING && options_given(options, &option_name)) {
        fputs("weirctl: --name selects a node of a file\n  name the file, or leave --name out\n",
              stderr);
        result = CLI_USAGE;
    } else if (live.plane == DOCTOR_PLANE_RUNNING) {
        result = examine_running(socket, &live, report);
    } else if (!names_socket(options) && (access(CONFIG_DEFAULT, F_OK) == 0 || errno == EACCES)) {
        result = examine_file(options, CONFIG_DEFAULT, report);
    } else {
        fprintf(stderr, "weirctl: %s %s\n  name a configuration file: weirctl doctor FILE\n",
                live.plane == DOCTOR_PLANE_STOPPED ? "no data plane listens at"
                                                   : "no access to the data plane at",
                socket);
    }
    live_fini(&live);
    return result;
}

// Adds nothing if no control plane responds. Contexts are ignored: they may select another cluster.
static void examine_cluster(const struct options *options, struct doctor_report *report)
{
    const struct client_request request = {.method = "cluster", .timeout_ms = REQUEST_TIMEOUT_MS};
    struct client *client;
    json_t *cluster;
    const char *place = getenv("WEIR_CONTROLPLANE");
    if (!place || !*place) // the default control plane belongs to the default data plane
        place = names_socket(options) ? NULL : local_node_find()->controlplane;
    const struct options own = {.given = {{&option_controlplane}, 1}, .values = {{.text = place}}};
    if (!place || client_open(&own, &client) != CLI_OK)
        return;
    client_try(client, &request, &cluster);
    const json_t *differences = json_object_get(cluster, "file_differences");
    for (size_t i = 0; i < json_array_size(differences); i++) {
        char *sentence = stored_files_describe_difference(json_array_get(differences, i));
        doctor_add_file_difference(report, sentence);
        free(sentence);
    }
    json_decref(cluster);
    client_close(client);
}

static enum cli_exit doctor_run(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *path = invocation->arguments[0];
    struct doctor_report report;
    doctor_report_init(&report);
    enum cli_exit result =
        path ? examine_file(options, path, &report) : examine_node(options, &report);
    if (result == CLI_OK && !path)
        examine_cluster(options, &report);
    if (result == CLI_OK) {
        if (options_given(options, &option_json)) {
            request_print_new(doctor_report_json(&report));
        } else {
            doctor_report_print(&report, stdout);
        }
        result = report.counts[DOCTOR_ERROR] > 0     ? CLI_ERRORS
                 : report.counts[DOCTOR_WARNING] > 0 ? CLI_WARNINGS
                                                     : CLI_OK;
    }
    doctor_report_fini(&report);
    return result;
}

const struct command doctor_commands[] = {
    {
        .words = {"doctor"},
        .arguments = {ARGUMENT_PATH},
        .optional = 1,
        .usage = "[FILE]",
        .help = "check this machine against FILE or the running configuration",
        .example = "weirctl doctor /etc/weir/dataplane.yaml",
        .options = {&option_json, &option_name},
        .run = doctor_run,
    },
    {.words = {NULL}},
};
