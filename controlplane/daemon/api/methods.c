// What the cluster is asked for over HTTP, and how its answers look there.
#include <stdlib.h>
#include <string.h>

#include "base/hash/random.h"
#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "controlplane/api/outcome.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/daemon/api/cluster_metrics.h"
#include "controlplane/daemon/services.h"

// The status that says most to programs that know nothing of our codes (RFC 9110 section 15).
static unsigned status_of(const char *code)
{
    static const struct {
        const char *code;
        unsigned status;
    } known[] = {
        {"unknown-method", 404}, {"not-found", 404}, {"too-many-ids", 429},
        {"full", 507},           {"no-space", 507},  {"no-data-plane", 503},
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (strcmp(code, known[i].code) == 0)
            return known[i].status;
    if (api_outcome_is_unknown(code))
        return 503;
    return strncmp(code, "invalid", 7) == 0 || strncmp(code, "malformed", 9) == 0 ? 400 : 409;
}

static void answer_by(const json_t *message, struct api_answer *answer)
{
    json_t *result = json_object_get(message, "result");
    const json_t *error = json_object_get(message, "error");
    if (error)
        api_answer_error(answer, status_of(get_text(error, "code")), error);
    else // a method may have nothing to tell but that it is done
        api_answer_json(answer, json_is_object(result) ? json_incref(result) : json_object());
}

static void answered(void *context, const json_t *message)
{
    struct api_answer answer;
    answer_by(message, &answer);
    api_finish(context, &answer);
}

static bool needs_mask(const struct api_request *request)
{
    return request->method->shows_secrets && !rights_sees_secrets(request->caller);
}

static void answer_masked_by(struct api_exchange *exchange, const json_t *message,
                             struct api_answer *answer)
{
    const json_t *result = json_object_get(message, "result");
    if (json_object_get(message, "error"))
        answer_by(message, answer);
    else
        answer_masked(exchange, result, answer);
}

static void answered_masked(void *context, const json_t *message)
{
    struct api_answer answer;
    answer_masked_by(context, message, &answer);
    if (!answer.later)
        api_finish(context, &answer);
}

static void cannot_ask(struct api_answer *answer, enum error error)
{
    if (error == ERROR_TOO_LARGE)
        api_answer_problem(answer, 413, "refused", "make the request smaller",
                           "the request is too large for one entry of the Raft log");
    else
        api_answer_problem(answer, 503, "refused", "try again later", "%s",
                           error == ERROR_FULL ? "too many requests are in flight"
                                               : error_text(error));
}

static void answer_later(struct api_answer *answer, enum error error)
{
    if (error)
        cannot_ask(answer, error);
    else
        *answer = (struct api_answer){.later = true};
}

// Who waits for a secret, until the cluster knows its hash. It keeps that alone, so by an
// Idempotency-Key no secret would be found again: none is passed on.
struct secret_asked {
    struct api_exchange *waiter;
    json_t *answer; // owned; what the cluster's is added to
};

static void secret_is_known(void *context, const json_t *message)
{
    struct secret_asked *asked = context;
    json_t *result = json_object_get(message, "result");
    if (result) {
        json_object_update(asked->answer, result);
        json_t *told = json_pack("{s:O}", "result", asked->answer);
        answered(asked->waiter, told);
        json_decref(told);
    } else {
        answered(asked->waiter, message);
    }
    json_decref(asked->answer);
    free(asked);
}

// Asks for what has a secret, which `secret` tells if the cluster agrees. Takes both.
static void ask_with_secret(const struct controlplane *controlplane, const char *method,
                            json_t *arguments, json_t *secret, const struct api_request *request,
                            struct api_answer *answer)
{
    struct secret_asked *asked = malloc(sizeof(*asked));
    enum error error = ERROR_NO_MEMORY;
    if (asked && arguments && secret) {
        *asked = (struct secret_asked){.waiter = request->exchange, .answer = secret};
        error = cluster_ask(controlplane->cluster, method, arguments, NULL, secret_is_known, asked);
    }
    json_decref(arguments);
    if (!error) {
        *answer = (struct api_answer){.later = true};
        return;
    }
    json_decref(secret);
    free(asked);
    cannot_ask(answer, error);
}

void add_member(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct controlplane *controlplane = context;
    uint8_t secret[IDENTITY_SECRET_SIZE];
    char token[IDENTITY_TOKEN_SIZE], hash[IDENTITY_HASH_SIZE], why[ERRBUF_SIZE];
    if (cluster_has_wildcard_address(controlplane->cluster)) {
        api_answer_problem(
            answer, 409, "no-address",
            "restart weir-controlplane with this machine's own address in --member",
            "other nodes cannot connect to this node: its peer address is a wildcard");
        return;
    }
    random_os_bytes(secret, sizeof(secret));
    if (identity_token(controlplane->folder, secret, token, why) != ERROR_NONE) {
        api_answer_problem(answer, 500, "no-token", "see this node's log", "%s", why);
        return;
    }
    identity_hash(secret, hash);
    ask_with_secret(
        controlplane, "member.token", json_pack("{s:s}", "secret", hash),
        json_pack("{s:s, s:s}", "token", token, "join", cluster_address(controlplane->cluster)),
        request, answer);
}

static void create_token(const struct controlplane *controlplane, const struct api_request *request,
                         struct api_answer *answer)
{
    uint8_t secret[RIGHTS_SECRET_SIZE];
    char token[RIGHTS_TOKEN_SIZE], hash[RIGHTS_HASH_SIZE];
    random_os_bytes(secret, sizeof(secret));
    rights_write_token(secret, token);
    rights_hash_token(token, hash);
    json_t *arguments = json_copy((json_t *)(uintptr_t)request->arguments);
    json_object_set_new(arguments, "hash", json_string(hash));
    ask_with_secret(controlplane, request->method->name, arguments,
                    json_pack("{s:s}", "token", token), request, answer);
}

static void transfer(const struct controlplane *controlplane, const struct api_request *request,
                     struct api_answer *answer)
{
    const char *name = get_text(request->arguments, "name");
    if (cluster_transfer(controlplane->cluster, name, answered, request->exchange) == ERROR_NONE)
        *answer = (struct api_answer){.later = true};
    else
        api_answer_problem(answer, 409, "busy", "try again in a few seconds",
                           "another leadership transfer is in progress");
}

// As this member knows it.
void get_config(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct controlplane *controlplane = context;
    uint64_t active = commit_active(controlplane->commit);
    if (cluster_knowledge(controlplane->cluster) == CLUSTER_FORGETFUL)
        api_answer_problem(answer, 503, "undecided", "try again, or use another node",
                           "this node has not caught up with a leader since it started");
    else if (active > 0)
        answer_config_text(request, commit_text(controlplane->commit, active), active, answer);
    else
        api_answer_problem(answer, 404, "not-found", "weirctl config commit FILE",
                           "no configuration has been committed yet");
}

// A refusal says it, too: what is not found may only be too new.
static void say_applied(const struct cluster *cluster, json_t *message)
{
    json_int_t applied = (json_int_t)cluster_view(cluster).applied;
    json_t *more = json_object_get(message, "error")
                       ? json_pack("{s:{s:{s:I}}}", "error", "details", "applied", applied)
                       : json_pack("{s:{s:I}}", "result", "applied", applied);
    json_object_update_recursive(message, more);
    json_decref(more);
}

// Answers by this member's state: who is content with that, and who waits for changes as long as
// there are none. False: whoever asked has to hear the cluster.
static bool look_here(const struct cluster *cluster, const struct api_request *request,
                      struct api_answer *answer)
{
    json_t *seen = cluster_look(cluster, request->method->name, request->arguments);
    const json_t *changes = json_object_get(json_object_get(seen, "result"), "changes");
    bool unchanged = json_is_array(changes) && json_array_size(changes) == 0;
    bool is_enough = seen && (unchanged || request->stale);
    if (request->stale)
        say_applied(cluster, seen);
    if (is_enough && needs_mask(request))
        answer_masked_by(request->exchange, seen, answer);
    else if (is_enough)
        answer_by(seen, answer);
    answer->unchanged = unchanged;
    json_decref(seen);
    return is_enough;
}

struct backup_job {
    struct cluster_backup backup;
    const char *directory;  // borrowed from the store, which outlives the API
    json_t *files, *active; // owned: the entries of all revisions, and the active manifest
};

static void encode_backup(void *context, struct api_answer *answer)
{
    struct backup_job *job = context;
    char why[ERRBUF_SIZE];
    json_t *files = file_store_export(job->directory, job->files, job->active, why);
    if (!files) {
        api_answer_problem(answer, 409, "not-stored",
                           "use another node; this one fetches the file again if you remove it",
                           "%s", why);
        return;
    }
    json_object_set_new(job->backup.states, STATE_BACKUP_FILES, files);
    char *text = cluster_encode_backup(&job->backup);
    *answer = (struct api_answer){
        .status = 200, .type = "application/json", .text = text, .size = text ? strlen(text) : 0};
}

static void release_backup(void *context)
{
    struct backup_job *job = context;
    json_decref(job->backup.states);
    json_decref(job->files);
    json_decref(job->active);
    free(job);
}

// Encoding takes longer than an election timeout, so the loop only captures the state.
static void start_backup(const struct controlplane *controlplane, struct api_exchange *exchange)
{
    const struct commit *commit = controlplane->commit;
    struct backup_job *job = memory_need(sizeof(*job));
    *job = (struct backup_job){.backup = cluster_capture_backup(controlplane->cluster),
                               .directory = file_store_directory(controlplane->store),
                               .files = manifest_collect(commit),
                               .active = json_incref(manifest_of(commit, commit_active(commit)))};
    api_offload(exchange,
                &(struct api_job){.run = encode_backup, .release = release_backup, .context = job});
}

static bool is_fetching_files(const struct controlplane *controlplane, struct api_answer *answer)
{
    char why[ERRBUF_SIZE];
    json_t *files = manifest_collect(controlplane->commit);
    bool is_fetching = file_store_check(controlplane->store, files, why) == ERROR_EMPTY;
    if (is_fetching)
        api_answer_problem(answer, 503, "undecided", "try again, or use another node", "%s", why);
    json_decref(files);
    return is_fetching;
}

// A backup that waits for a read to confirm that this node has every committed change.
struct backup_asked {
    const struct controlplane *controlplane;
    struct api_exchange *waiter;
};

static void backup_is_current(void *context, const json_t *message)
{
    struct backup_asked *asked = context;
    struct api_answer refusal;
    if (json_object_get(message, "error"))
        answered(asked->waiter, message);
    else if (is_fetching_files(asked->controlplane, &refusal))
        api_finish(asked->waiter, &refusal);
    else
        start_backup(asked->controlplane, asked->waiter);
    free(asked);
}

static void back_up(const struct controlplane *controlplane, const struct api_request *request,
                    struct api_answer *answer)
{
    struct cluster *cluster = controlplane->cluster;
    if (request->stale && cluster_knowledge(cluster) == CLUSTER_FORGETFUL) {
        api_answer_problem(
            answer, 409, "catching-up", "use another node, or weir-controlplane --recover",
            "this node has had no leader since it started, so its state is incomplete");
        return;
    }
    if (request->stale) {
        start_backup(controlplane, request->exchange);
        answer_later(answer, ERROR_NONE);
        return;
    }
    struct backup_asked *asked = memory_need(sizeof(*asked));
    *asked = (struct backup_asked){.controlplane = controlplane, .waiter = request->exchange};
    enum error error = cluster_ask(cluster, "member.list", NULL, NULL, backup_is_current, asked);
    if (error)
        free(asked);
    answer_later(answer, error);
}

static void remove_node(const struct controlplane *controlplane, const struct api_request *request,
                        struct api_answer *answer)
{
    const char *name = get_text(request->arguments, "name");
    if (cluster_remove_node(controlplane->cluster, name, request->id, answered,
                            request->exchange) == ERROR_NONE)
        *answer = (struct api_answer){.later = true};
    else
        api_answer_problem(answer, 409, "busy", "try again in a few seconds",
                           "another removal is in progress");
}

// Returns false if the request is not for this kind of state.
static bool roll_out(struct sync *sync, const struct api_request *request,
                     struct api_answer *answer)
{
    const struct sync_method *method = sync->kind->methods;
    while (method->name && strcmp(method->name, request->method->name) != 0)
        method++;
    if (!method->name)
        return false;
    struct ipc_reply refusal = {.fd = -1};
    json_t *arguments = method->prepare(request->arguments, &refusal);
    if (arguments)
        answer_later(answer, sync_ask(sync, method->command, arguments, request->id, answered,
                                      request->exchange));
    else
        api_answer_problem(answer, 400, refusal.code, refusal.remedy, "%s", refusal.message);
    json_decref(arguments);
    return true;
}

static void answer_by_reply(struct ipc_reply *reply, struct api_answer *answer)
{
    json_t *message = ipc_reply_message(reply);
    answer_by(message, answer);
    json_decref(message);
}

static void upload_file(const struct controlplane *controlplane, const struct api_request *request,
                        struct api_answer *answer)
{
    struct ipc_reply reply = {.fd = -1};
    files_upload(controlplane->store, request->arguments, &reply);
    answer_by_reply(&reply, answer);
}

static void download_file(const struct controlplane *controlplane,
                          const struct api_request *request, struct api_answer *answer)
{
    struct ipc_reply reply = {.fd = -1};
    files_download(controlplane, request->arguments, &reply);
    answer_by_reply(&reply, answer);
}

// A proposal that repeats the active revision, as far as this node knows.
struct repeat {
    const struct controlplane *controlplane;
    struct api_exchange *waiter;
    const char *method; // static storage
    json_t *arguments;  // owned
    char *id;           // owned, or NULL
    uint64_t active;
};

static void finish_repeat(void *context, const json_t *message)
{
    struct repeat *repeat = context;
    const json_t *history = json_object_get(message, "result");
    struct api_answer answer;
    if (!history)
        answer_by(message, &answer);
    else if (get_unsigned(history, "active") == repeat->active && !get_integer(history, "proposed"))
        api_answer_json(&answer, json_pack("{s:I, s:s}", "revision", (json_int_t)repeat->active,
                                           "outcome", "unchanged"));
    else
        answer_later(&answer, cluster_ask(repeat->controlplane->cluster, repeat->method,
                                          repeat->arguments, repeat->id, answered, repeat->waiter));
    if (!answer.later)
        api_finish(repeat->waiter, &answer);
    json_decref(repeat->arguments);
    free(repeat->id);
    free(repeat);
}

// Asks for a new revision, unless it would repeat the active one. That is decided here, because the
// state machine must act alike in all releases. This node may be behind, so a read confirms it.
static void propose(const struct controlplane *controlplane, const char *method, json_t *arguments,
                    const struct api_request *request, struct api_answer *answer)
{
    json_auto_t *undone =
        json_object_get(arguments, "files") ? NULL : node_status_edited(controlplane);
    if (json_array_size(undone) > 0 || !commit_is_repeat(controlplane->commit, arguments)) {
        answer_later(answer, cluster_ask(controlplane->cluster, method, arguments, request->id,
                                         answered, request->exchange));
        return;
    }
    struct repeat *repeat = memory_need(sizeof(*repeat));
    enum error error =
        cluster_ask(controlplane->cluster, "config.show", NULL, NULL, finish_repeat, repeat);
    if (error)
        free(repeat);
    else
        *repeat = (struct repeat){.controlplane = controlplane,
                                  .waiter = request->exchange,
                                  .method = method,
                                  .arguments = json_incref(arguments),
                                  .id = request->id ? strdup(request->id) : NULL,
                                  .active = commit_active(controlplane->commit)};
    answer_later(answer, error);
}

static void commit_files(const struct controlplane *controlplane, const struct api_request *request,
                         struct api_answer *answer)
{
    struct ipc_reply reply = {.fd = -1};
    json_t *proposal = files_prepare_proposal(controlplane, request->arguments, &reply);
    if (proposal) {
        const char *method = commit_active(controlplane->commit) ? "config.propose" : "file.stage";
        propose(controlplane, method, proposal, request, answer);
    } else {
        answer_by_reply(&reply, answer);
        answer->unchanged = strcmp(answer->code, "busy") == 0; // for `?wait`
    }
    json_decref(proposal);
}

// config.propose and config.rollback. The data plane's unchanged file stands for its revision.
static void commit_revision(const struct controlplane *controlplane,
                            const struct api_request *request, struct api_answer *answer)
{
    const char *method = request->method->name;
    json_t *arguments = json_object_get(request->arguments, "text")
                            ? prepare_proposal(controlplane->commit, request, answer)
                            : prepare_rollback(controlplane, request->arguments, &method, answer);
    const char *text = get_text(request->arguments, "text");
    if (arguments && text && controlplane->node && node_has_written(controlplane->node, text)) {
        struct span active =
            commit_stored_text(controlplane->commit, commit_active(controlplane->commit));
        json_auto_t *source = json_stringn((const char *)active.data, active.size);
        json_object_set_new(arguments, "text", commit_pack(source));
    }
    if (arguments && !controlplane->node &&
        cluster_knowledge(controlplane->cluster) == CLUSTER_CURRENT &&
        cluster_view(controlplane->cluster).members == 1)
        api_answer_problem(
            answer, 409, "no-nodes", "restart it with --config and the data plane's file",
            "no data plane follows this cluster: weir-controlplane runs without --config");
    else if (arguments)
        propose(controlplane, method, arguments, request, answer);
    json_decref(arguments);
}

static void list_edits(const struct controlplane *controlplane, const struct api_request *request,
                       struct api_answer *answer)
{
    json_auto_t *edited = node_status_edited(controlplane);
    json_t *own = controlplane->node && rights_sees_secrets(request->caller)
                      ? node_describe_edit(controlplane->node)
                      : NULL;
    json_t *edits = json_pack("[o*]", own);
    JSON_FOR_EACH (node, edited) {
        if (!own || strcmp(json_string_value(node), controlplane->name) != 0)
            json_array_append_new(edits, json_pack("{s:O}", "node", node));
    }
    api_answer_json(answer, json_pack("{s:o}", "edits", edits));
}

// Methods that need more than the state machines.
static const struct {
    const char *name;
    void (*handle)(const struct controlplane *controlplane, const struct api_request *request,
                   struct api_answer *answer);
} own_methods[] = {
    {"token.create", create_token},      {"member.transfer", transfer},
    {"member.remove", remove_node},      {"cluster.backup", back_up},
    {"config.apply", apply_revision},    {"file.upload", upload_file},
    {"file.get", download_file},         {"file.commit", commit_files},
    {"config.propose", commit_revision}, {"config.rollback", commit_revision},
    {"config.edits", list_edits},
};

// Returns false if no service has the request's method.
static bool ask_service(const struct controlplane *controlplane, const struct api_request *request,
                        struct api_answer *answer)
{
    for (size_t i = 0; i < controlplane_service_count; i++) {
        const struct service *service = controlplane_services[i];
        if (!service->method || strcmp(request->method->name, service->method) != 0)
            continue;
        struct ipc_reply reply = {.fd = -1};
        if (service->handle(controlplane, request->arguments, answered, request->exchange, &reply))
            answer_later(answer, ERROR_NONE);
        else
            answer_by_reply(&reply, answer);
        return true;
    }
    return false;
}

// Refuses what the state machine would accept without effect.
static bool can_take_effect(const struct controlplane *controlplane,
                            const struct api_request *request, struct api_answer *answer)
{
    if (strcmp(request->method->name, "config.forget") != 0 ||
        cluster_knowledge(controlplane->cluster) != CLUSTER_CURRENT ||
        commit_has_node(controlplane->commit, get_text(request->arguments, "node")))
        return true;
    api_answer_problem(answer, 404, "not-found", "see weirctl config history",
                       "the history has no node of that name");
    return false;
}

void ask_cluster(void *context, const struct api_request *request, struct api_answer *answer)
{
    struct controlplane *controlplane = context;
    struct api_request bound = *request;
    char id[CLUSTER_ID_SIZE];
    if (request->id) {
        cluster_bind_id(request->id,
                        json_pack("[o, s, O]", ipc_text(request->caller->name),
                                  request->method->name, request->arguments),
                        id);
        bound.id = id;
        request = &bound;
    }
    if (broadcast_has_method(request->method->name)) {
        answer_later(answer, broadcast_ask(controlplane, request->method->name, request->arguments,
                                           answered, request->exchange));
        return;
    }
    for (size_t i = 0; i < sizeof(own_methods) / sizeof(own_methods[0]); i++) {
        if (strcmp(request->method->name, own_methods[i].name) == 0) {
            own_methods[i].handle(controlplane, request, answer);
            return;
        }
    }
    if (ask_service(controlplane, request, answer))
        return;
    for (size_t i = 0; i < SYNC_KINDS; i++) {
        if (roll_out(controlplane->syncs[i], request, answer))
            return;
    }
    if (can_take_effect(controlplane, request, answer) &&
        !((request->waits || request->stale) && look_here(controlplane->cluster, request, answer)))
        answer_later(answer,
                     cluster_ask(controlplane->cluster, request->method->name, request->arguments,
                                 request->id, needs_mask(request) ? answered_masked : answered,
                                 request->exchange));
}

// As this member knows it, which may be late: it answers without a majority, too.
void get_cluster(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct controlplane *controlplane = context;
    struct cluster_view view = cluster_view(controlplane->cluster);
    // The paths come from the configuration, which needs a role.
    json_t *differences =
        request->caller->role >= RIGHTS_VIEWER ? file_store_differences(controlplane->store) : NULL;
    uint32_t oldest = cluster_oldest_version(controlplane->cluster);
    uint64_t bytes;
    json_t *free_bytes =
        read_free_bytes(controlplane->folder, &bytes) ? json_integer((json_int_t)bytes) : NULL;
    api_answer_json(answer,
                    json_pack("{s:I, s:I, s:I, s:I, s:i, s:b, s:b, s:o*, s:o*, s:o?, s:o*}",
                              "member", (json_int_t)view.id, "leader", (json_int_t)view.leader,
                              "term", (json_int_t)view.term, "applied", (json_int_t)view.applied,
                              "voters", (int)view.voters, "disk_full",
                              cluster_disk_error(controlplane->cluster) == ERROR_NO_SPACE,
                              "replicating", cluster_bulk(controlplane->cluster).is_recent,
                              "members", node_status_members(controlplane), "file_differences",
                              differences, "cluster_version", oldest ? json_integer(oldest) : NULL,
                              "disk_free_bytes", free_bytes));
}
