// Sockets on 127.0.0.1 at a port that the kernel chooses.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include "tests/test.h"

// `type` is as for socket(). Returns the bound socket, and writes its address.
static inline int loopback_bind(int type, struct sockaddr_in *address)
{
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(*address);
    int fd = socket(AF_INET, type, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)address, &size), 0);
    return fd;
}
