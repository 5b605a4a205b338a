// One worker's pipes for the parts of large files. A new pipe for each part is expensive, so a few
// empty ones wait briefly for the next. All of them count against the budget of descriptors.
// docs/design/proxy.md#large-files
//
// A pipe waits only if the kernel reports it as empty. It is closed when descriptors are short, or
// within 200 ms of its last use.
#pragma once

#include "base/transport/transport.h"

#define FILE_PIPE_SPARES 8U // at most, for one worker

struct file_pipe {
    int read_fd, write_fd; // -1: not open
    uint32_t capacity;     // bytes
};

#define FILE_PIPE_NONE ((struct file_pipe){.read_fd = -1, .write_fd = -1})

struct file_pipes {
    struct timer timer;          // first; runs while there are spares
    struct transport *transport; // borrowed
    uint32_t spare_count;
    uint32_t unused_count; // the minimum of `spare_count` since the timer started
    struct file_pipe spares[FILE_PIPE_SPARES];
};

void file_pipes_init(struct file_pipes *pipes, struct transport *transport);
// Closes the spares, after the transport is gone. A zeroed struct is allowed.
void file_pipes_fini(struct file_pipes *pipes);

// Returns an empty pipe for `size` bytes, or FILE_PIPE_NONE.
struct file_pipe file_pipes_acquire(struct file_pipes *pipes, uint32_t size);
// Takes back a pipe, which may still hold bytes, and sets it to FILE_PIPE_NONE. No operation on it
// may be in flight.
void file_pipes_release(struct file_pipes *pipes, struct file_pipe *pipe);

// Closes a pipe that was still in use when the transport was destroyed.
void file_pipe_close(struct file_pipe *pipe);
