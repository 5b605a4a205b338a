// This node's part in ACME, shared by acme_sync.c and acme_jobs.c.
#pragma once

#include "controlplane/acme/job.h"
#include "controlplane/acme/state.h"
#include "controlplane/daemon/sync/sync.h"

struct acme_jobs {
    struct acme_job *running; // owned, or NULL
    json_t *input;            // of the job that runs or is being claimed; owned, or NULL
    uint64_t token;           // of its lease
    bool is_asking;           // a command is in flight
    uint64_t ask_ns;          // no command is proposed before this time
    uint64_t heartbeat_ns;    // when the lease is extended
    uint64_t resume_ns;       // when the job stops waiting for nodes; 0: it does not wait
    uint64_t due_since_ns;    // since when work has been unclaimed; 0: there is none
    uint64_t issued, failed;  // orders of this node since its start
};

struct acme_sync {
    struct sync base;
    struct acme_state state;
    // The data plane's last reply (dataplane/daemon/state/acme.h), with each wanted certificate
    // completed (wish.h). Owned; NULL while it is unknown or outdated.
    json_t *plane;
    uint64_t sent_version;
    uint64_t call_ns;   // when the data plane is called although nothing has changed
    uint64_t review_ns; // when this node's entry in the state is compared with `plane`
    struct acme_jobs jobs;
};

void acme_jobs_turn(struct acme_sync *sync, uint64_t now_ns);
void acme_jobs_fini(struct acme_jobs *jobs);
