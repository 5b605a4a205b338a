#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/hash/siphash.h"
#include "base/os/clock.h"
#include "base/os/monitor_client.h"
#include "base/os/write_error.h"
#include "base/wire/ip.h"
#include "controlplane/health/probe_priv.h"

#define URL_SIZE      1024u
#define HEADER_SIZE   1536u
#define PLACE_SIZE    320u
#define SEND_SIZE     16384L // the smallest buffer; libcurl zeroes one for each request
#define CONNECT_MAX_S 3600L  // above any `timeout`, unlike libcurl's default
#define AUTHORITIES_S 60L    // for so long a changed file of authorities is not seen

// ---- Where libcurl's sockets and times are watched.

static int watch(CURL *curl, curl_socket_t fd, int what, void *context, void *of_socket)
{
    const struct probe_group *group = context;
    const struct probes *probes = group->probes;
    struct epoll_event event = {
        .data.u64 = probe_event_data((uint32_t)(group - probes->groups), (uint32_t)fd)};
    if (what == CURL_POLL_REMOVE)
        return epoll_ctl(probes->epoll_fd, EPOLL_CTL_DEL, fd, NULL) & 0; // it may be closed
    event.events =
        (what & CURL_POLL_IN ? (uint32_t)EPOLLIN : 0) | (what & CURL_POLL_OUT ? EPOLLOUT : 0);
    if (epoll_ctl(probes->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ||
        (errno == EEXIST && epoll_ctl(probes->epoll_fd, EPOLL_CTL_MOD, fd, &event) == 0))
        return 0;
    // An error from this callback would stop all checks of the group. This one times out instead.
    const int error = errno;
    struct probe *probe = NULL;
    curl_easy_getinfo(curl, CURLINFO_PRIVATE, &probe);
    if (probe)
        probe->socket_error = error;
    return 0;
}

static int set_time(CURLM *multi, long ms, void *context)
{
    struct probe_group *group = context;
    group->due_ns =
        ms < 0 ? UINT64_MAX
               : clock_monotonic_ns() + (uint64_t)ms * (uint64_t)NANOSECONDS_PER_MILLISECOND;
    return 0;
}

// Group 0 has the checks that use the system's CA bundle or none. If there are more CA files than
// groups, some files share a group and are parsed more often.
static uint32_t choose_group(struct probes *probes, const char *ca_file)
{
    if (!ca_file)
        return 0;
    uint64_t hash = siphash24((struct siphash_key){0}, ca_file, strlen(ca_file));
    for (uint32_t i = 1; i < PROBE_GROUPS; i++) {
        if (!probes->groups[i].multi)
            probes->groups[i].ca_hash = hash;
        if (probes->groups[i].ca_hash == hash)
            return i;
    }
    return 1 + (uint32_t)(hash % (PROBE_GROUPS - 1));
}

// Returns the multi handle for a check, or NULL if out of memory.
static CURLM *join_group(struct probe *probe, const struct config_server_connections *connections)
{
    probe->group = choose_group(probe->probes, connections ? connections->authorities : NULL);
    struct probe_group *group = &probe->probes->groups[probe->group];
    if (!group->multi && (group->multi = curl_multi_init())) {
        curl_multi_setopt(group->multi, CURLMOPT_SOCKETFUNCTION, watch);
        curl_multi_setopt(group->multi, CURLMOPT_SOCKETDATA, group);
        curl_multi_setopt(group->multi, CURLMOPT_TIMERFUNCTION, set_time);
        curl_multi_setopt(group->multi, CURLMOPT_TIMERDATA, group);
    }
    return group->multi;
}

void probe_curl_fini(struct probes *probes)
{
    for (uint32_t i = 0; i < PROBES_MAX; i++)
        curl_easy_cleanup(probes->all[i].curl);
    for (uint32_t i = 0; i < PROBE_GROUPS; i++)
        curl_multi_cleanup(probes->groups[i].multi);
}

static void probe_curl_clear(struct probe *probe)
{
    curl_multi_remove_handle(probe->probes->groups[probe->group].multi, probe->curl);
    free(probe->ca_failure);
    probe->ca_failure = NULL;
    curl_slist_free_all(probe->headers);
    probe->headers = NULL;
    curl_slist_free_all(probe->route);
    probe->route = NULL;
}

// ---- One check.

static size_t take_header(char *data, size_t one, size_t size, void *context)
{
    struct probe *probe = context;
    if (probe_uses_grpc(probe->check))
        probe_grpc_take_header(&probe->grpc, data, size);
    else
        probe_answer_take_header(&probe->answer, data, size);
    return size;
}

// An answer whose end is not in sight may have none: then what is known has to do.
static size_t take_body(char *data, size_t one, size_t size, void *context)
{
    struct probe *probe = context;
    if (probe_uses_grpc(probe->check))
        return probe_grpc_take_body(&probe->grpc, data, size) ? size : 0;
    struct probe_answer *answer = &probe->answer;
    curl_off_t length = -1;
    curl_easy_getinfo(probe->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    if (!probe_answer_take(answer, data, size)) {
        probe->probes->counts.cut++;
        return 0;
    }
    // Via a VIP, whole pages in small segments would exhaust `punt.rate`.
    bool ends = !probe->via.is_set && length >= 0 && length <= (curl_off_t)PROBE_BODY_MAX;
    return ends || answer->md5[0] || (answer->wanted_size > 0 && !answer->has_body) ? size : 0;
}

// libcurl would not report why socket() has failed, and scripts would inherit the socket.
static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct probe *probe = context;
    int fd = probe_open_socket(probe, address->family, address->socktype | SOCK_NONBLOCK);
    probe->socket_error = fd < 0 ? errno : 0;
    probe->curl_fd = fd;
    // The client speaks first, so its first bytes can also complete TCP's handshake.
    if (fd >= 0 && address->family != AF_UNIX)
        setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &(int){0}, sizeof(int));
    return fd;
}

// As it stands in a URL.
static void write_host(const struct config_endpoint *at, char out[static PLACE_SIZE])
{
    char address[IP_TEXT_SIZE];
    if (at->path)
        snprintf(out, PLACE_SIZE, "localhost");
    else
        snprintf(out, PLACE_SIZE, ip_is_v4(&at->address) ? "%s" : "[%s]",
                 ip_format(&at->address, address));
}

static bool set_place(struct probe *probe, const struct probe_request *request)
{
    const struct config_health *how = request->how;
    bool encrypted = probe_uses_tls(probe->check);
    const char *path = probe_uses_grpc(probe->check) ? "/grpc.health.v1.Health/Check" : how->path;
    char host[PLACE_SIZE], route[PLACE_SIZE + 16], url[URL_SIZE];
    write_host(&request->at, host);
    const char *name = probe_host_name(request, NULL);
    snprintf(url, sizeof(url), "%s://%s:%u%s", encrypted ? "https" : "http", name ? name : host,
             request->at.path ? 80 : request->at.port, path ? path : "/");
    curl_easy_setopt(probe->curl, CURLOPT_URL, url);
    if (request->at.path) {
        curl_easy_setopt(probe->curl, CURLOPT_UNIX_SOCKET_PATH, request->at.path);
    } else if (name) {
        snprintf(route, sizeof(route), "::%s:%u", host, request->at.port);
        probe->route = curl_slist_append(NULL, route);
        curl_easy_setopt(probe->curl, CURLOPT_CONNECT_TO, probe->route);
        return probe->route != NULL;
    }
    return true;
}

static void set_trust(struct probe *probe, const struct config_server_connections *connections)
{
    CURL *curl = probe->curl;
    bool verifies =
        connections && connections->tls == CONFIG_ON && connections->verify == CONFIG_ON;
    curl_easy_setopt(curl, CURLOPT_CRLFILE,
                     verifies ? privileged_path(connections->crl_file) : NULL);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, (long)verifies);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, verifies ? 2L : 0L);
    curl_easy_setopt(curl, CURLOPT_CA_CACHE_TIMEOUT, AUTHORITIES_S);
    // With a CA directory set, libcurl parses the whole CA bundle again for every connection.
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    probe->may_use_ca_directory = verifies && !connections->authorities;
    if (!probe->may_use_ca_directory)
        curl_easy_setopt(curl, CURLOPT_CAINFO,
                         verifies ? privileged_path(connections->authorities) : NULL);
}

// The data plane also trusts CAs that are only in the system's CA directory. OpenSSL loads those on
// demand, so a second attempt with the directory alone is cheap. Returns true if it has started.
static bool retry_with_ca_directory(struct probe *probe, uint64_t now_ns)
{
    CURLM *multi = probe->probes->groups[probe->group].multi;
    char *directory = NULL;
    curl_easy_getinfo(probe->curl, CURLINFO_CAPATH, &directory);
    if (!probe->may_use_ca_directory || !directory)
        return false;
    probe->may_use_ca_directory = false;
    probe->timeout_ns += now_ns - probe->began_ns; // the first attempt does not count
    probe->ca_failure = strdup(probe->why);
    curl_multi_remove_handle(multi, probe->curl);
    curl_easy_setopt(probe->curl, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(probe->curl, CURLOPT_CAPATH, directory);
    return curl_multi_add_handle(multi, probe->curl) == CURLM_OK;
}

static void set_request(struct probe *probe, const struct config_health *how)
{
    CURL *curl = probe->curl;
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir-health");
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_NOBODY, (long)(how->method == CONFIG_HEALTH_HEAD));
    if (how->method == CONFIG_HEALTH_OPTIONS)
        curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, "OPTIONS");
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, take_header);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, probe);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, probe);
    probe_answer_init(&probe->answer, how);
}

static void set_grpc_call(struct probe *probe, const struct config_health *how)
{
    _Static_assert(sizeof(probe->payload) >= PROBE_GRPC_REQUEST_SIZE, "it holds the request");
    probe->grpc = (struct probe_grpc){0};
    curl_easy_setopt(probe->curl, CURLOPT_NOBODY, 0L);
    curl_easy_setopt(probe->curl, CURLOPT_CUSTOMREQUEST, NULL);
    curl_easy_setopt(probe->curl, CURLOPT_POSTFIELDSIZE,
                     (long)probe_grpc_write_request(how->service, probe->payload));
    curl_easy_setopt(probe->curl, CURLOPT_POSTFIELDS, probe->payload);
}

// An HTTP check of the port that carries the requests uses their version of HTTP.
static bool needs_http2(const struct probe_request *request)
{
    const struct config_health *how = request->how;
    return probe_uses_grpc(how->check) ||
           (how->check != CONFIG_HEALTH_TLS && (how->port == 0 || request->at.path) &&
            request->connections && request->connections->protocol == CONFIG_SERVER_HTTP2);
}

static bool add_header(struct probe *probe, const char *line)
{
    struct curl_slist *headers = curl_slist_append(probe->headers, line);
    if (headers)
        probe->headers = headers;
    return headers != NULL;
}

static bool set_headers(struct probe *probe, const struct config_health *how)
{
    for (uint32_t i = 0; i < how->request_header_count; i++) {
        const struct config_health_header *header = &how->request_headers[i];
        char line[HEADER_SIZE]; // libcurl omits a header that has no value
        snprintf(line, sizeof(line), "%s:%s%s", header->name, header->value ? " " : "",
                 header->value ? header->value : "");
        if (!add_header(probe, line))
            return false;
    }
    if (probe_uses_grpc(probe->check) &&
        !(add_header(probe, "Content-Type: application/grpc") && add_header(probe, "TE: trailers")))
        return false;
    curl_easy_setopt(probe->curl, CURLOPT_HTTPHEADER, probe->headers);
    return true;
}

static enum error probe_curl_begin(struct probe *probe, const struct probe_request *request)
{
    if (!probe->curl)
        probe->curl = curl_easy_init();
    CURL *curl = probe->curl;
    CURLM *multi = join_group(probe, request->connections);
    if (!curl || !multi)
        return ERROR_NO_MEMORY;
    bool asks = probe->check != CONFIG_HEALTH_TLS;
    curl_easy_reset(curl);
    probe->why[0] = '\0';
    probe->curl_fd = -1;
    curl_easy_setopt(curl, CURLOPT_PRIVATE, probe);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, probe->why);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, SEND_SIZE);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, probe);
    curl_easy_setopt(curl, CURLOPT_DNS_CACHE_TIMEOUT, 0L); // each request walks all of the cache
    curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, 1L);
    curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_MAX_S);
    if (asks)
        set_request(probe, request->how);
    else
        curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
    if (probe_uses_grpc(probe->check))
        set_grpc_call(probe, request->how);
    // With TLS, libcurl offers both versions by ALPN.
    probe->needs_http2 = needs_http2(request);
    if (probe->needs_http2 && !probe_uses_tls(probe->check))
        curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
    curl_easy_setopt(curl, CURLOPT_HAPROXYPROTOCOL, (long)request->proxy_header);
    set_trust(probe, request->connections);
    if (request->certificate) {
        curl_easy_setopt(curl, CURLOPT_SSLCERT, request->certificate->chain);
        curl_easy_setopt(curl, CURLOPT_SSLKEY, request->certificate->key);
    }
    if (!set_place(probe, request) || (asks && !set_headers(probe, request->how)) ||
        curl_multi_add_handle(multi, curl) != CURLM_OK)
        return ERROR_NO_MEMORY;
    return ERROR_NONE;
}

// Returns true for the errors that a server without HTTP/2 causes.
static bool is_broken_exchange(CURLcode code)
{
    return code == CURLE_HTTP2 || code == CURLE_HTTP2_STREAM || code == CURLE_RECV_ERROR ||
           code == CURLE_SEND_ERROR || code == CURLE_GOT_NOTHING ||
           code == CURLE_WEIRD_SERVER_REPLY || code == CURLE_PARTIAL_FILE;
}

static bool is_untrusted(CURLcode code)
{
    return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
}

// Returns the errno behind a failed check, or 0. CURLINFO_OS_ERRNO may be that of an earlier check,
// unless connect() has failed.
static int find_errno(const struct probe *probe, CURLcode code)
{
    long number = probe->socket_error;
    int ends[2];
    if (code == CURLE_OUT_OF_MEMORY)
        return ENOMEM;
    if (is_untrusted(code)) { // verification needs two descriptors: the socket and a CA file
        if (pipe2(ends, O_CLOEXEC) != 0)
            return errno;
        close(ends[0]);
        close(ends[1]);
    }
    if (code == CURLE_COULDNT_CONNECT && number == 0)
        curl_easy_getinfo(probe->curl, CURLINFO_OS_ERRNO, &number);
    return (int)number;
}

// What people look for first, in few words.
static const char *explain(const struct probe *probe, CURLcode code, int number, char *why)
{
    const char *text = probe->why[0] ? probe->why : curl_easy_strerror(code);
    if (number != 0)
        snprintf(why, PROBE_WHY_SIZE, "%s", write_error_text(number));
    else if (code == CURLE_PEER_FAILED_VERIFICATION && probe->ca_failure)
        snprintf(why, PROBE_WHY_SIZE, "%.95s", probe->ca_failure);
    else if (code == CURLE_SSL_CONNECT_ERROR && strstr(probe->why, "wrong version number"))
        snprintf(why, PROBE_WHY_SIZE, "the server does not use TLS on this port");
    else if (probe->needs_http2 && is_broken_exchange(code))
        snprintf(why, PROBE_WHY_SIZE, "no HTTP/2 response: %.75s", text);
    else
        snprintf(why, PROBE_WHY_SIZE, "%.95s", text);
    return why;
}

static void end(CURL *curl, CURLcode code, uint64_t now_ns)
{
    struct probe *probe;
    char why[PROBE_WHY_SIZE];
    long status = 0, version = 0;
    curl_easy_getinfo(curl, CURLINFO_PRIVATE, &probe);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(curl, CURLINFO_HTTP_VERSION, &version);
    bool stopped = code == CURLE_WRITE_ERROR; // by take_body()
    int number = find_errno(probe, code);
    probe->is_shortage = probe_is_shortage(probe, number);
    probe->has_replied = status != 0;
    if (is_untrusted(code) && !probe->is_shortage && retry_with_ca_directory(probe, now_ns))
        return;
    if (code == CURLE_OPERATION_TIMEDOUT && !probe->is_shortage)
        probe_end_timed_out(probe, now_ns);
    else if (probe->is_shortage || (code != CURLE_OK && !stopped))
        probe_end(probe, explain(probe, code, number, why), now_ns);
    else if (probe->check == CONFIG_HEALTH_TLS)
        probe_end(probe, NULL, now_ns);
    else if (probe->needs_http2 && version != CURL_HTTP_VERSION_2_0)
        probe_end(probe, "no HTTP/2 response: the server chose HTTP/1.1", now_ns);
    else if (probe_uses_grpc(probe->check))
        probe_end(probe, probe_grpc_judge(&probe->grpc, status, why), now_ns);
    else
        probe_end(probe, probe_answer_judge(&probe->answer, status, why), now_ns);
}

void probe_curl_turn(struct probe_group *group, int fd, uint32_t events, uint64_t now_ns)
{
    int running, left;
    int what = (events & EPOLLIN ? CURL_CSELECT_IN : 0) |
               (events & EPOLLOUT ? CURL_CSELECT_OUT : 0) |
               (events & (EPOLLERR | EPOLLHUP) ? CURL_CSELECT_ERR : 0);
    if (fd == CURL_SOCKET_TIMEOUT)
        group->due_ns = UINT64_MAX; // unless it says otherwise meanwhile
    curl_multi_socket_action(group->multi, fd, what, &running);
    for (CURLMsg *message; (message = curl_multi_info_read(group->multi, &left));) {
        if (message->msg == CURLMSG_DONE)
            end(message->easy_handle, message->data.result, now_ns);
    }
}

static void probe_curl_expire(struct probe *probe, uint64_t now_ns)
{
    if (probe_is_late(probe, probe->curl_fd, now_ns))
        end(probe->curl, CURLE_OPERATION_TIMEDOUT, now_ns);
}

static uint64_t probe_curl_deadline_ns(const struct probe *probe)
{
    return probe->began_ns + probe->timeout_ns;
}

const struct probe_driver probe_curl_driver = {probe_curl_begin, probe_curl_expire,
                                               probe_curl_deadline_ns, probe_curl_clear};
