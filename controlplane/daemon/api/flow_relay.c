#include "controlplane/daemon/api/flow_relay.h"

#include <stdio.h>

#define POLL_NS (10 * NANOSECONDS_PER_MILLISECOND)

static void release(struct flow_relay_call *call)
{
    if (call->client)
        ipc_client_close(call->client);
    json_decref(call->arguments);
    *call = (struct flow_relay_call){.client = NULL};
}

enum error flow_relay_ask(struct flow_relay *relay, const char *method, const json_t *arguments,
                          flow_relay_done *done, void *context)
{
    struct flow_relay_call *call = relay->calls;
    while (call < relay->calls + FLOW_RELAY_CALLS && call->client)
        call++;
    if (call == relay->calls + FLOW_RELAY_CALLS)
        return ERROR_FULL;
    error_buffer errbuf;
    struct ipc_client *client = NULL;
    enum error error = ipc_client_open(relay->socket, &client, errbuf, sizeof(errbuf));
    if (error)
        return error;
    *call = (struct flow_relay_call){.client = client,
                                     .arguments = json_deep_copy(arguments),
                                     .done = done,
                                     .context = context,
                                     .deadline_ns = clock_monotonic_ns() + FLOW_RELAY_TIMEOUT_NS};
    snprintf(call->method, sizeof(call->method), "%s", method);
    error = ipc_client_ask(client, method, call->arguments);
    if (error)
        release(call);
    return error;
}

static void continue_call(struct flow_relay_call *call, uint64_t now_ns)
{
    json_t *reply = NULL;
    enum error error = ipc_client_take(call->client, &reply, NULL);
    json_t *next = json_object_get(json_object_get(reply, "result"), "next");
    if (next) {
        json_object_update(call->arguments, next);
        json_decref(reply);
        reply = NULL;
        error = ipc_client_ask(call->client, call->method, call->arguments);
    }
    if (!reply && (!error || error == ERROR_EMPTY) && now_ns < call->deadline_ns)
        return;
    if (!reply)
        reply = json_pack("{s:{s:s, s:s, s:s}}", "error", "code", "no-data-plane", "message",
                          "the data plane stopped or timed out", "remedy", "see weirctl cluster");
    call->done(call->context, reply);
    json_decref(reply);
    release(call);
}

uint64_t flow_relay_turn(struct flow_relay *relay, uint64_t now_ns)
{
    uint64_t due_ns = UINT64_MAX;
    for (size_t i = 0; i < FLOW_RELAY_CALLS; i++) {
        if (!relay->calls[i].client)
            continue;
        continue_call(&relay->calls[i], now_ns);
        due_ns = now_ns + POLL_NS;
    }
    return due_ns;
}

void flow_relay_fini(struct flow_relay *relay)
{
    for (size_t i = 0; i < FLOW_RELAY_CALLS; i++) {
        if (relay->calls[i].client)
            continue_call(&relay->calls[i], UINT64_MAX);
    }
}
