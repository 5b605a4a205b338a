// Opens and reads one file below a directory through the worker's io_uring, so that a slow disk
// never blocks the worker. By default the kernel confines the lookup to the directory
// (RESOLVE_BENEATH).
//
// A reader has one operation in flight at a time, and outlives its owner until that has completed.
#pragma once

#include <errno.h>
#include <sys/stat.h>

#include "base/transport/accept/descriptor_queue.h"
#include "dataplane/stream/files/file_path.h"
#include "dataplane/stream/files/files.h"

#define FILE_READ_MAX 65536U // bytes of file_reader_read()
#define FILE_STALLED  ETIME  // the file system has not responded to earlier operations

enum file_access : uint8_t {
    FILE_STATUS, // needs no permission to read
    FILE_READ,
    FILE_READ_LOCAL, // a probe has just found it to be local, so opening it needs no thread
};

struct file_reader {
    struct ring_operation operation; // first
    struct file_readers *readers;
    // Gets 0 after opening, the size after reading, or a negative errno. NULL once closed.
    void (*done)(void *owner, int32_t result);
    void *owner;
    struct buffer *buffer; // the data of the last read; one reference, or NULL
    int root_fd, fd;       // -1: not open
    struct file_pipe pipe; // open from the start of a splice until its owner has sent the bytes
    int counted;           // descriptors in the transport's account, without the pipe's
    uint8_t races;         // lookups that a concurrent rename has interrupted
    enum file_access access;
    bool leaves_root;
    bool busy;                                 // an operation waits or is in flight
    void (*start)(struct file_reader *reader); // submits that operation
    struct descriptor_waiter waiter;
    struct gate_ticket directory_ticket, root_ticket;
    uint64_t directory_key, root_key;
    uint64_t read_offset;
    uint32_t read_size;
    struct open_how how;
    struct statx status; // once the file is open
    char root[FILE_PATH_SIZE];
    char path[FILE_PATH_SIZE];
};

// Starts to open a file of any type. `cell` is the client's, as in holdings.h. Returns NULL if no
// reader is free.
struct file_reader *file_reader_open(struct file_readers *readers, const struct file_name *name,
                                     enum file_access access, uint16_t cell,
                                     void (*done)(void *owner, int32_t result), void *owner);

// Starts to read up to `size` bytes of a regular file into `buffer`. The owner then takes
// that buffer. Returns false if out of memory.
bool file_reader_read(struct file_reader *reader, uint64_t offset, uint64_t size);

// Starts to put up to `size` bytes into an empty pipe, as references to the page cache. `done`
// reads from `pipe`, and calls file_reader_release_pipe(). It gets an error if there is no such
// pipe.
void file_reader_splice(struct file_reader *reader, uint64_t offset, uint32_t size);
void file_reader_release_pipe(struct file_reader *reader);

// Starts to read the whole file into `buffer`, of which the reader takes a reference of its own.
void file_reader_load(struct file_reader *reader, struct buffer *buffer);

// Gives up the reader. `done` is not called again.
void file_reader_close(struct file_reader *reader);

// schedule.c

enum error schedule_init(struct file_readers *readers);
void schedule_set_keys(struct file_reader *reader); // from `root` and `path`
// Makes the reader busy, and calls `start_operation` now or when it is the reader's turn.
void schedule_begin(struct file_reader *reader,
                    void (*start_operation)(struct file_reader *reader));
// The operation has completed, or is given up while it waits.
void schedule_end(struct file_reader *reader);

static inline bool schedule_is_waiting(const struct file_reader *reader)
{
    return reader->directory_ticket.waits || reader->root_ticket.waits;
}
