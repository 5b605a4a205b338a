// HTTP checks of FastCGI and uWSGI servers: the request and the response. probe_socket.c carries
// them.
#include <stdlib.h>
#include <strings.h>

#include "base/wire/cgi.h"
#include "controlplane/health/probe_priv.h"

struct probe_cgi {
    bool is_fastcgi;
    struct fastcgi_decoder records;
    size_t size; // of the response so far
    // The request, and once that is sent, the response without its records.
    uint8_t data[PROBE_PROXY_HEADER_SIZE + CGI_REQUEST_SIZE_MAX + FASTCGI_HEADER_SIZE];
};

bool probe_uses_cgi(const struct probe_request *request)
{
    return request->how->check == CONFIG_HEALTH_HTTP && request->connections &&
           config_protocol_is_cgi(request->connections->protocol) &&
           (request->how->port == 0 || request->at.path);
}

static void add_text(struct cgi_request *out, const char *name, const char *value)
{
    cgi_add(out, span_of_string(name), span_of_string(value));
}

static void add_header(struct cgi_request *out, const char *name, const char *value)
{
    uint8_t space[CGI_NAME_SIZE];
    struct span variable = cgi_variable_of_header(span_of_string(name), space);
    if (value && variable.size > 0)
        cgi_add(out, variable, span_of_string(value));
}

static void add_headers(struct cgi_request *out, const struct config_health *how, const char *host)
{
    const char *agent = "weir-health";
    for (uint32_t i = 0; i < how->request_header_count; i++) {
        const struct config_health_header *header = &how->request_headers[i];
        if (strcasecmp(header->name, "host") == 0)
            host = header->value;
        else if (strcasecmp(header->name, "user-agent") == 0)
            agent = header->value;
        else
            add_header(out, header->name, header->value);
    }
    add_header(out, "host", host);
    add_header(out, "user-agent", agent);
}

// For FastCGI, the path is PHP-FPM's `ping.path`, or the absolute file name of a script.
static void add_variables(struct cgi_request *out, const struct probe_request *request)
{
    static const char *const methods[] = {[CONFIG_HEALTH_GET] = "GET",
                                          [CONFIG_HEALTH_HEAD] = "HEAD",
                                          [CONFIG_HEALTH_OPTIONS] = "OPTIONS"};
    const char *target = request->how->path ? request->how->path : "/";
    const char *host = probe_host_name(request, "localhost");
    struct span path = span_of(target, strcspn(target, "?"));
    add_text(out, "REQUEST_METHOD", methods[request->how->method]);
    add_text(out, "REQUEST_URI", target);
    add_text(out, "QUERY_STRING", target[path.size] ? target + path.size + 1 : "");
    cgi_add(out, span_of_string("SCRIPT_NAME"), span_of(target, out->is_fastcgi ? path.size : 0));
    cgi_add(out, span_of_string(out->is_fastcgi ? "SCRIPT_FILENAME" : "PATH_INFO"), path);
    add_text(out, "SERVER_PROTOCOL", "HTTP/1.1");
    add_text(out, "SERVER_NAME", host);
    add_text(out, "SERVER_PORT", "80");
    add_text(out, "REMOTE_ADDR", "127.0.0.1");
    add_headers(out, request->how, host);
}

enum error probe_cgi_begin(struct probe *probe, const struct probe_request *request)
{
    struct probe_cgi *cgi = probe->cgi = calloc(1, sizeof(*cgi));
    if (!cgi)
        return ERROR_NO_MEMORY;
    cgi->is_fastcgi = request->connections->protocol == CONFIG_SERVER_FASTCGI;
    uint8_t *at =
        mempcpy(cgi->data, probe->payload, request->proxy_header ? PROBE_PROXY_HEADER_SIZE : 0);
    struct cgi_request out =
        cgi->is_fastcgi ? cgi_begin_fastcgi(at, false)
                        : cgi_begin_uwsgi(at, (uint8_t)request->connections->uwsgi_modifier1);
    add_variables(&out, request);
    at += cgi_finish(&out);
    if (cgi->is_fastcgi) {
        fastcgi_write_stdin(at, span_of(NULL, 0), true);
        at += fastcgi_stdin_size(0, true);
    }
    probe->unsent = span_of(cgi->data, (size_t)(at - cgi->data));
    probe_answer_init(&probe->answer, request->how);
    return ERROR_NONE;
}

bool probe_cgi_take(struct probe_cgi *cgi, uint8_t *data, size_t size)
{
    struct span output = cgi->is_fastcgi ? fastcgi_decode(&cgi->records, data, size, NULL, NULL)
                                         : span_of(data, size);
    size_t space = sizeof(cgi->data) - cgi->size;
    size_t taken = MIN(output.size, space);
    memcpy(cgi->data + cgi->size, output.data, taken);
    cgi->size += taken;
    return size > 0 && taken < space && !cgi->records.ended && !cgi->records.fault;
}

const char *probe_cgi_judge(struct probe *probe)
{
    const struct probe_cgi *cgi = probe->cgi;
    struct span head = span_of(cgi->data, cgi_head_size(span_of(cgi->data, cgi->size), 0));
    struct span reason;
    if (cgi->records.fault)
        return cgi->records.fault;
    if (head.size == 0)
        return "connection closed without a response";
    uint16_t status = cgi_head_status(head, &reason);
    probe_answer_take(&probe->answer, (const char *)cgi->data + head.size, cgi->size - head.size);
    while (head.size > 0) {
        struct span line = span_take_line(&head);
        probe_answer_take_header(&probe->answer, (const char *)line.data, line.size);
    }
    return probe_answer_judge(&probe->answer, status, probe->why);
}
