// TCP and UDP checks: connect, send an optional payload, and wait for an optional reply.
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/os/file.h"
#include "base/os/write_error.h"
#include "base/transport/transport.h"
#include "controlplane/health/probe_priv.h"

#define READS_MAX 16 // per turn, so that a flood of replies cannot stall the loop

// PROXY protocol version 2 with the LOCAL command, which section 2.2 defines for health checks.
static const uint8_t proxy_header[PROBE_PROXY_HEADER_SIZE] = {
    '\r', '\n', '\r', '\n', 0, '\r', '\n', 'Q', 'U', 'I', 'T', '\n', 0x20, 0, 0, 0};

_Static_assert(CONFIG_HEALTH_EXPECT_MAX < PROBE_TEXT_SIZE, "`expect` must fit a probe_answer");

bool probe_is_shortage(const struct probe *probe, int error)
{
    const struct transport_address address = transport_address_of(&probe->address, 1);
    const enum connection_fault fault = connection_fault_of(error);
    if (error == EAGAIN && probe->check == CONFIG_HEALTH_UDP) // no UDP port is free
        return true;
    if (error == ENOSPC) // the limit of epoll watches
        return true;
    return connection_fault_is_local(fault) &&
           !(fault == CONNECTION_NO_PORTS && transport_lacks_source(&address));
}

static void load_payloads(struct probe *probe, const struct probe_request *request)
{
    const struct config_health *how = request->how;
    uint8_t expected[CONFIG_HEALTH_SEND_MAX];
    size_t offset = request->proxy_header ? sizeof(proxy_header) : 0;
    memcpy(probe->payload, proxy_header, offset);
    size_t size = offset + config_health_payload(how->send, how->send_hex, probe->payload + offset);
    probe->unsent = span_of(probe->payload, size);
    probe->answer = (struct probe_answer){
        .wanted_size = config_health_payload(how->expect, how->expect_hex, expected)};
    memcpy(probe->answer.body, expected, probe->answer.wanted_size);
}

static enum error probe_socket_begin(struct probe *probe, const struct probe_request *request)
{
    const struct config_endpoint *at = &request->at;
    struct transport_address address =
        at->path ? transport_address_local(at->path) : transport_address_of(&at->address, at->port);
    int type = probe->check == CONFIG_HEALTH_UDP ? SOCK_DGRAM : SOCK_STREAM;
    load_payloads(probe, request);
    if (probe_uses_cgi(request) && probe_cgi_begin(probe, request) != ERROR_NONE)
        return ERROR_NO_MEMORY;
    probe->sending = true;
    probe->socket_fd = probe_open_socket(probe, address.socket.any.sa_family, type | SOCK_NONBLOCK);
    if (probe->socket_fd < 0 && errno != EAFNOSUPPORT)
        return ERROR_SYSTEM; // out of descriptors, which says nothing about the server
    if (probe->socket_fd < 0 ||
        (connect(probe->socket_fd, &address.socket.any, address.size) != 0 &&
         errno != EINPROGRESS)) {
        probe->socket_error = errno; // reported by the next turn
        return ERROR_NONE;
    }
    return probe_watch(probe, probe->socket_fd, EPOLLOUT) ? ERROR_NONE : ERROR_SYSTEM;
}

static void probe_socket_clear(struct probe *probe)
{
    fd_close(&probe->socket_fd);
    free(probe->cgi);
    probe->cgi = NULL;
}

// The outcome of a step: the check has passed, goes on, or has failed with any other text.
static const char passed[] = "passed";
static const char pending[] = "pending";

static const char *fail_with(struct probe *probe, int error)
{
    probe->is_shortage = probe_is_shortage(probe, error);
    return write_error_text(error);
}

static const char *describe_errno(struct probe *probe)
{
    return errno == EAGAIN ? pending : fail_with(probe, errno);
}

// Also completes the connection: send() fails with EAGAIN before that, or with connect()'s error.
static const char *send_payload(struct probe *probe)
{
    ssize_t size = send(probe->socket_fd, probe->unsent.data, probe->unsent.size, MSG_NOSIGNAL);
    bool connects_only = probe->check == CONFIG_HEALTH_TCP && probe->unsent.size == 0 &&
                         probe->answer.wanted_size == 0;
    if (size < 0 && connects_only && connection_fault_of(errno) == CONNECTION_RESET)
        return passed; // the server accepted the connection and has already closed it
    if (size < 0)
        return describe_errno(probe);
    probe->unsent = span_of(probe->unsent.data + size, probe->unsent.size - (size_t)size);
    if (probe->unsent.size > 0)
        return pending;
    if (probe->check == CONFIG_HEALTH_TCP && probe->answer.wanted_size == 0)
        return passed;
    probe->sending = false;
    return probe_watch(probe, probe->socket_fd, EPOLLIN) ? pending : fail_with(probe, errno);
}

static const char *receive_reply(struct probe *probe)
{
    struct probe_answer *answer = &probe->answer;
    bool udp = probe->check == CONFIG_HEALTH_UDP;
    char data[PROBE_BODY_MAX];
    for (int i = 0; i < READS_MAX; i++) {
        ssize_t size = recv(probe->socket_fd, data, sizeof(data), 0);
        if (size < 0)
            return describe_errno(probe); // for UDP, ECONNREFUSED is an ICMP port unreachable
        if (probe->cgi) {
            if (probe_cgi_take(probe->cgi, (uint8_t *)data, (size_t)size))
                continue;
            const char *failure = probe_cgi_judge(probe);
            return failure ? failure : passed;
        }
        if (size == 0 && !udp)
            return "connection closed without the expected reply";
        if (udp)
            answer->tail_size = 0; // a match must not span datagrams
        probe->has_replied = true;
        bool wants_more = probe_answer_take(answer, data, (size_t)size);
        if (answer->has_body || answer->wanted_size == 0)
            return passed;
        if (!wants_more) {
            probe->probes->counts.cut++;
            return "expected reply not found in the first 64 KiB";
        }
    }
    return pending;
}

static void probe_socket_turn(struct probe *probe, uint64_t now_ns)
{
    const char *outcome = probe->socket_error ? fail_with(probe, probe->socket_error)
                          : probe->sending    ? send_payload(probe)
                                              : receive_reply(probe);
    if (outcome != pending)
        probe_end(probe, outcome == passed ? NULL : outcome, now_ns);
    else if (!probe_is_late(probe, probe->socket_fd, now_ns))
        return;
    else if (!probe->sending && !probe->cgi && probe->answer.wanted_size == 0)
        probe_end(probe, NULL, now_ns); // the datagram was not rejected
    else if (probe->answer.body_size > 0)
        probe_end(probe, "reply does not match `expect`", now_ns);
    else
        probe_end_timed_out(probe, now_ns);
}

uint64_t probe_socket_deadline_ns(const struct probe *probe)
{
    return probe->socket_error ? 0 : probe->began_ns + probe->timeout_ns;
}

const struct probe_driver probe_socket_driver = {probe_socket_begin, probe_socket_turn,
                                                 probe_socket_deadline_ns, probe_socket_clear};
