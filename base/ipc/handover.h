// Moves a server's listening socket to the next process, with the clients that wait in its queue.
#pragma once

#include "base/ipc/ipc.h"

// Returns the listening socket, which is borrowed.
int ipc_server_socket(const struct ipc_server *server);

// Like ipc_server_open(), on a socket that listens at `path` already. Takes `fd` in any case.
// Closing the server leaves the socket's file, until ipc_server_own_path() says otherwise.
// With an `fd` of -1, the server has only the clients of ipc_server_adopt().
enum error ipc_server_inherit(int fd, const char *path, const struct ipc_method *methods,
                              void *context, struct ipc_server **server, char *why,
                              size_t why_size);

// Sets whether ipc_server_close() removes the socket's file.
void ipc_server_own_path(struct ipc_server *server, bool owns);

// Disconnects the clients that are between two requests.
void ipc_server_close_idle(struct ipc_server *server);

// Takes a connected, non-blocking socket as a client.
void ipc_server_adopt(struct ipc_server *server, int fd, uint64_t now_ns);
// Takes the other end. Returns NULL, and leaves it open, if out of memory.
struct ipc_client *ipc_client_adopt(int fd);
