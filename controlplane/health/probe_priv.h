// Internals of checks: probe.c has the loop, probe_socket.c TCP and UDP, probe_curl.c TLS and HTTP,
// probe_script.c scripts, probe_grpc.c gRPC's messages, and probe_answer.c matches responses.
#pragma once

#include <curl/curl.h>
#include <md5.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/bytes/span.h"
#include "base/os/descriptors.h"
#include "controlplane/health/check_types.h"
#include "controlplane/health/probe.h"

#define PROBE_TEXT_SIZE         256u // of the configuration's texts, with the end
#define PROBE_OWN_SIZE          128u
#define PROBE_GROUPS            32u
#define PROBE_PROXY_HEADER_SIZE 16u
#define PROBE_GRPC_REQUEST_SIZE (8u + PROBE_TEXT_SIZE)

// What a request's answer must be, and what is known of it.
struct probe_answer {
    struct config_status_range statuses[CONFIG_STATUSES_MAX];
    uint32_t status_count;        // 0: any 2xx
    char header[PROBE_TEXT_SIZE]; // empty: any
    char body[PROBE_TEXT_SIZE];   // bytes to find in the body or the reply
    size_t wanted_size;           // of `body`; 0: any
    bool has_header, has_body;
    size_t body_size;           // that was read
    char tail[PROBE_TEXT_SIZE]; // its last bytes: what is looked for may begin in them
    size_t tail_size;
    char md5[MD5_DIGEST_STRING_LENGTH]; // the expected digest of the body; empty: any
    MD5_CTX digest;
};

// The response to a gRPC check, as far as it has arrived.
struct probe_grpc {
    long status; // `grpc-status`
    bool has_status;
    bool too_large;
    size_t body_size;
    uint8_t body[PROBE_TEXT_SIZE];
};

struct probe {
    struct probes *probes;
    enum config_health_check check;    // CONFIG_HEALTH_NONE: a free place
    const struct probe_driver *driver; // NULL likewise
    uint64_t key;
    uint32_t lane;
    uint64_t began_ns;
    uint64_t timeout_ns;
    bool may_extend; // `timeout_ns` is the default, and lacks the round trips
    struct probe_via via;
    struct ip_address address;  // of the server, unless it has a path
    bool is_shortage;           // the check has failed because this machine lacks something
    bool has_replied;           // see probes_had_reply()
    uint32_t group;             // index of its libcurl multi handle
    bool may_use_ca_directory;  // if the system's CA bundle does not verify the server
    char *ca_failure;           // owned; why the bundle did not
    struct curl_slist *headers; // owned
    CURL *curl;                 // owned; kept for the next one
    struct curl_slist *route;   // owned
    char why[CURL_ERROR_SIZE];
    struct probe_answer answer;
    struct probe_grpc grpc;
    bool needs_http2;
    int socket_fd;    // owned; -1: none
    int curl_fd;      // borrowed from libcurl; -1: none
    int socket_error; // errno of a socket() or connect() that failed at once
    bool sending;
    uint8_t payload[PROBE_PROXY_HEADER_SIZE + CONFIG_HEALTH_SEND_MAX];
    struct span unsent;    // of `payload`, or of the request in `cgi`
    struct probe_cgi *cgi; // owned; NULL unless the check speaks FastCGI or uWSGI
    pid_t process;         // 0: it did not start
    int process_fd;        // owned, as the next one; -1: none
    int output_fd;
    bool late;                 // and was killed
    char line[PROBE_WHY_SIZE]; // how what the program wrote begins
    size_t line_size;

    const void *result;                      // in `own`, or NULL
    _Alignas(8) uint8_t own[PROBE_OWN_SIZE]; // for a driver without members here
};

// libcurl caches one parsed CA file per multi handle, so each CA file has a handle of its own.
struct probe_group {
    struct probes *probes;
    CURLM *multi;     // owned; NULL: not used yet
    uint64_t ca_hash; // of the file's path
    uint64_t due_ns;
};

struct probes {
    probes_done *done;
    void *context;
    int epoll_fd;
    struct probe_group groups[PROBE_GROUPS];
    struct probes_counts counts;
    uint32_t under_way, scripts;
    uint32_t in_lane[PROBE_LANES]; // of `under_way`
    struct descriptor_account descriptors;
    const void *result; // borrowed, during `done`
    bool had_reply;     // during `done`
    struct probe all[PROBES_MAX];
};

// The data of an epoll event: a source in the high half and a number in the low half. The source is
// a group, with a socket of libcurl's, or PROBE_SOURCE_OWN, with the index of a probe.
#define PROBE_SOURCE_OWN PROBE_GROUPS
static inline uint64_t probe_event_data(uint32_t source, uint32_t number)
{
    return (uint64_t)source << 32 | number;
}

static inline bool probe_uses_grpc(enum config_health_check check)
{
    return check == CONFIG_HEALTH_GRPC || check == CONFIG_HEALTH_GRPCS;
}

// Starts or changes the watch of a descriptor of a script or a socket check.
bool probe_watch(const struct probe *probe, int fd, uint32_t events);
// Returns the name for SNI and the Host header, or `fallback` if there is none.
const char *probe_host_name(const struct probe_request *request, const char *fallback);
// Returns true if the check's time is over. The round trips of its socket `fd` extend a default.
bool probe_is_late(struct probe *probe, int fd, uint64_t now_ns);
void probe_end_timed_out(struct probe *probe, uint64_t now_ns);

// `why`: NULL where all was well.
void probe_end(struct probe *probe, const char *why, uint64_t now_ns);

// probe_open.c: returns a socket, or -1 with errno.
int probe_open_socket(const struct probe *probe, int family, int type);
// Returns true if this host would answer a probe of the address itself.
bool probe_is_local(const struct ip_address *address);

// probe_curl.c
void probe_curl_fini(struct probes *probes);
extern const struct probe_driver probe_curl_driver;
void probe_curl_turn(struct probe_group *group, int fd, uint32_t events, uint64_t now_ns);

// probe_answer.c
// Takes the expectations of an HTTP check.
void probe_answer_init(struct probe_answer *answer, const struct config_health *how);
// Takes a piece of an answer's body. False: the rest is not wanted.
bool probe_answer_take(struct probe_answer *answer, const char *data, size_t size);
// Takes a line of its head.
void probe_answer_take_header(struct probe_answer *answer, const char *line, size_t size);
// NULL: it is as it should be. Else `why` (PROBE_WHY_SIZE bytes), written.
const char *probe_answer_judge(const struct probe_answer *answer, long status, char *why);

// probe_cgi.c
bool probe_uses_cgi(const struct probe_request *request);
// Sets `cgi`, `unsent` and `answer`. `payload` has the PROXY header, if any. ERROR_NO_MEMORY.
enum error probe_cgi_begin(struct probe *probe, const struct probe_request *request);
// Takes received bytes, or none at their end. Returns false if the response can be judged.
bool probe_cgi_take(struct probe_cgi *cgi, uint8_t *data, size_t size);
// Returns NULL if the check has passed, or else the reason.
const char *probe_cgi_judge(struct probe *probe);

// probe_grpc.c
// Writes the request body, which asks about `service`, or with NULL about the whole server.
size_t probe_grpc_write_request(const char *service, uint8_t out[static PROBE_GRPC_REQUEST_SIZE]);
// Takes a line of the headers or of the trailers.
void probe_grpc_take_header(struct probe_grpc *response, const char *line, size_t size);
// Takes a part of the body. Returns false if the rest is not wanted.
bool probe_grpc_take_body(struct probe_grpc *response, const char *data, size_t size);
// Returns NULL if the server is serving, or else the reason. It may be in `why` (PROBE_WHY_SIZE).
const char *probe_grpc_judge(const struct probe_grpc *response, long http_status, char *why);

// probe_socket.c
extern const struct probe_driver probe_socket_driver;
// The `deadline_ns` of a driver that sets `socket_error`.
uint64_t probe_socket_deadline_ns(const struct probe *probe);
// Returns true if a socket call's errno means that this machine lacks a port, a descriptor or
// memory.
bool probe_is_shortage(const struct probe *probe, int error);

// probe_script.c
extern const struct probe_driver probe_script_driver;
