// Checks that BIRD runs, has its BGP sessions, and passes on what Weir announces.
#include <stdlib.h>
#include <sys/wait.h>

#include "controlplane/doctor/doctor_priv.h"

#define EXIT_TIMED_OUT 124 // of timeout(1)
#define EXIT_NOT_FOUND 127

// A summary of `birdc show protocols all`.
struct protocols {
    uint32_t sessions, established;
    bool exports, has_bfd;
    char down[FACT_TEXT_SIZE]; // the first session that is not established, with its state
};

// Each protocol has one line, followed by indented details.
static struct protocols parse_protocols(const char *text)
{
    struct protocols found = {.sessions = 0};
    char *copy = strdup(text), *rest = copy, name[65] = "", kind[16] = "";
    CHECK(copy);
    for (char *line; (line = strsep(&rest, "\n"));) {
        char state[32], exported[16];
        if (*line != ' ' && sscanf(line, "%64s %15s", name, kind) == 2) {
            found.has_bfd |= strcmp(kind, "BFD") == 0;
        } else if (sscanf(line, " BGP state: %31s", state) == 1) {
            bool is_up = strcmp(state, "Established") == 0;
            found.sessions++;
            found.established += is_up;
            if (!is_up && !found.down[0])
                snprintf(found.down, sizeof(found.down), "%s is %s", name, state);
        } else if (strcmp(kind, "BGP") == 0 &&
                   (sscanf(line, " Routes: %*s imported, %*s filtered, %15s", exported) == 1 ||
                    sscanf(line, " Routes: %*s imported, %15s", exported) == 1)) {
            found.exports |= strcmp(exported, "0") != 0;
        }
    }
    free(copy);
    return found;
}

static void report_failed_query(const struct doctor_subject *subject, struct doctor_report *report)
{
    int code = WIFEXITED(subject->bird.status) ? WEXITSTATUS(subject->bird.status) : -1;
    const char *text = subject->bird.output ? subject->bird.output : "";
    if (code == EXIT_NOT_FOUND) {
        report_add(report, "bird", DOCTOR_ERROR, "`bgp` needs BIRD, which is not installed");
        report_remedy(report, "install it, and configure it as in docs/topics/bgp.md");
        report_command(report, "apt-get install bird2");
    } else if (strstr(text, "Permission denied")) {
        report_add(report, "bird", DOCTOR_UNCHECKED, "no access to BIRD's control socket");
        report_remedy(report, "run weirctl doctor as root");
    } else {
        report_add(report, "bird", DOCTOR_ERROR, "BIRD %s, so no address is announced",
                   code == EXIT_TIMED_OUT ? "does not respond" : "is not running");
        report_remedy(report, "check its configuration with `bird -p`, and start it");
        report_command(report, "systemctl restart bird");
    }
}

// Returns true if it has reported a finding.
static bool check_sessions(const struct facts *facts, const struct protocols *bird,
                           struct doctor_report *report)
{
    if (bird->sessions == 0) {
        report_add(report, "bird", DOCTOR_ERROR, "BIRD has no BGP session");
        report_remedy(report, "configure it as in docs/topics/bgp.md, and run `birdc configure`");
    } else if (bird->down[0] && facts->config->port_count > 0 &&
               facts->subject->plane == DOCTOR_PLANE_STOPPED) {
        report_add(report, "bird", DOCTOR_UNCHECKED,
                   "BGP session %s, and may need a port of the data plane", bird->down);
        report_remedy(report, "run weirctl doctor again once the data plane runs");
    } else if (bird->down[0]) {
        report_add(report, "bird", bird->established ? DOCTOR_WARNING : DOCTOR_ERROR,
                   "%u of %u BGP sessions are established: %s", bird->established, bird->sessions,
                   bird->down);
        report_remedy(report, "see the last error in `birdc show protocols all`; check the "
                              "router's session and its `error wait time`");
    } else if (facts->subject->bird.is_offered_routes && !bird->exports) {
        report_add(report, "bird", DOCTOR_ERROR, "BIRD exports none of the addresses of Weir");
        report_remedy(report,
                      "give its kernel protocols `kernel table %u` and `learn`, and check the "
                      "sessions' export filters",
                      facts->config->bgp.table);
    } else {
        return false;
    }
    return true;
}

void check_bird(const struct facts *facts, struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    if (!facts->config->bgp.interface[0]) {
        report_add(report, "bird", DOCTOR_SKIPPED, "the configuration has no `bgp`");
        return;
    }
    if (subject->bird.status != 0 || !subject->bird.output) {
        report_failed_query(subject, report);
        return;
    }
    const struct protocols bird = parse_protocols(subject->bird.output);
    if (!check_sessions(facts, &bird, report))
        report_add(report, "bird", DOCTOR_OK, "%u of %u BGP sessions are established",
                   bird.established, bird.sessions);
    if (bird.sessions > 0 && !bird.has_bfd) {
        report_add(report, "bird", facts->config->port_count > 0 ? DOCTOR_WARNING : DOCTOR_NOTE,
                   "BIRD runs no BFD: a crashed node gets traffic until the BGP hold time ends");
        report_remedy(report, "add `protocol bfd` and `bfd on`, here and on the router");
    }
}
