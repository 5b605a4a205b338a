// What can be asked of the log: a connection to its broker, and whether a topic still holds.

#include "base/ipc/json_get.h"
#include "dataplane/daemon/daemon.h"
#include "storage/log/store.h"

void log_is_silent(struct ipc_reply *reply)
{
    ipc_reply_error(reply, "failed", "the disk may be slow: check iostat, then try again",
                    "the log is not responding");
}

void log_has_no_topic(struct span name, struct ipc_reply *reply)
{
    ipc_reply_error(reply, "not-found",
                    "list topics with weirctl topic list, or create it with weirctl topic create",
                    "topic %.*s does not exist", (int)name.size, (const char *)name.data);
}

void log_connect(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    enum error error = log_worker_connect(daemon->log, &reply->fd);
    if (error == ERROR_TIMEOUT)
        log_is_silent(reply);
    else if (error)
        ipc_reply_error(reply, "failed", "close some Kafka connections, then try again",
                        "the log cannot accept another connection: %s", error_text(error));
    else
        reply->result = json_object();
    reply->fd_given = !error;
}

static json_t *verification_of(const struct store_verification *verification)
{
    json_t *rots = json_array();
    for (uint32_t i = 0; i < verification->rots_listed; i++) {
        const struct store_rot *rot = &verification->rots[i];
        json_array_append_new(
            rots, json_pack("{s:I, s:I, s:I, s:I}", "partition", (json_int_t)rot->partition,
                            "first_offset", (json_int_t)rot->first_offset, "next_offset",
                            (json_int_t)rot->next_offset, "bytes", (json_int_t)rot->size));
    }
    return json_pack("{s:b, s:I, s:I, s:I, s:o}", "done", verification->done, "checked_bytes",
                     (json_int_t)verification->checked, "size_bytes",
                     (json_int_t)verification->size, "rot_count",
                     (json_int_t)verification->rot_count, "rots", rots);
}

static void tell_verification(enum error error, const struct store_verification *verification,
                              struct ipc_reply *reply)
{
    if (error == ERROR_TIMEOUT)
        log_is_silent(reply);
    else if (error == ERROR_EXISTS)
        ipc_reply_error(reply, "busy", "wait until it has finished",
                        "another verification is running");
    else if (!error && verification->error == ERROR_NOT_FOUND)
        ipc_reply_error(reply, "not-found", "list topics with weirctl topic list",
                        "the topic was deleted during the verification");
    else if (!error && verification->error)
        ipc_reply_error(reply, "failed", "see the kernel log (dmesg)",
                        "the log has stopped after a disk failure: %s",
                        error_text(verification->error));
    else
        reply->result = verification_of(verification);
}

void verify_start(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct store_verification verification;
    struct span name = span_of_string(get_text(arguments, "name"));
    enum error error = log_worker_verify(daemon->log, &name, &verification);
    if (error == ERROR_NOT_FOUND)
        log_has_no_topic(name, reply);
    else
        tell_verification(error, &verification, reply);
}

void verify_read(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct store_verification verification;
    enum error error = log_worker_verify(daemon->log, NULL, &verification);
    tell_verification(error, &verification, reply);
}
