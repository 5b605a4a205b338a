// Requests to the monitor, the process that stays root after a daemon has given up its privileges
// (base/monitor). Any thread may send them. A process without a monitor uses its own rights.
//
// A request is one message on a SOCK_SEQPACKET pair, with at most one descriptor, and so is its
// reply. Both processes run the same program, so the protocol has no version.
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/bytes/span.h"
#include "base/error.h"

// Each comment gives the meaning of `number`, `data` and the descriptor.
enum monitor_request_type {
    MONITOR_OPEN,          // flags, path -> descriptor
    MONITOR_BIND,          // -, socket address, socket
    MONITOR_GROW_RECEIVE,  // bytes, -, datagram socket
    MONITOR_GROW_SEND,     // bytes, -, datagram socket
    MONITOR_REMOVE_SOCKET, // removes the daemon's own Unix socket
    MONITOR_PREPARE,       // enum sources_request (base/config/sources.h): reads that file
    MONITOR_COMMIT,        // the daemon runs that configuration

    // The data plane's.
    MONITOR_BGP_OPEN,         // -> descriptor of `bgp.interface`
    MONITOR_BGP_ADD_ROUTE,    // -, struct ip_address
    MONITOR_BGP_DELETE_ROUTE, // -, struct ip_address
    MONITOR_PUNT_PREPARE,     // index of the port
    MONITOR_PUNT_COMMIT,      // index of the port
    MONITOR_PUNT_CANCEL,      // index of the port
    MONITOR_PORTS_CLOSED,     // removes what the ports have left in the kernel
    MONITOR_UPGRADE_PASS,     // position, -, a descriptor for the successor
    MONITOR_UPGRADE_START,    // 1 for the running program and configuration
    MONITOR_UPGRADE_POLL,     // -> the wait status, or EAGAIN
    MONITOR_UPGRADE_KILL,     // process ID of the successor, or 0
    MONITOR_UPGRADE_RELOAD,   // process ID of the successor
    MONITOR_UPGRADE_RELEASE,

    // The control plane's.
    MONITOR_CONNECT,      // -, -, socket: connects to the data plane
    MONITOR_CONFIG_WRITE, // 1 for a dry run, -, file with the text -> descriptor of FILE.new
    MONITOR_CONFIG_STEP,  // enum plane_file_step

    MONITOR_ASSEMBLE, // enum sources_request, path -> descriptor of the text with its includes
};

struct monitor_request {
    uint32_t type;
    uint32_t number;
    char data[PATH_MAX]; // the message ends with the data
};

struct monitor_reply {
    int error; // 0 or an errno value. EACCES: the configuration does not allow the request
    int value;
    int fd;            // owned, or -1
    error_buffer text; // the error message, or empty
};

// Takes the socket to the monitor. The process must have one thread.
void monitor_attach(int fd);
bool monitor_is_attached(void);
// Returns the borrowed socket, or -1. It reports POLLHUP once the monitor has exited.
int monitor_fd(void);
// For a loop that does not wait for that: it looks at the socket at most ten times per second.
bool monitor_has_exited(uint64_t now_ns);

// Returns 1 for "/dev/stdout", 2 for "/dev/stderr", otherwise -1. The monitor opens these too.
int monitor_output_fd(const char *path);

// Returns `reply->error`. `fd` is borrowed, or -1. `reply` may be NULL.
int monitor_call(enum monitor_request_type type, uint32_t number, struct span data, int fd,
                 struct monitor_reply *reply);
// As monitor_call(), for a request that has only a number.
int monitor_request(enum monitor_request_type type, uint32_t number, struct monitor_reply *reply);

// These work as open(), stat() and bind(), and turn to the monitor if the user lacks the right.
int privileged_open(const char *path, int flags);
int privileged_create(const char *path, int flags, mode_t mode);
int privileged_stat(const char *path, struct stat *status);
int privileged_bind(int fd, const struct sockaddr *address, socklen_t size);

// Sets SO_RCVBUF or SO_SNDBUF of a datagram socket, beyond net.core.rmem_max if possible.
void privileged_grow_buffer(int fd, int option, int bytes);

// Returns a path at which a library can read a file that the configuration names: `path` itself, or
// that of a private copy. The result is valid as long as `path` is. NULL is allowed.
const char *privileged_path(const char *path);

// Both ends of the socket use these. They return the size, or -1. `*fd` is -1 if none was sent.
ssize_t monitor_send(int channel, const void *message, size_t size, int fd);
ssize_t monitor_receive(int channel, void *message, size_t size, int *fd);
